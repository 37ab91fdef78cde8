mistake: The Secret contains the CA certificate instead of the server certificate
base: https
edit: {right: "tls.crt: $CERTIFICATE", wrong: "tls.crt: $AUTHORITY"}
answer:
  layer: IR
  code: EGX-2102
  object: Secret infra/wildcard
request: https://shop.example.com:8443/cart
repair: by hand
