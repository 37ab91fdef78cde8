host-from-header:
  set: {HTTPRouteFilter: [{urlRewrite: {hostname: {type: Header, header: x-host}, appendXForwardedHost: false}}]}
  replaces: [backend.host]
  probe: [{request: {headers: {x-host: other.example.com}}, expect: {backend: {host: other.example.com}}}]
host-from-path:
  set:
    HTTPRouteFilter:
    - urlRewrite: {hostname: {type: PathRegex, pathRegex: {pattern: '^/(pairs).*$', substitution: '\1.example.com'}}}
  replaces: [backend.host]
  probe: [{expect: {backend: {host: pairs.example.com}}}]
path-regex-rewrite:
  set: {HTTPRouteFilter: [{urlRewrite: {path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: '^/pairs\.', substitution: /new.}}}}]}
  replaces: [backend.path]
  probe: [{expect: {backend: {path: /new.Echo/Say}}}]
direct-response:
  set:
    withoutBackend: true
    HTTPRouteFilter:
    - directResponse:
        contentType: text/plain
        body: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: texts}}
        statusCode: 410
        header: {set: [{name: x-direct, value: set}]}
  answers: 410
  probe: [{request: {grpc: false}, expect: {body: stored, headers: {x-direct: set}}, relies: [route-response]}]
credential-injection:
  set: {HTTPRouteFilter: [{credentialInjection: {header: x-credential, overwrite: true, credential: {valueRef: {name: credential}}}}]}
  forwarded: {backend: {headers: {x-credential: injected}}}
  probe: [{request: {headers: {x-credential: forged}}}]
cookie-match:
  set: {HTTPRouteFilter: [{matches: [{cookies: [{type: Exact, name: beta, value: 'yes'}]}]}]}
  needs: {cookies: {beta: 'yes'}}
  probe: [{}, {bare: true, expect: {status: 404}}]
backend-priority:
  set:
    objects: [{kind: HTTPRouteFilter, name: $ID-standby, spec: {backendPriority: 1}}]
    rule:
      backendRefs:
      - group: gateway.envoyproxy.io
        kind: Backend
        name: standby
        weight: 10000
        filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: $ID-standby}}]
  control: {rule: {backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: standby, weight: 10000}]}}
  probe: [{repeat: 3, expect: {standby: 0}}]
transcoder:
  set:
    HTTPRouteFilter:
    - grpcJSONTranscoder:
        protoDescriptor: {valueRef: {group: '', kind: ConfigMap, name: descriptors}}
        services: [pairs.Echo]
        printOptions: {addWhitespace: true, alwaysPrintPrimitiveFields: true, preserveProtoFieldNames: true}
        ignoreUnknownQueryParameters: true
        convertGRPCStatus: true
  replaces: [http1-backend]
  probe:
  - request: {method: POST, path: /pairs.Echo/json, grpc: false, headers: {content-type: application/json}, body: '{"text":"ping"}'}
    expect: {body: '~"text": "pong"', backend: {target: /pairs.Echo/Say, version: '2'}}
    relies: [backend]
mirror-hostname:
  set:
    HTTPRouteFilter: [{requestMirror: {hostname: {type: Literal, literal: shadow.example.com}}}]
    rule:
      filters:
      - type: RequestMirror
        requestMirror: {backendRef: {group: gateway.envoyproxy.io, kind: Backend, name: mirror, port: $MIRROR}, percent: 100}
  probe: [{expect: {mirror: {host: shadow.example.com}}}]
