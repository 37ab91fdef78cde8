//! A fleet with proxies of both supported Envoy versions.

use gateway_infra::bootstrap::BootstrapOptions;
use gateway_tests::client::{TestResponse, get};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::oidc::{ANN_TOKEN, JWKS};
use gateway_tests::wait;

use crate::{GatewayFixture, route_with_policy};

/// The route `name.example.com` behind JWT authentication, which copies `claim` to `header`.
fn route_with_claim_to_header(name: &str, claim: &str, header: &str) -> String {
    let provider = format!(
        "name: issuer, issuer: 'https://issuer.example.com', localJWKS: {{type: Inline, inline: '{JWKS}'}}, \
         claimToHeaders: [{{{claim}, header: {header}}}]"
    );
    route_with_policy(
        "SecurityPolicy",
        name,
        &format!("  jwt: {{providers: [{{{provider}}}]}}"),
    )
}

#[tokio::test]
async fn a_feature_of_the_new_envoy_is_refused_while_an_old_one_is_connected() {
    let documents = [
        route_with_claim_to_header("new", "claimPath: [sub]", "x-new"),
        route_with_claim_to_header("old", "claim: sub", "x-old"),
    ];
    let GatewayFixture {
        agent,
        envoy: first,
        port,
        cart: _cart,
        stock: _stock,
    } = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    let request =
        |name: &str| get(&format!("{name}.example.com/")).header("authorization", &format!("Bearer {ANN_TOKEN}"));
    let copies = async |name: &str, proxy: &Envoy| {
        let has_claim = |response: &TestResponse| {
            response.status == 200 && response.seen_header(&format!("x-{name}")).as_deref() == Some("ann")
        };
        request(name).send_until(port, has_claim, || proxy.log()).await
    };
    let is_refused = || {
        agent
            .status("SecurityPolicy", "shop/new")
            .to_string()
            .contains("needs Envoy 1.40 or newer")
    };
    copies("new", &first).await;
    assert!(!is_refused());

    // The snapshot has the feature when the old proxy connects.
    let old = Envoy::start(&envoy::oldest(), "infra/edge", agent.xds());
    wait::until("the refusal", async || {
        is_refused().then_some(()).ok_or_else(|| old.log())
    })
    .await;
    drop(first);
    wait::until("only the old proxy", async || {
        let proxies = agent.ledger().read();
        let is_serving = proxies
            .iter()
            .all(|proxy| proxy.node.older_envoy().is_some() && proxy.snapshot.is_some());
        if is_serving && !proxies.is_empty() {
            Ok(())
        } else {
            Err(proxies)
        }
    })
    .await;
    copies("old", &old).await;
    request("new")
        .send_until(port, |response| response.status == 500, || old.log())
        .await;
    // Envoy 1.39 rejects a listener with a claim that has only a path.
    assert!(!old.log().contains("rejected"), "{}", old.log());

    drop(old);
    let xds = agent.xds();
    let options = BootstrapOptions {
        claim_headers_guard: true,
        ..BootstrapOptions::standalone(xds.ip().to_string(), xds.port())
    };
    let last = Envoy::start_with(&envoy::binary(), "infra/edge", &options);
    copies("new", &last).await;
    wait::until("the acceptance", async || {
        if is_refused() { Err("still refused") } else { Ok(()) }
    })
    .await;

    // With the runtime guard, one route's policy doesn't remove its header from the requests of another.
    let passes = |response: &TestResponse| response.status == 200;
    let response = request("old")
        .header("x-new", "kept")
        .send_until(port, passes, || last.log())
        .await;
    assert_eq!(response.seen_header("x-new").as_deref(), Some("kept"));
}
