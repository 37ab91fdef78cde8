//! Bodies of requests and responses: buffer limits, compression, overrides, and what `explain` says about sizes.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{TestRequest, get};
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, service};
use gateway_tests::ports;
use gateway_tests::wait;

use crate::client_headers::client_policy;
use crate::{GatewayFixture, policy, route_with_policy, route_with_traffic_policy};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// A script that buffers the body.
const READS_BODY: &str = "  lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:body() end'}]";
/// More than the 32Ki that a connection buffers.
const LARGE: usize = 100_000;

#[tokio::test]
async fn traffic_policy_limits_compresses_and_overrides_bodies() {
    let limit_only = |limit: &str| format!("  requestBuffer: {{limit: {limit}, mode: LimitOnly}}");
    let documents = [
        route_with_policy("EnvoyExtensionPolicy", "default", READS_BODY),
        route_with_traffic_policy("raised", &limit_only("1Mi")),
        policy("EnvoyExtensionPolicy", "raised", READS_BODY),
        route_with_traffic_policy("streamed", &limit_only("1Ki")),
        route_with_traffic_policy(
            "upgraded",
            &format!("{}\n  httpUpgrade: [{{type: example}}]", limit_only("1Ki")),
        ),
        route_with_traffic_policy("buffered", "  requestBuffer: {limit: 1Ki, mode: BufferAndLimit}"),
        route_with_traffic_policy("gzip", "  compressor: [{type: Gzip, gzip: {}}]"),
        route_with_traffic_policy(
            "huffman",
            "  compressor: [{type: Gzip, gzip: {compressionStrategy: HuffmanOnly, compressionLevel: 9}}]",
        ),
        route_with_traffic_policy(
            "tuned",
            "  compressor:
  - {type: Brotli, brotli: {quality: 0, encoderMode: Text, windowBits: 10, inputBlockBits: 16, chunkSize: 65536}}
  - {type: Zstd, zstd: {compressionLevel: 5, strategy: BTLazy2, enableChecksum: true}}",
        ),
        route_with_traffic_policy(
            "sorry",
            "  responseOverride:
  - match:
      statusCodes: [{value: 404}]
      requestHeaders: [{name: Accept, value: {type: Prefix, value: text/html}}, {name: x-language, value: {value: en}}]
    response: {body: {inline: not found}}
  - match: {requestHeaders: [{name: x-tea, value: {value: please}}]}
    response: {statusCode: 418}",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let of = |name: &str| get(&format!("{name}.example.com/"));
    for name in [
        "default", "raised", "streamed", "upgraded", "buffered", "gzip", "huffman", "tuned", "sorry",
    ] {
        fixture.wait_for_success(&of(name)).await;
    }

    for (name, status) in [("default", 413), ("raised", 200), ("streamed", 200), ("buffered", 413)] {
        // Envoy may reset the connection while the client is still sending.
        let response = fixture
            .wait_for_response(&of(name).method("POST").body(LARGE), |response| {
                response.status == status
            })
            .await;
        assert!(
            status == 413 || response.echoed("bytes") == LARGE,
            "{name}: {response:?}"
        );
    }
    // The backend ignores the upgrade. Envoy responds with 403 to one that the route doesn't allow.
    for (name, protocol, status) in [
        ("streamed", "websocket", 200),
        ("upgraded", "example", 200),
        ("buffered", "websocket", 403),
    ] {
        let response = of(name)
            .header("connection", "Upgrade")
            .header("upgrade", protocol)
            .send(fixture.port)
            .await;
        assert_eq!(response.unwrap().status, status, "{name}");
    }

    // The backend repeats the header. Huffman coding alone can't use the repetition.
    let mut sizes = Vec::new();
    for (name, encoding) in [
        ("gzip", "gzip"),
        ("huffman", "gzip"),
        ("tuned", "br"),
        ("tuned", "zstd"),
    ] {
        let request = of(name)
            .header("accept-encoding", encoding)
            .header("x-long", &"abcdefgh".repeat(4000));
        let response = request.send(fixture.port).await.unwrap();
        assert_eq!(response.header("content-encoding"), Some(encoding), "{name}");
        sizes.push(response.body.chars().count());
    }
    assert!(sizes[1] > 4 * sizes[0], "{sizes:?}");

    let html = |path: &str| get(&format!("sorry.example.com{path}")).header("accept", "text/html,*/*");
    assert_eq!(
        html("/status/404")
            .header("x-language", "en")
            .send(fixture.port)
            .await
            .unwrap()
            .body,
        "not found"
    );
    assert_eq!(html("/status/404").send(fixture.port).await.unwrap().backend(), "cart");
    assert_eq!(
        html("/")
            .header("x-language", "en")
            .send(fixture.port)
            .await
            .unwrap()
            .backend(),
        "cart"
    );
    assert_eq!(
        of("sorry")
            .header("x-tea", "please")
            .send(fixture.port)
            .await
            .unwrap()
            .status,
        418
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn explain_names_the_limit_that_requests_exceed() {
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let documents = [
        GATEWAY.replace("port: 8080", &format!("port: {port}")),
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        route_with_policy("EnvoyExtensionPolicy", "uploads", READS_BODY),
    ];
    let host = StandaloneAgent::start(AGENT, &envoy::binary(), &documents.each_ref().map(String::as_str));
    let ask = get("uploads.example.com/");
    ask.send_until(port, |response| response.status == 200, || host.log())
        .await;
    let cookie = |bytes: usize| ask.clone().header("cookie", &"x".repeat(bytes));
    let expect_finding = async |request: TestRequest, [kind, namespace, name]: [&str; 3], parts: &[&str]| {
        wait::until("the finding", async || {
            // Envoy may reset the connection while the client is still sending.
            let _ = request.send(port).await;
            let report = host
                .explain(kind, namespace, name)
                .await
                .map_err(|error| format!("{error:#}"))?
                .to_string();
            if parts.iter().all(|part| report.contains(part)) {
                Ok(())
            } else {
                Err(report)
            }
        })
        .await;
    };
    let gateway = ["Gateway", "infra", "edge"];

    expect_finding(
        cookie(70_000),
        gateway,
        &["EGX-5117", "60Ki (the default)", "maxRequestHeaderLimit", "120Ki"],
    )
    .await;
    expect_finding(
        ask.clone().method("POST").body(LARGE),
        ["HTTPRoute", "shop", "uploads"],
        &["EGX-5117", "LimitOnly"],
    )
    .await;

    host.write(
        "clients.yaml",
        &[&client_policy("headers: {maxRequestHeaderLimit: 2Ki}")],
    );
    for subject in [gateway, ["ClientTrafficPolicy", "infra", "clients"]] {
        expect_finding(
            cookie(3000),
            subject,
            &["limit of 2Ki", "spec.headers.maxRequestHeaderLimit", "4Ki"],
        )
        .await;
    }
}
