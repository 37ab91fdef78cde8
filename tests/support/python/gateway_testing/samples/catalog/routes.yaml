# The rules and filters of HTTPRoute and GRPCRoute.
.mirror: &mirror {group: gateway.envoyproxy.io, kind: Backend, name: mirror, namespace: default, port: $MIRROR}
.judge: &judge {group: gateway.envoyproxy.io, kind: Backend, name: judge, port: $JUDGE}
.unmatched: &unmatched {bare: true, expect: {status: 404}}
.denied: &denied {bare: true, expect: {status: 403, backend: null}, relies: [route-filters]}

match-headers-and-query:
  set:
    rule:
      name: named
      matches:
      - headers: [{type: Exact, name: x-match, value: 'yes'}]
        queryParams: [{type: RegularExpression, name: match, value: y.*}]
    routeKind: HTTPRoute
  needs: {headers: {x-match: 'yes'}, query: {match: 'yes'}}
  probe: [{}, *unmatched]
match-method-and-path:
  set: {routeKind: HTTPRoute, rule: {matches: [{method: POST, path: {type: RegularExpression, value: '/pairs\.Echo/.*'}}]}}
  needs: {method: POST}
  probe: [{}, {<<: *unmatched, request: {method: GET}}]
request-headers:
  set:
    rule:
      filters:
      - type: RequestHeaderModifier
        requestHeaderModifier: {set: [{name: x-set, value: set}], add: [{name: x-add, value: added}], remove: [x-remove]}
  forwarded: {backend: {headers: {x-set: set}}}
  probe: [{request: {headers: {x-set: a, x-remove: a}}, expect: {backend: {headers: {x-add: added, x-remove: null}}}}]
response-headers:
  set: {rule: {filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: x-route, value: added}]}}]}}
  forwarded: {headers: {x-route: added}}
  probe: [{expect: {headers: {x-route: added}}}]
backend-ref-filters:
  set:
    backendRef:
      namespace: default
      port: $MAIN
      weight: 3
      filters:
      - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-to-backend, value: set}]}}
      - {type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-from-backend, value: set}]}}
  forwarded: {backend: {headers: {x-to-backend: set}}, headers: {x-from-backend: set}}
  probe: [{}]
mirror:
  set: {rule: {filters: [{type: RequestMirror, requestMirror: {backendRef: *mirror, fraction: {numerator: 5, denominator: 5}}}]}}
  probe: [{expect: {mirror: {}}}]
redirect:
  set:
    routeKind: HTTPRoute
    withoutBackend: true
    rule:
      filters:
      - type: RequestRedirect
        requestRedirect:
          {scheme: https, hostname: new.example.com, port: 8443, statusCode: 301, path: {type: ReplaceFullPath, replaceFullPath: /moved}}
  answers: 301
  probe: [{expect: {headers: {location: '~^https://new.example.com:8443/moved'}}, relies: [route-response]}]
prefix-rewrite:
  with: [prefix]
  set:
    routeKind: HTTPRoute
    rule:
      filters:
      - type: URLRewrite
        urlRewrite: {hostname: inner.example.com, path: {type: ReplacePrefixMatch, replacePrefixMatch: /inner}}
  replaces: [backend.path, backend.host]
  probe: [{expect: {backend: {path: /inner/Say, host: inner.example.com}}}]
route-cors:
  set:
    routeKind: HTTPRoute
    rule:
      filters:
      - type: CORS
        cors:
          {allowOrigins: ['https://www.example.com'], allowMethods: [PATCH], allowHeaders: [x-asked], exposeHeaders: [x-shown],
           maxAge: 30, allowCredentials: true}
  # A rule's filter takes precedence over a policy.
  replaces: [policy-cors]
  probe:
  - request: {method: OPTIONS, headers: {origin: 'https://www.example.com', access-control-request-method: PATCH}}
    expect: {status: 200, backend: null, headers: {access-control-allow-methods: PATCH}}
    relies: [backend]
external-auth-http:
  set:
    routeKind: HTTPRoute
    rule:
      filters:
      - type: ExternalAuth
        externalAuth:
          protocol: HTTP
          backendRef: *judge
          http: {path: /check, allowedHeaders: [x-ticket, x-anonymous], allowedResponseHeaders: [x-judge-user]}
          forwardBody: {maxSize: 16384}
  needs: {headers: {x-ticket: pass-judge}}
  probe:
  - {expect: {backend: {headers: {x-judge-user: ann}}}}
  - {request: {headers: {x-anonymous: 'yes', x-judge-user: forged}}, expect: {backend: {headers: {x-judge-user: null}}}}
  - *denied
external-auth-grpc:
  set:
    routeKind: HTTPRoute
    rule: {filters: [{type: ExternalAuth, externalAuth: {protocol: GRPC, backendRef: *judge, grpc: {allowedHeaders: [x-ticket]}}}]}
  needs: {headers: {x-ticket: pass-judge}}
  probe: [{}, *denied]
route-retry:
  set: {routeKind: HTTPRoute, rule: {retry: {attempts: 2, backoff: 1ms, codes: [508]}}}
  # A rule's settings take precedence over those of a policy.
  replaces: [policy-retry]
  probe: [{reply: {status: 508, times: 1}, expect: {attempts: 2}}]
route-timeouts:
  set: {routeKind: HTTPRoute, rule: {timeouts: {request: 3s, backendRequest: 2s}}}
  replaces: [policy-timeout]
  probe: [{reply: {seconds: 8}, expect: {status: 504}}]
session-cookie:
  set:
    rule: {sessionPersistence: {type: Cookie, sessionName: session, absoluteTimeout: 1h, cookieConfig: {lifetimeType: Permanent}}}
  probe: [{expect: {cookies: {session: ~.}}, relies: [backend]}]
session-header:
  set: {rule: {sessionPersistence: {type: Header, header: {name: x-session}}}}
  probe: [{expect: {headers: {x-session: ~.}}, relies: [backend]}]
grpc-route:
  set: {routeKind: GRPCRoute}
  needs: {grpc: true, version: '2', method: POST}
  listener: true
  probe:
  - {expect: {backend: {version: '2'}, trailers: {grpc-status: '0'}}, relies: [backend]}
  - bare: true
    request: {method: POST, headers: {content-type: application/grpc-web}, body: "\0\0\0\0\0"}
    expect: {backend: {headers: {content-type: application/grpc}}, body: ~grpc-status}
    relies: [backend]
grpc-route-rules:
  with: [grpc]
  set:
    routeKind: GRPCRoute
    objects:
    - kind: HTTPRouteFilter
      name: $ID-host
      spec: {credentialInjection: {header: x-grpc-credential, credential: {valueRef: {name: credential}}}}
    backendRef: {namespace: default, port: $MAIN, weight: 3}
    rule:
      name: named
      matches: [{method: {type: Exact, service: pairs.Echo}, headers: [{type: Exact, name: x-grpc, value: 'yes'}]}]
      filters:
      - {type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: $ID-host}}
  needs: {headers: {x-grpc: 'yes'}}
  probe: [{expect: {backend: {headers: {x-grpc-credential: injected}}}}, *unmatched]
grpc-route-filters:
  with: [grpc]
  set:
    routeKind: GRPCRoute
    backendRef: {filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-to-grpc, value: set}]}}]}
    rule:
      matches: [{method: {type: RegularExpression, service: pairs.*, method: '[A-Za-z]+'}}]
      sessionPersistence: {type: Header, header: {name: x-grpc-session}}
      filters:
      - {type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-from-grpc, value: set}]}}
      - {type: RequestMirror, requestMirror: {backendRef: *mirror}}
  needs: {path: /pairs.Echo/Say}
  probe:
  - expect: {backend: {headers: {x-to-grpc: set}}, headers: {x-from-grpc: set, x-grpc-session: ~.}, mirror: {version: '2'}}
    relies: [backend]
