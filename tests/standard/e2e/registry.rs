//! Wasm images from a real registry: Debian's `docker-registry`, with a login and with blobs on another host.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_tests::client::get;
use gateway_tests::ports;
use gateway_tests::wait;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::process::{Child, Command};

use crate::wasm_server::{LOGIN, header_module, layer, pull_secret, sha256};
use crate::{GatewayFixture, route_with_policy};

/// [`LOGIN`] in an htpasswd file.
const USERS: &str = "shop:$2b$04$6dWA9jz9mNejW1n.gezq4umHKhmfrdbdKlrTsqbiDbIQW418IWETm";

/// Serves the registry's files, like a storage behind a firewall that wants a `User-Agent` and no login.
async fn storage(State(root): State<PathBuf>, request: Request) -> Result<Vec<u8>, StatusCode> {
    if !request.headers().contains_key("user-agent") || request.headers().contains_key("authorization") {
        return Err(StatusCode::FORBIDDEN);
    }
    std::fs::read(root.join(request.uri().path().trim_start_matches('/'))).map_err(|_| StatusCode::NOT_FOUND)
}

async fn start_registry(root: &Path, port: u16) -> anyhow::Result<Child> {
    let blobs = TcpListener::bind("127.0.0.2:0").await?;
    let config = json!({
        "version": "0.1",
        "http": {"addr": format!("127.0.0.1:{port}")},
        "storage": {"filesystem": {"rootdirectory": root}},
        "auth": {"htpasswd": {"realm": "test", "path": root.join("users")}},
        "middleware": {"storage": [{"name": "redirect", "options": {"baseurl": format!("http://{}", blobs.local_addr()?)}}]},
    });
    let router = axum::Router::new().fallback(storage).with_state(root.to_owned());
    tokio::spawn(async move { axum::serve(blobs, router).await });
    std::fs::write(root.join("users"), USERS)?;
    std::fs::write(root.join("config.yaml"), serde_yaml::to_string(&config)?)?;
    let mut command = Command::new("docker-registry");
    command
        .arg("serve")
        .arg(root.join("config.yaml"))
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    Ok(command.kill_on_drop(true).spawn()?)
}

/// Sends one request of a push, and returns the `Location` of its response.
async fn send(method: &str, url: &str, kind: &str, body: Vec<u8>) -> anyhow::Result<String> {
    let request = hyper::Request::builder()
        .method(method)
        .uri(url)
        .header("content-type", kind);
    let request = request.header("authorization", format!("Basic {}", STANDARD.encode(LOGIN)));
    let client = Client::builder(TokioExecutor::new()).build_http();
    let response = client.request(request.body(Full::new(Bytes::from(body)))?).await?;
    anyhow::ensure!(response.status().is_success(), "{method} {url}: {}", response.status());
    Ok(response
        .headers()
        .get("location")
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
        .to_owned())
}

async fn push(port: u16, module: &[u8]) -> anyhow::Result<()> {
    let base = format!("http://127.0.0.1:{port}/v2/filters/guard");
    let blob = async |kind: &str, content: Vec<u8>| {
        let digest = format!("sha256:{}", sha256(&content));
        let size = content.len();
        let upload = send("POST", &format!("{base}/blobs/uploads/"), "text/plain", Vec::new()).await?;
        send(
            "PUT",
            &format!("{upload}&digest={digest}"),
            "application/octet-stream",
            content,
        )
        .await?;
        anyhow::Ok(json!({"mediaType": kind, "digest": digest, "size": size}))
    };
    let kind = "application/vnd.oci.image.manifest.v1+json";
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": kind,
        "config": blob("application/vnd.oci.image.config.v1+json", b"{}".to_vec()).await?,
        "layers": [blob("application/vnd.oci.image.layer.v1.tar+gzip", layer(module)).await?],
    });
    send(
        "PUT",
        &format!("{base}/manifests/v1"),
        kind,
        manifest.to_string().into_bytes(),
    )
    .await
    .map(drop)
}

#[tokio::test]
async fn wasm_image_from_a_real_registry_runs_and_pull_errors_are_in_the_status() {
    let root = tempfile::tempdir().unwrap();
    let port = ports::server(0);
    let _registry = start_registry(root.path(), port)
        .await
        .expect("docker-registry runs; `make test` puts it on PATH");
    wait::until("the registry", async || push(port, &header_module("real")).await).await;
    let route_with_image = |name: &str, tag: &str, more: &str| {
        let code = format!("{{type: Image, image: {{url: '127.0.0.1:{port}/filters/guard:{tag}'{more}}}}}");
        route_with_policy("EnvoyExtensionPolicy", name, &format!("  wasm: [{{code: {code}}}]"))
    };
    let login = ", pullSecretRef: {name: login}";
    let documents = [
        route_with_image("good", "v1", login),
        route_with_image("tag", "v2", login),
        route_with_image("anybody", "v1", ""),
        pull_secret("login", port, LOGIN),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    fixture
        .wait_for_response(&get("good.example.com/"), |response| {
            response.header("x-guard") == Some("real")
        })
        .await;
    for (name, message) in [
        ("shop/tag", "MANIFEST_UNKNOWN: manifest unknown"),
        ("shop/anybody", "UNAUTHORIZED: authentication required"),
    ] {
        wait::until(message, async || {
            let status = fixture.agent.status("EnvoyExtensionPolicy", name).to_string();
            if status.contains(message) { Ok(()) } else { Err(status) }
        })
        .await;
    }
}
