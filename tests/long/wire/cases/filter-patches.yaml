# Patches of HTTP filters, which end the slots of the whole fleet. Their gRPC services have no authority, so Envoy sends the cluster's name.
.target: &target {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
.listener: &listener type.googleapis.com/envoy.config.listener.v3.Listener
.first-filter: &first-filter /default_filter_chain/filters/0/typed_config/http_filters/0
.backend: &backend
  kind: Backend
  name: $ID-service
  spec: {appProtocols: [gateway.envoyproxy.io/h2c], endpoints: [{ip: {address: 127.0.0.1, port: $HELPER}}]}
.route: &route
  kind: HTTPRoute
  name: $ID-service
  spec:
    parentRefs: [{name: edge, sectionName: $ID}]
    rules: [{matches: [{path: {value: /service}}], backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: $ID-service}]}]
.service: &service {envoy_grpc: {cluster_name: httproute/default/$ID-service/rule/0}, timeout: 20s}

patch-authorizer:
  set:
    objects:
    - *backend
    - *route
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - type: *listener
          name: default/edge/$ID
          operation:
            op: add
            path: *first-filter
            value:
              name: authorizer
              typed_config: {'@type': type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz, grpc_service: *service}
  needs: {headers: {x-pass: pass-helper}}
  probe: [{expect: {backend: {headers: {x-helper-user: ann}}}}, {bare: true, expect: {status: 403, backend: null}}]
patch-processor:
  set:
    HTTPRouteFilter: [{credentialInjection: {header: x-credential, credential: {valueRef: {name: credential}}}}]
    objects:
    - *backend
    - *route
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - type: *listener
          name: default/edge/$ID
          operation:
            op: add
            path: *first-filter
            value:
              name: processor
              typed_config:
                '@type': type.googleapis.com/envoy.extensions.filters.http.ext_proc.v3.ExternalProcessor
                grpc_service: *service
                message_timeout: 20s
                request_attributes: [xds.route_name]
  probe: [{expect: {backend: {headers: {x-processed: 'yes', x-credential: injected}}}}]
