mistake: The GatewayClass's controllerName is misspelled
edit:
  right: "controllerName: gateway.envoyproxy.io/gatewayclass-controller"
  wrong: "controllerName: gateway.envoyproxy.io/gateway-controller"
answer:
  layer: attachment
  code: EGX-1104
  object: GatewayClass eg
  field: spec.controllerName
repair: by hand
