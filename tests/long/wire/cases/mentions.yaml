# Its text looks like the start of each cluster's name, so the clusters of all other Routes keep their names.
script-that-mentions-all-routes:
  set:
    EnvoyExtensionPolicy:
      lua:
      - type: Inline
        inline: |
          function envoy_on_request(handle)
            local namespace = string.match(handle:streamInfo():routeName(), "httproute/([^/]+)/")
            handle:headers():replace("x-namespace", namespace or "none")
          end
  probe: [{expect: {backend: {headers: {x-namespace: default}}}}]
