//! Wasm modules that the agent fetches from URLs and out of images, run by the real Envoy.

use axum::http::StatusCode;
use gateway_tests::certificates::{Authority, config_map, in_front_of};
use gateway_tests::client::{Answer, get};

use crate::module_source::{LOGIN, ModuleSource, guard, layer, pull_secret, sha256};
use crate::{Serving, with_policy};

/// The HTTPRoute `name` for `name.example.com`, with a module whose code is at this place.
fn guarded(name: &str, code: &str) -> String {
    with_policy("EnvoyExtensionPolicy", name, &format!("  wasm: [{{code: {code}}}]"))
}

/// Code at a URL.
fn at(port: u16, path: &str, more: &str) -> String {
    format!("{{type: HTTP, http: {{url: 'http://127.0.0.1:{port}{path}'{more}}}}}")
}

/// Whether a response went through the module with this value.
fn went_through(value: &str) -> impl Fn(&Answer) -> bool {
    move |answer| answer.status == 200 && answer.header("x-guard") == Some(value)
}

/// The status of a policy that isn't in force.
const REFUSED: &str = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Invalid}]}]";

#[tokio::test]
async fn a_module_runs_once_its_source_is_up_and_goes_on_when_that_is_down() {
    let source = ModuleSource::start().await;
    let (first, second) = (guard("first"), guard("second"));
    source.put("/first.wasm", first.clone());
    source.put("/second.wasm", second);
    source.set_down(true);
    let checked = at(source.port, "/first.wasm", &format!(", sha256: {}", sha256(&first)));
    let serving = Serving::start(&[]).await;
    serving.agent.write("home.yaml", &[&guarded("home", &checked)]);
    let ask = get("home.example.com/");
    assert_eq!(serving.until(&ask, |answer| answer.status >= 500).await.status, 500, "closed, not open");
    serving.agent.expect_status("EnvoyExtensionPolicy", "shop/home", REFUSED).await;
    // Nobody changes an object: it is asked again by itself.
    source.set_down(false);
    serving.until(&ask, went_through("first")).await;
    serving
        .agent
        .expect_status("EnvoyExtensionPolicy", "shop/home", "ancestors: [{conditions: [{status: 'True'}]}]")
        .await;

    // Another module takes its place without a moment in between, and what is there needs no source.
    let load = gateway_tests::load::Load::start(2, serving.port, &ask);
    serving.agent.write("home.yaml", &[&guarded("home", &at(source.port, "/second.wasm", ""))]);
    serving.until(&ask, went_through("second")).await;
    source.set_down(true);
    serving.agent.write("home.yaml", &[&guarded("home", &checked)]);
    serving.until(&ask, went_through("first")).await;
    let tally = load.stop().await;
    assert!(tally.failed.is_empty(), "{:?}", tally.failed);
    assert_eq!(serving.rejections(), Vec::<String>::new());
}

#[tokio::test]
async fn a_module_comes_out_of_a_private_image_for_whoever_has_the_login() {
    const PACKED: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
    const BARE: &str = "application/vnd.module.wasm.content.layer.v1+wasm";
    let source = ModuleSource::start().await;
    let port = source.port;
    source.put_image("filters/packed", PACKED, layer(&guard("packed")));
    let digest = source.put_image("bare", BARE, guard("bare"));
    let image = |name: &str, more: &str| format!("{{type: Image, image: {{url: '127.0.0.1:{port}/{name}:v1'{more}}}}}");
    let documents = [
        guarded("packed", &image("filters/packed", ", pullSecretRef: {name: login}")),
        guarded("bare", &image("bare", &format!(", sha256: {digest}, pullSecretRef: {{name: login}}"))),
        guarded("anybody", &image("bare", "")),
        guarded("other", &image("bare", ", pullSecretRef: {name: other}")),
        pull_secret("login", port, LOGIN),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    serving.agent.write("other.yaml", &[&pull_secret("other", port, "shop:guessed")]);
    serving.until(&get("packed.example.com/"), went_through("packed")).await;
    serving.until(&get("bare.example.com/"), went_through("bare")).await;
    for name in ["anybody", "other"] {
        assert_eq!(serving.until(&get(&format!("{name}.example.com/")), |_| true).await.status, 500, "{name}");
        serving.agent.expect_status("EnvoyExtensionPolicy", &format!("shop/{name}"), REFUSED).await;
    }
    // A Secret that changes counts at once, either way.
    let ask = get("other.example.com/");
    serving.agent.write("other.yaml", &[&pull_secret("other", port, LOGIN)]);
    serving.until(&ask, went_through("bare")).await;
    serving.agent.write("other.yaml", &[&pull_secret("other", port, "shop:guessed")]);
    assert_eq!(serving.until(&ask, |answer| answer.status != 200).await.status, 500);
}

#[tokio::test]
async fn what_is_no_module_or_another_one_never_runs() {
    let source = ModuleSource::start().await;
    let port = source.port;
    let ok = StatusCode::OK;
    source.put("/good.wasm", guard("good"));
    source.put("/page.html", b"<html>".to_vec());
    source.put_with("/large.wasm", ok, ("content-length", "300000000".to_owned()), Vec::new());
    let away = format!("http://127.0.0.2:{port}/good.wasm");
    source.put_with("/away.wasm", StatusCode::FOUND, ("location", away), Vec::new());
    source.put_with("/near.wasm", StatusCode::FOUND, ("location", "/good.wasm".to_owned()), Vec::new());
    let cases = [
        ("checksum", at(port, "/good.wasm", &format!(", sha256: {}", sha256(b""))), "which differs from `sha256`"),
        ("page", at(port, "/page.html", ""), "not a Wasm module"),
        ("large", at(port, "/large.wasm", ""), "larger than 256 MiB"),
        ("away", at(port, "/away.wasm", ""), "redirects to 127.0.0.2, a private address"),
        ("missing", at(port, "/missing.wasm", ""), "status 404"),
    ];
    let mut documents: Vec<String> = cases.iter().map(|(name, code, _)| guarded(name, code)).collect();
    documents.push(guarded("near", &at(port, "/near.wasm", "")));
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let serving = Serving::start(&documents).await;
    serving.until(&get("near.example.com/"), went_through("good")).await;
    for (name, _, why) in cases {
        let policy = format!("shop/{name}");
        serving.agent.expect_status("EnvoyExtensionPolicy", &policy, REFUSED).await;
        let status = serving.agent.status("EnvoyExtensionPolicy", &policy).to_string();
        assert!(status.contains(why), "{name}: {status}");
        assert_eq!(serving.until(&get(&format!("{name}.example.com/")), |_| true).await.status, 500, "{name}");
    }
}

#[tokio::test]
async fn a_source_behind_tls_is_trusted_by_the_authority_that_the_policy_names() {
    let source = ModuleSource::start().await;
    let authority = Authority::new();
    let server = authority.certificate("127.0.0.1").server_config(None);
    let (address, accepting) = in_front_of(source.port, server).await;
    let _accepting = tokio::spawn(accepting);
    source.put("/module.wasm", guard("url"));
    source.put_image("module", "application/vnd.module.wasm.content.layer.v1+wasm", guard("image"));
    let url = |tls: &str| format!("{{type: HTTP, http: {{url: 'https://{address}/module.wasm'{tls}}}}}");
    let image = |tls: &str| {
        format!("{{type: Image, image: {{url: '{address}/module:v1', pullSecretRef: {{name: login}}{tls}}}}}")
    };
    let named = ", tls: {caCertificateRef: {group: '', kind: ConfigMap, name: ca}}";
    let documents = [
        config_map("shop", "ca", &authority),
        pull_secret("login", address.port(), LOGIN),
        guarded("url", &url(named)),
        guarded("image", &image(named)),
        guarded("strange-url", &url("")),
        guarded("strange-image", &image("")),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    for name in ["url", "image"] {
        serving.until(&get(&format!("{name}.example.com/")), went_through(name)).await;
        let strange = format!("strange-{name}");
        serving.agent.expect_status("EnvoyExtensionPolicy", &format!("shop/{strange}"), REFUSED).await;
        let status = serving.agent.status("EnvoyExtensionPolicy", &format!("shop/{strange}")).to_string();
        assert!(status.contains("the server's certificate is signed by an untrusted CA"), "{status}");
        assert_eq!(serving.until(&get(&format!("{strange}.example.com/")), |_| true).await.status, 500, "{name}");
    }
}
