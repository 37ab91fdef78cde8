# TLS to backends. The first Route must refuse the backend's certificate, and the second has settings that accept it.
.ca: &ca [{group: '', kind: ConfigMap, name: ca}]
.other-ca: &other-ca [{group: '', kind: ConfigMap, name: other-ca}]
.clients: &clients
  admitted_by_second: [{headers: {x-helper-user: ann}}]
  refused: {503: [{}]}
.by-policy: &by-policy
  <<: *clients
  second: {BackendTLSPolicy: {validation: {caCertificateRefs: *ca, hostname: backend.example.com}}}
.by-backend: &by-backend
  <<: *clients
  second: {Backend: {tls: {caCertificateRefs: *ca, sni: backend.example.com}}}

policy-other-ca:
  <<: *by-policy
  first: {BackendTLSPolicy: {validation: {caCertificateRefs: *other-ca, hostname: backend.example.com}}}
policy-other-hostname:
  <<: *by-policy
  first: {BackendTLSPolicy: {validation: {caCertificateRefs: *ca, hostname: other.example.com}}}
policy-system-cas:
  <<: *by-policy
  first: {BackendTLSPolicy: {validation: {wellKnownCACertificates: System, hostname: backend.example.com}}}
policy-other-dns-name:
  <<: *by-policy
  first:
    BackendTLSPolicy:
      validation:
        {caCertificateRefs: *ca, hostname: backend.example.com, subjectAltNames: [{type: Hostname, hostname: other.example.com}]}
policy-other-uri:
  <<: *clients
  first:
    BackendTLSPolicy:
      validation:
        {caCertificateRefs: *ca, hostname: backend.example.com, subjectAltNames: [{type: URI, uri: 'spiffe://example.com/other'}]}
  second:
    BackendTLSPolicy:
      validation:
        {caCertificateRefs: *ca, hostname: other.example.com, subjectAltNames: [{type: URI, uri: 'spiffe://example.com/backend'}]}
backend-other-ca:
  <<: *by-backend
  first: {Backend: {tls: {caCertificateRefs: *other-ca, sni: backend.example.com}}}
backend-other-name:
  <<: *by-backend
  first: {Backend: {tls: {caCertificateRefs: *ca, sni: other.example.com}}}
backend-without-name:
  <<: *by-backend
  first: {Backend: {tls: {caCertificateRefs: *ca}}}
backend-endpoint-name:
  <<: *clients
  first:
    Backend:
      endpoints: [{ip: {address: 127.0.0.1, port: $MAIN}, hostname: other.example.com}]
      tls: {caCertificateRefs: *ca, autoSNIFromEndpointHostname: true}
  second:
    Backend:
      endpoints: [{ip: {address: 127.0.0.1, port: $MAIN}, hostname: backend.example.com}]
      tls: {caCertificateRefs: *ca, autoSNIFromEndpointHostname: true}
backend-system-cas:
  <<: *clients
  first: {Backend: {tls: {wellKnownCACertificates: System}}}
  second: {Backend: {tls: {insecureSkipVerify: true}}}
