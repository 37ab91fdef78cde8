mistake: The GatewayClass's parametersRef has no namespace
reported: https://github.com/envoyproxy/gateway/issues/6935
edit: {in: GatewayClass eg, right: "name: proxy, namespace: infra", wrong: "name: proxy"}
answer:
  layer: attachment
  code: EGX-1106
  object: GatewayClass eg
  field: spec.parametersRef
  line: "parametersRef:"
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy, namespace: infra}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: proxy, namespace: infra}
spec: {logging: {level: {default: warn}}}
