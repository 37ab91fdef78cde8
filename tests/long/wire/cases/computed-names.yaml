# The script's text has no start of a cluster's name. It catches the error, so that only its own header differs.
script-with-computed-name:
  set:
    EnvoyExtensionPolicy:
      lua:
      - type: Inline
        inline: |
          function envoy_on_request(handle)
            local cluster = string.gsub(handle:streamInfo():routeName(), "/match/.*", "")
            local request = {[":method"] = "GET", [":path"] = "/", [":authority"] = "computed"}
            local is_known = pcall(handle.httpCall, handle, cluster, request, "", 20000, true)
            handle:headers():replace("x-computed-name", is_known and "known" or "other")
          end
  probe: [{expect: {backend: {headers: {x-computed-name: ~.}}}}]
