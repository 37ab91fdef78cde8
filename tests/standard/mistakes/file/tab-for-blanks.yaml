mistake: A line is indented with a tab
edit: {right: "  hostnames: [shop", wrong: "\thostnames: [shop"}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
  line: "\thostnames"
repair: by hand
