# One Route uses everything that tools renew. `renewed` has each variable with its first value.
renewed:
  LISTENER_CERTIFICATE: $A_CERT
  BACKEND_CLIENT_CERTIFICATE: $ENVOY_CERT
  CREDENTIAL: first
  CLIENT_CA: $CA_CERT
  BACKEND_CA: $CA_CERT
  PROCESSOR_CA: $CA_CERT
  AUTHORIZER_CA: $CA_CERT
  KEY_SERVER_CA: $CA_CERT
  LOG_COLLECTOR_CA: $CA_CERT
  TRACE_COLLECTOR_CA: $CA_CERT
objects:
- {kind: Secret, name: listener, type: kubernetes.io/tls, stringData: {tls.crt: $LISTENER_CERTIFICATE, tls.key: $A_KEY}}
- {kind: Secret, name: to-backend, type: kubernetes.io/tls, stringData: {tls.crt: $BACKEND_CLIENT_CERTIFICATE, tls.key: $ENVOY_KEY}}
- {kind: Secret, name: app, stringData: {credential: $CREDENTIAL}}
- {kind: ConfigMap, name: client, data: {ca.crt: $CLIENT_CA}}
- {kind: ConfigMap, name: backend, data: {ca.crt: $BACKEND_CA}}
- {kind: ConfigMap, name: processor, data: {ca.crt: $PROCESSOR_CA}}
- {kind: ConfigMap, name: authorizer, data: {ca.crt: $AUTHORIZER_CA}}
- {kind: ConfigMap, name: key-server, data: {ca.crt: $KEY_SERVER_CA}}
- {kind: ConfigMap, name: log-collector, data: {ca.crt: $LOG_COLLECTOR_CA}}
- {kind: ConfigMap, name: trace-collector, data: {ca.crt: $TRACE_COLLECTOR_CA}}
- kind: Backend
  name: backend
  spec:
    endpoints: [{ip: {address: 127.0.0.1, port: $MAIN}}]
    tls:
      sni: backend.example.com
      caCertificateRefs: [{group: '', kind: ConfigMap, name: backend}]
      clientCertificateRef: {name: to-backend}
- kind: Backend
  name: processor
  spec:
    endpoints: [{ip: {address: 127.0.0.1, port: $HELPER}}]
    tls: {sni: backend.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: processor}]}
- kind: Backend
  name: authorizer
  spec:
    endpoints: [{ip: {address: 127.0.0.1, port: $JUDGE}}]
    tls: {sni: backend.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: authorizer}]}
- kind: Backend
  name: key-server
  spec:
    endpoints: [{ip: {address: 127.0.0.1, port: $HELPER}}]
    tls: {sni: backend.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: key-server}]}
- kind: Backend
  name: log-collector
  spec:
    endpoints: [{ip: {address: 127.0.0.1, port: $HELPER}}]
    tls: {sni: backend.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: log-collector}]}
- kind: Backend
  name: trace-collector
  spec:
    endpoints: [{ip: {address: 127.0.0.1, port: $HELPER}}]
    tls: {sni: backend.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: trace-collector}]}
- kind: Gateway
  name: edge
  spec:
    gatewayClassName: pairs
    listeners: [{name: https, port: $PORT, protocol: HTTPS, tls: {certificateRefs: [{name: listener}]}}]
- kind: ClientTrafficPolicy
  name: edge
  spec:
    targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
    tls: {clientValidation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: client}]}}
- {kind: HTTPRouteFilter, name: app, spec: {credentialInjection: {header: x-credential, credential: {valueRef: {name: app}}}}}
- kind: HTTPRoute
  name: app
  spec:
    parentRefs: [{name: edge}]
    rules:
    - filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: app}}]
      backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: backend}]
      timeouts: {request: 0s}
- kind: BackendTrafficPolicy
  name: app
  spec:
    targetRefs: &route [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: app}]
    useClientProtocol: true
- kind: SecurityPolicy
  name: app
  spec:
    targetRefs: *route
    jwt:
      providers:
      - name: remote
        remoteJWKS: {uri: 'https://backend.example.com/keys', backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: key-server}]}
        extractFrom: {headers: [{name: x-token, valuePrefix: 'Token '}]}
    extAuth: {grpc: {backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: authorizer}]}, timeout: 20s}
- kind: EnvoyExtensionPolicy
  name: app
  spec:
    targetRefs: *route
    extProc:
    - backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: processor}]
      messageTimeout: 20s
      processingMode: {request: {body: Streamed}, response: {body: Streamed}}
