mistake: The TLSRoute uses the pod port instead of the Service port
base: streams
edit: {right: "name: vault, port: 443}", wrong: "name: vault, port: 3443}"}
ask: TLSRoute shop/vault
answer:
  layer: IR
  code: EGX-2201
  object: TLSRoute shop/vault
  field: spec.rules[0].backendRefs[0].port
request: https://vault.example.com:8443/
