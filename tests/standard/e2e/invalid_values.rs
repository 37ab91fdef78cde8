//! Values that Envoy would reject fail only their own rule, and the route's status reports them.

use gateway_tests::client::get;
use gateway_tests::manifests::http_route;
use gateway_tests::rng::SeededRng;
use gateway_tests::value_fragments::{EXPRESSIONS, FORMATS as FORMAT_PIECES};

use crate::GatewayFixture;

/// Values of headers, and whether Envoy can read them.
const FORMATS: [(&str, bool); 12] = [
    ("%REQ(x-a?x-b)%", true),
    ("100%%", true),
    ("%START_TIME(%s)%", true),
    ("%REQ(A?B?C)%", false),
    ("100%", false),
    ("%NOPE%", false),
    ("%REQ(a b)%", false),
    ("%PROTOCOL:5%", false),
    ("%7Cabc%7C", false),
    ("%START_TIME(%n)%", false),
    ("%CEL(nope(1))%", false),
    ("%METADATA(X:a)%", false),
];

#[tokio::test]
async fn invalid_format_string_in_a_header_fails_only_its_own_rule() {
    let rules: String = FORMATS
        .iter()
        .enumerate()
        .map(|(index, (value, _))| {
            format!(
                "
  - matches: [{{path: {{value: /{index}}}}}]
    filters: [{{type: RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: x-odd, value: '{value}'}}]}}}}]
    backendRefs: [{{name: cart, port: 80}}]"
            )
        })
        .collect();
    let spec = format!("  rules:{rules}\n  - backendRefs: [{{name: cart, port: 80}}]");
    let fixture = GatewayFixture::start(&[&http_route("checkout", &spec)]).await;
    let neighbour = get("x/");
    for (index, (value, good)) in FORMATS.iter().enumerate() {
        let status = fixture
            .status_once_serving(&neighbour, &get(&format!("x/{index}")))
            .await;
        assert_eq!(status, if *good { 200 } else { 500 }, "{value}");
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
    let status = fixture.agent.status("HTTPRoute", "shop/checkout");
    let conditions = status
        .pointer("/parents/0/conditions")
        .and_then(serde_json::Value::as_array);
    let partly = conditions
        .into_iter()
        .flatten()
        .find(|condition| condition["type"] == "PartiallyInvalid");
    assert_eq!(
        partly.map(|condition| &condition["reason"]),
        Some(&"UnsupportedValue".into()),
        "{status:#}"
    );
}

#[tokio::test]
async fn invalid_format_string_in_a_direct_response_fails_only_its_own_rule() {
    let filter = |(index, (value, _)): (usize, &(&str, bool))| {
        format!(
            "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {{name: answer-{index}, namespace: shop}}
spec: {{directResponse: {{statusCode: 200, body: {{type: Inline, inline: '{value}'}}}}}}
"
        )
    };
    let rule = |index| {
        let filter = format!("{{group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: answer-{index}}}");
        format!(
            "
  - matches: [{{path: {{value: /{index}}}}}]
    filters: [{{type: ExtensionRef, extensionRef: {filter}}}]"
        )
    };
    let filters: Vec<String> = FORMATS.iter().enumerate().map(filter).collect();
    let rules: String = (0..FORMATS.len()).map(rule).collect();
    let spec = format!("  rules:{rules}\n  - backendRefs: [{{name: cart, port: 80}}]");
    let fixture = GatewayFixture::start(&[&filters.join("---"), &http_route("checkout", &spec)]).await;
    let neighbour = get("x/");
    for (index, (value, good)) in FORMATS.iter().enumerate() {
        let status = fixture
            .status_once_serving(&neighbour, &get(&format!("x/{index}")))
            .await;
        assert_eq!(status, if *good { 200 } else { 500 }, "{value}");
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

/// Some pieces in a row, as a quoted text.
fn quoted_text(dice: &mut SeededRng, pieces: &[&str]) -> String {
    serde_json::to_string(dice.text(pieces).trim()).unwrap_or_default()
}

#[tokio::test]
async fn random_regexes_and_format_strings_cause_no_nack() {
    const SEED: u64 = 0x5eed;
    let mut dice = SeededRng::new(SEED);
    let odd: Vec<String> = (0..10)
        .map(|route| {
            let rules: String = (0..16)
                .map(|rule| {
                    let format = quoted_text(&mut dice, FORMAT_PIECES);
                    let expression = quoted_text(&mut dice, EXPRESSIONS);
                    // Half of the rules have one odd value, so that it is its own doing what becomes of them.
                    let header = if rule % 2 == 0 { "\"a\"" } else { &format };
                    let expression = if rule % 2 == 0 { &expression } else { "\"a\"" };
                    format!(
                        "
  - matches: [{{path: {{value: /{route}/{rule}}}, headers: [{{type: RegularExpression, name: x-a, value: {expression}}}]}}]
    filters: [{{type: RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: x-odd, value: {header}}}]}}}}]
    backendRefs: [{{name: cart, port: 80}}]"
                    )
                })
                .collect();
            http_route(&format!("odd-{route}"), &format!("  rules:{rules}"))
        })
        .collect();
    let good = http_route("good", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let documents: Vec<&str> = odd.iter().map(String::as_str).chain([good.as_str()]).collect();
    let fixture = GatewayFixture::start(&documents).await;
    assert_eq!(
        fixture.wait_for_success(&get("x/")).await.backend(),
        "cart",
        "seed {SEED}"
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0], "seed {SEED}");
}
