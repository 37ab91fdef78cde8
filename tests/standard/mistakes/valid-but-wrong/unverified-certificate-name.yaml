mistake: The names of client certificates are restricted in a mode that verifies no certificate
ask: ClientTrafficPolicy infra/clients
base: https
edit:
  in: ClientTrafficPolicy infra/clients
  right: "subjectAltNames: {}"
  wrong: "subjectAltNames: {dnsNames: [{value: ann.example.com}]}"
request: https://shop.example.com:8443/cart
answer:
  layer: IR
  code: EGX-2263
  severity: warning
  object: ClientTrafficPolicy infra/clients
  field: spec.tls.clientValidation.subjectAltNames
  says: "refuses no client"
  line: "subjectAltNames"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: clients, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  tls:
    clientValidation:
      mode: Request
      subjectAltNames: {}
