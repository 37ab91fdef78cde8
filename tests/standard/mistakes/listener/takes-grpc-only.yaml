mistake: The listener's allowedRoutes.kinds doesn't include HTTPRoute
reported: https://github.com/nginx/nginx-gateway-fabric/issues/2299
edit:
  right: "allowedRoutes: {namespaces: {from: All}}"
  wrong: "allowedRoutes: {namespaces: {from: All}, kinds: [{kind: GRPCRoute}]}"
answer:
  layer: attachment
  code: EGX-1205
  object: Gateway infra/edge
  field: spec.listeners[0].allowedRoutes.kinds
