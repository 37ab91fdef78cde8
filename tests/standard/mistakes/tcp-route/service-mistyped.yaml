mistake: The TCPRoute misspells the Service name
base: streams
edit: {right: "name: queue, port: 5672}", wrong: "name: qeue, port: 5672}"}
ask: TCPRoute shop/queue
answer:
  layer: IR
  code: EGX-2201
  object: TCPRoute shop/queue
  field: spec.rules[0].backendRefs[0].name
request: tcp://queue:9000/
