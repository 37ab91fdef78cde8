mistake: The canary responds with 500
edit: {in: EndpointSlice shop/canary-1, right: "port: 3001", wrong: "port: 3500"}
answer:
  layer: warming
  code: EGX-5108
  severity: warning
  object: Service shop/canary
  says: "backendRefs[1]"
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: PathPrefix, value: /cart}}]
    backendRefs: [{name: cart, port: 80, weight: 3}, {name: canary, port: 80, weight: 1}]
---
apiVersion: v1
kind: Service
metadata: {name: canary, namespace: shop}
spec:
  clusterIP: 10.96.0.9
  ports: [{name: http, port: 80, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: canary-1, namespace: shop, labels: {kubernetes.io/service-name: canary}}
addressType: IPv4
ports: [{name: http, port: 3001, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
