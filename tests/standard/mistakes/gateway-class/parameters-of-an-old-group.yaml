mistake: The parametersRef uses an obsolete API group for EnvoyProxy
reported: https://github.com/envoyproxy/gateway/issues/7621
edit:
  right: "group: gateway.envoyproxy.io, kind: EnvoyProxy"
  wrong: "group: config.gateway.envoyproxy.io, kind: EnvoyProxy"
answer:
  layer: attachment
  code: EGX-1106
  object: GatewayClass eg
  field: spec.parametersRef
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
