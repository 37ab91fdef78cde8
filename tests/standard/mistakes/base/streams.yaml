# Beside HTTP there are a TLSRoute, a TCPRoute and a UDPRoute, each with a listener of its own.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - name: web
    port: 8080
    protocol: HTTP
    hostname: '*.example.com'
    allowedRoutes: {namespaces: {from: All}}
  - name: secret
    port: 8443
    protocol: TLS
    hostname: '*.example.com'
    tls: {mode: Passthrough}
    allowedRoutes: {namespaces: {from: All}}
  - name: queue
    port: 9000
    protocol: TCP
    allowedRoutes: {namespaces: {from: All}}
  - name: names
    port: 9001
    protocol: UDP
    allowedRoutes: {namespaces: {from: All}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {name: vault, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: secret}]
  hostnames: [vault.example.com]
  rules: [{backendRefs: [{name: vault, port: 443}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: queue, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: queue}]
  rules: [{backendRefs: [{name: queue, port: 5672}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: UDPRoute
metadata: {name: names, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: names}]
  rules: [{backendRefs: [{name: names, port: 53}]}]
---
apiVersion: v1
kind: Service
metadata: {name: vault, namespace: shop}
spec:
  clusterIP: 10.96.0.9
  ports: [{name: https, port: 443, targetPort: 3443, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: vault-1, namespace: shop, labels: {kubernetes.io/service-name: vault}}
addressType: IPv4
ports: [{name: https, port: 3443, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
---
apiVersion: v1
kind: Service
metadata: {name: queue, namespace: shop}
spec:
  clusterIP: 10.96.0.10
  ports: [{name: amqp, port: 5672, targetPort: 3000, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: queue-1, namespace: shop, labels: {kubernetes.io/service-name: queue}}
addressType: IPv4
ports: [{name: amqp, port: 3000, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
---
apiVersion: v1
kind: Service
metadata: {name: names, namespace: shop}
spec:
  clusterIP: 10.96.0.11
  ports: [{name: dns, port: 53, targetPort: 3053, protocol: UDP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: names-1, namespace: shop, labels: {kubernetes.io/service-name: names}}
addressType: IPv4
ports: [{name: dns, port: 3053, protocol: UDP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
