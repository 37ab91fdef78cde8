mistake: The UDPRoute misspells the Service name
base: streams
edit: {right: "name: names, port: 53}", wrong: "name: name, port: 53}"}
ask: UDPRoute shop/names
answer:
  layer: IR
  code: EGX-2201
  object: UDPRoute shop/names
  field: spec.rules[0].backendRefs[0].name
request: udp://names:9001/
