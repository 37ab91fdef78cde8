//! Wasm modules that the agent fetches from URLs and out of images, run by the real Envoy.

use axum::http::StatusCode;
use gateway_tests::certificates::{TestCa, config_map, tls_terminator};
use gateway_tests::client::{TestResponse, get};
use gateway_tests::wait;

use crate::wasm_server::{LOGIN, WasmServer, header_module, layer, pull_secret, sha256};
use crate::{GatewayFixture, route_with_policy};

/// The HTTPRoute `name` for `name.example.com`, with a module whose code is at this place.
fn route_with_wasm(name: &str, code: &str) -> String {
    route_with_policy("EnvoyExtensionPolicy", name, &format!("  wasm: [{{code: {code}}}]"))
}

/// Code at a URL.
fn http_code_source(port: u16, path: &str, more: &str) -> String {
    format!("{{type: HTTP, http: {{url: 'http://127.0.0.1:{port}{path}'{more}}}}}")
}

/// Whether a response went through the module with this value.
fn has_module_header(value: &str) -> impl Fn(&TestResponse) -> bool {
    move |response| response.status == 200 && response.header("x-guard") == Some(value)
}

/// The status of a policy that isn't in force.
const REFUSED: &str = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";

/// Waits until the policy `name` is refused with `cause` in its status. A pending download has another cause.
async fn expect_refusal(fixture: &GatewayFixture, name: &str, cause: &str) {
    let policy = format!("shop/{name}");
    wait::until(&format!("{cause} in the status of {policy}"), async || {
        let status = fixture.agent.status("EnvoyExtensionPolicy", &policy).to_string();
        if status.contains(cause) { Ok(()) } else { Err(status) }
    })
    .await;
    fixture
        .agent
        .expect_status("EnvoyExtensionPolicy", &policy, REFUSED)
        .await;
}

#[tokio::test]
async fn wasm_route_fails_closed_until_the_download_and_then_survives_a_server_outage() {
    let source = WasmServer::start().await;
    let first = header_module("first");
    let second = header_module("second");
    source.put("/first.wasm", first.clone());
    source.put("/second.wasm", second);
    source.set_down(true);
    let checked = http_code_source(source.port, "/first.wasm", &format!(", sha256: {}", sha256(&first)));
    let fixture = GatewayFixture::start(&[]).await;
    fixture.agent.write("home.yaml", &[&route_with_wasm("home", &checked)]);
    let request = get("home.example.com/");
    assert_eq!(
        fixture
            .wait_for_response(&request, |response| response.status >= 500)
            .await
            .status,
        500,
        "closed, not open"
    );
    fixture
        .agent
        .expect_status("EnvoyExtensionPolicy", "shop/home", REFUSED)
        .await;
    // The agent retries the download without a change of any object.
    source.set_down(false);
    fixture.wait_for_response(&request, has_module_header("first")).await;
    fixture
        .agent
        .expect_status(
            "EnvoyExtensionPolicy",
            "shop/home",
            "ancestors: [{conditions: [{status: 'True'}]}]",
        )
        .await;

    // Another module takes its place without a moment in between, and what is there needs no source.
    let load = gateway_tests::load::Load::start(2, fixture.port, &request);
    fixture.agent.write(
        "home.yaml",
        &[&route_with_wasm(
            "home",
            &http_code_source(source.port, "/second.wasm", ""),
        )],
    );
    fixture.wait_for_response(&request, has_module_header("second")).await;
    source.set_down(true);
    fixture.agent.write("home.yaml", &[&route_with_wasm("home", &checked)]);
    fixture.wait_for_response(&request, has_module_header("first")).await;
    let tally = load.stop().await;
    assert!(tally.failed.is_empty(), "{:?}", tally.failed);
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn private_wasm_image_runs_only_with_a_valid_pull_secret() {
    const PACKED: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
    const BARE: &str = "application/vnd.module.wasm.content.layer.v1+wasm";
    let source = WasmServer::start().await;
    let port = source.port;
    source.put_image("filters/packed", PACKED, layer(&header_module("packed")));
    let digest = source.put_image("bare", BARE, header_module("bare"));
    let image = |name: &str, more: &str| format!("{{type: Image, image: {{url: '127.0.0.1:{port}/{name}:v1'{more}}}}}");
    let documents = [
        route_with_wasm("packed", &image("filters/packed", ", pullSecretRef: {name: login}")),
        route_with_wasm(
            "bare",
            &image("bare", &format!(", sha256: {digest}, pullSecretRef: {{name: login}}")),
        ),
        route_with_wasm("anybody", &image("bare", "")),
        route_with_wasm("other", &image("bare", ", pullSecretRef: {name: other}")),
        pull_secret("login", port, LOGIN),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture
        .agent
        .write("other.yaml", &[&pull_secret("other", port, "shop:guessed")]);
    fixture
        .wait_for_response(&get("packed.example.com/"), has_module_header("packed"))
        .await;
    fixture
        .wait_for_response(&get("bare.example.com/"), has_module_header("bare"))
        .await;
    for name in ["anybody", "other"] {
        assert_eq!(
            fixture
                .wait_for_response(&get(&format!("{name}.example.com/")), |_| true)
                .await
                .status,
            500,
            "{name}"
        );
        fixture
            .agent
            .expect_status("EnvoyExtensionPolicy", &format!("shop/{name}"), REFUSED)
            .await;
    }
    // A Secret that changes counts at once, either way.
    let request = get("other.example.com/");
    fixture.agent.write("other.yaml", &[&pull_secret("other", port, LOGIN)]);
    fixture.wait_for_response(&request, has_module_header("bare")).await;
    fixture
        .agent
        .write("other.yaml", &[&pull_secret("other", port, "shop:guessed")]);
    assert_eq!(
        fixture
            .wait_for_response(&request, |response| response.status != 200)
            .await
            .status,
        500
    );
}

#[tokio::test]
async fn invalid_or_failed_wasm_download_fails_closed_with_its_cause() {
    let source = WasmServer::start().await;
    let port = source.port;
    let ok = StatusCode::OK;
    source.put("/good.wasm", header_module("good"));
    source.put("/page.html", b"<html>".to_vec());
    source.put_with(
        "/large.wasm",
        ok,
        ("content-length", "300000000".to_owned()),
        Vec::new(),
    );
    let away = format!("http://127.0.0.2:{port}/good.wasm");
    source.put_with("/away.wasm", StatusCode::FOUND, ("location", away), Vec::new());
    source.put_with(
        "/near.wasm",
        StatusCode::FOUND,
        ("location", "/good.wasm".to_owned()),
        Vec::new(),
    );
    let cases = [
        (
            "checksum",
            http_code_source(port, "/good.wasm", &format!(", sha256: {}", sha256(b""))),
            "which differs from `sha256`",
        ),
        ("page", http_code_source(port, "/page.html", ""), "not a Wasm module"),
        (
            "large",
            http_code_source(port, "/large.wasm", ""),
            "larger than 256 MiB",
        ),
        (
            "away",
            http_code_source(port, "/away.wasm", ""),
            "redirects to 127.0.0.2, a private address",
        ),
        ("missing", http_code_source(port, "/missing.wasm", ""), "status 404"),
    ];
    let mut documents: Vec<String> = cases
        .iter()
        .map(|(name, code, _)| route_with_wasm(name, code))
        .collect();
    documents.push(route_with_wasm("near", &http_code_source(port, "/near.wasm", "")));
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let fixture = GatewayFixture::start(&documents).await;
    fixture
        .wait_for_response(&get("near.example.com/"), has_module_header("good"))
        .await;
    for (name, _, why) in cases {
        expect_refusal(&fixture, name, why).await;
        assert_eq!(
            fixture
                .wait_for_response(&get(&format!("{name}.example.com/")), |_| true)
                .await
                .status,
            500,
            "{name}"
        );
    }
}

#[tokio::test]
async fn wasm_download_over_tls_needs_the_ca_that_the_policy_names() {
    let source = WasmServer::start().await;
    let authority = TestCa::new();
    let server = authority.certificate("127.0.0.1").server_config(None);
    let (address, accepting) = tls_terminator(source.port, server).await;
    let _accepting = tokio::spawn(accepting);
    source.put("/module.wasm", header_module("url"));
    source.put_image(
        "module",
        "application/vnd.module.wasm.content.layer.v1+wasm",
        header_module("image"),
    );
    let url = |tls: &str| format!("{{type: HTTP, http: {{url: 'https://{address}/module.wasm'{tls}}}}}");
    let image = |tls: &str| {
        format!("{{type: Image, image: {{url: '{address}/module:v1', pullSecretRef: {{name: login}}{tls}}}}}")
    };
    let named = ", tls: {caCertificateRef: {group: '', kind: ConfigMap, name: ca}}";
    let documents = [
        config_map("shop", "ca", &authority),
        pull_secret("login", address.port(), LOGIN),
        route_with_wasm("url", &url(named)),
        route_with_wasm("image", &image(named)),
        route_with_wasm("strange-url", &url("")),
        route_with_wasm("strange-image", &image("")),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for name in ["url", "image"] {
        fixture
            .wait_for_response(&get(&format!("{name}.example.com/")), has_module_header(name))
            .await;
        let strange = format!("strange-{name}");
        expect_refusal(
            &fixture,
            &strange,
            "the server's certificate is signed by an untrusted CA",
        )
        .await;
        assert_eq!(
            fixture
                .wait_for_response(&get(&format!("{strange}.example.com/")), |_| true)
                .await
                .status,
            500,
            "{name}"
        );
    }
}
