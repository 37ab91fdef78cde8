mistake: A custom bootstrap still accepts OIDC cookies encrypted with AES-CBC
edit: {right: "decrypt_compat: false", wrong: "decrypt_compat: true"}
ask: Gateway infra/edge
answer:
  layer: IR
  severity: warning
  code: EGX-6105
  object: EnvoyProxy infra/proxy
  field: spec.bootstrap
  line: "bootstrap:"
repair: by hand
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
spec:
  bootstrap:
    type: Merge
    value: |
      layered_runtime:
        layers:
        - name: cookies
          static_layer: {envoy.reloadable_features.oauth2_legacy_cbc_decrypt_compat: false}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: account, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [account.example.com]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: login, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: account}]
  oidc:
    clientID: shop
    clientSecret: {name: client}
    provider:
      issuer: https://10.1.0.4:3443
      authorizationEndpoint: https://10.1.0.4:3443/authorize
      tokenEndpoint: https://10.1.0.4:3443/token
---
apiVersion: v1
kind: Secret
metadata: {name: client, namespace: shop}
stringData: {client-secret: known to both}
---
apiVersion: v1
kind: Secret
metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}
stringData: {hmac-secret: a key of thirty-two octets in all}
