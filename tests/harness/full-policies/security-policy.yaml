# Settings of policies that have every field of the kind between them.
apiKeyAuth:
  credentialRefs: [{group: '', kind: Secret, name: keys, namespace: trust}]
  extractFrom: [{headers: [x-key]}, {params: [key]}, {cookies: [key]}]
  forwardClientIDHeader: x-client
  sanitize: true
cors:
  allowOrigins: ['https://www.example.com']
  allowOriginRegexes: ['https://[a-z]+\.example\.org']
  allowMethods: [GET]
  allowHeaders: [x-asked]
  exposeHeaders: [x-told]
  maxAge: 1m
  allowCredentials: true
csrf: {shadowFraction: {numerator: 1, denominator: 1000}, additionalOrigins: [www.example.com]}
basicAuth: {users: {group: '', kind: Secret, name: users, namespace: trust}, forwardUsernameHeader: x-user}
jwt:
  optional: true
  failOpen: true
  providers:
  - name: asked
    issuer: https://login.example.com
    audiences: [shop]
    remoteJWKS:
      uri: https://login.example.com/keys
      backendRefs:
      - {group: '', kind: Service, name: helper, namespace: trust, port: 443, weight: 2}
      - {group: gateway.envoyproxy.io, kind: Backend, name: other, fallback: true}
      backendSettings: {timeout: {tcp: {connectTimeout: 3s}}}
      cacheDuration: 5m
      failedRefetchDuration: 2s
    claimToHeaders: [{header: x-subject, claim: sub}, {header: x-team, claimPath: ['https://example.com/org', team]}]
    recomputeRoute: true
    extractFrom: {headers: [{name: x-token, valuePrefix: 'Token '}], cookies: [token], params: [token]}
  - {name: written, localJWKS: {type: Inline, inline: '{"keys":[{"kty":"oct","k":"YQ"}]}'}}
  - {name: kept, localJWKS: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: keys}}}
oidc:
  provider:
    issuer: https://login.example.com
    authorizationEndpoint: https://login.example.com/authorize
    tokenEndpoint: https://login.example.com/token
    endSessionEndpoint: https://login.example.com/logout
    backendRefs:
    - {group: '', kind: Service, name: helper, namespace: trust, port: 443, weight: 2}
    - {group: gateway.envoyproxy.io, kind: Backend, name: other, fallback: true}
    backendSettings: {timeout: {tcp: {connectTimeout: 3s}}}
  clientID: shop
  clientSecret: {group: '', kind: Secret, name: login, namespace: trust}
  cookieNames:
    accessToken: access
    idToken: identity
    refreshToken: refresh
    oauthExpires: expires
    oauthHmac: signature
    oauthNonce: nonce
    codeVerifier: verifier
  cookieConfig: {sameSite: Lax}
  cookieDomain: example.com
  scopes: [email]
  resources: ['https://api.example.com']
  redirectURL: https://shop.example.com/back
  denyRedirect: {headers: [{name: x-asked-by, type: Prefix, value: script}]}
  logoutPath: /leave
  postLogoutRedirect: {uri: 'https://shop.example.com/goodbye'}
  forwardAccessToken: true
  forwardIDToken: {header: x-identity}
  defaultTokenTTL: 30m
  refreshToken: false
  defaultRefreshTokenTTL: 24h
  csrfTokenTTL: 5m
  codeVerifierTTL: 4m
  disableTokenEncryption: true
  passThroughAuthHeader: true
extAuth:
  http:
    backendRefs:
    - {group: '', kind: Service, name: helper, namespace: trust, port: 443, weight: 2}
    - {group: gateway.envoyproxy.io, kind: Backend, name: other, fallback: true}
    backendSettings: {timeout: {tcp: {connectTimeout: 3s}}}
    path: /check
    headersToBackend: [x-checked]
  headersToExtAuth: [x-asked]
  bodyToExtAuth: {maxRequestBytes: 1024}
  timeout: 2s
  failOpen: true
  recomputeRoute: true
  includeRouteMetadata: true
  contextExtensions:
  - {name: place, value: shop}
  - {name: kept, type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: texts, key: context}}
  statusOnError: 503
authorization:
  defaultAction: Allow
  rules:
  - name: office
    action: Deny
    operation: {methods: [GET], path: {type: Exact, value: /office, invert: true}}
    principal:
      clientCIDRs: [10.0.0.0/8]
      jwt: {provider: asked, claims: [{name: groups, valueType: StringArray, values: [staff]}], scopes: [office]}
      headers: [{name: x-desk, values: ['7']}]
      clientIPGeoLocations:
      - country: DE
        region: BE
        city: Berlin
        asn: 64496
        isp: Example
        anonymous: {isAnonymous: true, isVPN: true, isHosting: true, isTor: true, isProxy: true}
  - {action: Deny, cel: "request.method == 'PUT'"}
---
oidc:
  provider:
    issuer: https://login.example.com
    authorizationEndpoint: https://login.example.com/authorize
    tokenEndpoint: https://login.example.com/token
  clientIDRef: {group: '', kind: Secret, name: login, namespace: trust}
  clientSecret: {name: login, namespace: trust}
  cookieNames: {suffix: shop}
  postLogoutRedirect: {disabled: true}
extAuth: {http: {backendRef: {group: '', kind: Service, name: helper, namespace: trust, port: 443}, pathOverride: /judge}}
---
extAuth:
  grpc:
    backendRefs:
    - {group: '', kind: Service, name: helper, namespace: trust, port: 443, weight: 2}
    - {group: gateway.envoyproxy.io, kind: Backend, name: other, fallback: true}
    backendSettings: {timeout: {tcp: {connectTimeout: 3s}}}
  bodyToExtAuth: {packAsBytes: true}
---
extAuth: {grpc: {backendRef: {group: '', kind: Service, name: helper, namespace: trust, port: 443}}}
