//! Known failures of live traffic. Each gets the right finding from every command, and its fix ends it.

mod backends;
mod clients;
mod fixture;
mod lean;
mod listeners;
mod logins;
mod policies;
mod protocols;
mod streams;
mod stuck;

type Case = (&'static str, fn() -> anyhow::Result<()>);

/// The cases of `make test`: one for each finding code that no mistake of the catalog has.
pub(crate) const ONE_FOR_EACH_CODE: &[Case] = &[
    // EGX-2236
    ("jwt-in-encrypted-cookie", logins::jwt_in_encrypted_cookie),
    // EGX-5121
    ("tls-no-sni", listeners::tls_no_sni),
    // EGX-5122
    ("no-route-for-host", listeners::no_route_for_host),
    // EGX-5124
    ("one-endpoint-of-three-500", backends::one_endpoint_of_three),
    // EGX-5125
    ("outage-then-change", backends::outage_then_change),
    // EGX-5126
    ("lua-error-skips-check", policies::lua_error_skips_check),
    // EGX-5127
    ("grpc-all-unavailable", streams::grpc_all_unavailable),
    // EGX-5128
    ("cors-origin-other-scheme", policies::cors_origin_other_scheme),
    // EGX-5130
    ("udp-port-closed", streams::udp_port_closed),
    // EGX-5135
    ("backend-deadlock", || stuck::backend_deadlock(false)),
    // EGX-5136
    ("queue-at-circuit-breaker", stuck::queue_at_circuit_breaker),
    // EGX-5137
    ("standby-serves", stuck::standby_serves),
    // EGX-5138
    ("login-loop", clients::login_loop),
    // EGX-5140
    ("tls-expires-tomorrow", listeners::tls_expires_tomorrow),
    // EGX-5141, EGX-5142
    ("proxy-hangs-and-restarts", stuck::proxy_hangs_and_restarts),
];

/// The other cases, by name. `make test-sweeps` runs them.
pub(crate) const SWEEP: &[Case] = &[
    ("allow-list-behind-balancer", policies::allow_list_behind_balancer),
    ("continue-then-silence", clients::continue_then_silence),
    ("cors-preflight-meets-jwt", policies::cors_preflight_meets_jwt),
    ("dns-old-address", backends::dns_old_address),
    ("error-page-hides-500", backends::error_page_hides_500),
    ("escaped-slash-rejected", protocols::escaped_slash_rejected),
    ("extproc-slow", policies::extproc_slow),
    ("grpc-stream-cut", streams::grpc_stream_cut),
    ("h2c-backend-gets-http1", protocols::h2c_backend_gets_http1),
    (
        "http1-backend-answers-client-protocol",
        protocols::http1_backend_answers_client_protocol,
    ),
    (
        "http1-backend-closes-at-client-protocol",
        protocols::http1_backend_closes_at_client_protocol,
    ),
    ("http2-headers-too-large", protocols::http2_headers_too_large),
    ("jwt-read-from-wrong-place", policies::jwt_read_from_wrong_place),
    ("jwt-scope-misspelled", policies::jwt_scope_misspelled),
    ("keepalive-race", backends::keepalive_race),
    ("lean-backend-deadlock", || stuck::backend_deadlock(true)),
    ("lean-one-route-fails", lean::one_route_fails),
    ("lean-one-route-hangs", lean::one_route_hangs),
    ("lean-retries-hide-dead-endpoint", || {
        backends::retries_hide_dead_endpoint(true)
    }),
    ("lua-refuses-all", policies::lua_refuses_all),
    ("mtls-no-client-certificate", listeners::mtls_no_client_certificate),
    ("ok-application-500-on-one-path", backends::application_500_on_one_path),
    ("ok-one-abuser-rate-limited", policies::one_abuser_rate_limited),
    ("ok-scanners", listeners::scanners),
    ("passthrough-to-plain-port", streams::passthrough_to_plain_port),
    ("proxy-header-missing", listeners::proxy_header_missing),
    ("proxy-header-missing-tcp", listeners::proxy_header_missing_tcp),
    ("redirect-loop-by-application", backends::redirect_loop_by_application),
    ("redirect-loop-on-https", listeners::redirect_loop_on_https),
    ("retries-hide-dead-endpoint", || {
        backends::retries_hide_dead_endpoint(false)
    }),
    ("rewrite-makes-404", backends::rewrite_makes_404),
    ("stalled-uploads", clients::stalled_uploads),
    ("stream-fix-applied", streams::stream_fix_applied),
    ("tcp-backend-dies", streams::tcp_backend_dies),
    ("tcp-idle-timeout", protocols::tcp_idle_timeout),
    ("three-quarters-fail", backends::three_quarters_fail),
    ("tls-expires-while-serving", listeners::tls_expires_while_serving),
    ("tls-missing-intermediate", listeners::tls_missing_intermediate),
    ("token-without-expiry", logins::token_without_expiry),
    ("ws-gets-200", protocols::websocket_gets_200),
    ("ws-meets-request-buffer", protocols::websocket_meets_request_buffer),
    ("ws-to-h2c-backend", streams::websocket_to_h2c_backend),
];
