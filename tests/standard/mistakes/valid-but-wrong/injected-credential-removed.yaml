mistake: A rule removes the client's credential, and with it the one that it injects
edit: {right: "[cookie]", wrong: "[authorization]"}
answer:
  layer: IR
  code: EGX-2252
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].requestHeaderModifier.remove[0]
  says: "doesn't get the credential"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters:
    - {type: RequestHeaderModifier, requestHeaderModifier: {remove: [cookie]}}
    - {type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: token}}
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: token, namespace: shop}
spec:
  credentialInjection: {overwrite: true, credential: {valueRef: {name: token}}}
---
apiVersion: v1
kind: Secret
metadata: {name: token, namespace: shop}
stringData: {credential: Bearer test}
