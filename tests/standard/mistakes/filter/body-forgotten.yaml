mistake: The ConfigMap with the response body doesn't exist
edit: {forgotten: ConfigMap shop/closed}
answer:
  layer: IR
  code: EGX-2205
  object: HTTPRouteFilter shop/closed
  field: spec.directResponse.body.valueRef.name
  line: "kind: ConfigMap, name: closed}"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: closed}}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: closed, namespace: shop}
spec:
  directResponse: {statusCode: 200, body: {type: ValueRef, valueRef: {group: "", kind: ConfigMap, name: closed}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: closed, namespace: shop}
data: {response.body: We are closed.}
