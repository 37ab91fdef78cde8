# The Route's listeners stand in a ListenerSet of its own namespace, on ports that the Gateway doesn't have.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  allowedListeners: {namespaces: {from: All}}
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: own, namespace: shop}
spec:
  parentRef: {name: edge, namespace: infra}
  listeners:
  - {name: shop, port: 9000, protocol: HTTP, hostname: '*.example.com'}
  - name: safe
    port: 8443
    protocol: HTTPS
    tls: {certificateRefs: [{name: wildcard, namespace: infra}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs:
  - {kind: ListenerSet, name: own}
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: PathPrefix, value: /cart}}]
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: v1
kind: Secret
metadata: {name: wildcard, namespace: infra}
type: kubernetes.io/tls
stringData: {tls.crt: $CERTIFICATE, tls.key: $KEY}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: wildcard, namespace: infra}
spec:
  from: [{group: gateway.networking.k8s.io, kind: ListenerSet, namespace: shop}]
  to: [{group: "", kind: Secret}]
