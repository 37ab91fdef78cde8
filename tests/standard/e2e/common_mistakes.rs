//! The traffic of manifests that new users write, and of the advice that they get.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_tests::client::{get, loopback};
use gateway_tests::manifests::{GATEWAY, filter_ref, http_route, route_filter};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::client_headers::client_policy;
use crate::{GatewayFixture, route_with_traffic_policy};

const TO_CART: &str = "backendRefs: [{name: cart, port: 80}]";

/// The Route for `name`.example.com, with one rule.
fn route(name: &str, rule: &str) -> String {
    http_route(
        name,
        &format!("  hostnames: [{name}.example.com]\n  rules: [{{{rule}}}]"),
    )
}

/// The bytes of the whole response for `host`.
async fn response_bytes(port: u16, host: &str) -> std::io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(loopback(port)).await?;
    let request = format!("GET / HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    Ok(response)
}

#[tokio::test]
async fn binary_data_is_sent_unchanged_by_direct_responses_and_overrides() {
    let image: Vec<u8> = (0..=u8::MAX).cycle().take(10_000).chain(*b"%PROTOCOL% %%%").collect();
    let config_map = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: image, namespace: shop}}\ndata: {{license: free}}\n\
         binaryData: {{response.body: {}}}",
        STANDARD.encode(&image)
    );
    let response =
        "{contentType: image/png, body: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: image}}}";
    let overrides = format!("  responseOverride: [{{match: {{statusCodes: [{{value: 200}}]}}, response: {response}}}]");
    let fixture = GatewayFixture::start(&[
        &config_map,
        &route_filter("image", &format!("directResponse: {response}")),
        &route("direct", &format!("filters: [{}]", filter_ref("image"))),
        &route_with_traffic_policy("replaced", &overrides),
    ])
    .await;
    let ending = [b"\r\n\r\n".as_slice(), &image].concat();
    for host in ["direct.example.com", "replaced.example.com"] {
        let answer = fixture.wait_for_success(&get(&format!("{host}/"))).await;
        assert_eq!(answer.header("content-type"), Some("image/png"), "{host}");
        assert!(
            response_bytes(fixture.port, host).await.unwrap().ends_with(&ending),
            "{host}"
        );
    }
}

#[tokio::test]
async fn header_match_uses_only_the_first_entry_for_a_name() {
    let matches = "matches: [{headers: [{name: version, value: one}, {name: Version, value: two}]}]";
    let fixture = GatewayFixture::start(&[&route("api", &format!("{matches}, {TO_CART}"))]).await;
    let version = |value: &str| get("api.example.com/").header("version", value);
    assert_eq!(fixture.status_once_serving(&version("one"), &version("two")).await, 404);
}

#[tokio::test]
async fn standalone_agent_selects_namespaces_without_objects_by_name() {
    let (without_namespaces, _) = GATEWAY.split_once("---\napiVersion: v1").unwrap();
    let gateway = without_namespaces.replace("port: 8080", "port: PORT").replace(
        "from: All",
        "from: Selector, selector: {matchLabels: {kubernetes.io/metadata.name: shop}}",
    );
    let outsider = route("other", TO_CART).replace("namespace: shop", "namespace: other");
    let fixture = GatewayFixture::with_gateway(&gateway, &[&route("www", TO_CART), &outsider]).await;
    assert_eq!(
        fixture
            .status_once_serving(&get("www.example.com/"), &get("other.example.com/"))
            .await,
        404
    );
}

#[tokio::test]
async fn client_address_is_known_in_a_rule_filter_but_not_in_early_headers() {
    let set = "{set: [{name: x-real-ip, value: '%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%'}]}";
    let clients = client_policy(&format!(
        "clientIPDetection: {{xForwardedFor: {{numTrustedHops: 1}}}}\nheaders: {{earlyRequestHeaders: {set}}}"
    ));
    let filtered = format!("filters: [{{type: RequestHeaderModifier, requestHeaderModifier: {set}}}], {TO_CART}");
    let fixture = GatewayFixture::start(&[&clients, &route("early", TO_CART), &route("rule", &filtered)]).await;
    for (url, expected) in [
        ("early.example.com/", "127.0.0.1"),
        ("rule.example.com/", "198.51.100.7"),
    ] {
        let response = fixture
            .wait_for_success(&get(url).header("x-forwarded-for", "198.51.100.7"))
            .await;
        assert_eq!(response.seen_header("x-real-ip").as_deref(), Some(expected));
    }
}
