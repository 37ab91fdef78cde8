mistake: The policy's subjectAltNames aren't in the backend's certificate
base: vault
edit: {right: "hostname: vault.example.com", wrong: "hostname: vault.example.com\n    subjectAltNames: [{type: Hostname, hostname: cart.example.com}]"}
answer:
  layer: warming
  code: EGX-5112
  object: BackendTLSPolicy shop/cart
  field: spec.validation.subjectAltNames
  says: "isn't valid for"
repair: by hand
