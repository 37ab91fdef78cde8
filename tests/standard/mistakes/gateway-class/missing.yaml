mistake: A copied manifest refers to a GatewayClass that doesn't exist in this cluster
edit: {right: "gatewayClassName: eg", wrong: "gatewayClassName: envoy-gateway"}
answer:
  layer: attachment
  code: EGX-1105
  object: Gateway infra/edge
  field: spec.gatewayClassName
repair: by hand
