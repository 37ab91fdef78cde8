# What a fleet is served of these has to be the same from files and from a cluster. Nothing here conflicts with anything: what is
# older would win, and files have no age.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: served}
spec:
  controllerName: example.com/nobody
  parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy, namespace: served}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: proxy, namespace: served}
spec:
  telemetry: {accessLog: {settings: [{format: {type: Text, text: "%PROTOCOL%\n"}, sinks: [{type: File, file: {path: /dev/stdout}}]}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: served}
spec:
  gatewayClassName: served
  listeners:
  - {name: web, port: 80, protocol: HTTP, hostname: '*.example.com'}
  - {name: secure, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: shop}]}}
  - {name: through, port: 8443, protocol: TLS, tls: {mode: Passthrough}}
  - {name: plain, port: 9000, protocol: TCP}
  - {name: names, port: 53, protocol: UDP}
---
# A cluster gives a Service the families of its own addresses where none are written.
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: served}
spec: {ipFamilies: [IPv4], ports: [{name: http, port: 80, targetPort: 8080}, {name: dns, port: 53, protocol: UDP}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: served, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 8080}, {name: dns, port: 5353, protocol: UDP}]
endpoints: [{addresses: [10.9.0.1], zone: a}, {addresses: [10.9.0.2], conditions: {ready: false}}, {addresses: [10.9.0.3], conditions: {ready: true}}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: other, namespace: served}
spec: {endpoints: [{fqdn: {hostname: a.example, port: 80}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: closed, namespace: served}
spec: {directResponse: {statusCode: 503, contentType: text/plain, body: {type: Inline, inline: closed}}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: token, namespace: served}
spec: {credentialInjection: {overwrite: true, credential: {valueRef: {name: token}}}}
---
apiVersion: v1
kind: Secret
metadata: {name: token, namespace: served}
stringData: {credential: Bearer abc}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop, namespace: served}
spec:
  parentRefs: [{name: edge, sectionName: web}, {name: edge, sectionName: secure}]
  hostnames: [shop.example.com]
  rules:
  - matches:
    - path: {type: Exact, value: /cart}
      method: GET
      headers: [{name: version, value: two}, {name: x, type: RegularExpression, value: a.*}]
      queryParams: [{name: q, value: '1'}]
    - path: {value: /cart/}
    filters:
    - type: RequestHeaderModifier
      requestHeaderModifier: {set: [{name: a, value: b}], add: [{name: c, value: d}], remove: [e]}
    - type: RequestMirror
      requestMirror: {backendRef: {name: cart, port: 80}, fraction: {numerator: 1, denominator: 10}}
    - type: CORS
      cors: {allowOrigins: ['https://a.example'], allowMethods: [GET, PUT], allowCredentials: true}
    timeouts: {request: 10s, backendRequest: 2s}
    retry: {codes: [503], attempts: 2, backoff: 100ms}
    sessionPersistence: {type: Cookie, absoluteTimeout: 1h, cookie: {name: s, path: /cart, lifetimeType: Permanent}}
    backendRefs: [{name: cart, port: 80, weight: 9}, {group: gateway.envoyproxy.io, kind: Backend, name: other}]
  - matches: [{path: {type: PathPrefix, value: /old}}]
    filters:
    - type: RequestRedirect
      requestRedirect: {scheme: https, hostname: a.example, statusCode: 301, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}
  - matches: [{path: {type: PathPrefix, value: /closed}}]
    filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: closed}}]
  - matches: [{path: {type: PathPrefix, value: /known}}]
    filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: token}}]
    backendRefs: [{name: cart, port: 80}]
  - filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, backendRef: {name: cart, port: 80}}}]
    retry: {}
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: other, namespace: served}
spec:
  targetRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: other}]
  validation: {hostname: a.example, caCertificateRefs: [{group: certificates.k8s.io, kind: ClusterTrustBundle, name: served}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {name: db, namespace: served}
spec: {parentRefs: [{name: edge, sectionName: through}], hostnames: [db.example.com], rules: [{backendRefs: [{name: cart, port: 80}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: db, namespace: served}
spec: {parentRefs: [{name: edge, sectionName: plain}], rules: [{backendRefs: [{name: cart, port: 80}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: UDPRoute
metadata: {name: dns, namespace: served}
spec: {parentRefs: [{name: edge, sectionName: names}], rules: [{backendRefs: [{name: cart, port: 53}]}]}
