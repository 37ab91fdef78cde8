mistake: A rule has both a redirect and backendRefs
reported: https://github.com/istio/istio/issues/47881
edit: {in: HTTPRoute shop/checkout, right: "backendRefs: [", wrong: "filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]\n    backendRefs: ["}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
  field: spec.rules[0]
  line: "matches: [{path"
repair: by hand
