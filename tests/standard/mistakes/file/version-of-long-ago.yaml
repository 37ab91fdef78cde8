mistake: The Route uses an apiVersion that was removed
edit: {in: HTTPRoute shop/checkout, right: "apiVersion: gateway.networking.k8s.io/v1", wrong: "apiVersion: gateway.networking.k8s.io/v1alpha2"}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
