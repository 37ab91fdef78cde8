mistake: The TLSRoute's hostname doesn't match the listener's hostname
base: streams
edit: {right: "[vault.example.com]", wrong: "[vault.example.org]"}
ask: TLSRoute shop/vault
answer:
  layer: attachment
  code: EGX-1203
  object: TLSRoute shop/vault
  field: spec.hostnames
request: https://vault.example.com:8443/
