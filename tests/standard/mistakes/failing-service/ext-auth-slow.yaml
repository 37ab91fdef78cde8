mistake: The external authorization service exceeds its timeout
edit: {right: "5s", wrong: "50ms"}
answer:
  layer: warming
  code: EGX-5114
  object: SecurityPolicy shop/rules
  field: spec.extAuth.http
  says: "too late"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  extAuth: {timeout: 5s, http: {backendRefs: [{name: authz, port: 80}]}}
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
ports: [{name: http, port: 3100, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
