mistake: The Service declares h2c, but the backend supports only HTTP/1.1
edit: {in: Service shop/cart, right: "protocol: TCP", wrong: "protocol: TCP, appProtocol: kubernetes.io/h2c"}
answer:
  layer: warming
  code: EGX-5110
  object: Service shop/cart
  field: spec.ports[0].appProtocol
  says: "only HTTP/1.1"
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 3001, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
