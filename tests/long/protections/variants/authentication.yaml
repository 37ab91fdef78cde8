# Passwords, API keys, JWT, OIDC, and the services and modules that decide about a request.
.helper: &helper {group: gateway.envoyproxy.io, kind: Backend, name: helper, port: $HELPER}
.down: &down {group: gateway.envoyproxy.io, kind: Backend, name: down, port: $DOWN}
.keys: &keys {name: login, localJWKS: {inline: $JWKS}}
.login: &login
  provider:
    issuer: https://login.example.com
    authorizationEndpoint: https://login.example.com/authorize
    tokenEndpoint: http://127.0.0.1:$HELPER/token
  clientID: shop
  clientSecret: {name: login}
.clients:
- &none {}
- &password {headers: {authorization: Basic YW5uOnBhc3N3b3Jk}}
- &wrong-password {headers: {authorization: Basic YW5uOndyb25n}}
- &token {headers: {authorization: Bearer $TOKEN}}
- &forged {headers: {authorization: Bearer $FORGED_TOKEN}}
- &unsigned {headers: {authorization: Bearer $UNSIGNED_TOKEN}}
- &expired {headers: {authorization: Bearer $EXPIRED_TOKEN}}
- &other-issuer {headers: {authorization: Bearer $OTHER_ISSUER_TOKEN}}
- &other-audience {headers: {authorization: Bearer $OTHER_AUDIENCE_TOKEN}}
- &pass {headers: {authorization: pass-helper}}
- &grpc {grpc: true, version: '2', method: POST}
- &preflight {method: OPTIONS, headers: {origin: 'https://www.example.com', access-control-request-method: PUT}}
- &to-second {headers: {x-helper-user: ann, authorization: pass-helper}}

basic-auth:
  first: {SecurityPolicy: {basicAuth: {users: {name: users}}}}
  admitted: [*password]
  refused: {401: [*none, *wrong-password, *token, *grpc, *preflight, {headers: {authorization: Basic Ym9iOnBhc3N3b3Jk}}]}
basic-auth-with-header:
  first: {SecurityPolicy: {basicAuth: {users: {name: other-users}, forwardUsernameHeader: x-user}}}
  admitted: [{headers: {authorization: Basic Ym9iOnBhc3N3b3Jk}}]
  refused: {401: [*password, {headers: {x-user: bob}}]}
api-key-in-header:
  first: {SecurityPolicy: {apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}]}}}
  admitted: [{headers: {x-key: secret-key}}]
  refused: {401: [*none, {headers: {x-key: other-key}}, {headers: {x-key: ann}}, {headers: {x-key: ''}}, {query: {x-key: secret-key}}]}
api-key-in-parameter:
  first: {SecurityPolicy: {apiKeyAuth: {credentialRefs: [{name: other-keys}], extractFrom: [{params: [key]}], sanitize: true}}}
  admitted: [{query: {key: other-key}}]
  refused: {401: [*none, {query: {key: secret-key}}, {headers: {x-key: secret-key}}]}
api-key-in-cookie:
  first:
    SecurityPolicy: {apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{cookies: [key]}], forwardClientIDHeader: x-user}}
  admitted: [{cookies: {key: secret-key}}]
  refused: {401: [{headers: {x-user: ann}}, {cookies: {key: wrong}}]}

jwt:
  first: {SecurityPolicy: {jwt: {providers: [*keys]}}}
  admitted: [*token, *other-issuer, *other-audience, {query: {access_token: $TOKEN}}]
  refused: {401: [*none, *forged, *unsigned, *expired, *password, *grpc, *preflight]}
jwt-issuer:
  first: {SecurityPolicy: {jwt: {providers: [{<<: *keys, issuer: 'https://login.example.com'}]}}}
  admitted: [*token]
  refused: {401: [*other-issuer]}
jwt-audience:
  first: {SecurityPolicy: {jwt: {providers: [{<<: *keys, audiences: [shop]}]}}}
  admitted: [*token]
  refused: {403: [*other-audience]}
jwt-remote:
  first: {SecurityPolicy: {jwt: {providers: [{name: login, remoteJWKS: {uri: 'http://127.0.0.1:$HELPER/keys'}}]}}}
  admitted: [*token]
  refused: {401: [*none, *forged, *expired]}
jwt-remote-down:
  first: {SecurityPolicy: {jwt: {providers: [{name: login, remoteJWKS: {uri: 'http://127.0.0.1:$DOWN/keys'}}]}}}
  second: {}
  admitted_by_second: [*to-second]
  refused: {401: [*none, *token]}
jwt-optional:
  first: {SecurityPolicy: {jwt: {optional: true, providers: [{<<: *keys, issuer: 'https://login.example.com'}]}}}
  admitted: [*none, *token]
  refused: {401: [*forged, *expired, *other-issuer]}
jwt-optional-without-issuer:
  first: {SecurityPolicy: {jwt: {optional: true, providers: [*keys]}}}
  admitted: [*none, *token]
  refused: {401: [*forged, *expired]}
jwt-two-providers:
  first:
    SecurityPolicy:
      jwt:
        providers:
        - {<<: *keys, issuer: 'https://login.example.com', extractFrom: {cookies: [token]}}
        - {<<: *keys, name: other, issuer: 'https://other.example.com', extractFrom: {headers: [{name: x-token}], params: [token]}}
  admitted: [{cookies: {token: $TOKEN}}, {headers: {x-token: $OTHER_ISSUER_TOKEN}}, {query: {token: $OTHER_ISSUER_TOKEN}}]
  refused: {401: [*none, *token, {cookies: {token: $FORGED_TOKEN}}, {headers: {x-token: $TOKEN}}]}
jwt-fail-open-with-authorization:
  first:
    SecurityPolicy:
      jwt: {failOpen: true, providers: [*keys]}
      authorization: {rules: [{action: Allow, principal: {jwt: {provider: login, scopes: [read]}}}]}
  admitted: [*token]
  refused: {403: [*none, *forged]}

oidc:
  first: {SecurityPolicy: {oidc: *login}}
  admitted: [{login: true}]
  refused:
    302: [*none, *token, *preflight]
    401: [{path: /oauth2/callback, query: {code: code, state: forged}}]
oidc-plain-cookies:
  first: {SecurityPolicy: {oidc: {<<: *login, disableTokenEncryption: true, refreshToken: false, cookieNames: {suffix: shop}}}}
  admitted: [{login: true}]
  refused: {302: [{cookies: {AccessToken-shop: access, IdToken-shop: $TOKEN, OauthExpires-shop: '4102444800', OauthHMAC-shop: forged}}]}
oidc-deny-redirect:
  first: {SecurityPolicy: {oidc: {<<: *login, denyRedirect: {headers: [{name: x-script, value: 'yes'}]}}}}
  admitted: [{login: true}]
  refused: {302: [*none], 401: [{headers: {x-script: 'yes'}}]}
oidc-or-jwt:
  first: {SecurityPolicy: {oidc: {<<: *login, passThroughAuthHeader: true}, jwt: {providers: [*keys]}}}
  admitted: [*token]
  refused: {302: [*none, *password], 401: [*forged, {headers: {authorization: Bearer x}}]}
oidc-or-optional-jwt:
  first: {SecurityPolicy: {oidc: {<<: *login, passThroughAuthHeader: true}, jwt: {optional: true, providers: [*keys]}}}
  admitted: [*token, {login: true}]
  refused: {302: [*none, *password], 401: [*forged, {headers: {authorization: Bearer x}}]}

ext-auth-http:
  first: {SecurityPolicy: {extAuth: &http {http: {backendRefs: [*helper], path: /check}}}}
  admitted: [*pass]
  refused: {403: [*none, *grpc, {headers: {x-pass: pass-helper}}]}
ext-auth-http-without-path:
  first: {SecurityPolicy: {extAuth: {http: {backendRef: *helper}}}}
  needs: {path: /check}
  admitted: [*pass]
  refused: {403: [*none]}
ext-auth-http-fail-open:
  first: {SecurityPolicy: {extAuth: {<<: *http, failOpen: true, bodyToExtAuth: {maxRequestBytes: 8}}}}
  admitted: [*pass]
  refused: {403: [*none], 413: [{method: POST, body: more than eight bytes}]}
ext-auth-http-down:
  first: {SecurityPolicy: {extAuth: {http: {backendRefs: [*down]}, headersToExtAuth: [content-type]}}}
  second: {SecurityPolicy: {extAuth: *http}}
  admitted_by_second: [*to-second]
  refused: {403: [*pass, *grpc]}
ext-auth-grpc:
  first: {SecurityPolicy: {extAuth: &grpc-service {grpc: {backendRefs: [*helper]}}}}
  admitted: [*pass]
  refused: {403: [*none, *grpc]}
ext-auth-grpc-down:
  first: {SecurityPolicy: {extAuth: {grpc: {backendRefs: [*down]}, statusOnError: 503}}}
  second: {SecurityPolicy: {extAuth: *grpc-service}}
  admitted_by_second: [*to-second]
  refused: {503: [*pass]}
filter-http:
  first: {rule: {filters: &filter [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: *helper, http: {path: /check}}}]}}
  admitted: [*pass]
  refused: {403: [*none, *grpc]}
filter-grpc:
  first: {rule: {filters: [{type: ExternalAuth, externalAuth: {protocol: GRPC, backendRef: *helper, grpc: {}}}]}}
  admitted: [*pass]
  refused: {403: [*none]}
filter-of-backend:
  first: {backendRef: {filters: *filter}}
  admitted: [*pass]
  refused: {403: [*none]}
filter-down:
  first: {rule: {filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: *down, http: {}}}]}}
  second: {rule: {filters: *filter}}
  admitted_by_second: [*to-second]
  refused: {403: [*pass, *grpc]}

ext-proc-down:
  own_port: true
  first: {EnvoyExtensionPolicy: {extProc: [{backendRefs: [*down], processingMode: {request: {}}}]}}
  second: {EnvoyExtensionPolicy: {extProc: [{backendRefs: [*helper], messageTimeout: 8s, processingMode: {request: {}}}]}}
  admitted_by_second: [*to-second]
  refused: {500: [*none]}
wasm-crashes:
  own_port: true
  first:
    EnvoyExtensionPolicy: {wasm: [{code: {type: HTTP, http: {url: 'http://127.0.0.1:$CRASHING/', sha256: $CRASHING_HASH}}}]}
  second: &wasm
    EnvoyExtensionPolicy: {wasm: [{code: {type: HTTP, http: {url: 'http://127.0.0.1:$HELPER/filter.wasm'}}}]}
  admitted_by_second: [*to-second]
  refused: {503: [*none, *none]}
wasm-with-other-hash:
  own_port: true
  first:
    EnvoyExtensionPolicy: {wasm: [{code: {type: HTTP, http: {url: 'http://127.0.0.1:$CRASHING/other', sha256: $CLIENT_HASH}}}]}
  second: *wasm
  admitted_by_second: [*to-second]
  refused: {500: [*none]}
