mistake: The policy's hostname isn't in the backend's certificate
base: vault
cluster: true
edit: {right: "vault.example.com", wrong: "cart.shop.svc"}
answer:
  layer: warming
  code: EGX-5112
  object: BackendTLSPolicy shop/cart
  field: spec.validation.hostname
  says: "it is for vault.example.com"
