# Scripts and other readers that name single clusters. The sample `lua-with-backend` has a script with `backends`.
.called: &called
  kind: HTTPRoute
  name: $ID-called
  spec:
    parentRefs: [{name: edge, sectionName: $ID}]
    rules: [{matches: [{path: {value: /called}}], backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: helper}]}]

script-with-literal-name:
  set:
    objects: [*called]
    EnvoyExtensionPolicy:
      lua:
      - type: Inline
        inline: |
          function envoy_on_request(handle)
            local request = {[":method"] = "GET", [":path"] = "/keys", [":authority"] = "literal"}
            local response = handle:httpCall("httproute/default/$ID-called/rule/0", request, "", 20000)
            handle:headers():replace("x-called", response[":status"])
          end
  probe: &called-it [{expect: {backend: {headers: {x-called: '200'}}}}]
script-with-concatenated-name:
  set:
    objects: [*called]
    EnvoyExtensionPolicy:
      lua:
      - type: Inline
        inline: |
          function envoy_on_request(handle)
            local request = {[":method"] = "GET", [":path"] = "/keys", [":authority"] = "concatenated"}
            local response = handle:httpCall("httproute/default/$ID-called/" .. "rule/" .. 0, request, "", 20000)
            handle:headers():replace("x-called", response[":status"])
          end
  probe: *called-it
script-that-shows-its-backend:
  set:
    EnvoyExtensionPolicy:
      backends: [{name: stock, backendRef: {group: gateway.envoyproxy.io, kind: Backend, name: helper, port: $HELPER}}]
      lua:
      - type: Inline
        inline: |
          function envoy_on_request(handle)
            handle:headers():replace("x-extension-backend", handle:route():metadata():get("stock"))
          end
  probe: [{expect: {backend: {headers: {x-extension-backend: ~.}}}}]
processor-that-reads-names:
  set:
    EnvoyExtensionPolicy:
      extProc:
      - backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: helper, port: $HELPER}]
        messageTimeout: 20s
        processingMode: {request: {attributes: [xds.route_name]}, response: {attributes: [upstream.address]}}
  probe: [{expect: {backend: {headers: {x-processed: 'yes'}}}}]
header-with-raw-name:
  set:
    rule:
      filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-cluster, value: '%UPSTREAM_CLUSTER_RAW%'}]}}]
  probe: [{expect: {headers: {x-cluster: httproute/default/$ID/rule/0}}}]
