//! Known failures of live traffic. Each gets the right finding from every command, and its fix ends it.
//!
//! `CASE=tls` runs only the cases with `tls` in their name.

mod backends;
mod fixture;
mod listeners;
mod policies;
mod protocols;
mod streams;

use std::time::Instant;

use tokio::runtime::Runtime;

use super::{in_parallel, variable};

/// How many cases run at once, each with its own agent and Envoy.
const AGENTS: usize = 8;

type Case = (&'static str, fn() -> anyhow::Result<()>);

/// The cases. Those that take longest are first.
const CASES: &[Case] = &[
    ("outage-then-silence", backends::outage_then_silence),
    ("stream-fix-applied", streams::stream_fix_applied),
    ("tls-expires-while-serving", listeners::tls_expires_while_serving),
    ("allow-list-behind-balancer", policies::allow_list_behind_balancer),
    ("cors-origin-other-scheme", policies::cors_origin_other_scheme),
    ("cors-preflight-meets-jwt", policies::cors_preflight_meets_jwt),
    ("dns-old-address", backends::dns_old_address),
    ("error-page-hides-500", backends::error_page_hides_500),
    ("escaped-slash-rejected", protocols::escaped_slash_rejected),
    ("extproc-slow", policies::extproc_slow),
    ("grpc-all-unavailable", streams::grpc_all_unavailable),
    ("grpc-stream-cut", streams::grpc_stream_cut),
    ("h2c-backend-gets-http1", protocols::h2c_backend_gets_http1),
    ("http2-headers-too-large", protocols::http2_headers_too_large),
    ("jwt-read-from-wrong-place", policies::jwt_read_from_wrong_place),
    ("jwt-scope-misspelled", policies::jwt_scope_misspelled),
    ("keepalive-race", backends::keepalive_race),
    ("lua-error-skips-check", policies::lua_error_skips_check),
    ("mtls-no-client-certificate", listeners::mtls_no_client_certificate),
    ("no-route-for-host", listeners::no_route_for_host),
    ("ok-application-500-on-one-path", backends::application_500_on_one_path),
    ("ok-one-abuser-rate-limited", policies::one_abuser_rate_limited),
    ("ok-scanners", listeners::scanners),
    ("one-endpoint-of-three-500", backends::one_endpoint_of_three),
    ("passthrough-to-plain-port", streams::passthrough_to_plain_port),
    ("proxy-header-missing", listeners::proxy_header_missing),
    ("redirect-loop-by-application", backends::redirect_loop_by_application),
    ("redirect-loop-on-https", listeners::redirect_loop_on_https),
    ("retries-hide-dead-endpoint", backends::retries_hide_dead_endpoint),
    ("rewrite-makes-404", backends::rewrite_makes_404),
    ("tcp-backend-dies", streams::tcp_backend_dies),
    ("tcp-idle-timeout", protocols::tcp_idle_timeout),
    ("three-quarters-fail", backends::three_quarters_fail),
    ("tls-missing-intermediate", listeners::tls_missing_intermediate),
    ("tls-no-sni", listeners::tls_no_sni),
    ("udp-port-closed", streams::udp_port_closed),
    ("ws-gets-200", protocols::websocket_gets_200),
    ("ws-meets-request-buffer", protocols::websocket_meets_request_buffer),
    ("ws-to-h2c-backend", streams::websocket_to_h2c_backend),
];

#[test]
fn every_known_failure_is_diagnosed_and_its_fix_works() {
    let wanted = variable("CASE").unwrap_or_default();
    let cases: Vec<&Case> = CASES.iter().filter(|(name, _)| name.contains(&wanted)).collect();
    assert!(!cases.is_empty(), "no case is called {wanted:?}");
    let runtime = Runtime::new().unwrap();
    let results = in_parallel(&cases, AGENTS, |(name, case)| {
        let (_entered, start) = (runtime.enter(), Instant::now());
        let wrong = fixture::run(*case);
        println!("{} {name} ({} s)", if wrong.is_empty() { "✓" } else { "✗" }, start.elapsed().as_secs());
        wrong.iter().map(|wrong| format!("── {name}: {wrong}\n")).collect::<String>()
    });
    let wrong: Vec<String> = results.into_iter().filter(|wrong| !wrong.is_empty()).collect();
    let (failed, all) = (wrong.len(), cases.len());
    assert!(wrong.is_empty(), "{}\n{failed} of {all} cases fail. Run one: make verdicts CASE=NAME", wrong.join("\n"));
}
