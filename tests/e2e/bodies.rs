//! Bodies of requests and responses: buffer limits, compression, overrides, and what `explain` says about sizes.

use gateway_tests::backend::Backend;
use gateway_tests::client::{Ask, get};
use gateway_tests::envoy::{self, free_port};
use gateway_tests::host::Host;
use gateway_tests::manifests::{GATEWAY, service};
use gateway_tests::wait;

use crate::client_headers::client_policy;
use crate::{Serving, policy, with_policy};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// A script that buffers the body.
const READS_BODY: &str = "  lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:body() end'}]";
/// More than the 32Ki that a connection buffers.
const LARGE: usize = 100_000;

fn shaped(name: &str, spec: &str) -> String {
    with_policy("BackendTrafficPolicy", name, spec)
}

#[tokio::test]
async fn bodies_are_limited_compressed_and_replaced() {
    let limit_only = |limit: &str| format!("  requestBuffer: {{limit: {limit}, mode: LimitOnly}}");
    let documents = [
        with_policy("EnvoyExtensionPolicy", "default", READS_BODY),
        shaped("raised", &limit_only("1Mi")),
        policy("EnvoyExtensionPolicy", "raised", READS_BODY),
        shaped("streamed", &limit_only("1Ki")),
        shaped("upgraded", &format!("{}\n  httpUpgrade: [{{type: example}}]", limit_only("1Ki"))),
        shaped("buffered", "  requestBuffer: {limit: 1Ki, mode: BufferAndLimit}"),
        shaped("gzip", "  compressor: [{type: Gzip, gzip: {}}]"),
        shaped(
            "huffman",
            "  compressor: [{type: Gzip, gzip: {compressionStrategy: HuffmanOnly, compressionLevel: 9}}]",
        ),
        shaped(
            "tuned",
            "  compressor:
  - {type: Brotli, brotli: {quality: 0, encoderMode: Text, windowBits: 10, inputBlockBits: 16, chunkSize: 65536}}
  - {type: Zstd, zstd: {compressionLevel: 5, strategy: BTLazy2, enableChecksum: true}}",
        ),
        shaped(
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
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    let of = |name: &str| get(&format!("{name}.example.com/"));
    for name in ["default", "raised", "streamed", "upgraded", "buffered", "gzip", "huffman", "tuned", "sorry"] {
        serving.ask(&of(name)).await;
    }

    for (name, status) in [("default", 413), ("raised", 200), ("streamed", 200), ("buffered", 413)] {
        // Envoy may reset the connection while the client is still sending.
        let answer = serving.until(&of(name).method("POST").body(LARGE), |answer| answer.status == status).await;
        assert!(status == 413 || answer.asked("bytes") == LARGE, "{name}: {answer:?}");
    }
    // The backend ignores the upgrade. Envoy responds with 403 to one that the route doesn't allow.
    for (name, protocol, status) in
        [("streamed", "websocket", 200), ("upgraded", "example", 200), ("buffered", "websocket", 403)]
    {
        let answer = of(name).header("connection", "Upgrade").header("upgrade", protocol).of(serving.port).await;
        assert_eq!(answer.unwrap().status, status, "{name}");
    }

    // The backend repeats the header. Huffman coding alone can't use the repetition.
    let mut sizes = Vec::new();
    for (name, encoding) in [("gzip", "gzip"), ("huffman", "gzip"), ("tuned", "br"), ("tuned", "zstd")] {
        let ask = of(name).header("accept-encoding", encoding).header("x-long", &"abcdefgh".repeat(4000));
        let answer = ask.of(serving.port).await.unwrap();
        assert_eq!(answer.header("content-encoding"), Some(encoding), "{name}");
        sizes.push(answer.body.chars().count());
    }
    assert!(sizes[1] > 4 * sizes[0], "{sizes:?}");

    let html = |path: &str| get(&format!("sorry.example.com{path}")).header("accept", "text/html,*/*");
    assert_eq!(html("/status/404").header("x-language", "en").of(serving.port).await.unwrap().body, "not found");
    assert_eq!(html("/status/404").of(serving.port).await.unwrap().backend(), "cart");
    assert_eq!(html("/").header("x-language", "en").of(serving.port).await.unwrap().backend(), "cart");
    assert_eq!(of("sorry").header("x-tea", "please").of(serving.port).await.unwrap().status, 418);
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

#[tokio::test]
async fn explain_names_the_limit_that_requests_exceed() {
    let (cart, port) = (Backend::start("cart").await, free_port());
    let documents = [
        GATEWAY.replace("port: 8080", &format!("port: {port}")),
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        with_policy("EnvoyExtensionPolicy", "uploads", READS_BODY),
    ];
    let host = Host::start(AGENT, &envoy::binary(), &documents.each_ref().map(String::as_str));
    let ask = get("uploads.example.com/");
    ask.until(port, |answer| answer.status == 200, || host.log()).await;
    let cookie = |bytes: usize| ask.clone().header("cookie", &"x".repeat(bytes));
    let says = async |request: Ask, [kind, namespace, name]: [&str; 3], parts: &[&str]| {
        wait::until("the finding", async || {
            // Envoy may reset the connection while the client is still sending.
            let _ = request.of(port).await;
            let report = host.explain(kind, namespace, name).await.map_err(|error| format!("{error:#}"))?.to_string();
            if parts.iter().all(|part| report.contains(part)) { Ok(()) } else { Err(report) }
        })
        .await;
    };
    let gateway = ["Gateway", "infra", "edge"];

    says(cookie(70_000), gateway, &["EGX-5117", "60Ki (the default)", "maxRequestHeaderLimit", "120Ki"]).await;
    says(ask.clone().method("POST").body(LARGE), ["HTTPRoute", "shop", "uploads"], &["EGX-5117", "LimitOnly"]).await;

    host.write("clients.yaml", &[&client_policy("headers: {maxRequestHeaderLimit: 2Ki}")]);
    for subject in [gateway, ["ClientTrafficPolicy", "infra", "clients"]] {
        says(cookie(3000), subject, &["limit of 2Ki", "spec.headers.maxRequestHeaderLimit", "4Ki"]).await;
    }
}
