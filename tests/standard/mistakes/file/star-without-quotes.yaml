mistake: A wildcard hostname isn't quoted in YAML
edit: {right: "hostname: '*.example.com'", wrong: "hostname: *.example.com"}
ask: Gateway infra/edge
answer:
  layer: attachment
  code: EGX-9102
  object: Gateway infra/edge
  line: "hostname: *"
repair: by hand
