mistake: The Secret has tls.crt, but the private key isn't in tls.key
base: https
edit: {right: "tls.key: $KEY", wrong: "key.pem: $KEY"}
answer:
  layer: IR
  code: EGX-2102
  object: Secret infra/wildcard
request: https://shop.example.com:8443/cart
repair: by hand
