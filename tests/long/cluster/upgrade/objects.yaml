# The user's objects. Envoy rejects the EnvoyProxy's log file, and the patch's duplicate domain.
apiVersion: v1
kind: Namespace
metadata: {name: upgraded}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: logs, namespace: upgraded}
spec:
  telemetry:
    accessLog:
      settings:
      - format: {type: Text, text: "accepted before the upgrade\n"}
        sinks: [{type: File, file: {path: /missing/access.log}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: upgraded}
spec:
  gatewayClassName: eg
  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: logs}}
  listeners: [{name: http, protocol: HTTP, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: home, namespace: upgraded}
spec:
  parentRefs: [{name: edge}]
  hostnames: [upgraded.example.com]
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: www.example.com}}]}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: duplicate, namespace: upgraded}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration
    name: upgraded/edge/http
    operation:
      op: add
      path: /virtual_hosts/-
      value:
        name: duplicate
        domains: [upgraded.example.com]
        routes: [{match: {prefix: /}, direct_response: {status: 418}}]
