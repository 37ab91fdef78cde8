# The fields that no feature sets, each with its reason. An entry also covers the fields below it.
Backend.tls.fingerprints: has no effect (docs/fields.md)
BackendTLSPolicy.options: has no effect
BackendTrafficPolicy.connection.socketBufferLimit: has no effect (docs/fields.md)
BackendTrafficPolicy.loadBalancer.dynamicModule: has no effect (docs/fields.md)
BackendTrafficPolicy.rateLimit.global: the rate limit service has a fixed port, so agents can't run side by side
ClientTrafficPolicy.connection.socketBufferLimit: has no effect (docs/fields.md)
EnvoyExtensionPolicy.dynamicModule: needs a native library that is built for each Envoy version
EnvoyExtensionPolicy.extProc.backendRef: is rejected (docs/fields.md)
EnvoyExtensionPolicy.wasm.code.image: needs an OCI registry; Envoy gets the same configuration as for `code.http`
EnvoyExtensionPolicy.wasm.code.http.tls: affects only the agent's download
Gateway.listeners.tls.options: has no effect (docs/reference/limitations.md)
SecurityPolicy.authorization.rules.principal.clientIPGeoLocations: needs a GeoIP database
SecurityPolicy.jwt.providers.remoteJWKS.backendRef: is rejected (docs/fields.md)
SecurityPolicy.oidc.provider.backendRef: is rejected (docs/fields.md)
