mistake: The Gateway uses the GatewayClass of another controller
edit: {right: "gatewayClassName: eg", wrong: "gatewayClassName: istio"}
answer:
  layer: attachment
  code: EGX-1104
  object: Gateway infra/edge
  field: spec.gatewayClassName
portable: true
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: istio}
spec: {controllerName: istio.io/gateway-controller}
