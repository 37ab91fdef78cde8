mistake: The BackendTLSPolicy has a hostname but no CA certificate
edit:
  in: BackendTLSPolicy shop/vault
  right: "\n    caCertificateRefs: [{group: '', kind: ConfigMap, name: authority}]"
  wrong: ""
answer:
  layer: IR
  code: EGX-2202
  live: EGX-9102
  object: BackendTLSPolicy shop/vault
  field: spec.validation
  line: "validation:"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules: [{backendRefs: [{name: vault, port: 443}]}]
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
kind: ConfigMap
metadata: {name: authority, namespace: shop}
data: {ca.crt: $AUTHORITY}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: vault, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: vault}]
  validation:
    hostname: vault.example.com
    caCertificateRefs: [{group: '', kind: ConfigMap, name: authority}]
