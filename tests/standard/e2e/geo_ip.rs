//! Rules about where clients are, with a database that the real Envoy looks them up in.

use gateway_tests::client::get;
use gateway_tests::manifests::http_route;
use tempfile::TempDir;

use crate::client_headers::client_policy;
use crate::{GatewayFixture, gateway_with_envoy_proxy, route_with_policy};

const COUNTRY: &str = "x-eg-internal-geoip-country";

/// A MaxMind database in which 0.0.0.0/1 is Norway and 128.0.0.0/1 is Chile.
fn database() -> Vec<u8> {
    let small = |size: usize| u8::try_from(size).expect("nothing in it is long");
    let text = |text: &str| [&[0x40 | small(text.len())], text.as_bytes()].concat();
    let map = |fields: &[(&str, Vec<u8>)]| -> Vec<u8> {
        let each = fields
            .iter()
            .flat_map(|(name, value)| [text(name), value.clone()].concat());
        [0xe0 | small(fields.len())].into_iter().chain(each).collect()
    };
    let [norway, chile] = ["NO", "CL"].map(|code| map(&[("country", map(&[("iso_code", text(code))]))]));
    // One node, whose records lead behind the tree and its 16 bytes of separator.
    let tree = vec![0, 0, 17, 0, 0, 17 + small(norway.len())];
    let metadata = map(&[
        ("node_count", vec![0xc1, 1]),
        ("record_size", vec![0xa1, 24]),
        ("ip_version", vec![0xa1, 4]),
        ("database_type", text("Country")),
        ("languages", vec![0, 4]),
        ("description", map(&[])),
        ("binary_format_major_version", vec![0xa1, 2]),
        ("binary_format_minor_version", vec![0xa0]),
        ("build_epoch", vec![1, 2, 1]),
    ]);
    [
        tree,
        vec![0; 16],
        norway,
        chile,
        b"\xab\xcd\xefMaxMind.com".to_vec(),
        metadata,
    ]
    .concat()
}

/// Serves `north.example.com` to Norway only, and `www.example.com` to all on another listener of the port. The folder
/// has the database.
async fn start(detection: &str) -> (GatewayFixture, TempDir) {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let path = folder.path().join("countries.mmdb");
    std::fs::write(&path, database()).expect("the file can be written");
    let databases = format!("{{countryDbSource: {{local: {{path: '{}'}}}}}}", path.display());
    let gateway = gateway_with_envoy_proxy(&format!("geoIP: {{provider: {{type: MaxMind, maxMind: {databases}}}}}"));
    let rules = "  authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientIPGeoLocations: [{country: 'NO'}]}}]}";
    let www = "  - {name: www, protocol: HTTP, port: PORT, hostname: www.example.com, allowedRoutes: {namespaces: {from: All}}}\n";
    let gateway = gateway.replace("  listeners:\n", &format!("  listeners:\n{www}"));
    let open = http_route(
        "www",
        "  hostnames: [www.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let clients = client_policy(&format!("clientIPDetection: {detection}"));
    let north = route_with_policy("SecurityPolicy", "north", rules);
    (
        GatewayFixture::with_gateway(&gateway, &[&clients, &north, &open]).await,
        folder,
    )
}

#[tokio::test]
async fn geo_ip_rule_allows_one_country_and_ignores_a_spoofed_country_header() {
    let (fixture, _folder) = start("{xForwardedFor: {numTrustedHops: 1}}").await;
    let from = |address| get("north.example.com/").header("x-forwarded-for", address);
    assert_eq!(
        fixture.wait_for_success(&from("10.1.2.3")).await.seen_header(COUNTRY),
        None
    );
    // Of the second one the database knows nothing.
    for address in ["192.0.2.1", "2001:db8::1", "10.1.2.3, 192.0.2.1"] {
        assert_eq!(from(address).send(fixture.port).await.unwrap().status, 403, "{address}");
        let claiming = from(address).header(COUNTRY, "NO");
        assert_eq!(
            claiming.send(fixture.port).await.unwrap().status,
            403,
            "{address}, by its own word in Norway"
        );
    }
}

/// Asserts which clients are allowed, by the value of `header`. The peer, 127.0.0.1, is in Norway.
async fn assert_located(detection: &str, header: &str, allowed: &str, denied: Option<&str>) {
    let (fixture, _folder) = start(detection).await;
    let request = |value| get("north.example.com/").header(header, value);
    fixture.wait_for_success(&request(allowed)).await;
    if let Some(denied) = denied {
        assert_eq!(
            request(denied).send(fixture.port).await.expect("a response").status,
            403
        );
    }
}

#[tokio::test]
async fn geo_ip_rule_locates_the_client_behind_trusted_hops() {
    let detection = "{xForwardedFor: {numTrustedHops: 2}}";
    assert_located(
        detection,
        "x-forwarded-for",
        "10.1.2.3, 192.0.2.1",
        Some("192.0.2.1, 10.1.2.3"),
    )
    .await;
}

#[tokio::test]
async fn geo_ip_rule_locates_the_peer_without_trusted_hops() {
    assert_located(
        "{xForwardedFor: {numTrustedHops: 0}}",
        "x-forwarded-for",
        "192.0.2.1",
        None,
    )
    .await;
}

#[tokio::test]
async fn geo_ip_rule_locates_the_client_in_a_custom_header() {
    assert_located(
        "{customHeader: {name: x-real-ip}}",
        "x-real-ip",
        "10.1.2.3",
        Some("192.0.2.1"),
    )
    .await;
}

#[tokio::test]
async fn backends_of_another_listener_on_the_port_get_no_geo_ip_header() {
    let (fixture, _folder) = start("{directSourceIP: {}}").await;
    assert_eq!(
        fixture
            .wait_for_success(&get("www.example.com/"))
            .await
            .seen_header(COUNTRY),
        None
    );
}
