mistake: The EnvoyProxy of the class has an unknown operator in a log format
edit: {right: '%PROTOCOL%', wrong: '%NOPE%'}
ask: Gateway infra/edge
answer:
  layer: attachment
  code: EGX-1107
  severity: warning
  object: EnvoyProxy infra/proxy
  field: spec.telemetry.accessLog.settings[0].format.json.protocol
  says: "NOPE"
repair: by hand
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
spec:
  telemetry:
    accessLog:
      settings:
      - format: {type: JSON, json: {protocol: '%PROTOCOL%'}}
        sinks: [{type: File, file: {path: /dev/stdout}}]
