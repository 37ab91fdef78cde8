mistake: The mirror backend's pods refuse connections
edit: {in: EndpointSlice shop/copy-1, right: "port: 3001", wrong: "port: 3999"}
answer:
  layer: warming
  code: EGX-5115
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters
  says: "no copies"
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
    filters: [{type: RequestMirror, requestMirror: {backendRef: {name: copy, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: v1
kind: Service
metadata: {name: copy, namespace: shop}
spec:
  clusterIP: 10.96.0.9
  ports: [{name: http, port: 80, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: copy-1, namespace: shop, labels: {kubernetes.io/service-name: copy}}
addressType: IPv4
ports: [{name: http, port: 3001, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
