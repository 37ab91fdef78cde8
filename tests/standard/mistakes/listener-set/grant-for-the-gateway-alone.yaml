mistake: The ReferenceGrant for the certificate allows Gateways but not ListenerSets
base: listener-set
edit: {right: "kind: ListenerSet, namespace: shop}", wrong: "kind: Gateway, namespace: shop}"}
ask: ListenerSet shop/own
answer:
  layer: IR
  code: EGX-2103
  object: ListenerSet shop/own
  field: spec.listeners[1].tls.certificateRefs[0]
  line: "tls: {certificateRefs"
request: https://shop.example.com:8443/cart
