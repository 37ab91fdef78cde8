# The fixes that tests of other suites apply between real requests, because they need those clients, servers or pods.
- {madeBy: [backends.rs retry_on_reset], file: standard/verdicts/cases/backends.rs, function: keepalive_race}
- {madeBy: [endpoints.rs outlier_detection_fix], file: standard/verdicts/cases/backends.rs, function: endpoint_is_named_and_removed}
- {madeBy: [refusals.rs only_client_errors], file: standard/verdicts/cases/backends.rs, function: rewrite_makes_404}
- {madeBy: [handshakes.rs no_proxy_header], file: standard/verdicts/cases/listeners.rs, function: proxy_header_missing}
- {madeBy: [handshakes.rs no_server_name], file: standard/verdicts/cases/listeners.rs, function: tls_no_sni}
- {madeBy: [refusals.rs denied], file: standard/verdicts/cases/policies.rs, function: jwt_read_from_wrong_place}
- {madeBy: [services.rs slow_processor], file: standard/verdicts/cases/policies.rs, function: extproc_slow}
- {madeBy: [backends.rs protocol_mismatch], file: standard/verdicts/cases/streams.rs, function: websocket_to_h2c_backend}
- {madeBy: [service.rs unknown_port_name], file: long/cluster/backend_pods.rs, function: diagnose_all}
