mistake: The configuration sets a custom controllerName, but the GatewayClass uses the default
edit:
  right: "gateway: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}"
  wrong: "gateway: {controllerName: example.com/our-gateway}"
answer:
  layer: attachment
  code: EGX-1104
  object: GatewayClass eg
  field: spec.controllerName
  line: "controllerName: gateway.envoyproxy.io"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
gateway: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
provider: {type: Kubernetes}
extensionApis: {enableBackend: true}
