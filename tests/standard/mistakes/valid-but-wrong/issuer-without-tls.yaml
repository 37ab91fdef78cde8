mistake: The OIDC issuer is an http URL
edit: {right: "issuer: 'https://", wrong: "issuer: 'http://"}
answer:
  layer: IR
  code: EGX-2276
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.oidc.provider.issuer
  says: "doesn't use HTTPS"
repair: by hand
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
