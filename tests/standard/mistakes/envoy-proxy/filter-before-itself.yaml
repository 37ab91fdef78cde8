mistake: Two filterOrder entries contradict each other
edit:
  right: "after: envoy.filters.http.cors}]"
  wrong: "after: envoy.filters.http.cors}, {name: envoy.filters.http.cors, after: envoy.filters.http.rbac}]"
answer:
  layer: attachment
  code: EGX-1107
  object: EnvoyProxy infra/proxy
  field: spec.filterOrder[1]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  infrastructure:
    parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy}
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: proxy, namespace: infra}
spec: {filterOrder: [{name: envoy.filters.http.rbac, after: envoy.filters.http.cors}]}
