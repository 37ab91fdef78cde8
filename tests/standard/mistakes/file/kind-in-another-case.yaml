mistake: The kind is `HttpRoute` instead of `HTTPRoute`
edit: {in: HTTPRoute shop/checkout, right: "kind: HTTPRoute", wrong: "kind: HttpRoute"}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
