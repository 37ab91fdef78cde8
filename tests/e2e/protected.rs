//! What policies protect that aren't enforced yet: closed from the first moment, whatever comes and goes.

use gateway_tests::client::get;
use gateway_tests::load::Load;
use gateway_tests::manifests::http_route;

use crate::Serving;

const KEYS: &str = "apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-api-key]}]}";

/// A policy of the namespace `shop`, but for one on the Gateway, and where its status says that it is there.
struct Policy {
    kind: &'static str,
    target: &'static str,
    asks: &'static str,
}

const POLICIES: &[Policy] = &[
    Policy { kind: "SecurityPolicy", target: "targetRefs: [{kind: HTTPRoute, name: checkout}]", asks: KEYS },
    Policy { kind: "SecurityPolicy", target: "targetSelectors: [{kind: HTTPRoute}]", asks: KEYS },
    Policy {
        kind: "BackendTLSPolicy",
        target: "targetRefs: [{group: '', kind: Service, name: cart}]",
        asks: "validation: {hostname: cart, wellKnownCACertificates: example.com/ours}",
    },
    Policy { kind: "SecurityPolicy", target: "targetRefs: [{kind: Gateway, name: edge}]", asks: KEYS },
    Policy {
        kind: "EnvoyExtensionPolicy",
        target: "targetRefs: [{kind: HTTPRoute, name: checkout}]",
        asks: "extProc: [{backendRefs: [{name: guard, port: 80}]}]",
    },
];

impl Policy {
    fn namespace(&self) -> &'static str {
        if self.target.contains("Gateway") { "infra" } else { "shop" }
    }

    fn manifest(&self, name: &str) -> String {
        let Self { kind, target, asks } = self;
        let group = if *kind == "BackendTLSPolicy" { "networking.k8s.io/v1" } else { "envoyproxy.io/v1alpha1" };
        let namespace = self.namespace();
        format!(
            "apiVersion: gateway.{group}\nkind: {kind}\nmetadata: {{name: {name}, namespace: {namespace}}}\n\
             spec:\n  {target}\n  {asks}\n"
        )
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_protected_route_answers_500_and_never_200() {
    let checkout = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let (first, rest) = POLICIES.split_first().unwrap();
    let serving = Serving::start(&[&checkout]).await;
    serving.agent.write("policy-0.yaml", &[&first.manifest("p0")]);
    let ask = get("shop.example.com/");
    serving.until(&ask, |answer| answer.status == 500).await;
    let load = Load::start(2, serving.port, &ask);
    // The next policy is there before the last one goes.
    let refused = |reason| format!("ancestors: [{{conditions: [{{type: Accepted, status: 'False'{reason}}}]}}]");
    for (turn, policy) in rest.iter().cycle().take(3 * POLICIES.len()).enumerate() {
        let name = format!("p{}", turn + 1);
        serving.agent.write(&format!("policy-{}.yaml", turn + 1), &[&policy.manifest(&name)]);
        // Where the last one has the same place, this one waits for it.
        let key = format!("{}/{name}", policy.namespace());
        serving.agent.expect_status(policy.kind, &key, &refused("")).await;
        serving.agent.remove(&format!("policy-{turn}.yaml"));
        serving.agent.expect_status(policy.kind, &key, &refused(", reason: Invalid")).await;
    }
    let tally = load.stop().await;
    println!("{} requests, none of them let through", tally.total());
    assert!(tally.answered.is_empty(), "{:?}", tally.answered);
    let others: Vec<_> = tally.failed.iter().filter(|failed| !failed.starts_with("500")).collect();
    assert!(others.is_empty(), "{others:?}");
    serving.agent.remove(&format!("policy-{}.yaml", 3 * POLICIES.len()));
    assert_eq!(serving.ask(&ask).await.backend(), "cart");
}
