mistake: The Gateway omits allowedListeners, so it allows no ListenerSets
base: listener-set
edit: {right: "  allowedListeners: {namespaces: {from: All}}\n", wrong: ""}
ask: ListenerSet shop/own
answer:
  layer: attachment
  code: EGX-1204
  object: Gateway infra/edge
  field: spec.allowedListeners.namespaces
  line: "spec:\n  gatewayClassName: eg"
request: http://shop.example.com:9000/cart
