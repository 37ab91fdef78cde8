backend-dns-name:
  set: {Backend: {endpoints: [{fqdn: {hostname: localhost, port: $SECOND}}]}, BackendTrafficPolicy: {dns: {lookupFamily: IPv4}}}
  probe: [{expect: {backend: {server: second}}}]
backend-websocket:
  with: [backend-tls]
  set: {Backend: {appProtocols: [gateway.envoyproxy.io/wss]}}
  probe:
  - request: {version: '1.1', method: GET, headers: {connection: upgrade, upgrade: websocket}}
    expect: {status: 101, backend: {version: '1.1'}}
    relies: [backend]
backend-fallback:
  set:
    objects:
    - {kind: Backend, name: $ID-fallback, spec: {fallback: true, endpoints: [{ip: {address: 127.0.0.1, port: $STANDBY}}]}}
    rule: {backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: $ID-fallback, weight: 10000}]}
  control: {rule: {backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: standby, weight: 10000}]}}
  probe: [{repeat: 3, expect: {standby: 0}}]
backend-tls-parameters:
  with: [backend-tls]
  set:
    Backend:
      tls:
        minVersion: '1.2'
        maxVersion: '1.2'
        ciphers: [ECDHE-ECDSA-CHACHA20-POLY1305]
        ecdhCurves: [P-256]
        signatureAlgorithms: [ecdsa_secp256r1_sha256]
        alpnProtocols: [h2, http/1.1]
  probe: [{expect: {backend: {tls: {version: TLSv1.2, cipher: ECDHE-ECDSA-CHACHA20-POLY1305}}}}]
backend-client-certificate:
  with: [backend-tls]
  set: {Backend: {tls: {clientCertificateRef: {name: envoy}}}}
  forwarded: {backend: {certificate: ~envoy.example.com}}
  probe: [{}]
backend-sni-from-endpoint:
  set:
    Backend:
      endpoints: [{hostname: backend.example.com, ip: {address: 127.0.0.1, port: $MAIN}}]
      tls: {insecureSkipVerify: true, autoSNIFromEndpointHostname: true}
  replaces: [plain-backend]
  probe: [{expect: {backend: {sni: backend.example.com}}}]
