//! Rules about where clients are, with a database that the real Envoy looks them up in.

use gateway_tests::client::get;

use crate::{GatewayFixture, gateway_with_envoy_proxy, route_with_policy};

const BEHIND_A_PROXY: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: edge, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}
";

/// A MaxMind database in which 0.0.0.0/1 is Norway and 128.0.0.0/1 is Chile.
fn database() -> Vec<u8> {
    let small = |size: usize| u8::try_from(size).expect("nothing in it is long");
    let text = |text: &str| [&[0x40 | small(text.len())], text.as_bytes()].concat();
    let map = |fields: &[(&str, Vec<u8>)]| -> Vec<u8> {
        let each = fields.iter().flat_map(|(name, value)| [text(name), value.clone()].concat());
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
    [tree, vec![0; 16], norway, chile, b"\xab\xcd\xefMaxMind.com".to_vec(), metadata].concat()
}

#[tokio::test]
async fn geo_ip_rule_allows_one_country_and_ignores_a_spoofed_country_header() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("countries.mmdb");
    std::fs::write(&path, database()).unwrap();
    let databases = format!("{{countryDbSource: {{local: {{path: '{}'}}}}}}", path.display());
    let gateway = gateway_with_envoy_proxy(&format!("geoIP: {{provider: {{type: MaxMind, maxMind: {databases}}}}}"));
    let rules = "  authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientIPGeoLocations: [{country: 'NO'}]}}]}";
    let documents = [BEHIND_A_PROXY, &route_with_policy("SecurityPolicy", "north", rules)];
    let fixture = GatewayFixture::with_gateway(&gateway, &documents).await;

    const COUNTRY: &str = "x-eg-internal-geoip-country";
    let from = |address| get("north.example.com/").header("x-forwarded-for", address);
    assert_eq!(fixture.wait_for_success(&from("10.1.2.3")).await.seen_header(COUNTRY), None);
    // Of the second one the database knows nothing.
    for address in ["192.0.2.1", "2001:db8::1", "10.1.2.3, 192.0.2.1"] {
        assert_eq!(from(address).send(fixture.port).await.unwrap().status, 403, "{address}");
        let claiming = from(address).header(COUNTRY, "NO");
        assert_eq!(claiming.send(fixture.port).await.unwrap().status, 403, "{address}, by its own word in Norway");
    }
}
