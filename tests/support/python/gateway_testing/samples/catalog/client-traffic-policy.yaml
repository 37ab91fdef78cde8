client-proxy-protocol:
  set: {ClientTrafficPolicy: {enableProxyProtocol: true}}
  needs: {proxy: true}
  probe:
  - {request: {quic: false}, expect: {backend: {headers: {x-forwarded-for: ~10.1.2.3}}}, relies: [forwarded-for]}
  - {bare: true, request: {quic: false}, expect: {status: closed}, relies: [required-proxy-header]}
client-proxy-protocol-optional:
  set:
    ClientTrafficPolicy:
      proxyProtocol: {optional: true, forwardProtoConfig: {httpsDestinationPorts: [443], httpDestinationPorts: [80]}}
  probe:
  - {request: {proxy: true, quic: false}, expect: {backend: {headers: {x-forwarded-for: ~10.1.2.3}}}, relies: [forwarded-for]}
  - {}
  # It takes precedence over enableProxyProtocol.
  replaces: [required-proxy-header]
client-ip-hops:
  set: {ClientTrafficPolicy: {clientIPDetection: {xForwardedFor: {numTrustedHops: 1, disableXForwardedForAppend: true}}}}
  replaces: [forwarded-for]
  probe:
  - request: {headers: {x-forwarded-for: 10.9.9.9}}
    expect: {backend: {headers: {x-forwarded-for: 10.9.9.9}}}
client-ip-cidrs:
  set:
    ClientTrafficPolicy:
      clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/8, 10.1.0.0/16]}}
      headers:
        lateResponseHeaders: {addIfAbsent: [{name: x-address, value: '%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%'}]}
  probe: [{request: {headers: {x-forwarded-for: 10.9.9.9}}, expect: {headers: {x-address: 10.9.9.9}}}]
client-ip-header:
  set: {ClientTrafficPolicy: {clientIPDetection: {customHeader: {name: x-client-ip, failClosed: true}}}}
  needs: {headers: {x-client-ip: 10.8.8.8}}
  replaces: [forwarded-for]
  probe: [{}, {bare: true, expect: {status: 403}}]
client-ip-direct:
  set: {ClientTrafficPolicy: {clientIPDetection: {directSourceIP: {}}}}
  invisible: it selects the address for GeoIP lookups
tls-1.3-only:
  with: [https]
  set: {ClientTrafficPolicy: {tls: {minVersion: '1.3'}}}
  replaces: [tls-1.2]
  probe: [{}, {request: {newestTls: TLSv1_2, quic: false}, expect: {status: closed}, traced: false}]
tls-parameters:
  with: [https]
  set:
    ClientTrafficPolicy:
      tls:
        minVersion: '1.2'
        maxVersion: '1.2'
        ciphers: [ECDHE-ECDSA-CHACHA20-POLY1305]
        ecdhCurves: [P-256]
        signatureAlgorithms: [ecdsa_secp256r1_sha256]
  probe: [{request: {quic: false}, expect: {tls: {version: TLSv1.2, cipher: ECDHE-ECDSA-CHACHA20-POLY1305}}}]
tls-alpn:
  with: [https]
  # With h2 alone, the listener would refuse the HTTP/1 probes of other features.
  set: {ClientTrafficPolicy: {tls: {alpnProtocols: [h2, http/1.0]}}}
  needs: {version: '2'}
  probe:
  - {request: {quic: false}, expect: {alpn: h2}}
  - {bare: true, request: {version: '1.1'}, expect: {alpn: null}}
tls-fingerprints:
  with: [https]
  set:
    ClientTrafficPolicy:
      tls: {fingerprints: [JA3, JA4]}
      headers: {earlyRequestHeaders: {addIfAbsent: [{name: x-ja3, value: '%TLS_JA3_FINGERPRINT%'}]}}
  probe: [{request: {quic: false}, expect: {backend: {headers: {x-ja3: '~^[0-9a-f]{32}$'}}}}]
tls-resumption:
  with: [https]
  set: {ClientTrafficPolicy: {tls: {session: {resumption: {stateless: {}, stateful: {}}}}}}
  probe: [{request: {newestTls: TLSv1_2, quic: false}, expect: {tls: {ticket: true}}, relies: [tls-1.2]}]
client-certificate:
  with: [https]
  set:
    ClientTrafficPolicy:
      tls:
        clientValidation:
          mode: RequireAndVerify
          caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]
          allowExpiredCertificate: true
  needs: {certificate: client}
  replaces: [anonymous-clients]
  probe: [{}, {bare: true, expect: {status: closed}}]
client-certificate-optional:
  with: [client-ca]
  set: {ClientTrafficPolicy: {tls: {clientValidation: {optional: true}}}}
  probe: [{relies: [anonymous-clients]}]
client-certificate-checks:
  with: [client-ca]
  set:
    ClientTrafficPolicy:
      tls:
        clientValidation:
          spkiHashes: [$CLIENT_SPKI]
          certificateHashes: [$CLIENT_HASH, $REVOKED_HASH]
          crl: {refs: [{group: '', kind: ConfigMap, name: revoked}], onlyVerifyLeafCertificate: true}
          subjectAltNames:
            dnsNames: [{type: Suffix, value: example.com}]
            emailAddresses: [{type: Suffix, value: example.com}]
            ipAddresses: [{type: Prefix, value: 10.0.}]
            uris: [{type: Prefix, value: 'spiffe://'}]
            otherNames: [{oid: 1.3.6.1.4.1.311.20.2.3, type: Suffix, value: example.com}]
  needs: {certificate: client}
  probe:
  - {}
  - {bare: true, request: {certificate: stranger}, expect: {status: closed}, traced: false}
  - {bare: true, request: {certificate: revoked}, expect: {status: closed}, traced: false}
client-certificate-forwarded:
  with: [client-ca]
  set: {ClientTrafficPolicy: {headers: {xForwardedClientCert: {mode: SanitizeSet, certDetailsToAdd: [Subject]}}}}
  needs: {certificate: client}
  forwarded: {backend: {headers: {x-forwarded-client-cert: ~CN=client}}}
  probe: [{}]
normalization:
  set:
    ClientTrafficPolicy:
      path: {escapedSlashesAction: KeepUnchanged, disableMergeSlashes: true}
      headers: {withUnderscoresAction: Allow, host: {stripTrailingHostDot: true}}
  probe:
  - request: {host: $HOST., path: /pairs.Echo/a//b%2Fc, headers: {x_under: kept}}
    expect: {backend: {path: /pairs.Echo/a//b%2Fc, headers: {x_under: kept}}}
envoy-headers:
  set: {ClientTrafficPolicy: {headers: {enableEnvoyHeaders: true, disableRateLimitHeaders: true, disableRetryAfterHeader: true}}}
  probe: [{expect: {headers: {x-envoy-upstream-service-time: ~.}}, relies: [backend]}]
header-limit:
  set: {ClientTrafficPolicy: {headers: {maxRequestHeaderLimit: 96Ki}}}
  # The mocks' HTTP/3 library can't handle a header of this size.
  probe: [{request: {padding: 70000, quic: false}, relies: [tcp-backend]}]
request-id:
  set: {ClientTrafficPolicy: {headers: {requestID: Preserve}}}
  probe: &request-id [{request: {headers: {x-request-id: mine}}, expect: {backend: {headers: {x-request-id: mine}}}}]
request-id-deprecated:
  set: {ClientTrafficPolicy: {headers: {preserveXRequestID: true}}}
  probe: *request-id
early-request-headers:
  set:
    ClientTrafficPolicy:
      headers:
        earlyRequestHeaders:
          mutations:
          - write: {header: {name: x-copy, value: '%REQ(x-original)%'}, action: Set, keepEmptyValue: true}
          - remove: x-original
          - removeOnMatch: {type: RegularExpression, value: x-internal-.*}
          set: [{name: x-early, value: set}]
          add: [{name: x-early-added, value: added}]
          remove: [x-early-removed]
          removeOnMatch: [{type: Prefix, value: x-drop-}]
  forwarded: {backend: {headers: {x-early: set}}}
  probe:
  - request: {headers: {x-original: value, x-internal-a: a, x-early-removed: a, x-drop-a: a}}
    expect:
      backend:
        headers: {x-copy: value, x-early-added: added, x-original: null, x-internal-a: null, x-early-removed: null, x-drop-a: null}
late-response-headers:
  set: {ClientTrafficPolicy: {headers: {lateResponseHeaders: {set: [{name: x-late, value: set}], remove: [x-secret]}}}}
  always: {headers: {x-late: set}}
  probe: [{}, {reply: {headers: {x-secret: a}}, expect: {headers: {x-secret: null}}}]
client-request-timeout:
  set: {ClientTrafficPolicy: {timeout: {http: {requestReceivedTimeout: 1500ms}}}}
  probe:
  - request: {method: POST, body: part, withheld: 100, version: '1.1'}
    expect: {status: 408}
    relies: [backend]
    traced: false
client-connection:
  set:
    ClientTrafficPolicy:
      connection:
        bufferLimit: 64Ki
        maxAcceptPerSocketEvent: 2
        connectionLimit: {value: 100, closeDelay: 1s, maxConnectionDuration: 10m, maxConnectionDurationJitter: 20, maxStreamDuration: 5m}
      http1: {disableSafeMaxConnectionDuration: true}
      tcpKeepalive: {probes: 3, idleTime: 10s, interval: 5s}
      timeout:
        tcp: {idleTimeout: 1m, tlsHandshakeTimeout: 20s, connectionInspectionTimeout: 20s}
        http: {requestHeadersReceivedTimeout: 20s, idleTimeout: 2m, streamIdleTimeout: 3m}
  invisible: the limits and timeouts need many, long or idle connections
client-requests-per-connection:
  set: {ClientTrafficPolicy: {connection: {connectionLimit: {maxRequestsPerConnection: 1}}}}
  probe: [{request: {version: '1.1'}, expect: {headers: {connection: close}}}]
client-http1:
  set: {ClientTrafficPolicy: {http1: {enableTrailers: true, preserveHeaderCase: true}}}
  probe:
  - request: {version: '1.1', method: POST, body: ping, trailers: {x-trailer: sent}}
    expect: {backend: {trailers: {x-trailer: sent}}}
  - {request: {version: '1.1', headers: {X-MiXed: a}}, expect: {backend: {names: ~X-MiXed}}, relies: [http1-backend]}
client-http10:
  set: {ClientTrafficPolicy: {http1: {http10: {useDefaultHost: true}}}}
  probe: [{request: {version: '1.0'}, traced: false}]
client-ignored-upgrades:
  set: {ClientTrafficPolicy: {http1: {ignoredUpgradeTypes: [{type: Prefix, value: TLS/}]}}}
  probe: [{request: {version: '1.1', headers: {connection: upgrade, upgrade: TLS/1.2}}}]
client-http2:
  set:
    ClientTrafficPolicy:
      http2:
        initialStreamWindowSize: 64Ki
        initialConnectionWindowSize: 1Mi
        maxConcurrentStreams: 50
        onInvalidMessage: TerminateStream
        connectionKeepalive: {interval: 30s, timeout: 20s, intervalJitter: 10, idleInterval: 1m}
  also: {version: '2'}
  probe: [{request: {version: '2', quic: false}, expect: {maxStreams: 50}}]
client-http3:
  with: [https]
  set: {ClientTrafficPolicy: {http3: {advertisedPort: 8443}}}
  also: {quic: true}
  optional: true
  probe: [{request: {quic: true}}, {expect: {headers: {alt-svc: '~h3=":8443"'}}}]
grpc-web:
  with: [backend-h2c]
  set: {ClientTrafficPolicy: {grpc: {enableWeb: true}}}
  probe:
  - request: {method: POST, grpc: false, headers: {content-type: application/grpc-web}, body: "\0\0\0\0\0"}
    expect: {backend: {headers: {content-type: application/grpc}}, body: ~grpc-status}
    relies: [backend]
listener-health-check:
  set: {ClientTrafficPolicy: {healthCheck: {path: /pairs.Echo/ready}}}
  probe: [{request: {path: /pairs.Echo/ready, query: null, grpc: false}, expect: {status: 200, backend: null}}]
scheme-of-backend:
  with: [https, backend-h2c]
  set: {ClientTrafficPolicy: {scheme: MatchBackend}}
  probe: [{expect: {backend: {headers: {':scheme': http}}}, relies: [plain-backend, http2-backend]}]
client-policy-on-gateway:
  set:
    ClientTrafficPolicy:
      targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: $GATEWAY}
      targetSelectors: [{kind: Gateway, matchLabels: {site: $ID}}]
      headers: {lateResponseHeaders: {add: [{name: x-whole-gateway, value: added}]}}
  probe: [{expect: {headers: {x-whole-gateway: added}}}]
