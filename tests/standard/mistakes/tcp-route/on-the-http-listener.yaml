mistake: The TCPRoute refers to an HTTP listener
base: streams
edit: {right: "sectionName: queue", wrong: "sectionName: web"}
ask: TCPRoute shop/queue
answer:
  layer: attachment
  code: EGX-1205
  object: TCPRoute shop/queue
  field: spec.parentRefs[0].sectionName
request: tcp://queue:9000/
repair: by hand
