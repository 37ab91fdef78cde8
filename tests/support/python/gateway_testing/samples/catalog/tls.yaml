# The TLS settings of a Gateway, and BackendTLSPolicy.
.validation: &validation
  validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}], mode: AllowValidOnly}

gateway-client-validation:
  with: [https]
  set: {Gateway: {tls: {frontend: {default: *validation}}}}
  needs: {certificate: client}
  replaces: [anonymous-clients]
  probe: &certificate-required [{}, {bare: true, expect: {status: closed}}]
gateway-client-validation-per-port:
  with: [https]
  set: {Gateway: {tls: {frontend: {default: {}, perPort: [{port: $PORT, tls: *validation}]}}}}
  needs: {certificate: client}
  replaces: [anonymous-clients]
  probe: *certificate-required
gateway-client-certificate:
  with: [backend-tls]
  set: {Gateway: {tls: {backend: {clientCertificateRef: {name: envoy}}}}}
  probe: [{expect: {backend: {certificate: ~envoy.example.com}}}]
backend-tls-policy:
  set:
    BackendTLSPolicy:
      validation:
        caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]
        hostname: backend.example.com
        subjectAltNames: [{type: Hostname, hostname: backend.example.com}, {type: URI, uri: 'spiffe://example.com/backend'}]
  replaces: [plain-backend]
  forwarded: {backend: {sni: backend.example.com}}
  probe: [{}]
system-cas:
  set:
    Backend: {tls: {wellKnownCACertificates: System}}
    BackendTLSPolicy: {validation: {wellKnownCACertificates: System, hostname: backend.example.com}}
  # No public CA has signed the backend's certificate.
  answers: 503
  probe: [{relies: [backend], traced: false}]
