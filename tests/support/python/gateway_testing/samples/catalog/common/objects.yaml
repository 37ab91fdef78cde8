# The objects that all cases share.
objects:
- kind: GatewayClass
  name: pairs
  spec:
    controllerName: gateway.envoyproxy.io/gatewayclass-controller
    parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: pairs, namespace: default}
- {kind: Namespace, name: default, labels: {kubernetes.io/metadata.name: default}}
- {kind: EnvoyProxy, name: pairs, spec: {mergeGateways: true, concurrency: 1, telemetry: {accessLog: {disable: true}}}}
- {kind: Secret, name: a, type: kubernetes.io/tls, stringData: {tls.crt: $A_CERT, tls.key: $A_KEY}}
- {kind: Secret, name: b, type: kubernetes.io/tls, stringData: {tls.crt: $B_CERT, tls.key: $B_KEY}}
- {kind: Secret, name: envoy, type: kubernetes.io/tls, stringData: {tls.crt: $ENVOY_CERT, tls.key: $ENVOY_KEY}}
- {kind: Secret, name: keys, stringData: {ann: secret-key}}
# The user ann has the password "password".
- {kind: Secret, name: users, stringData: {.htpasswd: 'ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g='}}
- {kind: Secret, name: login, stringData: {client-id: shop, client-secret: secret}}
- {kind: Secret, name: credential, stringData: {credential: injected}}
- {kind: ConfigMap, name: ca, data: {ca.crt: $CA_CERT}}
- {kind: ConfigMap, name: revoked, data: {ca.crl: $CRL}}
- {kind: ConfigMap, name: jwks, data: {jwks: $JWKS}}
- {kind: ConfigMap, name: texts, data: {response.body: stored, context: shop}}
- {kind: ConfigMap, name: descriptors, binaryData: {proto-descriptor: $DESCRIPTORS}}
- kind: ConfigMap
  name: script
  data: {lua: 'function envoy_on_response(handle) handle:headers():replace("x-lua-response", "ran") end'}
- {kind: Backend, name: mirror, spec: {endpoints: [{ip: {address: 127.0.0.1, port: $MIRROR}}]}}
- {kind: Backend, name: standby, spec: {endpoints: [{ip: {address: 127.0.0.1, port: $STANDBY}}]}}
- {kind: Backend, name: helper, spec: {endpoints: [{ip: {address: 127.0.0.1, port: $HELPER}}]}}
- {kind: Backend, name: judge, spec: {endpoints: [{ip: {address: 127.0.0.1, port: $JUDGE}}]}}
- {kind: Service, name: service, spec: {clusterIP: 127.0.0.1, ports: [{name: http, port: $SECOND, targetPort: $MAIN}]}}
- kind: EndpointSlice
  name: service
  labels: {kubernetes.io/service-name: service}
  addressType: IPv4
  ports: [{name: http, port: $MAIN, protocol: TCP}]
  endpoints: [{addresses: [127.0.0.1], conditions: {ready: true}}]
