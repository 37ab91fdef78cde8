mistake: The Route doesn't match the OIDC callback path
edit: {right: "/cart/callback", wrong: "/callback"}
answer:
  layer: IR
  code: EGX-2216
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.oidc.redirectURL
  says: "logins fail"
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
