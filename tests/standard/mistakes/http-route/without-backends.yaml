mistake: A rule has no backendRefs
edit: {right: "\n    backendRefs: [{name: cart, port: 80}]", wrong: ""}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0]
  line: "- matches: [{path: {type: PathPrefix, value: /cart}}]"
repair: by hand
