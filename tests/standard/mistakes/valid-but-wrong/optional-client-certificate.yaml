mistake: Client certificates are optional, and their names are restricted
ask: ClientTrafficPolicy infra/clients
base: https
edit:
  in: ClientTrafficPolicy infra/clients
  right: "subjectAltNames: {}"
  wrong: "subjectAltNames: {dnsNames: [{value: ann.example.com}]}"
request: https://shop.example.com:8443/cart
answer:
  layer: IR
  code: EGX-2262
  severity: warning
  object: ClientTrafficPolicy infra/clients
  field: spec.tls.clientValidation.subjectAltNames
  says: "rejects clients without a certificate"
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
      mode: VerifyIfGiven
      caCertificateRefs: [{group: '', kind: ConfigMap, name: clients}]
      subjectAltNames: {}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: clients, namespace: infra}
data: {ca.crt: $AUTHORITY}
