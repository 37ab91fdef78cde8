mistake: The external processor is down, and requests bypass it
ask: EnvoyExtensionPolicy shop/rules
edit: {in: EndpointSlice shop/processor-1, right: "port: 3200", wrong: "port: 3999"}
answer:
  layer: warming
  code: EGX-5115
  severity: warning
  object: EnvoyExtensionPolicy shop/rules
  field: spec.extProc[0]
  says: "unchecked"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  extProc: [{failOpen: true, messageTimeout: 5s, backendRefs: [{name: processor, port: 80}], processingMode: {request: {}}}]
---
apiVersion: v1
kind: Service
metadata: {name: processor, namespace: shop}
spec:
  clusterIP: 10.96.0.9
  ports: [{name: http, port: 80, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: processor-1, namespace: shop, labels: {kubernetes.io/service-name: processor}}
addressType: IPv4
ports: [{name: http, port: 3200, protocol: TCP}]
endpoints: [{addresses: [10.1.0.4], conditions: {ready: true}}]
