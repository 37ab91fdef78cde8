# Settings of policies that have every field of the kind between them.
tcpKeepalive: {probes: 3, idleTime: 10s, interval: 5s}
proxyProtocol: {optional: true, forwardProtoConfig: {httpsDestinationPorts: [443], httpDestinationPorts: [80]}}
clientIPDetection: {xForwardedFor: {numTrustedHops: 2, disableXForwardedForAppend: true}}
tls:
  minVersion: '1.1'
  maxVersion: '1.2'
  ciphers: [ECDHE-ECDSA-AES128-GCM-SHA256]
  ecdhCurves: [P-256]
  signatureAlgorithms: [ecdsa_secp256r1_sha256]
  alpnProtocols: [h2]
  fingerprints: [JA3]
  session: {resumption: {stateless: {}, stateful: {}}}
  clientValidation:
    mode: VerifyIfGiven
    caCertificateRefs: [{group: '', kind: ConfigMap, name: authority, namespace: trust}]
    spkiHashes: [NvqYIYSbgK2vCJpQhObf77vv+bQWtc5ek5RIOwPiC9A=]
    certificateHashes: [df6ff72fe9116521268f6f2dd4966f51df479883fe7037b39f75916ac3049d1a]
    allowExpiredCertificate: true
    subjectAltNames:
      dnsNames: [{type: Suffix, value: example.com}]
      emailAddresses: [{type: Suffix, value: example.com}]
      ipAddresses: [{type: Prefix, value: 10.0.}]
      uris: [{type: Prefix, value: 'spiffe://'}]
      otherNames: [{oid: 1.3.6.1.4.1.311.20.2.3, type: Suffix, value: example.com}]
    crl: {refs: [{group: '', kind: ConfigMap, name: revoked, namespace: trust}], onlyVerifyLeafCertificate: true}
path: {escapedSlashesAction: KeepUnchanged, disableMergeSlashes: true}
headers:
  enableEnvoyHeaders: true
  disableRateLimitHeaders: true
  disableRetryAfterHeader: false
  maxRequestHeaderLimit: 96Ki
  xForwardedClientCert: {mode: AppendForward, certDetailsToAdd: [Subject]}
  withUnderscoresAction: Allow
  requestID: Preserve
  host: {stripTrailingHostDot: true}
  earlyRequestHeaders: &headers
    mutations:
    - write: {header: {name: x-copy, value: '%REQ(x-original)%'}, action: Set, keepEmptyValue: true}
    - remove: x-original
    - removeOnMatch: {type: RegularExpression, value: X-Internal-.*}
    set: [{name: x-set, value: a}]
    add: [{name: x-add, value: b}]
    addIfAbsent: [{name: x-absent, value: c}]
    remove: [x-remove]
    removeOnMatch: [{type: Prefix, value: x-drop-}]
  lateResponseHeaders: *headers
timeout:
  tcp: {idleTimeout: 1m, tlsHandshakeTimeout: 5s, connectionInspectionTimeout: 3s}
  http:
    requestReceivedTimeout: 5s
    requestHeadersReceivedTimeout: 4s
    idleTimeout: 2m
    streamIdleTimeout: 3m
connection:
  bufferLimit: 32Ki
  socketBufferLimit: 64Ki
  maxAcceptPerSocketEvent: 2
  connectionLimit:
    value: 100
    closeDelay: 2s
    maxConnectionDuration: 10m
    maxConnectionDurationJitter: 20
    maxRequestsPerConnection: 50
    maxStreamDuration: 5m
http1:
  enableTrailers: true
  preserveHeaderCase: true
  disableSafeMaxConnectionDuration: true
  http10: {useDefaultHost: true}
  ignoredUpgradeTypes: [{type: Prefix, value: web}]
http2:
  initialStreamWindowSize: 64Ki
  initialConnectionWindowSize: 1Mi
  maxConcurrentStreams: 50
  onInvalidMessage: TerminateStream
  connectionKeepalive: {interval: 30s, timeout: 5s, intervalJitter: 10, idleInterval: 1m}
grpc: {enableWeb: false}
healthCheck: {path: /healthz}
scheme: MatchBackend
---
enableProxyProtocol: true
clientIPDetection: {customHeader: {name: x-client, failClosed: true}}
headers: {preserveXRequestID: true}
http3: {advertisedPort: 8443}
---
clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}
tls: {clientValidation: {optional: true, caCertificateRefs: [{name: authority}]}}
---
clientIPDetection: {directSourceIP: {}}
