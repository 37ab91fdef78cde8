# Client certificates, TLS versions, the PROXY protocol and connection limits.
.ca: &ca [{group: '', kind: ConfigMap, name: ca}]
.crl: &crl [{group: '', kind: ConfigMap, name: revoked}]
.clients:
- &tls {tls: true}
- &quic {tls: true, quic: true}
- &none {}
- &client {certificate: client}
- &stranger {certificate: stranger}
- &named {certificate: named}
- &revoked {certificate: revoked}
- &expired {certificate: expired}
- &self-signed {certificate: self-signed}
- &none-1-2 {newestTls: TLSv1_2}
- &client-1-2 {certificate: client, newestTls: TLSv1_2}

default-mode:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*client, *client-1-2]
  refused: {closed: [*none, *none-1-2, *self-signed, *expired]}
require-and-verify:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAndVerify, caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *self-signed, *expired]}
verify-if-given:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: VerifyIfGiven, caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*none, *client]
  refused: {closed: [*self-signed, *expired]}
optional:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {optional: true, caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*none, *client]
  refused: {closed: [*self-signed]}
require-any:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAny, caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*client, *self-signed]
  refused: {closed: [*none, *none-1-2]}
require-any-without-ca:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAny}}}
  needs: *tls
  admitted: [*client, *self-signed, *expired, *client-1-2]
  refused: {closed: [*none, *none-1-2]}
require-any-names-without-ca:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {mode: RequireAny, subjectAltNames: {dnsNames: [{value: client.example.com}]}}}
  needs: *tls
  admitted: [*self-signed]
  refused: {closed: [*none]}
require-any-crl-without-ca:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAny, crl: {refs: *crl}}}}
  needs: *tls
  admitted: [*self-signed]
  refused: {closed: [*none]}
require-any-hash-without-ca:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAny, certificateHashes: [$SELF_SIGNED_HASH]}}}
  needs: *tls
  admitted: [*self-signed]
  refused: {closed: [*none, *client]}
require-any-key-without-ca:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAny, spkiHashes: [$CLIENT_SPKI]}}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *self-signed]}
require-any-hash:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {mode: RequireAny, certificateHashes: [$SELF_SIGNED_HASH], caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*self-signed]
  refused: {closed: [*none, *client]}
# The mode refuses no one, so a SecurityPolicy decides.
request-without-ca:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: Request, subjectAltNames: {dnsNames: [{value: client.example.com}]}}}}
    SecurityPolicy: {authorization: {rules: [{action: Allow, cel: connection.mtls}]}}
  needs: *tls
  admitted: [*self-signed]
  refused: {403: [*none]}
allow-expired:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {allowExpiredCertificate: true, caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*expired]
  refused: {closed: [*none, *self-signed]}
crl:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {crl: {refs: *crl}, caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *revoked]}
crl-of-leaf-if-given:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {mode: VerifyIfGiven, crl: {refs: *crl, onlyVerifyLeafCertificate: true}, caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*none, *client]
  refused: {closed: [*revoked]}
certificate-hash:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {certificateHashes: [$CLIENT_HASH, $SELF_SIGNED_HASH], caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *stranger, *self-signed]}
key-hash-if-given:
  first:
    ClientTrafficPolicy: {tls: {clientValidation: {mode: VerifyIfGiven, spkiHashes: [$CLIENT_SPKI], caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *stranger]}
dns-name:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {subjectAltNames: {dnsNames: [{value: client.example.com}]}, caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *stranger, *self-signed]}
ip-address:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {subjectAltNames: {ipAddresses: [{value: 10.0.0.1}]}, caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*stranger]}
email-address:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {subjectAltNames: {emailAddresses: [{type: Suffix, value: example.com}]}, caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*named]
  refused: {closed: [*client]}
uri:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {subjectAltNames: {uris: [{type: Prefix, value: 'spiffe://example.com/'}]}, caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*named]
  refused: {closed: [*client]}
other-name:
  first:
    ClientTrafficPolicy:
      tls: {clientValidation: {subjectAltNames: {otherNames: [{oid: 1.3.6.1.4.1.311.20.2.3, value: ann}]}, caCertificateRefs: *ca}}
  needs: *tls
  admitted: [*named]
  refused: {closed: [*client]}

gateway-default-mode:
  first:
    Gateway: {tls: {frontend: {default: {validation: {caCertificateRefs: *ca}}}}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *self-signed, *expired]}
gateway-port:
  first:
    Gateway:
      tls:
        frontend:
          default: {validation: {caCertificateRefs: *ca, mode: AllowInsecureFallback}}
          perPort: [{port: $PORT, tls: {validation: {caCertificateRefs: *ca, mode: AllowValidOnly}}}]
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *self-signed]}
gateway-insecure-fallback:
  first:
    Gateway: {tls: {frontend: {default: {validation: {caCertificateRefs: *ca, mode: AllowInsecureFallback}}}}}
    SecurityPolicy: {authorization: {rules: [{action: Allow, cel: connection.mtls}]}}
  needs: *tls
  admitted: [*client, *self-signed]
  refused: {403: [*none]}
gateway-beside-policy:
  first:
    Gateway: {tls: {frontend: {default: {validation: {caCertificateRefs: *ca}}}}}
    ClientTrafficPolicy: {tls: {minVersion: '1.3'}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *self-signed, *client-1-2]}

http3:
  since: [1, 40]
  first:
    ClientTrafficPolicy: {http3: {}, tls: {clientValidation: {caCertificateRefs: *ca}}}
  needs: *quic
  admitted: [*client]
  refused: {closed: [*none, *self-signed, *expired]}
http3-if-given:
  since: [1, 40]
  first:
    ClientTrafficPolicy: {http3: {}, tls: {clientValidation: {mode: VerifyIfGiven, crl: {refs: *crl}, caCertificateRefs: *ca}}}
  needs: *quic
  admitted: [*none, *client]
  refused: {closed: [*self-signed, *revoked]}
http3-name-if-given:
  since: [1, 40]
  first:
    ClientTrafficPolicy:
      http3: {}
      tls: {clientValidation: {mode: VerifyIfGiven, subjectAltNames: {dnsNames: [{value: client.example.com}]}, caCertificateRefs: *ca}}
  needs: *quic
  admitted: [*client]
  refused: {closed: [*none, *stranger]}
http3-require-any-without-ca:
  since: [1, 40]
  first:
    ClientTrafficPolicy: {http3: {}, tls: {clientValidation: {mode: RequireAny}}}
  needs: *quic
  admitted: [*self-signed]
  refused: {closed: [*none, {quic: false}]}
# HTTP/3 is turned off here.
http3-require-any-hash-without-ca:
  first:
    ClientTrafficPolicy: {http3: {}, tls: {clientValidation: {mode: RequireAny, certificateHashes: [$SELF_SIGNED_HASH]}}}
  needs: *tls
  admitted: [*self-signed]
  refused: {closed: [*none, *client, *quic, {quic: true, certificate: client}]}

tcp-route:
  listener: {protocol: TLS}
  first:
    routeKind: TCPRoute
    ClientTrafficPolicy: {tls: {clientValidation: {caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *self-signed]}
tcp-route-require-any-without-ca:
  listener: {protocol: TLS}
  first:
    routeKind: TCPRoute
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAny}}}
  needs: *tls
  admitted: [*self-signed]
  refused: {closed: [*none, *none-1-2]}
tls-route-crl:
  listener: {protocol: TLS}
  first:
    routeKind: TLSRoute
    ClientTrafficPolicy: {tls: {clientValidation: {crl: {refs: *crl}, caCertificateRefs: *ca}}}
  needs: *tls
  admitted: [*client]
  refused: {closed: [*none, *revoked]}
tls-route-require-any-without-ca:
  listener: {protocol: TLS}
  first:
    routeKind: TLSRoute
    ClientTrafficPolicy: {tls: {clientValidation: {mode: RequireAny}}}
  needs: *tls
  admitted: [*self-signed]
  refused: {closed: [*none]}
tcp-route-min-version:
  listener: {protocol: TLS}
  first:
    routeKind: TCPRoute
    ClientTrafficPolicy: {tls: {minVersion: '1.3'}}
  needs: *tls
  admitted: [*none]
  refused: {closed: [*none-1-2]}
min-version:
  first:
    ClientTrafficPolicy: {tls: {minVersion: '1.3'}}
  needs: *tls
  admitted: [*none]
  refused: {closed: [*none-1-2]}

proxy-protocol:
  first:
    ClientTrafficPolicy: {proxyProtocol: {}}
  admitted: [{proxy: true}]
  refused: {closed: [*none]}
proxy-protocol-deprecated:
  first:
    ClientTrafficPolicy: {enableProxyProtocol: true}
  needs: *tls
  admitted: [{proxy: true}]
  refused: {closed: [*none]}
proxy-protocol-tcp:
  listener: {protocol: TCP}
  first:
    routeKind: TCPRoute
    ClientTrafficPolicy: {proxyProtocol: {optional: false}}
  admitted: [{proxy: true}]
  refused: {closed: [*none]}
connection-limit:
  first:
    ClientTrafficPolicy: {connection: {connectionLimit: {value: 1}}}
  admitted: [*none]
  refused: {closed: [{besideConnection: true}]}
connection-limit-tcp:
  listener: {protocol: TCP}
  first:
    routeKind: TCPRoute
    ClientTrafficPolicy: {connection: {connectionLimit: {value: 1, closeDelay: 100ms}}}
  admitted: [*none]
  refused: {closed: [{besideConnection: true}]}
