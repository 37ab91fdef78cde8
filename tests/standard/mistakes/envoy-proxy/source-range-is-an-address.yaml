mistake: A source range is an IP address without a prefix length
edit: {right: "10.0.0.0/8", wrong: "10.0.0.1"}
answer:
  layer: attachment
  code: EGX-1106
  object: EnvoyProxy infra/proxy
  field: spec.provider.kubernetes.envoyService.loadBalancerSourceRanges[0]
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
