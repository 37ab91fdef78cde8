mistake: "Clients send `Upgrade: TLS/1.2`, and the listener doesn't ignore it"
reported: https://github.com/envoyproxy/gateway/issues/7102
headers: {connection: Upgrade, upgrade: TLS/1.2}
edit: {forgotten: ClientTrafficPolicy infra/upgrades}
answer:
  layer: warming
  code: EGX-5123
  severity: warning
  object: HTTPRoute shop/checkout
  says: "upgrade"
  advises: "http1.ignoredUpgradeTypes: [{type: Prefix, value: TLS/}]"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: upgrades, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  http1: {ignoredUpgradeTypes: [{type: Prefix, value: TLS/}]}
