mistake: The backend requires TLS, but has no BackendTLSPolicy
base: vault
edit: {forgotten: BackendTLSPolicy shop/cart}
answer:
  layer: warming
  code: EGX-5110
  object: Service shop/cart
  says: "speaks TLS"
