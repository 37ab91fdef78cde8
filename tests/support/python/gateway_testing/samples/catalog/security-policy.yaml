.helper: &helper {group: gateway.envoyproxy.io, kind: Backend, name: helper, port: $HELPER}
.provider: &provider
  issuer: https://login.example.com
  authorizationEndpoint: https://login.example.com/authorize
  tokenEndpoint: http://127.0.0.1:$HELPER/token
.to-login: &to-login {status: 302, headers: {location: '~^https://login.example.com/authorize'}}

api-key:
  set:
    SecurityPolicy:
      apiKeyAuth:
        credentialRefs: [{group: '', kind: Secret, name: keys, namespace: default}]
        extractFrom: [{headers: [x-key]}, {params: [key]}, {cookies: [key]}]
        forwardClientIDHeader: x-key-owner
        sanitize: true
  needs: {headers: {x-key: secret-key}}
  forwarded: {backend: {headers: {x-key-owner: ann, x-key: null}}}
  probe: [{}, {bare: true, expect: {status: 401, backend: null}, relies: [route-filters]}]
policy-cors:
  set:
    SecurityPolicy:
      cors:
        allowOrigins: ['https://www.example.com']
        allowOriginRegexes: ['https://[a-z]+\.example\.org']
        allowMethods: [PUT]
        allowHeaders: [x-asked]
        exposeHeaders: [x-told]
        maxAge: 1m
        allowCredentials: true
  probe:
  - request: {method: OPTIONS, headers: {origin: 'https://www.example.com', access-control-request-method: PUT}}
    expect: {status: 200, backend: null, headers: {access-control-allow-methods: PUT, access-control-max-age: '60'}}
    relies: [backend, policy-cors]
  - request: {headers: {origin: 'https://www.example.com'}}
    expect: {headers: {access-control-expose-headers: x-told}}
    relies: [backend, policy-cors]
csrf:
  set: {SecurityPolicy: {csrf: {shadowFraction: {numerator: 0}, additionalOrigins: ['https://www.example.com']}}}
  needs: {headers: {origin: 'https://www.example.com'}}
  probe:
  - {request: {method: POST}}
  - bare: true
    request: {method: POST, headers: {origin: 'https://other.example.net'}}
    expect: {status: 403, backend: null}
    relies: [route-filters]
basic-auth:
  set: {SecurityPolicy: {basicAuth: {users: {name: users}, forwardUsernameHeader: x-basic-user}}}
  needs: {headers: {authorization: Basic YW5uOnBhc3N3b3Jk}}
  forwarded: {backend: {headers: {x-basic-user: ann}}}
  probe: [{}, {bare: true, expect: {status: 401, backend: null}, relies: [route-filters]}]
jwt-remote:
  set:
    SecurityPolicy:
      jwt:
        providers:
        - name: remote
          remoteJWKS:
            uri: http://127.0.0.1:$HELPER/keys
            backendRefs: [*helper]
            backendSettings: {timeout: {tcp: {connectTimeout: 20s}}}
            cacheDuration: 5m
            failedRefetchDuration: 1s
          claimToHeaders: [{header: x-subject, claim: sub}]
          recomputeRoute: true
          extractFrom: {headers: [{name: x-token, valuePrefix: 'Token '}]}
  needs: {headers: {x-token: Token $TOKEN}}
  forwarded: {backend: {headers: {x-subject: ann}}}
  probe: [{}, {bare: true, expect: {status: 401, backend: null}, relies: [route-filters]}]
jwt-optional:
  since: [1, 40]
  set:
    SecurityPolicy:
      jwt:
        optional: true
        providers:
        - name: inline
          localJWKS: {type: Inline, inline: $JWKS}
          claimToHeaders: [{header: x-team, claimPath: [org, team]}]
          extractFrom: {cookies: [token]}
  probe: [{}, {request: {cookies: {token: $TOKEN}}, expect: {backend: {headers: {x-team: blue}}}}]
jwt-fail-open:
  with: [jwt]
  set: {SecurityPolicy: {jwt: {failOpen: true}}}
  probe: [{request: {headers: {x-token: Token invalid}}}]
oidc:
  set:
    SecurityPolicy:
      oidc:
        provider:
          <<: *provider
          endSessionEndpoint: https://login.example.com/logout
          backendRefs: [*helper]
          backendSettings: {timeout: {tcp: {connectTimeout: 20s}}}
        clientID: shop
        clientSecret: {name: login}
        cookieNames:
          {accessToken: access, idToken: identity, refreshToken: refresh, oauthExpires: expires, oauthHmac: signature,
           oauthNonce: nonce, codeVerifier: verifier}
        cookieConfig: {sameSite: Lax}
        cookieDomain: example.com
        scopes: [email]
        resources: ['https://api.example.com']
        redirectURL: https://$HOST/pairs.Echo/callback
        denyRedirect: {headers: [{name: x-requested-by, type: Prefix, value: script}]}
        logoutPath: /pairs.Echo/logout
        postLogoutRedirect: {uri: 'https://$HOST/goodbye'}
        forwardIDToken: {header: x-identity}
        defaultTokenTTL: 30m
        refreshToken: false
        defaultRefreshTokenTTL: 24h
        csrfTokenTTL: 5m
        codeVerifierTTL: 4m
        disableTokenEncryption: true
  needs: {login: true}
  probe:
  - {expect: {backend: {headers: {x-identity: ~^ey}}}}
  - {bare: true, request: {grpc: false}, expect: *to-login, relies: [route-filters]}
oidc-or-jwt:
  with: [jwt]
  set:
    SecurityPolicy:
      oidc:
        provider: *provider
        clientIDRef: {name: login}
        clientSecret: {name: login}
        cookieNames: {suffix: shop}
        redirectURL: https://$HOST/pairs.Echo/back
        postLogoutRedirect: {disabled: true}
        forwardAccessToken: true
        passThroughAuthHeader: true
  needs: {headers: {x-token: Token $TOKEN}}
  probe: [{}, {bare: true, request: {grpc: false}, expect: *to-login, relies: [route-filters]}]
ext-auth-http:
  replaces: [body-limit]
  set:
    SecurityPolicy:
      extAuth:
        http:
          backendRefs: [{<<: *helper, namespace: default, weight: 1, fallback: false}]
          backendSettings:
            loadBalancer: {type: RoundRobin}
            retry: {numRetries: 1}
            proxyProtocol: {version: V2}
            tcpKeepalive: {probes: 3}
            healthCheck: {passive: {consecutive5XxErrors: 9}}
            circuitBreaker: {maxConnections: 100}
            timeout: {tcp: {connectTimeout: 20s}}
            connection: {bufferLimit: 64Ki}
            dns: {lookupFamily: IPv4}
            http1: {preserveHeaderCase: true}
            http2: {maxConcurrentStreams: 50}
          path: /check
          headersToBackend: [x-helper-user]
        headersToExtAuth: [x-pass, x-anonymous]
        timeout: 8s
        recomputeRoute: true
        statusOnError: 503
  needs: {headers: {x-pass: pass-helper}}
  probe:
  - {expect: {backend: {headers: {x-helper-user: ann}}}}
  - {request: {headers: {x-anonymous: 'yes', x-helper-user: forged}}, expect: {backend: {headers: {x-helper-user: null}}}}
  - &denied {bare: true, expect: {status: 403, backend: null}, relies: [route-filters]}
ext-auth-path-override:
  replaces: [body-limit]
  set:
    SecurityPolicy:
      extAuth: {http: {backendRef: *helper, pathOverride: /check}, headersToExtAuth: [x-pass], failOpen: true, timeout: 8s}
  needs: {headers: {x-pass: pass-helper}}
  probe: [{}, *denied]
ext-auth-grpc:
  replaces: [body-limit]
  set:
    SecurityPolicy:
      extAuth:
        grpc: {backendRefs: [*helper], backendSettings: {timeout: {tcp: {connectTimeout: 20s}}}}
        bodyToExtAuth: {maxRequestBytes: 16384, packAsBytes: true}
        includeRouteMetadata: true
        contextExtensions:
        - {name: place, type: Value, value: shop}
        - {name: stored, type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: texts, key: context}}
        timeout: 7s
  needs: {headers: {x-pass: pass-helper}}
  forwarded: {backend: {headers: {x-helper-user: ann}}}
  probe: [{}, *denied]
authorization:
  set:
    SecurityPolicy:
      authorization:
        defaultAction: Allow
        rules:
        - name: office
          action: Deny
          operation: {methods: [GET, POST], path: {type: PathPrefix, value: /pairs.Echo, invert: false}}
          principal: {clientCIDRs: [127.0.0.0/8, 10.0.0.0/8], headers: [{name: x-desk, values: ['7']}]}
        - {action: Deny, cel: "'x-banned' in request.headers"}
  probe:
  - {}
  - {request: {headers: {x-desk: '7'}}, expect: {status: 403, backend: null}, relies: [route-filters]}
  - {request: {headers: {x-banned: 'yes'}}, expect: {status: 403, backend: null}, relies: [route-filters]}
authorization-by-claims:
  with: [jwt]
  set:
    SecurityPolicy:
      authorization:
        defaultAction: Deny
        rules:
        - action: Allow
          principal: {jwt: {provider: local, claims: [{name: groups, valueType: StringArray, values: [staff]}], scopes: [read]}}
  needs: {headers: {x-token: Token $TOKEN}}
  probe:
  - {}
  - {bare: true, request: {headers: {x-token: Token $GUEST_TOKEN}}, expect: {status: 403, backend: null}, relies: [route-filters]}
security-policy-merge:
  set:
    SecurityPolicy: {mergeType: StrategicMerge}
    objects:
    - kind: SecurityPolicy
      name: $ID-parent
      spec:
        targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: $GATEWAY}
        apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}]}
  needs: {headers: {x-key: secret-key}}
  probe: [{}, {bare: true, expect: {status: 401, backend: null}, relies: [route-filters]}]
security-policy-selector:
  replaces: [body-limit]
  set:
    routeKind: HTTPRoute
    SecurityPolicy:
      targetSelectors: [{kind: HTTPRoute, matchLabels: {site: $ID}}]
      extAuth: {grpc: {backendRef: *helper}, timeout: 6s}
  needs: {headers: {x-pass: pass-helper}}
  probe: [{}, *denied]
