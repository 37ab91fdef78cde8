mistake: The OIDC logout path has no leading slash
edit: {right: "logoutPath: /cart/logout", wrong: "logoutPath: cart/logout"}
repair: by hand
answer:
  layer: IR
  code: EGX-2278
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.oidc.logoutPath
  says: "users can't log out"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  oidc:
    provider: {issuer: 'https://issuer.example.com', authorizationEndpoint: 'https://issuer.example.com/auth', tokenEndpoint: 'http://10.1.0.4:3008/token'}
    clientID: shop
    clientSecret: {name: oidc}
    redirectURL: http://shop.example.com/cart/callback
    logoutPath: /cart/logout
---
apiVersion: v1
kind: Secret
metadata: {name: oidc, namespace: shop}
stringData: {client-secret: test}
---
apiVersion: v1
kind: Secret
metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}
stringData: {hmac-secret: test}
