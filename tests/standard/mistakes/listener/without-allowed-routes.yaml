mistake: The listener omits allowedRoutes, so it allows Routes only from its own namespace
edit: {right: "allowedRoutes: {namespaces: {from: All}}", wrong: ""}
answer:
  layer: attachment
  code: EGX-1204
  object: Gateway infra/edge
  field: spec.listeners[0].allowedRoutes.namespaces
  line: "- name: web"
