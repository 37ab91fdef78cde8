mistake: A listener without a certificate has the hostname of another Route, and a protected Route of its own
base: https
edit: {in: ListenerSet shop/own, right: "hostname: admin.example.com", wrong: "hostname: shop.example.com"}
answer:
  layer: IR
  code: EGX-2261
  object: HTTPRoute shop/checkout
  field: spec.hostnames
  line: "hostnames: [shop.example.com]"
request: https://shop.example.com:8443/cart
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  allowedListeners: {namespaces: {from: All}}
  listeners:
  - name: web
    port: 8443
    protocol: HTTPS
    hostname: '*.example.com'
    tls: {certificateRefs: [{name: wildcard}]}
    allowedRoutes: {namespaces: {from: All}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: own, namespace: shop}
spec:
  parentRef: {name: edge, namespace: infra}
  listeners:
  - {name: admin, port: 8443, protocol: HTTPS, hostname: admin.example.com, tls: {certificateRefs: [{name: admin}]}}
---
apiVersion: v1
kind: Secret
metadata: {name: admin, namespace: shop}
type: kubernetes.io/tls
stringData: {tls.crt: $CERTIFICATE, tls.key: $OTHER_KEY}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: admin, namespace: shop}
spec:
  parentRefs: [{kind: ListenerSet, name: own}]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: admin, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: admin}]
  authorization: {defaultAction: Deny}
