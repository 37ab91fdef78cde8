# The script's text has no start of a cluster's name. Its call lacks the headers, which Envoy checks after the cluster.
# So the call is never sent, and only the header with its error differs.
script-with-computed-name:
  set:
    EnvoyExtensionPolicy:
      lua:
      - type: Inline
        inline: |
          function envoy_on_request(handle)
            local cluster = string.gsub(handle:streamInfo():routeName(), "/match/.*", "")
            local _, why = pcall(handle.httpCall, handle, cluster, {}, "", 20000)
            handle:headers():replace("x-computed-name", tostring(why))
          end
  probe: [{expect: {backend: {headers: {x-computed-name: ~^http call}}}}]
