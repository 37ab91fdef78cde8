mistake: The UDPRoute refers to a TCP listener
base: streams
edit: {right: "sectionName: names", wrong: "sectionName: queue"}
ask: UDPRoute shop/names
answer:
  layer: attachment
  code: EGX-1205
  object: UDPRoute shop/names
  field: spec.parentRefs[0].sectionName
request: udp://names:9001/
repair: by hand
