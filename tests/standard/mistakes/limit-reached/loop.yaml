mistake: The endpoint is the Gateway's own listener, so requests loop until a circuit breaker opens
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 8080"}
answer:
  layer: warming
  code: EGX-5119
  object: Service shop/cart
  says: requests loop
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  circuitBreaker: {maxParallelRequests: 4}
