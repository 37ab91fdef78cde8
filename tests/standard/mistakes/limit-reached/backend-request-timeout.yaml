mistake: The Route's backendRequest timeout is too short
edit: {right: "5s", wrong: "50ms"}
answer:
  layer: warming
  code: EGX-5109
  object: HTTPRoute shop/checkout
  field: spec.rules[0].timeouts.backendRequest
  says: "50ms"
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: PathPrefix, value: /cart}}]
    timeouts: {request: 9s, backendRequest: 5s}
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 3100, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
