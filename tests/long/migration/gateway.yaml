# The Gateway. The test scales the proxies up when the cluster has their image.
apiVersion: v1
kind: Secret
metadata: {name: certificate, namespace: shop}
type: kubernetes.io/tls
data: {tls.crt: $CERTIFICATE, tls.key: $PRIVATE_KEY}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: edge, namespace: shop}
spec:
  concurrency: 1
  provider: {type: Kubernetes, kubernetes: {envoyDeployment: {replicas: 0}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}
  listeners:
  - {name: http, protocol: HTTP, port: 80}
  - {name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: certificate}]}}
  - {name: tcp, protocol: TCP, port: 9000}
---
# The proxies serve the Wasm module to the control plane, so the test needs no other server.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: files, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules:
  - matches: [{path: {type: Exact, value: /filter.wasm}}]
    filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: module}}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: module, namespace: shop}
spec:
  directResponse: {body: {type: ValueRef, valueRef: {group: "", kind: ConfigMap, name: module}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: module, namespace: shop}
binaryData: {response.body: $WASM}
