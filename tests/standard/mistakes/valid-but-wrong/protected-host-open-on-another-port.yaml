mistake: A Route on another port serves a protected host without the policy
edit: {right: "hostnames: [internal.example.com]", wrong: "hostnames: [shop.example.com]"}
answer:
  layer: IR
  code: EGX-2225
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[0]
  line: "value: /cart"
  says: "sends the same host and path to its backend"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - {name: web, port: 8080, protocol: HTTP, hostname: '*.example.com', allowedRoutes: {namespaces: {from: All}}}
  - {name: internal, port: 9000, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: internal, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: internal}]
  hostnames: [internal.example.com]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  authorization:
    defaultAction: Deny
    rules: [{action: Allow, principal: {clientCIDRs: [127.0.0.0/8]}}]
