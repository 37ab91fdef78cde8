mistake: The external authorization service is down, and the policy fails open
cluster: true
edit: {in: EndpointSlice shop/authz-1, right: "port: 3000", wrong: "port: 3999"}
answer:
  layer: warming
  code: EGX-5115
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.extAuth.http
  says: "unchecked"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  extAuth: {failOpen: true, http: {backendRefs: [{name: authz, port: 80}]}}
---
apiVersion: v1
kind: Service
metadata: {name: authz, namespace: shop}
spec:
  clusterIP: 10.96.0.9
  ports: [{name: http, port: 80, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: authz-1, namespace: shop, labels: {kubernetes.io/service-name: authz}}
addressType: IPv4
ports: [{name: http, port: 3000, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
