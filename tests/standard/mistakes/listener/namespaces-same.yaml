mistake: The listener allows Routes only from its own namespace
edit: {right: "from: All", wrong: "from: Same"}
answer:
  layer: attachment
  code: EGX-1204
  object: Gateway infra/edge
  field: spec.listeners[0].allowedRoutes.namespaces
