mistake: The path prefix ends with a wildcard
edit: {right: "value: /cart", wrong: "value: /cart/*"}
answer:
  layer: IR
  code: EGX-2213
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[0].matches[0].path.value
