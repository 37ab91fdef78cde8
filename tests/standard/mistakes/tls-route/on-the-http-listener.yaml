mistake: The TLSRoute refers to an HTTP listener
reported: https://github.com/Kong/kubernetes-ingress-controller/issues/6922
base: streams
edit: {right: "sectionName: secret", wrong: "sectionName: web"}
ask: TLSRoute shop/vault
answer:
  layer: attachment
  code: EGX-1205
  object: TLSRoute shop/vault
  field: spec.parentRefs[0].sectionName
request: https://vault.example.com:8443/
repair: by hand
