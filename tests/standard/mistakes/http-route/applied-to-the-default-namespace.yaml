mistake: The Route was applied to the default namespace
edit: {right: "{name: checkout, namespace: shop}", wrong: "{name: checkout, namespace: default}"}
answer:
  layer: attachment
  code: EGX-9101
  object: HTTPRoute shop/checkout
repair: by hand
