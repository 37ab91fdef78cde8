mistake: The ListenerSet uses HTTPS on a port where the Gateway uses HTTP
base: listener-set
edit: {in: ListenerSet shop/own, right: "port: 8443", wrong: "port: 8080"}
ask: ListenerSet shop/own
answer:
  layer: attachment
  code: EGX-1206
  object: ListenerSet shop/own
  field: spec.listeners[1].port
request: http://shop.example.com:9000/cart
repair: by hand
