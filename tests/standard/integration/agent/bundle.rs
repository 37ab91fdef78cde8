//! A support bundle of an agent that has quarantined an object.

use gateway_plugin_input::exit::Exit;
use gateway_tests::agent::Agent;
use gateway_tests::manifests::{GATEWAY, http_route};
use gateway_tests::plugin::plugin;
use gateway_tests::wait;
use gateway_tests::xds_client::XdsClient;
use gateway_xds::table::ResourceType::Route;
use tempfile::TempDir;

use super::quarantine::expect_acknowledged;

const PATCH: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: teapot, namespace: infra}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration
    name: infra/edge/http
    operation: {op: add, path: /virtual_hosts/0/routes/0, value: {match: {prefix: /refused}, direct_response: {status: 418}}}
";

const TRACE: &str = "trace http://cart.example.com:8080/refused";

fn redirect(name: &str, path: &str) -> String {
    let filter = "{type: RequestRedirect, requestRedirect: {hostname: example.org}}";
    let rule = format!("{{matches: [{{path: {{value: {path}}}}}], filters: [{filter}]}}");
    http_route(name, &format!("  hostnames: [cart.example.com]\n  rules: [{rule}]"))
}

/// A folder with `objects.yaml` and `bundle.tar.gz`.
struct Recorded(TempDir);

impl Recorded {
    /// Records an agent after its proxy has rejected `manifest`, which shows in the report of the given object.
    async fn after_rejection(manifest: &str, [kind, namespace, name]: [&str; 3]) -> Self {
        let cart = redirect("cart", "/");
        let agent = Agent::start(&[GATEWAY, &cart]).await;
        let mut proxy = XdsClient::with_nack_rule(agent.xds(), "infra/edge", |resource| {
            let text = resource.to_string();
            (text.contains("/refused") && !text.contains("\"status\":500")).then_some("out of order")
        });
        proxy
            .until("the routes", |received| received.of(Route).next().is_some())
            .await;
        expect_acknowledged(&agent).await;
        agent.write("rejected.yaml", &[manifest]);
        wait::until("the quarantine", async || {
            let report = agent.explain(kind, namespace, name).await.to_string();
            let of_cart = agent.explain("HTTPRoute", "shop", "cart").await.to_string();
            let is_settled = report.contains("rejected by Envoy: ") && !of_cart.contains("NACK");
            if is_settled { Ok(()) } else { Err(report + &of_cart) }
        })
        .await;

        let recorded = Self(tempfile::tempdir().unwrap());
        std::fs::write(
            recorded.0.path().join("objects.yaml"),
            [GATEWAY, &cart, manifest].join("\n---\n"),
        )
        .unwrap();
        let bundle = format!(
            "bundle -f DIR/objects.yaml -o DIR/bundle.tar.gz --agent {}",
            agent.api()
        );
        recorded.expect(&bundle, Exit::Success, &[]).await;
        recorded
    }

    async fn expect(&self, command: &str, wanted: Exit, parts: &[&str]) {
        let line = command.replace("DIR", &self.0.path().to_string_lossy());
        let run = move || plugin(&line.split(' ').collect::<Vec<_>>(), "");
        let (exit, out, err) = tokio::task::spawn_blocking(run).await.unwrap();
        let text = (out + &err).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            exit == wanted && parts.iter().all(|part| text.contains(part)),
            "{command}: {exit:?}: {text}"
        );
    }
}

#[tokio::test]
async fn trace_of_a_bundle_leaves_out_a_quarantined_patch() {
    let recorded = Recorded::after_rejection(PATCH, ["EnvoyPatchPolicy", "infra", "teapot"]).await;
    let served = ["HTTPRoute shop/cart", "302", "infra/teapot is not applied"];
    recorded
        .expect(&format!("{TRACE} --from DIR/bundle.tar.gz"), Exit::Success, &served)
        .await;
    let explain = "explain envoypatchpolicy/teapot -n infra --from DIR/bundle.tar.gz";
    recorded
        .expect(
            explain,
            Exit::Problem,
            &["is broken: rejected by Envoy", "applies to nothing"],
        )
        .await;
}

#[tokio::test]
async fn trace_of_a_bundle_fails_at_a_quarantined_route() {
    let recorded = Recorded::after_rejection(&redirect("odd", "/refused"), ["HTTPRoute", "shop", "odd"]).await;
    recorded
        .expect(
            &format!("{TRACE} --from DIR/bundle.tar.gz"),
            Exit::Problem,
            &["500", "rejected by Envoy"],
        )
        .await;
}

#[tokio::test]
async fn trace_of_a_bundle_is_undetermined_while_an_earlier_version_is_served() {
    let gateway = GATEWAY.replace("name: http,", "name: refused,");
    let recorded = Recorded::after_rejection(&gateway, ["Gateway", "infra", "edge"]).await;
    recorded
        .expect(
            &format!("{TRACE} --from DIR/bundle.tar.gz"),
            Exit::Undetermined,
            &["an earlier configuration"],
        )
        .await;
}

#[test]
fn route_that_a_patch_adds_is_named_as_such() {
    let configuration =
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\nextensionApis: {enableEnvoyPatchPolicy: true}";
    let manifests = [configuration, GATEWAY, &redirect("cart", "/"), PATCH].join("\n---\n");
    let (_, out, err) = plugin(
        &["trace", "http://cart.example.com:8080/refused", "-f", "-"],
        &manifests,
    );
    assert!(
        out.contains("a route that a patch") && out.contains("418") && !out.contains("may not read"),
        "{out}{err}"
    );
}
