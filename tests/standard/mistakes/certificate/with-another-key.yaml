mistake: The private key doesn't match the certificate
base: https
edit: {right: "tls.key: $KEY", wrong: "tls.key: $OTHER_KEY"}
answer:
  layer: IR
  code: EGX-2102
  object: Secret infra/wildcard
request: https://shop.example.com:8443/cart
repair: by hand
