mistake: The Service port uses TCP (the default) instead of UDP
base: streams
edit: {right: "port: 53, targetPort: 3053, protocol: UDP", wrong: "port: 53, targetPort: 3053, protocol: TCP"}
ask: UDPRoute shop/names
answer:
  layer: IR
  code: EGX-2201
  object: UDPRoute shop/names
  field: spec.rules[0].backendRefs[0].port
  line: "name: names, port: 53}"
request: udp://names:9001/
