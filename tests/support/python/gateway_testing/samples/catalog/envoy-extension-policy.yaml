.helper: &helper {group: gateway.envoyproxy.io, kind: Backend, name: helper, port: $HELPER}

wasm:
  set:
    EnvoyExtensionPolicy:
      wasm:
      - name: filter
        rootID: root
        code: {type: HTTP, http: {url: 'http://127.0.0.1:$HELPER/filter.wasm', sha256: $WASM_HASH}, pullPolicy: IfNotPresent}
        config: {level: high}
        failOpen: false
        env: {hostKeys: [HOME]}
        vmSharingScope: Namespace
  forwarded: {backend: {headers: {x-wasm: ran}}}
  probe: [{}]
ext-proc:
  set:
    EnvoyExtensionPolicy:
      extProc:
      - backendRefs: [*helper]
        backendSettings: {timeout: {tcp: {connectTimeout: 20s}}}
        messageTimeout: 8s
        failOpen: false
        processingMode:
          request: {body: Streamed, attributes: [request.path]}
          response: {attributes: [response.code]}
          allowModeOverride: true
        shadowMode: false
        metadata: {accessibleNamespaces: [seen], writableNamespaces: [written]}
        statusOnError: 503
  forwarded: {backend: {headers: {x-processed: 'yes'}}, headers: {x-processed: 'yes'}}
  probe: [{}]
lua-with-backend:
  set:
    EnvoyExtensionPolicy:
      backends: [{name: stock, backendRef: *helper, backendSettings: {timeout: {tcp: {connectTimeout: 20s}}}}]
      lua:
      - type: Inline
        inline: |
          function envoy_on_request(handle)
            local request = {[":method"] = "GET", [":path"] = "/keys", [":authority"] = "stock"}
            local response = handle:httpCall(handle:route():metadata():get("stock"), request, "", 8000)
            handle:headers():replace("x-stock", response[":status"])
          end
  forwarded: {backend: {headers: {x-stock: '200'}}}
  probe: [{}]
lua-by-selector:
  set:
    routeKind: HTTPRoute
    EnvoyExtensionPolicy:
      targetSelectors: [{kind: HTTPRoute, matchLabels: {site: $ID}}]
      lua: [{type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: script}, filterContext: {level: high}}]
  forwarded: {headers: {x-lua-response: ran}}
  probe: [{}]
extension-policy-merge:
  set:
    EnvoyExtensionPolicy: {mergeType: StrategicMerge}
    objects:
    - {kind: Backend, name: $ID-socket, spec: {endpoints: [{unix: {path: $SOCKET}}]}}
    - kind: EnvoyExtensionPolicy
      name: $ID-parent
      spec:
        targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: $GATEWAY}
        extProc:
        - backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: $ID-socket}]
          messageTimeout: 8s
          processingMode: {request: {}}
  probe: [{expect: {backend: {headers: {x-processed: 'yes'}}}}]
