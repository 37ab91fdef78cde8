mistake: A SecurityPolicy for HTTP requests targets a whole Gateway, which also has a TCP listener
base: streams
ask: SecurityPolicy infra/rules
edit: {in: SecurityPolicy infra/rules, right: "name: edge, sectionName: web}", wrong: "name: edge}"}
answer:
  layer: IR
  code: EGX-2239
  severity: warning
  object: SecurityPolicy infra/rules
  field: spec.csrf
  line: "csrf:"
  says: "listener queue"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: web}]
  csrf: {}
