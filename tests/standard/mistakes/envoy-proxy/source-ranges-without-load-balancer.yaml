mistake: Source ranges are set on a Service that isn't of type LoadBalancer
edit: {right: "type: LoadBalancer", wrong: "type: ClusterIP"}
answer:
  layer: attachment
  code: EGX-9102
  live: warning
  object: EnvoyProxy infra/proxy
  field: spec.provider.kubernetes.envoyService
  line: "loadBalancerSourceRanges"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy, namespace: infra}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: proxy, namespace: infra}
spec:
  provider:
    type: Kubernetes
    kubernetes:
      envoyService: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]}
