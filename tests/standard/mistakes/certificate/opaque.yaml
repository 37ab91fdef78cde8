mistake: The certificate Secret is of type Opaque instead of kubernetes.io/tls
base: https
edit: {right: "type: kubernetes.io/tls", wrong: "type: Opaque"}
answer:
  layer: IR
  code: EGX-2102
  object: Secret infra/wildcard
  field: type
request: https://shop.example.com:8443/cart
