hash-by-header:
  with: [two-endpoints]
  set:
    BackendTrafficPolicy:
      loadBalancer:
        type: ConsistentHash
        consistentHash: {type: Headers, headers: [{name: x-user}], tableSize: 251}
  probe: &sticky [{request: {headers: {x-user: ann}}, repeat: 12, expect: {servers: 1}}]
hash-by-header-deprecated:
  with: [two-endpoints]
  set:
    BackendTrafficPolicy:
      loadBalancer: {type: ConsistentHash, consistentHash: {type: Header, header: {name: x-user}, tableSize: 251}}
  probe: *sticky
hash-by-query:
  with: [two-endpoints]
  set:
    BackendTrafficPolicy:
      loadBalancer: {type: ConsistentHash, consistentHash: {type: QueryParams, queryParams: [{name: user}], tableSize: 251}}
  probe: [{request: {query: {user: ann}}, repeat: 12, expect: {servers: 1}}]
hash-by-cookie:
  set:
    BackendTrafficPolicy:
      loadBalancer:
        type: ConsistentHash
        consistentHash: {type: Cookie, cookie: {name: sticky, ttl: 60s, attributes: {SameSite: Strict}}, tableSize: 251}
  probe: [{expect: {cookies: {sticky: ~.}}, relies: [backend]}]
backend-utilization:
  set:
    BackendTrafficPolicy:
      loadBalancer:
        type: BackendUtilization
        backendUtilization:
          blackoutPeriod: 5s
          weightExpirationPeriod: 1m
          weightUpdatePeriod: 2s
          errorUtilizationPenaltyPercent: 150
          metricNamesForComputingUtilization: [named_metrics.busy]
          keepResponseHeaders: false
          outOfBand: {reportingPeriod: 10s, port: $HELPER, authority: load.example.com}
  probe:
  - reply: {headers: {endpoint-load-metrics: TEXT cpu_utilization=0.3}}
    expect: {headers: {endpoint-load-metrics: null}}
endpoint-override:
  with: [two-endpoints]
  set: {BackendTrafficPolicy: {loadBalancer: {type: RoundRobin, endpointOverride: {extractFrom: [{header: x-endpoint}]}}}}
  probe: [{request: {headers: {x-endpoint: '127.0.0.1:$SECOND'}}, repeat: 12, expect: {servers: 1, backend: {server: second}}}]
prefer-local-zone:
  set:
    BackendTrafficPolicy:
      loadBalancer:
        type: RoundRobin
        slowStart: {window: 30s}
        zoneAware:
          preferLocal: {force: {minEndpointsInZoneThreshold: 2}, minEndpointsThreshold: 3, failTrafficOnPanic: true, percentageEnabled: 50}
      connection: {preconnect: {predictivePercent: 120}}
  invisible: a standalone Envoy has no zone, and no endpoint is added later
weighted-zones:
  with: [two-endpoints]
  set:
    BackendTrafficPolicy:
      loadBalancer: {type: RoundRobin, zoneAware: {weightedZones: [{zone: one, weight: 0}, {zone: two, weight: 1}]}}
  probe: [{repeat: 12, expect: {servers: 1, backend: {server: second}}}]
policy-retry:
  set:
    BackendTrafficPolicy:
      retry:
        numRetries: 2
        numAttemptsPerPriority: 2
        retryOn: {triggers: [retriable-status-codes], httpStatusCodes: [507]}
        perRetry: {timeout: 10s, backOff: {baseInterval: 1ms, maxInterval: 10ms}}
  probe: [{reply: {status: 507, times: 1}, expect: {attempts: 2}, relies: [policy-retry]}]
backend-proxy-protocol:
  set: {BackendTrafficPolicy: {proxyProtocol: {version: V2}}}
  forwarded: {backend: {proxy: V2}}
  probe: [{}]
backend-tuning:
  set:
    BackendTrafficPolicy:
      tcpKeepalive: {probes: 3, idleTime: 10s, interval: 5s}
      connection: {bufferLimit: 64Ki, preconnect: {perEndpointPercent: 110}}
      dns: {dnsRefreshRate: 30s, respectDnsTtl: false, lookupFamily: IPv4}
      timeout: {tcp: {connectTimeout: 1900ms}, http: {connectionIdleTimeout: 1m, maxConnectionDuration: 10m, maxStreamDuration: 5m}}
      http2: {initialStreamWindowSize: 64Ki, maxConcurrentStreams: 50}
      telemetry:
        tracing:
          samplingFraction: {numerator: 5, denominator: 1000}
          clientSamplingFraction: {numerator: 6, denominator: 1000}
          overallSamplingFraction: {numerator: 7, denominator: 1000}
          customTags: {team: {type: Literal, literal: {value: shop}}}
          tags: {path: '%REQ(:PATH)%'}
          spanName: {client: '%REQ(:METHOD)%', server: '%REQ(:PATH)%'}
        metrics: {routeStatName: '%ROUTE_NAME%'}
  invisible: they tune connections that work without them, and change spans and metrics
health-check-http:
  set:
    BackendTrafficPolicy:
      healthCheck:
        panicThreshold: 0
        active:
          type: HTTP
          timeout: 20s
          interval: 30s
          initialJitter: 1ms
          unhealthyThreshold: 4
          healthyThreshold: 1
          disableConnectionReuse: true
          http:
            hostname: health.example.com
            path: /health/$ID
            method: POST
            protocol: Auto
            expectedStatuses: [200]
            retriableStatuses: [503]
            expectedResponse: {type: Text, text: pong}
            requestBody: {type: Binary, binary: cGluZw==}
          healthCheckLog: {sinks: [{type: File, file: {path: /dev/stdout}}], matches: [Failure, HealthyTransition]}
  probe: [{expect: {check: {method: POST, body: ping}}, relies: [backend]}]
health-check-tcp:
  set:
    BackendTrafficPolicy:
      healthCheck:
        panicThreshold: 0
        active:
          type: TCP
          timeout: 20s
          tcp: {send: {type: Text, text: PING $ID}, receive: {type: Text, text: PONG}}
          overrides: {port: $SECOND}
  probe: [{expect: {check: {method: PING, server: second}}, relies: [backend]}]
health-check-grpc:
  with: [backend-h2c]
  set:
    BackendTrafficPolicy:
      healthCheck: {panicThreshold: 0, active: {type: GRPC, timeout: 20s, grpc: {service: $ID, hostname: health.example.com}}}
  probe: [{expect: {check: {host: health.example.com}}, relies: [backend]}]
health-check-passive:
  set:
    BackendTrafficPolicy:
      healthCheck:
        panicThreshold: 0
        passive:
          splitExternalLocalOriginErrors: true
          interval: 30s
          consecutiveLocalOriginFailures: 6
          consecutiveGatewayErrors: 5
          consecutive5XxErrors: 4
          baseEjectionTime: 1m
          maxEjectionPercent: 100
          failurePercentageThreshold: 80
          alwaysEjectOneEndpoint: true
  probe: [{reply: {status: 500}, tries: 200, expect: {status: 503, backend: null}, last: true, traced: false}]
circuit-breaker:
  set:
    BackendTrafficPolicy:
      circuitBreaker:
        maxConnections: 10
        maxPendingRequests: 11
        maxParallelRequests: 12
        maxParallelRetries: 13
        maxRequestsPerConnection: 1
        perEndpoint: {maxConnections: 5}
        retryBudget: {percent: {numerator: 20, denominator: 100}, minRetryConcurrency: 4}
  probe: [{repeat: 3, expect: {connections: 3}}]
policy-request-timeout:
  set: {BackendTrafficPolicy: {timeout: {http: {requestTimeout: 2s}}}}
  probe: [{reply: {seconds: 8}, expect: {status: 504}, relies: [policy-timeout]}]
stream-idle-timeout:
  set: {BackendTrafficPolicy: {timeout: {http: {streamIdleTimeout: 2500ms}}}}
  probe: [{reply: {seconds: 8}, expect: {status: 504}}]
backend-http1:
  set: {BackendTrafficPolicy: {http1: {enableTrailers: true, preserveHeaderCase: true}}}
  probe: [{request: {version: '2', grpc: false}, reply: {trailers: {x-trailer: sent}}, expect: {trailers: {x-trailer: sent}}}]
backend-http3:
  with: [backend-tls]
  set: {BackendTrafficPolicy: {http3: {mode: Always}}}
  optional: true
  replaces: [tcp-backend, http1-backend, http2-backend, backend.version, backend.sni, backend.tls, connections]
  probe: [{expect: {backend: {version: '3'}}}]
use-client-protocol:
  set: {BackendTrafficPolicy: {useClientProtocol: true}}
  # It takes precedence over all other settings of the version.
  replaces: [http2-backend]
  probe: [{request: {version: '2', quic: false}, expect: {backend: {version: '2'}}}]
rate-limit:
  set:
    BackendTrafficPolicy:
      rateLimit:
        type: Local
        local:
          rules:
          - clientSelectors:
            - headers: [{type: Exact, name: x-limited, value: 'yes', invert: false}]
              methods: [{value: DELETE, invert: true}]
              path: {type: PathPrefix, value: /pairs.Echo, invert: false}
              sourceCIDR: {type: Exact, value: 0.0.0.0/0, invert: false}
              queryParams: [{type: Exact, name: limited, value: 'yes', invert: false}]
            limit: {requests: 1, unit: Hour}
            shadowMode: false
            xRateLimitHeaders: DraftVersion03
  probe:
  - {}
  - request: {headers: {x-limited: 'yes'}, query: {limited: 'yes'}}
    repeat: 2
    expect: {status: 429}
    relies: [route-filters]
bandwidth-limit:
  set:
    BackendTrafficPolicy:
      bandwidthLimit:
        request: {limit: {value: 1Mi, unit: Second}}
        response: {limit: {value: 20Ki, unit: Second}, responseTrailers: {prefix: x-slow}}
  probe: [{request: {version: '2', grpc: false}, reply: {repeat: 8000}, expect: {trailers: {x-slow-bandwidth-response-delay-ms: ~.}}}]
fault-delay:
  replaces: [body-limit]
  set: {BackendTrafficPolicy: {faultInjection: {delay: {fixedDelay: 400ms, percentage: 100}}}}
  probe: [{expect: {seconds: '>0.39'}}]
fault-abort:
  set: {BackendTrafficPolicy: {faultInjection: {abort: {httpStatus: 501, percentage: 100}}}}
  answers: 501
  # The abort comes before all other filters of a route.
  replaces: [route-filters, route-response]
  probe: [{}]
fault-abort-grpc:
  with: [grpc]
  set: {BackendTrafficPolicy: {faultInjection: {abort: {grpcStatus: 14, percentage: 100}}}}
  answers: 503
  replaces: [route-filters, route-response]
  probe: [{traced: false}]
admission-control:
  set:
    BackendTrafficPolicy:
      admissionControl:
        samplingWindow: 60s
        minSuccessRate: 1
        rejectionAggression: 100
        minRequestRate: 0
        maxRejectionPercent: 99
        successCriteria: {http: {statusCodes: [200]}, grpc: {statusCodes: [Ok]}}
  invisible: it rejects at random, and only after most requests have failed
compressor:
  set:
    BackendTrafficPolicy:
      compressor:
      - type: Gzip
        gzip: {compressionLevel: 1, compressionStrategy: RLE, memoryLevel: 8, windowBits: 9, chunkSize: 8192}
        minContentLength: 100
      - type: Brotli
        brotli: {quality: 5, encoderMode: Text, windowBits: 10, inputBlockBits: 16, disableLiteralContextModeling: true, chunkSize: 8192}
      - {type: Zstd, zstd: {compressionLevel: 5, enableChecksum: true, strategy: BTLazy2, chunkSize: 8192}}
  probe: [{request: {headers: {accept-encoding: br}, grpc: false}, reply: {repeat: 100}, expect: {headers: {content-encoding: br}}}]
compression-deprecated:
  set: {BackendTrafficPolicy: {compression: [{type: Gzip}]}}
  probe: [{request: {headers: {accept-encoding: gzip}, grpc: false}, reply: {repeat: 100}, expect: {headers: {content-encoding: gzip}}}]
response-override:
  set:
    BackendTrafficPolicy:
      responseOverride:
      - match:
          statusCodes: [{type: Value, value: 418}, {type: Range, range: {start: 420, end: 422}}]
          responseHeaders: [{name: x-state, value: {type: Prefix, value: bad}}]
          requestHeaders: [{name: x-friendly, value: {type: Exact, value: 'yes'}}]
        response:
          contentType: text/html
          body: {type: Inline, inline: sorry}
          statusCode: 409
          header: {set: [{name: x-replaced, value: set}], add: [{name: x-replaced-too, value: added}]}
        source: Backend
  probe:
  - request: {headers: {x-friendly: 'yes'}, grpc: false}
    reply: {status: 418, headers: {x-state: bad}}
    expect: {status: 409, body: sorry, headers: {x-replaced: set, content-type: text/html}}
response-override-redirect:
  set:
    BackendTrafficPolicy:
      responseOverride:
      - match: {statusCodes: [{value: 418}]}
        redirect: {scheme: http, hostname: $HOST, path: {type: ReplaceFullPath, replaceFullPath: /pairs.Echo/Say}, port: $PORT, statusCode: 302}
  probe: [{request: {grpc: false}, reply: {status: 418, times: 1}, expect: {status: 302, attempts: 2}, traced: false}]
upgrade:
  set: {BackendTrafficPolicy: {httpUpgrade: [{type: spdy/3.1}, {type: websocket}]}}
  probe:
  - request: {version: '1.1', method: GET, headers: {connection: upgrade, upgrade: spdy/3.1}}
    expect: {status: 101}
    relies: [backend, http1-backend]
connect:
  set: {BackendTrafficPolicy: {httpUpgrade: [{type: CONNECT, connect: {terminate: true}}]}}
  # The rule then matches only CONNECT requests.
  replaces: [requests]
  probe: [{request: {version: '1.1', method: CONNECT, host: '$HOST:$PORT', query: null, login: false}, expect: {status: 200}, relies: [backend], traced: false}]
request-buffer:
  set: {BackendTrafficPolicy: {requestBuffer: {limit: 40Ki, mode: BufferAndLimit}}}
  probe:
  - {request: {method: POST, body: ping}}
  # Behind a filter that waits, Envoy can stall a body above the limit: see docs/reference/limitations.md.
  - {request: {method: POST, body: ping, bodyRepeat: 50000}, expect: {status: 413}, relies: [route-filters, body-limit], traced: false}
routing-to-service:
  with: [service]
  set: {BackendTrafficPolicy: {routingType: Service}}
  replaces: [backend.server]
  probe: [{expect: {backend: {server: second}}}]
traffic-policy-merge:
  set:
    BackendTrafficPolicy: {mergeType: StrategicMerge}
    objects:
    - kind: BackendTrafficPolicy
      name: $ID-parent
      spec:
        targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: $GATEWAY}
        proxyProtocol: {version: V2}
  probe: [{expect: {backend: {proxy: V2}}}]
traffic-policy-selector:
  set:
    BackendTrafficPolicy:
      targetSelectors:
      - group: gateway.networking.k8s.io
        kind: HTTPRoute
        namespaces: {from: Selector, selector: {matchLabels: {kubernetes.io/metadata.name: default}, matchExpressions: [{key: absent, operator: DoesNotExist}]}}
        matchLabels: {site: $ID}
        matchExpressions: [{key: site, operator: In, values: [$ID]}]
      circuitBreaker: {maxRequestsPerConnection: 1}
    routeKind: HTTPRoute
  probe: [{repeat: 3, expect: {connections: 3}}]
