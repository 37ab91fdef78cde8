# Settings of policies that have every field of the kind between them.
loadBalancer:
  type: ConsistentHash
  consistentHash: {type: Cookie, cookie: {name: sticky, ttl: 60s, attributes: {SameSite: Strict}}, tableSize: 65537}
  endpointOverride: {extractFrom: [{header: x-host}]}
  zoneAware:
    preferLocal: {force: {minEndpointsInZoneThreshold: 2}, minEndpointsThreshold: 3, failTrafficOnPanic: true, percentageEnabled: 50}
    weightedZones: [{zone: a, weight: 2}]
retry:
  numRetries: 3
  numAttemptsPerPriority: 2
  retryOn: {triggers: [reset], httpStatusCodes: [503]}
  perRetry: {timeout: 1s, backOff: {baseInterval: 100ms, maxInterval: 1s}}
proxyProtocol: {version: V2}
tcpKeepalive: {probes: 3, idleTime: 10s, interval: 5s}
healthCheck:
  active:
    timeout: 2s
    interval: 5s
    initialJitter: 1s
    unhealthyThreshold: 4
    healthyThreshold: 2
    disableConnectionReuse: true
    type: HTTP
    http:
      hostname: health.example.com
      path: /healthz
      method: HEAD
      protocol: HTTP2
      expectedStatuses: [204]
      retriableStatuses: [503]
      expectedResponse: {type: Text, text: well}
      requestBody: {type: Binary, binary: aG93IGFyZSB5b3U=}
    overrides: {port: 8081}
    healthCheckLog: {sinks: [{type: File, file: {path: /dev/stdout}}], matches: [Failure]}
  passive:
    splitExternalLocalOriginErrors: true
    interval: 4s
    consecutiveLocalOriginFailures: 6
    consecutiveGatewayErrors: 3
    consecutive5XxErrors: 7
    baseEjectionTime: 20s
    maxEjectionPercent: 20
    failurePercentageThreshold: 80
    alwaysEjectOneEndpoint: true
  panicThreshold: 10
circuitBreaker:
  maxConnections: 10
  maxPendingRequests: 11
  maxParallelRequests: 12
  maxParallelRetries: 13
  maxRequestsPerConnection: 14
  perEndpoint: {maxConnections: 5}
  retryBudget: {percent: {numerator: 20, denominator: 1000}, minRetryConcurrency: 4}
timeout:
  tcp: {connectTimeout: 3s}
  http:
    connectionIdleTimeout: 1m
    maxConnectionDuration: 10m
    requestTimeout: 20s
    maxStreamDuration: 5m
    streamIdleTimeout: 2m
connection: {bufferLimit: 64Ki, socketBufferLimit: 32Ki, preconnect: {perEndpointPercent: 110, predictivePercent: 120}}
dns: {dnsRefreshRate: 30s, respectDnsTtl: false, lookupFamily: IPv4}
http1: {enableTrailers: true, preserveHeaderCase: true}
http2:
  initialStreamWindowSize: 64Ki
  initialConnectionWindowSize: 1Mi
  maxConcurrentStreams: 50
  onInvalidMessage: TerminateStream
  connectionKeepalive: {interval: 30s, timeout: 5s, intervalJitter: 10, idleInterval: 1m}
rateLimit:
  type: Local
  local:
    rules:
    - clientSelectors:
      - headers: [{type: RegularExpression, name: x-user, value: a.*, invert: true}]
        methods: [{value: GET, invert: true}]
        path: {type: Exact, value: /limited, invert: true}
        sourceCIDR: {type: Distinct, value: 10.0.0.0/8, invert: true}
        queryParams: [{type: RegularExpression, name: user, value: b.*, invert: true}]
      limit: {requests: 5, unit: Minute, fromMetadata: {namespace: limits, key: five}}
      cost:
        request: {from: Number, number: 2}
        response: {from: Metadata, metadata: {namespace: costs, key: answer}}
      shared: true
      shadowMode: true
      xRateLimitHeaders: DraftVersion03
bandwidthLimit:
  request: {limit: {value: 1Mi, unit: Minute}}
  response: {limit: {value: 8Mi, unit: Hour}, responseTrailers: {prefix: x-slow}}
faultInjection:
  delay: {fixedDelay: 1s, percentage: 10}
  abort: {httpStatus: 503, percentage: 20}
admissionControl:
  samplingWindow: 30s
  minSuccessRate: 90
  rejectionAggression: 2
  minRequestRate: 5
  maxRejectionPercent: 50
  successCriteria: {http: {statusCodes: [200]}, grpc: {statusCodes: [Ok]}}
useClientProtocol: true
compressor:
- type: Gzip
  gzip: {compressionLevel: 1, compressionStrategy: RLE, memoryLevel: 8, windowBits: 9, chunkSize: 8192}
  minContentLength: 1Ki
- type: Brotli
  brotli: {quality: 5, encoderMode: Text, windowBits: 10, inputBlockBits: 16, disableLiteralContextModeling: true, chunkSize: 8192}
- {type: Zstd, zstd: {compressionLevel: 5, enableChecksum: true, strategy: BTLazy2, chunkSize: 8192}}
responseOverride:
- match:
    statusCodes: [{type: Value, value: 404}, {type: Range, range: {start: 500, end: 511}}]
    responseHeaders: [{name: x-state, value: {type: Prefix, value: bad}}]
    requestHeaders: [{name: accept, value: {type: Prefix, value: text/}}]
  response:
    contentType: text/plain
    body: {type: Inline, inline: sorry}
    statusCode: 503
    header: {set: [{name: x-set, value: a}], add: [{name: x-add, value: b}]}
  source: Local
- match: {statusCodes: [{value: 401}]}
  redirect:
    scheme: https
    hostname: login.example.com
    path: {type: ReplaceFullPath, replaceFullPath: /login}
    port: 8443
    statusCode: 301
httpUpgrade: [{type: CONNECT, connect: {terminate: true}}]
telemetry:
  tracing:
    samplingFraction: {numerator: 5, denominator: 1000}
    clientSamplingFraction: {numerator: 6, denominator: 1000}
    overallSamplingFraction: {numerator: 7, denominator: 1000}
    customTags: {team: {type: Literal, literal: {value: shop}}}
    tags: {path: "%REQ(:PATH)%"}
    spanName: {client: "%REQ(:METHOD)%", server: "%REQ(:PATH)%"}
  metrics: {routeStatName: "%ROUTE_NAME%"}
routingType: Service
---
loadBalancer:
  type: BackendUtilization
  backendUtilization:
    blackoutPeriod: 5s
    weightExpirationPeriod: 1m
    weightUpdatePeriod: 2s
    errorUtilizationPenaltyPercent: 150
    metricNamesForComputingUtilization: [named_metrics.busy]
    keepResponseHeaders: true
    outOfBand: {reportingPeriod: 10s, port: 9000, authority: load.example.com}
  slowStart: {window: 30s}
healthCheck:
  active:
    type: TCP
    tcp: {send: {type: Binary, binary: cGluZw==}, receive: {type: Text, text: pong}}
rateLimit:
  local:
    rules:
    - clientSelectors: [{headers: [{name: x-user, type: Distinct}]}]
      limit: {requests: 5, unit: Hour}
      cost:
        request: {from: Metadata, metadata: {namespace: costs, key: question}}
        response: {from: Number, number: 3}
    - limit: {requests: 7, unit: Minute}
faultInjection: {abort: {grpcStatus: 14}}
compression:
- type: Gzip
  gzip: {compressionLevel: 1, compressionStrategy: RLE, memoryLevel: 8, windowBits: 9, chunkSize: 8192}
  minContentLength: 1Ki
- type: Brotli
  brotli: {quality: 5, encoderMode: Text, windowBits: 10, inputBlockBits: 16, disableLiteralContextModeling: true, chunkSize: 8192}
- {type: Zstd, zstd: {compressionLevel: 5, enableChecksum: true, strategy: BTLazy2, chunkSize: 8192}}
responseOverride:
- match: {statusCodes: [{value: 404}]}
  response: {body: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: texts}}}
- match: {statusCodes: [{value: 401}]}
  redirect: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /login}}
requestBuffer: {limit: 8Ki, mode: LimitOnly}
---
loadBalancer: {type: ConsistentHash, consistentHash: {type: Headers, headers: [{name: x-user}]}}
healthCheck: {active: {type: GRPC, grpc: {service: shop, hostname: health.example.com}}}
useClientProtocol: true
---
loadBalancer: {type: ConsistentHash, consistentHash: {type: Header, header: {name: x-user}}}
healthCheck:
  active:
    type: HTTP
    http: {path: /healthz, expectedResponse: {type: Binary, binary: d2VsbA==}, requestBody: {type: Text, text: well}}
---
loadBalancer: {type: ConsistentHash, consistentHash: {type: QueryParams, queryParams: [{name: user}]}}
http3: {mode: Always}
healthCheck: {active: {type: TCP, tcp: {send: {type: Text, text: ping}, receive: {type: Binary, binary: cG9uZw==}}}}
---
loadBalancer: {type: DynamicModule, dynamicModule: {name: ours, lbPolicyName: mine, config: strict}}
