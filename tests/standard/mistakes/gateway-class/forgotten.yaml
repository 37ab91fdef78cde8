mistake: The GatewayClass was never created
edit: {forgotten: GatewayClass eg}
answer:
  layer: attachment
  code: EGX-1105
  object: Gateway infra/edge
  field: spec.gatewayClassName
