# Patches that keep the slots, in the format of the feature samples. Each listener is named $ID, on the Gateway `edge`.
.target: &target {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
.cluster: &cluster type.googleapis.com/envoy.config.cluster.v3.Cluster
.routes: &routes type.googleapis.com/envoy.config.route.v3.RouteConfiguration
.credential: &credential [{credentialInjection: {header: x-credential, credential: {valueRef: {name: credential}}}}]
.added: &added
  type: *cluster
  name: $ID-added
  operation:
    op: add
    path: ''
    value:
      name: $ID-added
      connect_timeout: 20s
      load_assignment:
        cluster_name: $ID-added
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: $STANDBY}}}}]}]

patch-route-to-added-cluster:
  set:
    HTTPRouteFilter: *credential
    objects:
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - *added
        - {type: *routes, name: default/edge/$ID, operation: {op: replace, path: /virtual_hosts/0/routes/0/route/cluster, value: $ID-added}}
  probe: [{expect: {backend: {server: standby, headers: {x-credential: injected}}}}]
patch-cluster-protocol:
  set:
    HTTPRouteFilter: *credential
    objects:
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - {type: *cluster, name: httproute/default/$ID/rule/0, operation: {op: add, path: /http2_protocol_options, value: {}}}
  probe: [{expect: {backend: {version: '2', headers: {x-credential: injected}}}}]
patch-cluster-statistics:
  set:
    objects:
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - {type: *cluster, name: httproute/default/$ID/rule/0, operation: {op: add, path: /alt_stat_name, value: renamed}}
        - {type: *cluster, name: httproute/default/$ID/rule/0, operation: {op: add, path: /max_requests_per_connection, value: 1}}
  probe: [{repeat: 3, expect: {connections: 3}}]
patch-mirror-to-added-cluster:
  set:
    objects:
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - type: *cluster
          name: $ID-added
          operation:
            op: add
            path: ''
            value:
              name: $ID-added
              connect_timeout: 20s
              load_assignment:
                cluster_name: $ID-added
                endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: $MIRROR}}}}]}]
        - type: *routes
          name: default/edge/$ID
          operation: {op: add, path: /virtual_hosts/0/routes/0/route/request_mirror_policies, value: [{cluster: $ID-added}]}
  probe: [{expect: {mirror: {}}}]
# Without a hostname, the health check sends the cluster's name as its host.
patch-health-check-without-host:
  set:
    objects:
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - type: *cluster
          name: httproute/default/$ID/rule/0
          operation:
            op: add
            path: /health_checks
            value: [{timeout: 20s, interval: 300s, healthy_threshold: 1, unhealthy_threshold: 3, http_health_check: {path: /health/$ID}}]
  probe: [{expect: {check: {host: httproute/default/$ID/rule/0}}}]
patch-header-named-cors:
  set:
    objects:
    - kind: EnvoyPatchPolicy
      name: $ID
      spec:
        targetRef: *target
        type: JSONPatch
        jsonPatches:
        - type: *routes
          name: default/edge/$ID
          operation: {op: add, path: /response_headers_to_add, value: [{header: {key: x-cors-team, value: '%UPSTREAM_CLUSTER%'}}]}
  probe: [{expect: {headers: {x-cors-team: httproute/default/$ID/rule/0}}}]
