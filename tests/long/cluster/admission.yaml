# Right manifests of every kind with a definition; the test makes wrong ones of them.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy, namespace: infra}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
spec:
  gatewayClassName: eg
  addresses: [{type: IPAddress, value: 10.0.0.1}, {type: Hostname, value: edge.example.com}]
  infrastructure: {labels: {team: a}, annotations: {a.example/b: c}}
  listeners:
  - name: web
    port: 80
    protocol: HTTP
    hostname: '*.example.com'
    allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {team: a}}}, kinds: [{kind: HTTPRoute}]}
  - name: secure
    port: 443
    protocol: HTTPS
    tls: {mode: Terminate, certificateRefs: [{name: shop}], options: {a.example/b: c}}
  - {name: through, port: 8443, protocol: TLS, tls: {mode: Passthrough}}
  - {name: plain, port: 9000, protocol: TCP}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: Gateway
spec: {gatewayClassName: eg, listeners: [{name: web, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}, {name: edge, namespace: infra, sectionName: secure}]
  hostnames: [shop.example.com, '*.shop.example.com']
  rules:
  - name: cart
    matches:
    - path: {type: Exact, value: /cart}
      method: GET
      headers: [{name: version, value: two}, {name: x, type: RegularExpression, value: a.*}]
      queryParams: [{name: q, value: '1'}]
    - path: {value: /cart/}
    filters:
    - type: RequestHeaderModifier
      requestHeaderModifier: {set: [{name: a, value: b}], add: [{name: c, value: d}], remove: [e]}
    - type: RequestMirror
      requestMirror: {backendRef: {name: copy, port: 80}, fraction: {numerator: 1, denominator: 10}}
    - type: CORS
      cors: {allowOrigins: ['https://a.example'], allowMethods: [GET, PUT], allowCredentials: true}
    timeouts: {request: 10s, backendRequest: 2s}
    retry: {codes: [503], attempts: 2, backoff: 100ms}
    sessionPersistence: {type: Cookie, absoluteTimeout: 1h, cookie: {name: s, path: /cart, lifetimeType: Permanent}}
    backendRefs:
    - name: cart
      port: 80
      weight: 9
      filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: a, value: b}]}}]
    - {group: gateway.envoyproxy.io, kind: Backend, name: other}
  - matches: [{path: {type: PathPrefix, value: /old}}]
    filters:
    - type: RequestRedirect
      requestRedirect: {scheme: https, hostname: a.example, port: 443, statusCode: 301, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}
  - matches: [{path: {type: PathPrefix, value: /docs}}]
    filters:
    - {type: URLRewrite, urlRewrite: {hostname: a.example, path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}
    - {type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: f}}
    backendRefs: [{name: docs, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
spec:
  rules:
  - retry: {attempts: 0}
    sessionPersistence: {type: Header, header: {name: x-session}}
    filters:
    - type: ExternalAuth
      externalAuth:
        protocol: HTTP
        backendRef: {name: auth, port: 80}
        http: {path: /check, allowedHeaders: [cookie], allowedResponseHeaders: [x-user]}
        forwardBody: {maxSize: 1024}
  - backendRefs:
    - name: cart
      port: 80
      filters:
      - {type: ExternalAuth, externalAuth: {protocol: GRPC, backendRef: {name: auth, port: 80}, grpc: {}, forwardBody: {maxSize: 1}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
spec:
  rules: [{sessionPersistence: {cookie: {}}}, {sessionPersistence: {type: Header, header: {name: x-session}}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
spec:
  targetRefs: [{group: '', kind: Service, name: cart}]
  validation: {hostname: a.example, caCertificateRefs: [{group: certificates.k8s.io, kind: ClusterTrustBundle, name: ca}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
spec:
  gatewayClassName: eg
  listeners: [{name: web, port: 80, protocol: HTTP}]
  tls: {frontend: {default: {validation: {caCertificateRefs: [{group: certificates.k8s.io, kind: ClusterTrustBundle, name: ca}]}}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
spec:
  parentRefs: [{name: edge}]
  rules: [{matches: [{method: {service: a.B, method: C}}], backendRefs: [{name: a, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
spec: {parentRefs: [{name: edge}], hostnames: [db.example.com], rules: [{backendRefs: [{name: db, port: 5432}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
spec: {parentRefs: [{name: edge, sectionName: plain}], rules: [{name: r, backendRefs: [{name: db, port: 5432, weight: 2}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: UDPRoute
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: dns, port: 53}]}]}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}]
  to: [{group: '', kind: Service, name: cart}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
spec:
  targetRefs: [{group: '', kind: Service, name: cart, sectionName: https}]
  validation: {hostname: cart.example.com, wellKnownCACertificates: System, subjectAltNames: [{type: Hostname, hostname: a.example}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
spec: {parentRef: {name: edge}, listeners: [{name: extra, port: 8080, protocol: HTTP, hostname: a.example}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
spec:
  endpoints: [{ip: {address: 10.0.0.1, port: 80}, zone: a}, {ip: {address: 'fd00:0:0:0:0:0:0:1', port: 81}, hostname: a.example}]
  appProtocols: [gateway.envoyproxy.io/h2c]
  tls: {wellKnownCACertificates: System, minVersion: '1.2', maxVersion: '1.3', sni: a.example}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
spec: {endpoints: [{fqdn: {hostname: a.example, port: 80}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
spec:
  urlRewrite: {hostname: {type: Header, header: x-host}, path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: a, substitution: b}}}
  directResponse: {statusCode: 503, contentType: text/plain, body: {type: Inline, inline: closed}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
spec:
  logging: {level: {default: warn}}
  ipFamily: IPv4
  provider:
    type: Kubernetes
    kubernetes:
      envoyDeployment: {replicas: 2, container: {resources: {requests: {cpu: 100m, memory: 64Mi}}}}
      envoyService: {type: LoadBalancer, externalTrafficPolicy: Local}
  telemetry:
    accessLog: {settings: [{format: {type: Text, text: a}, sinks: [{type: File, file: {path: /dev/stdout}}]}]}
    metrics: {prometheus: {disable: false}}
  filterOrder: [{name: envoy.filters.http.cors, after: envoy.filters.http.jwt_authn}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]
  cors: {allowOrigins: ['https://*.example.com'], maxAge: 10m}
  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-api-key]}]}
  authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [10.0.0.0/8]}}]}
  jwt: {providers: [{name: a, issuer: b, remoteJWKS: {uri: 'https://a.example/keys'}, claimToHeaders: [{header: x, claim: y}]}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  loadBalancer: {type: ConsistentHash, consistentHash: {type: Header, header: {name: x}}}
  retry: {numRetries: 3, perRetry: {timeout: 250ms, backOff: {baseInterval: 100ms, maxInterval: 10s}}, retryOn: {triggers: [5xx], httpStatusCodes: [429]}}
  healthCheck: {active: {type: HTTP, timeout: 1s, interval: 3s, http: {path: /ok, expectedStatuses: [200]}}, passive: {baseEjectionTime: 30s}}
  rateLimit: {type: Local, local: {rules: [{limit: {requests: 5, unit: Second}, clientSelectors: [{headers: [{name: a, value: b}]}]}]}}
  timeout: {tcp: {connectTimeout: 5s}, http: {requestTimeout: 10s}}
  circuitBreaker: {maxConnections: 10}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: web}]
  clientIPDetection: {xForwardedFor: {numTrustedHops: 2}}
  tls: {minVersion: '1.2', alpnProtocols: [h2, http/1.1], clientValidation: {caCertificateRefs: [{name: ca}]}}
  http2: {maxConcurrentStreams: 100, initialStreamWindowSize: 64Ki}
  connection: {connectionLimit: {value: 5, closeDelay: 1s}, bufferLimit: 32Ki}
  timeout: {http: {requestReceivedTimeout: 10s}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]
  wasm: [{name: w, code: {type: HTTP, http: {url: 'https://a.example/w.wasm'}}, failOpen: true}]
  extProc: [{backendRefs: [{name: p, port: 80}], processingMode: {request: {body: Buffered}}, messageTimeout: 1s}]
  lua: [{type: Inline, inline: 'function envoy_on_request(h) end'}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
spec:
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  type: JSONPatch
  jsonPatches: [{type: type.googleapis.com/envoy.config.listener.v3.Listener, name: l, operation: {op: add, path: /a, value: 1}}]
---
# Gateway API 1.6 accepts the following objects, and 1.7 refuses them.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
spec:
  rules:
  - filters:
    - type: ExternalAuth
      externalAuth: {protocol: HTTP, backendRef: {name: auth, port: 80}, http: {allowedResponseHeaders: [Content-Length]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
spec:
  targetRefs: [{group: '', kind: Service, name: cart}]
  validation: {hostname: cart.example, wellKnownCACertificates: System, caCertificateRefs: []}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
spec:
  rules: [{backendRefs: [{group: gateway.networking.x-k8s.io, kind: XBackend, name: cart, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
spec:
  gatewayClassName: eg
  listeners: [{name: web, protocol: HTTP, port: 80}]
  tls:
    frontend:
      default:
        validation:
          caCertificateRefs: [{group: certificates.k8s.io, kind: ClusterTrustBundle, name: ca, namespace: shop}]
