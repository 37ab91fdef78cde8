mistake: The path doesn't start with a slash
edit: {right: "value: /cart", wrong: "value: cart"}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
  field: spec.rules[0].matches[0].path.value
  line: "value: cart"
