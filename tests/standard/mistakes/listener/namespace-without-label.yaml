mistake: The namespace doesn't have the label that the listener's selector requires
reported: https://github.com/envoyproxy/gateway/issues/9625
edit:
  right: "{name: shop, labels: {kubernetes.io/metadata.name: shop, gateway: public}}"
  wrong: "{name: shop, labels: {kubernetes.io/metadata.name: shop}}"
answer:
  layer: attachment
  code: EGX-1204
  object: Gateway infra/edge
  field: spec.listeners[0].allowedRoutes.namespaces
  line: "from: Selector"
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - name: web
    port: 8080
    protocol: HTTP
    allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {gateway: public}}}}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop, gateway: public}}
---
apiVersion: v1
kind: Namespace
metadata: {name: infra, labels: {kubernetes.io/metadata.name: infra, gateway: public}}
