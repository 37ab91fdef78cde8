# Settings of policies that have every field of the kind between them.
wasm:
- name: guard
  rootID: root
  code:
    type: HTTP
    http:
      url: https://example.com/guard.wasm
      sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
      tls: {caCertificateRef: {group: '', kind: ConfigMap, name: authority, namespace: trust}}
    pullPolicy: Always
  config: strict
  failOpen: true
  env: {hostKeys: [HOME]}
  vmSharingScope: Namespace
- code:
    type: Image
    image:
      url: example.com/guard:v1
      sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
      pullSecretRef: {group: '', kind: Secret, name: registry, namespace: trust}
      tls: {caCertificateRef: {group: '', kind: ConfigMap, name: authority, namespace: trust}}
extProc:
- backendRefs:
  - {group: '', kind: Service, name: helper, namespace: trust, port: 443, weight: 2}
  - {group: gateway.envoyproxy.io, kind: Backend, name: other, fallback: true}
  backendSettings: {timeout: {tcp: {connectTimeout: 3s}}}
  messageTimeout: 3s
  failOpen: true
  processingMode:
    request: {body: Buffered, attributes: [request.path]}
    response: {body: Streamed, attributes: [response.code]}
    allowModeOverride: true
  shadowMode: true
  metadata: {accessibleNamespaces: [seen], writableNamespaces: [written]}
  statusOnError: 503
lua:
- {type: Inline, inline: "function envoy_on_request(handle) end"}
- {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: script}, filterContext: {level: high}}
dynamicModule:
- {name: ours, filterName: guard, config: strict, terminalFilter: true}
backends:
- name: helper
  backendRef: {group: '', kind: Service, name: helper, namespace: trust, port: 443}
  backendSettings: {timeout: {tcp: {connectTimeout: 3s}}}
