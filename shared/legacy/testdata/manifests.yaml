# The input of answers.json, which has the output of the plugin and the standalone agent of commit 2a51a0a1, with `-o json`.
# Each key there is a command. Those without `-f` asked the agent.
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: eg}, spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: eg
  listeners: [{name: web, protocol: HTTP, port: 8080, hostname: '*.example.com'}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: web}
spec: {endpoints: [{ip: {address: 127.0.0.2, port: 3000}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: missing}
spec:
  parentRefs: [{name: edge}]
  hostnames: [missing.example.com]
  rules:
  - {matches: [{path: {value: /cart}}], backendRefs: [{name: cart, port: 80}]}
  - {backendRefs: [{name: site, port: 80}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: detached}
spec:
  parentRefs: [{name: edge}]
  hostnames: [a.example.org, b.example.org]
  rules: [{backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: web, port: 3000}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: rejected}
spec:
  parentRefs: [{name: edge}]
  hostnames: [rejected.example.com]
  rules:
  - backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: web, port: 3000}]
  - matches: [{path: {value: /bad}}]
    filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-a, value: '%CEL(Typo{})%'}]}}]
    backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: web, port: 3000}]
