mistake: The TLSRoute misspells the Service name
base: streams
edit: {right: "name: vault, port: 443}", wrong: "name: valut, port: 443}"}
ask: TLSRoute shop/vault
answer:
  layer: IR
  code: EGX-2201
  object: TLSRoute shop/vault
  field: spec.rules[0].backendRefs[0].name
request: https://vault.example.com:8443/
