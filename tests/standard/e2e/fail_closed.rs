//! What policies protect that aren't enforced yet: closed from the first moment, whatever comes and goes.

use gateway_tests::client::get;
use gateway_tests::load::Load;
use gateway_tests::manifests::http_route;

use crate::GatewayFixture;

const KEYS: &str = "apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-api-key]}]}";

/// A policy that can't be enforced. It is in the namespace of its target.
struct InvalidPolicy {
    kind: &'static str,
    target: &'static str,
    spec: &'static str,
}

const POLICIES: &[InvalidPolicy] = &[
    InvalidPolicy {
        kind: "SecurityPolicy",
        target: "targetRefs: [{kind: HTTPRoute, name: checkout}]",
        spec: KEYS,
    },
    InvalidPolicy {
        kind: "SecurityPolicy",
        target: "targetSelectors: [{kind: HTTPRoute}]",
        spec: KEYS,
    },
    InvalidPolicy {
        kind: "BackendTLSPolicy",
        target: "targetRefs: [{group: '', kind: Service, name: cart}]",
        spec: "validation: {hostname: cart, wellKnownCACertificates: example.com/ours}",
    },
    InvalidPolicy {
        kind: "SecurityPolicy",
        target: "targetRefs: [{kind: Gateway, name: edge}]",
        spec: KEYS,
    },
    InvalidPolicy {
        kind: "EnvoyExtensionPolicy",
        target: "targetRefs: [{kind: HTTPRoute, name: checkout}]",
        spec: "extProc: [{backendRefs: [{name: guard, port: 80}]}]",
    },
];

impl InvalidPolicy {
    fn namespace(&self) -> &'static str {
        if self.target.contains("Gateway") {
            "infra"
        } else {
            "shop"
        }
    }

    fn manifest(&self, name: &str) -> String {
        let Self { kind, target, spec } = self;
        let group = if *kind == "BackendTLSPolicy" {
            "networking.k8s.io/v1"
        } else {
            "envoyproxy.io/v1alpha1"
        };
        let namespace = self.namespace();
        format!(
            "apiVersion: gateway.{group}\nkind: {kind}\nmetadata: {{name: {name}, namespace: {namespace}}}\n\
             spec:\n  {target}\n  {spec}\n"
        )
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn route_keeps_failing_closed_while_invalid_policies_replace_each_other() {
    let checkout = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let (first, rest) = POLICIES.split_first().unwrap();
    let fixture = GatewayFixture::start(&[&checkout]).await;
    fixture.agent.write("policy-0.yaml", &[&first.manifest("p0")]);
    let request = get("shop.example.com/");
    fixture
        .wait_for_response(&request, |response| response.status == 500)
        .await;
    let load = Load::start(2, fixture.port, &request);
    // The next policy is there before the last one goes.
    let refused = |reason| format!("ancestors: [{{conditions: [{{type: Accepted, status: 'False'{reason}}}]}}]");
    for (turn, policy) in rest.iter().cycle().take(3 * POLICIES.len()).enumerate() {
        let name = format!("p{}", turn + 1);
        fixture
            .agent
            .write(&format!("policy-{}.yaml", turn + 1), &[&policy.manifest(&name)]);
        // Where the last one has the same place, this one waits for it.
        let key = format!("{}/{name}", policy.namespace());
        fixture.agent.expect_status(policy.kind, &key, &refused("")).await;
        fixture.agent.remove(&format!("policy-{turn}.yaml"));
        fixture
            .agent
            .expect_status(policy.kind, &key, &refused(", reason: Invalid"))
            .await;
    }
    let tally = load.stop().await;
    println!("{} requests, none of them let through", tally.total());
    assert!(tally.succeeded.is_empty(), "{:?}", tally.succeeded);
    let others: Vec<_> = tally
        .failed
        .iter()
        .filter(|failed| !failed.starts_with("500"))
        .collect();
    assert!(others.is_empty(), "{others:?}");
    fixture.agent.remove(&format!("policy-{}.yaml", 3 * POLICIES.len()));
    assert_eq!(fixture.wait_for_success(&request).await.backend(), "cart");
}
