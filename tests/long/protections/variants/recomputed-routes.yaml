# A filter of the first Route sets a header, which moves the request to the second Route.
.helper: &helper {group: gateway.envoyproxy.io, kind: Backend, name: helper, port: $HELPER}
.judge: &judge {group: gateway.envoyproxy.io, kind: Backend, name: judge, port: $JUDGE}
.settings:
- &authorizer
  {recomputeRoute: true, headersToExtAuth: [x-pass], http: {backendRefs: [*helper], path: /check, headersToBackend: [x-helper-user]}}
- &provider {name: login, localJWKS: {inline: $JWKS}, extractFrom: {params: [token]}}
- &claims {providers: [{<<: *provider, recomputeRoute: true, claimToHeaders: [{claim: sub, header: x-helper-user}]}]}
- &other-jwt {providers: [{<<: *provider, issuer: 'https://other.example.com'}]}
- &users {users: {name: users}}
- &keys {credentialRefs: [{name: keys}], extractFrom: [{cookies: [key]}]}
- &staff {rules: [{action: Allow, principal: {jwt: {provider: login, scopes: [read]}}}]}
- &blue {rules: [{action: Allow, principal: {headers: [{name: x-team, values: [blue]}]}}]}
- &once {rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}}]}}}
- &processor {backendRefs: [*helper], messageTimeout: 8s, processingMode: {request: {}}}
- &filter [{type: ExternalAuth, externalAuth: {protocol: GRPC, backendRef: *judge, grpc: {allowedHeaders: [x-judge]}}}]
- &moving-script
  type: Inline
  inline: 'function envoy_on_request(handle) handle:headers():replace("x-helper-user", "ann") end'
- &checking-script
  type: Inline
  inline: |
    function envoy_on_request(handle)
      if handle:headers():get("x-team") ~= "blue" then handle:respond({[":status"] = "401"}, "") end
    end
.first-routes:
- &by-authorizer {first: {SecurityPolicy: {extAuth: *authorizer}}, needs: {headers: {x-pass: pass-helper}}}
- &by-claim {first: {SecurityPolicy: {jwt: *claims}}, needs: {query: {token: $TOKEN}}}
- &by-script {first: {EnvoyExtensionPolicy: {lua: [*moving-script]}}}
- &by-processor {first: {EnvoyExtensionPolicy: {extProc: [*processor]}}, needs: {query: {x-recompute: 'yes'}}}
.clients:
- &moved {}
- &direct-password {headers: {x-helper-user: ann, authorization: Basic YW5uOnBhc3N3b3Jk}}
- &direct-key {headers: {x-helper-user: ann}, cookies: {key: secret-key}}
- &direct-blue {headers: {x-helper-user: ann, x-team: blue, x-judge: pass-judge}}

# These share a listener, on which every kind of filter can recompute the route. The others have only their own.
authorizer-to-password-on-shared-listener: &authorizer-to-password
  <<: *by-authorizer
  second: {SecurityPolicy: {basicAuth: *users}}
  admitted_by_second: [*direct-password]
  refused: {403: [*moved]}
authorizer-to-other-keys-on-shared-listener: &authorizer-to-other-keys
  <<: *by-authorizer
  first: {SecurityPolicy: {extAuth: *authorizer, apiKeyAuth: {<<: *keys, credentialRefs: [{name: other-keys}]}}}
  second: {SecurityPolicy: {apiKeyAuth: *keys}}
  admitted_by_second: [{cookies: {key: secret-key}}]
  refused: {401: [*moved, {cookies: {key: other-key}}]}
authorizer-to-jwt-on-shared-listener: &authorizer-to-jwt
  <<: *by-authorizer
  second: {SecurityPolicy: {jwt: {providers: [*provider]}, authorization: *staff}}
  admitted_by_second: [{query: {token: $TOKEN}}]
  refused: {401: [*moved], 403: [{query: {token: $GUEST_TOKEN}}]}
claim-to-other-jwt-on-shared-listener: &claim-to-other-jwt
  <<: *by-claim
  second: {SecurityPolicy: {jwt: *other-jwt}}
  admitted_by_second: [{headers: {x-helper-user: ann}, query: {token: $OTHER_ISSUER_TOKEN}}]
  refused: {403: [*moved]}
claim-to-same-provider-on-shared-listener: &claim-to-same-provider
  <<: *by-claim
  second: {SecurityPolicy: {jwt: {providers: [*provider]}, authorization: *staff}}
  admitted_by_second: [*moved]
  refused: {403: [{query: {token: $GUEST_TOKEN}}]}
script-to-jwt-on-shared-listener: &script-to-jwt
  <<: *by-script
  second: {SecurityPolicy: {jwt: {providers: [*provider]}}}
  admitted_by_second: [{headers: {x-helper-user: ann}, query: {token: $TOKEN}}]
  refused: {403: [*moved]}
processor-to-key:
  <<: *by-processor
  second: {SecurityPolicy: {apiKeyAuth: *keys}}
  admitted_by_second: [*direct-key]
  refused: {403: [*moved]}
authorizer-to-key:
  <<: *by-authorizer
  second: {SecurityPolicy: {apiKeyAuth: *keys}}
  admitted_by_second: [*direct-key]
  refused: {403: [*moved]}
authorizer-to-other-password:
  <<: *by-authorizer
  first: {SecurityPolicy: {extAuth: *authorizer, basicAuth: {users: {name: other-users}}}}
  second: {SecurityPolicy: {basicAuth: *users}}
  admitted_by_second: [*direct-password]
  refused: {403: [{headers: {x-pass: pass-helper, authorization: Basic Ym9iOnBhc3N3b3Jk}}]}
authorizer-to-same-password:
  <<: *by-authorizer
  first: {SecurityPolicy: {extAuth: *authorizer, basicAuth: *users}}
  second: {SecurityPolicy: {extAuth: {<<: *authorizer, recomputeRoute: false}, basicAuth: *users}}
  admitted_by_second: [{headers: {x-pass: pass-helper, authorization: Basic YW5uOnBhc3N3b3Jk}}]
  refused: {401: [*moved]}
authorizer-to-other-authorizer:
  <<: *by-authorizer
  second: {SecurityPolicy: {extAuth: {grpc: {backendRefs: [*judge]}}}}
  admitted_by_second: [*direct-blue]
  refused: {403: [*moved]}
authorizer-to-script:
  <<: *by-authorizer
  second: {EnvoyExtensionPolicy: {lua: [*checking-script]}}
  admitted_by_second: [*direct-blue]
  refused: {403: [*moved]}
authorizer-to-processor:
  <<: *by-authorizer
  second: {EnvoyExtensionPolicy: {extProc: [*processor]}}
  admitted_by_second: [*direct-blue]
  refused: {403: [*moved]}
authorizer-to-csrf:
  <<: *by-authorizer
  second: {SecurityPolicy: {csrf: {}}}
  admitted_by_second: [*direct-blue]
  refused: {403: [{method: POST}]}
authorizer-to-open-route:
  <<: *by-authorizer
  second: {}
  admitted_by_second: [*moved]
  refused: {403: [{headers: {}}]}
claim-to-password:
  <<: *by-claim
  second: {SecurityPolicy: {basicAuth: *users}}
  admitted_by_second: [*direct-password]
  refused: {403: [*moved]}
claim-to-oidc:
  <<: *by-claim
  second:
    SecurityPolicy:
      oidc:
        provider:
          issuer: https://login.example.com
          authorizationEndpoint: https://login.example.com/authorize
          tokenEndpoint: http://127.0.0.1:$HELPER/token
        clientID: shop
        clientSecret: {name: login}
  admitted_by_second: [{login: true, headers: {x-helper-user: ann}}]
  refused: {403: [*moved]}
claim-to-filter:
  <<: *by-claim
  second: {rule: {filters: *filter}}
  admitted_by_second: [*direct-blue]
  refused: {403: [*moved]}
claim-to-filter-of-backend:
  <<: *by-claim
  second: {backendRef: {filters: *filter}}
  admitted_by_second: [*direct-blue]
  refused: {403: [*moved]}
claim-to-same-filter:
  <<: *by-claim
  first: {SecurityPolicy: {jwt: *claims}, rule: {filters: *filter}}
  second: {rule: {filters: *filter}}
  admitted_by_second: [{headers: {x-judge: pass-judge}}]
  refused: {403: [*moved]}
script-to-same-scripts:
  first: {EnvoyExtensionPolicy: {lua: [*moving-script, *checking-script]}}
  second: {EnvoyExtensionPolicy: {lua: [*checking-script]}}
  admitted_by_second: [{headers: {x-team: blue}}]
  refused: {401: [*moved]}

authorizer-to-password: {<<: *authorizer-to-password, own_port: true}
authorizer-to-other-keys: {<<: *authorizer-to-other-keys, own_port: true}
authorizer-to-jwt: {<<: *authorizer-to-jwt, own_port: true}
claim-to-other-jwt: {<<: *claim-to-other-jwt, own_port: true}
claim-to-same-provider: {<<: *claim-to-same-provider, own_port: true}
script-to-jwt: {<<: *script-to-jwt, own_port: true}
claim-under-policy-of-gateway:
  <<: *by-claim
  own_port: true
  first:
    SecurityPolicy:
      targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: $GATEWAY}]
      jwt: *claims
      basicAuth: *users
  second: {}
  admitted_by_second: [{headers: {authorization: Basic YW5uOnBhc3N3b3Jk}}]
  refused: {401: [*moved]}
script-to-rules-and-limit:
  <<: *by-script
  own_port: true
  second: {SecurityPolicy: {authorization: *blue}, BackendTrafficPolicy: *once}
  admitted_by_second: [{headers: {x-team: blue}}]
  refused: {403: [*moved], 429: [{headers: {x-team: blue}}]}

late-script-to-rules-and-limit:
  <<: *by-script
  reordered: true
  second: {SecurityPolicy: {authorization: *blue}, BackendTrafficPolicy: *once}
  admitted_by_second: [*direct-blue]
  refused: {403: [*moved, {headers: {x-team: blue}}]}
late-script-to-same-rules-and-limit:
  reordered: true
  first: {EnvoyExtensionPolicy: {lua: [*moving-script]}, SecurityPolicy: {authorization: *blue}, BackendTrafficPolicy: *once}
  second: {SecurityPolicy: {authorization: *blue}, BackendTrafficPolicy: *once}
  admitted_by_second: [{headers: {x-team: blue}}]
  refused: {403: [*moved], 429: [{headers: {x-team: blue}}]}
