mistake: The HTTP method in a match is lowercase
edit: {right: "{path: {type: PathPrefix, value: /cart}}", wrong: "{path: {type: PathPrefix, value: /cart}, method: get}"}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
  field: spec.rules[0].matches[0].method
  line: "method: get"
