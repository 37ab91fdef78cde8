//! A fleet with proxies of both supported Envoy versions.

use gateway_shared::infra::bootstrap::Options;
use gateway_tests::client::{Answer, get};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::oidc::{ANN, KEYS};
use gateway_tests::wait;

use crate::{Serving, with_policy};

/// The route `name.example.com` behind JWT authentication, which copies `claim` to `header`.
fn copying(name: &str, claim: &str, header: &str) -> String {
    let provider = format!(
        "name: issuer, issuer: 'https://issuer.example.com', localJWKS: {{type: Inline, inline: '{KEYS}'}}, \
         claimToHeaders: [{{{claim}, header: {header}}}]"
    );
    with_policy("SecurityPolicy", name, &format!("  jwt: {{providers: [{{{provider}}}]}}"))
}

#[tokio::test]
async fn a_feature_of_the_new_envoy_is_refused_while_an_old_one_is_connected() {
    let documents = [copying("new", "claimPath: [sub]", "x-new"), copying("old", "claim: sub", "x-old")];
    let Serving { agent, envoy: first, port, cart: _cart, stock: _stock } =
        Serving::start(&documents.each_ref().map(String::as_str)).await;
    let ask = |name: &str| get(&format!("{name}.example.com/")).header("authorization", &format!("Bearer {ANN}"));
    let copies = async |name: &str, proxy: &Envoy| {
        let has_claim = |answer: &Answer| {
            answer.status == 200 && answer.seen_header(&format!("x-{name}")).as_deref() == Some("ann")
        };
        ask(name).until(port, has_claim, || proxy.log()).await
    };
    let is_refused = || agent.status("SecurityPolicy", "shop/new").to_string().contains("needs Envoy 1.40 or newer");
    copies("new", &first).await;
    assert!(!is_refused());

    // The snapshot has the feature when the old proxy connects.
    let old = Envoy::start(&envoy::oldest(), "infra/edge", agent.xds());
    wait::until("the refusal", async || is_refused().then_some(()).ok_or_else(|| old.log())).await;
    drop(first);
    wait::until("only the old proxy", async || {
        let proxies = agent.ledger().read();
        let is_serving = proxies.iter().all(|it| it.node.older_envoy().is_some() && it.snapshot.is_some());
        if is_serving && !proxies.is_empty() { Ok(()) } else { Err(proxies) }
    })
    .await;
    copies("old", &old).await;
    ask("new").until(port, |answer| answer.status == 500, || old.log()).await;
    // Envoy 1.39 rejects a listener with a claim that has only a path.
    assert!(!old.log().contains("rejected"), "{}", old.log());

    drop(old);
    let xds = agent.xds();
    let options = Options { claim_headers_guard: true, ..Options::on_this_host(xds.ip().to_string(), xds.port()) };
    let last = Envoy::start_with(&envoy::binary(), "infra/edge", &options);
    copies("new", &last).await;
    wait::until("the acceptance", async || if is_refused() { Err("still refused") } else { Ok(()) }).await;

    // With the runtime guard, one route's policy doesn't remove its header from the requests of another.
    let passes = |answer: &Answer| answer.status == 200;
    let answer = ask("old").header("x-new", "kept").until(port, passes, || last.log()).await;
    assert_eq!(answer.seen_header("x-new").as_deref(), Some("kept"));
}
