# Traefik's class, Gateway and Service, with the ports of its Helm chart.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: traefik}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: web, port: 8000, protocol: HTTP, hostname: "*.traefik.test", allowedRoutes: {namespaces: {from: All}}}
  - name: websecure
    port: 8443
    protocol: HTTPS
    hostname: "*.traefik.test"
    allowedRoutes: {namespaces: {from: All}}
    tls: {certificateRefs: [{name: wild}]}
---
apiVersion: v1
kind: Service
metadata: {name: traefik, namespace: traefik}
spec:
  type: LoadBalancer
  ports: [{name: web, port: 80, targetPort: web}, {name: websecure, port: 443, targetPort: websecure}]
---
apiVersion: v1
kind: Service
metadata: {name: idle, namespace: store}
spec: {selector: {app: idle}, ports: [{port: 80}]}
