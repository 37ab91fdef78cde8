mistake: The policy's stream idle timeout is too short
edit: {right: "5s", wrong: "50ms"}
answer:
  layer: warming
  code: EGX-5109
  object: BackendTrafficPolicy shop/rules
  field: spec.timeout.http.streamIdleTimeout
  says: "idle"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  timeout: {http: {streamIdleTimeout: 5s}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 3100, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
