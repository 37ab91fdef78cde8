mistake: The policy trusts the system CAs, but the backend uses a private CA
base: vault
edit: {right: "caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]", wrong: "wellKnownCACertificates: System"}
answer:
  layer: warming
  code: EGX-5112
  object: BackendTLSPolicy shop/cart
  field: spec.validation.wellKnownCACertificates
  says: "isn't signed by a CA"
