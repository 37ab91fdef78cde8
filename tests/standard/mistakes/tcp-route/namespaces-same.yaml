mistake: The TCP listener allows Routes only from its own namespace
base: streams
edit: {right: "protocol: TCP\n    allowedRoutes: {namespaces: {from: All}}", wrong: "protocol: TCP\n    allowedRoutes: {namespaces: {from: Same}}"}
ask: TCPRoute shop/queue
answer:
  layer: attachment
  code: EGX-1204
  object: Gateway infra/edge
  field: spec.listeners[2].allowedRoutes.namespaces
  line: "from: Same"
request: tcp://queue:9000/
