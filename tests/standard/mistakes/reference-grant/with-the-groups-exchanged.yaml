mistake: The ReferenceGrant uses the Route's API group for the Service
edit: {right: "to: [{group: \"\", kind", wrong: "to: [{group: gateway.networking.k8s.io, kind"}
answer:
  layer: attachment
  code: EGX-1301
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].namespace
  line: "name: site, namespace: infra"
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - backendRefs: [{name: site, namespace: infra, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: shop, namespace: infra}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}]
  to: [{group: "", kind: Service}]
