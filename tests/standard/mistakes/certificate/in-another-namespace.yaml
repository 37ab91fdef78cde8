mistake: The certificate Secret is in another namespace, and no ReferenceGrant allows the reference
base: https
edit: {forgotten: ReferenceGrant shop/gateways}
answer:
  layer: IR
  code: EGX-2103
  object: Gateway infra/edge
  field: spec.listeners[0].tls.certificateRefs[0]
  line: "certificateRefs"
request: https://shop.example.com:8443/cart
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - name: web
    port: 8443
    protocol: HTTPS
    tls: {certificateRefs: [{name: shop, namespace: shop}]}
    allowedRoutes: {namespaces: {from: All}}
---
apiVersion: v1
kind: Secret
metadata: {name: shop, namespace: shop}
type: kubernetes.io/tls
stringData: {tls.crt: $CERTIFICATE, tls.key: $KEY}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: gateways, namespace: shop}
spec:
  from: [{group: gateway.networking.k8s.io, kind: Gateway, namespace: infra}]
  to: [{group: "", kind: Secret}]
