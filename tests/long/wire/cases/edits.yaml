# The variables of the first version, and those that each edit changes.
first: {GATEWAY: edge, BACKEND: standby, AUDIENCE: web, LIMIT: 1000, RETRIES: 1, IDLE: 30s, PREFIX: /first, SECRET: first}
edits:
  a Route's match: {PREFIX: /second}
  a Route's backend: {BACKEND: mirror}
  a SecurityPolicy: {AUDIENCE: mobile}
  a BackendTrafficPolicy: {LIMIT: 2000, RETRIES: 2}
  an injected credential: {SECRET: second}
  a ClientTrafficPolicy: {IDLE: 40s}
  the Gateway's name: {GATEWAY: renamed}
objects:
- kind: Gateway
  name: $GATEWAY
  spec:
    gatewayClassName: pairs
    listeners: [{name: https, port: $PORT, protocol: HTTPS, tls: {certificateRefs: [{name: a}]}}]
- kind: ClientTrafficPolicy
  name: app
  spec:
    targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: $GATEWAY}]
    timeout: {http: {idleTimeout: $IDLE}}
- kind: HTTPRoute
  name: app
  spec:
    parentRefs: [{name: $GATEWAY}]
    rules:
    - matches: [{path: {value: /pairs.Echo}}, {path: {value: $PREFIX}}]
      filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: app}}]
      backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: $BACKEND}]
- {kind: Secret, name: app, stringData: {credential: $SECRET}}
- {kind: HTTPRouteFilter, name: app, spec: {credentialInjection: {credential: {valueRef: {name: app}}}}}
- kind: BackendTLSPolicy
  name: app
  spec:
    targetRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: standby}, {group: gateway.envoyproxy.io, kind: Backend, name: mirror}]
    validation: {hostname: backend.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}
- kind: SecurityPolicy
  name: app
  spec:
    targetRefs: &route [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: app}]
    jwt:
      providers:
      - name: local
        audiences: [shop, $AUDIENCE]
        localJWKS: {type: Inline, inline: $JWKS}
        extractFrom: {headers: [{name: x-token, valuePrefix: 'Token '}]}
    extAuth: {grpc: {backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: helper}]}, timeout: 20s}
- kind: BackendTrafficPolicy
  name: app
  spec:
    targetRefs: *route
    circuitBreaker: {maxParallelRetries: $RETRIES}
    rateLimit: {local: {rules: [{limit: {requests: $LIMIT, unit: Hour}}]}}
