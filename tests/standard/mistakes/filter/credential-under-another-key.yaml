mistake: The Secret stores the credential under the wrong key
edit: {right: "credential: Basic", wrong: "password: Basic"}
answer:
  layer: IR
  code: EGX-2205
  object: Secret shop/login
  field: data.credential
  line: "apiVersion: v1\nkind: Secret"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: login}}]
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: login, namespace: shop}
spec: {credentialInjection: {credential: {valueRef: {name: login}}}}
---
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: shop}
stringData: {credential: Basic dXNlcjpwYXNz}
