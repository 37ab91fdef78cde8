mistake: The TCPRoute's Service has no endpoints
base: streams
edit: {forgotten: EndpointSlice shop/queue-1}
ask: TCPRoute shop/queue
answer:
  layer: IR
  code: EGX-2203
  object: TCPRoute shop/queue
  field: spec.rules[0].backendRefs[0].name
  line: "name: queue, port: 5672}"
request: tcp://queue:9000/
repair: by hand
