mistake: The TCPRoute misspells the listener name
base: streams
edit: {right: "sectionName: queue", wrong: "sectionName: queues"}
ask: TCPRoute shop/queue
answer:
  layer: attachment
  code: EGX-1201
  object: TCPRoute shop/queue
  field: spec.parentRefs[0].sectionName
request: tcp://queue:9000/
