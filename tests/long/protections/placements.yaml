# One sample or more for each protection in shared/ir/src/protection/kind.rs. README.md describes the format.
.helper: &helper {group: gateway.envoyproxy.io, kind: Backend, name: helper, port: $HELPER}
.down: &down {group: gateway.envoyproxy.io, kind: Backend, name: down, port: $DOWN}
.ca: &ca [{group: '', kind: ConfigMap, name: ca}]
.once: &once {rules: [{limit: {requests: 1, unit: Hour}}]}
.pass: &pass {headers: {authorization: pass-helper}}

connection-limit:
  kind: ClientTrafficPolicy
  spec: {connection: {connectionLimit: {value: 1}}}
  admitted: {}
  keeps_connection: true
client-validation:
  kind: ClientTrafficPolicy
  spec: {tls: {clientValidation: {caCertificateRefs: *ca}}}
  admitted: {certificate: client}
frontend-validation:
  kind: Gateway
  spec: {tls: {frontend: {default: {validation: {caCertificateRefs: *ca}}}}}
  admitted: {certificate: client}
frontend-validation-of-port:
  kind: Gateway
  spec: {tls: {frontend: {default: {}, perPort: [{port: $PORT, tls: {validation: {caCertificateRefs: *ca}}}]}}}
  admitted: {certificate: client}
csrf:
  kind: SecurityPolicy
  spec: {csrf: {}}
  admitted: {headers: {origin: $ORIGIN}}
ext-auth:
  kind: SecurityPolicy
  spec: {extAuth: {http: {backendRefs: [*helper], path: /check}}}
  admitted: *pass
api-key:
  kind: SecurityPolicy
  spec: {apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}]}}
  admitted: {headers: {x-key: secret-key}}
basic-auth:
  kind: SecurityPolicy
  spec: {basicAuth: {users: {name: users}}}
  admitted: {headers: {authorization: Basic YW5uOnBhc3N3b3Jk}}
oidc:
  kind: SecurityPolicy
  spec:
    oidc:
      provider:
        issuer: https://login.example.com
        authorizationEndpoint: https://login.example.com/authorize
        tokenEndpoint: http://127.0.0.1:$HELPER/token
      clientID: shop
      clientSecret: {name: login}
  refusals: [302]
jwt:
  kind: SecurityPolicy
  spec: {jwt: {providers: [{name: login, localJWKS: {inline: $JWKS}}]}}
  admitted: {headers: {authorization: Bearer $TOKEN}}
lua:
  kind: EnvoyExtensionPolicy
  spec:
    lua:
    - type: Inline
      inline: |
        function envoy_on_request(handle)
          if handle:headers():get("authorization") == nil then handle:respond({[":status"] = "403"}, "") end
        end
  admitted: *pass
ext-proc:
  kind: EnvoyExtensionPolicy
  spec: {extProc: [{backendRefs: [*down], processingMode: {request: {}}}]}
  refusals: [500]
wasm:
  kind: EnvoyExtensionPolicy
  spec: {wasm: [{code: {type: HTTP, http: {url: 'http://127.0.0.1:$CRASHING/', sha256: $CRASHING_HASH}}}]}
  refusals: [503]
# A module needs a native library for each Envoy version. This one isn't registered, so it closes each target.
dynamic-module:
  kind: EnvoyExtensionPolicy
  spec: {dynamicModule: [{name: guard}]}
authorization-by-address:
  kind: SecurityPolicy
  spec: {authorization: {rules: [{action: Allow, principal: {clientCIDRs: [10.0.0.0/8]}}]}}
  refusals: [403, closed, timeout]
authorization-by-header:
  kind: SecurityPolicy
  spec: {authorization: {rules: [{action: Allow, principal: {headers: [{name: x-team, values: [blue]}]}}]}}
  admitted: {headers: {x-team: blue}}
  route_reports: true
denial-by-header:
  kind: SecurityPolicy
  spec:
    authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {headers: [{name: x-team, values: [red]}]}}]}
  refused: {headers: {x-team: red}}
  admitted: {}
  route_reports: true
external-auth-filter:
  kind: Filter
  spec: {type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: *helper, http: {path: /check}}}
  admitted: *pass
local-rate-limit:
  kind: BackendTrafficPolicy
  spec: {rateLimit: {local: *once}}
  admitted: {}
# The agent has no rate limit service, so the limit closes each target.
global-rate-limit:
  kind: BackendTrafficPolicy
  spec: {rateLimit: {global: *once}}
backend-tls:
  kind: BackendTLSPolicy
  spec: {validation: {caCertificateRefs: *ca, hostname: other.example.com}}
  refusals: [503, closed]
