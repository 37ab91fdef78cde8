mistake: The certificate has expired
base: https
edit: {right: "{tls.crt: $CERTIFICATE, tls.key: $KEY}", wrong: "{tls.crt: $EXPIRED, tls.key: $EXPIRED_KEY}"}
answer:
  layer: IR
  code: EGX-2102
  object: Secret infra/wildcard
request: https://shop.example.com:8443/cart
repair: by hand
