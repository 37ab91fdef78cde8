mistake: The circuit breaker allows no pending requests
edit: {right: "Requests: 100", wrong: "Requests: 0"}
answer:
  layer: warming
  code: EGX-5116
  object: BackendTrafficPolicy shop/rules
  field: spec.circuitBreaker.maxPendingRequests
  says: "maxPendingRequests is 0"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  circuitBreaker: {maxPendingRequests: 100}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 3001, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
