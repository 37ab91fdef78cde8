mistake: The Backend has the wrong port
edit: {in: Backend shop/outside, right: "port: 3000", wrong: "port: 3999"}
answer:
  layer: warming
  code: EGX-5105
  object: Backend shop/outside
  field: spec.endpoints
  says: "refuses"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: PathPrefix, value: /cart}}]
    backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: outside}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: outside, namespace: shop}
spec: {endpoints: [{ip: {address: 10.1.0.4, port: 3000}}]}
