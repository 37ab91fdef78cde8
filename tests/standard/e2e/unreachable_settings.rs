//! Timeouts and buffer limits that meet another setting, and the behavior of Envoy that the warnings describe.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{TestRequest, get, raw};
use gateway_tests::envoy;
use gateway_tests::grpc::GrpcServices;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, filter_ref, http_route, route_filter, service};
use gateway_tests::ports;
use gateway_tests::proto_descriptors::{BODY, POST, authorization, config_map};
use gateway_tests::wait;

use crate::{GatewayFixture, policy, route_with_traffic_policy};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// More than the 32Ki that a connection buffers.
const LARGE: usize = 200_000;

#[tokio::test]
async fn backend_request_timeout_above_the_default_is_reached_with_retries() {
    let rule = "{retry: {attempts: 1}, timeouts: {backendRequest: 60s}, backendRefs: [{name: cart, port: 80}]}";
    let fixture = GatewayFixture::with_route(&format!("  rules: [{rule}]")).await;
    fixture.wait_for_success(&get("shop/")).await;
    assert_eq!(get("shop/delay/15500").send(fixture.port).await.unwrap().status, 200);
}

#[tokio::test]
async fn transcoder_converts_a_message_above_the_connection_buffer() {
    let calls = GrpcServices::start().await;
    let source = "protoDescriptor: {valueRef: {group: '', kind: ConfigMap, name: api}}";
    let rule = format!(
        "  rules: [{{filters: [{}], backendRefs: [{{name: calls, port: 80}}]}}]",
        filter_ref("json")
    );
    let fixture = GatewayFixture::start(&[
        &service("shop", "calls", &[("127.0.0.1", calls.port)]),
        &config_map(
            "api",
            "binaryData",
            "api.pb",
            &authorization(&[(POST, "/v1/check"), (BODY, "*")], &[]),
        ),
        &route_filter("json", &format!("grpcJSONTranscoder: {{{source}}}")),
        &http_route("json", &rule),
    ])
    .await;
    fixture.wait_for_success(&get("shop/v1/check").method("POST")).await;
    let body = format!(r#"{{"note": "{}"}}"#, "x".repeat(LARGE));
    let head = format!(
        "POST /v1/check HTTP/1.1\r\nhost: shop\r\nconnection: close\r\ncontent-length: {}",
        body.len()
    );
    let response = raw(fixture.port, &format!("{head}\r\n\r\n{body}")).await.unwrap();
    assert!(
        response.starts_with("HTTP/1.1 200") && response.contains("who are you?"),
        "{response}"
    );
}

#[tokio::test]
async fn envoy_skips_the_settings_that_the_warnings_name() {
    let redirect = |host: &str| {
        let target = format!("{{hostname: {host}, path: {{type: ReplaceFullPath, replaceFullPath: /}}}}");
        format!("  responseOverride: [{{match: {{statusCodes: [{{value: 404}}]}}, redirect: {target}}}]")
    };
    let body = "  extAuth: {http: {backendRefs: [{name: stock, port: 80}]}, bodyToExtAuth: {maxRequestBytes: 1000000}}";
    let delay = "  faultInjection: {delay: {fixedDelay: 5500ms}}\n  timeout: {http: {requestTimeout: 5s}}";
    let fixture = GatewayFixture::start(&[
        &route_with_traffic_policy("routed", &redirect("limited.example.com")),
        &route_with_traffic_policy("unrouted", &redirect("status.example.org")),
        &route_with_traffic_policy("limited", "  requestBuffer: {limit: 64Ki}"),
        &policy("SecurityPolicy", "limited", body),
        &route_with_traffic_policy("delayed", delay),
    ])
    .await;
    fixture.wait_for_success(&get("limited.example.com/")).await;
    let status = async |request: TestRequest| request.send(fixture.port).await.unwrap().status;
    assert_eq!(status(get("unrouted.example.com/status/404")).await, 404);
    assert_ne!(status(get("routed.example.com/status/404")).await, 404);
    assert_eq!(
        status(get("limited.example.com/").method("POST").body(LARGE)).await,
        200
    );
    assert_eq!(status(get("delayed.example.com/")).await, 200);
}

#[tokio::test]
async fn explain_reports_a_retry_that_a_large_body_prevents() {
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let retry = "  retry: {numRetries: 1}";
    let documents = [
        GATEWAY.replace("port: 8080", &format!("port: {port}")),
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        route_with_traffic_policy("default", retry),
        route_with_traffic_policy(
            "raised",
            &format!("{retry}\n  requestBuffer: {{limit: 1Mi, mode: LimitOnly}}"),
        ),
    ];
    let host = StandaloneAgent::start(AGENT, &envoy::binary(), &documents.each_ref().map(String::as_str));
    for (name, tries) in [("default", 1), ("raised", 2)] {
        get(&format!("{name}.example.com/"))
            .send_until(port, |response| response.status == 200, || host.log())
            .await;
        let upload = get(&format!("{name}.example.com/status/503")).method("PUT").body(LARGE);
        let before = cart.request_count();
        assert_eq!(upload.send(port).await.unwrap().status, 503);
        assert_eq!(cart.request_count() - before, tries, "{name}");
        // One or two failures after a success are stray errors.
        for _ in 0..2 {
            assert_eq!(upload.send(port).await.unwrap().status, 503);
        }
        let report = wait::until("the finding", async || {
            let report = host
                .explain("HTTPRoute", "shop", name)
                .await
                .map_err(|error| format!("{error:#}"))?
                .to_string();
            let has_counted = tries > 1 || report.contains("gave up the retry");
            if report.contains("EGX-5108") && has_counted {
                Ok(report)
            } else {
                Err(report)
            }
        })
        .await;
        for part in ["gave up the retry", "32Ki (the default)"] {
            assert_eq!(report.contains(part), tries == 1, "{name}: {report}");
        }
    }
}
