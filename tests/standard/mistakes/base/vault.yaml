# The backend speaks TLS.
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 3443, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ca, namespace: shop}
data:
  ca.crt: $AUTHORITY
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: cart}]
  validation:
    hostname: vault.example.com
    caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]
