//! A patch that is serving may protect any team, so no other object's change takes it away.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{http_route, service};
use gateway_tests::{envoy, ports, wait};

use crate::gateway_with_envoy_proxy;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// RE2 compiles it to more than 100 instructions.
const LARGE_REGEX: &str = "/orders/[a-z0-9]{1,64}";

/// The Gateway, whose proxies accept regular expressions with up to `limit` instructions.
fn gateway(limit: u32) -> String {
    let layer = format!("{{name: strict, static_layer: {{re2.max_program_size.error_level: {limit}}}}}");
    let bootstrap = format!("bootstrap: {{type: Merge, value: 'layered_runtime: {{layers: [{layer}]}}'}}");
    gateway_with_envoy_proxy(&format!("shutdown: {{drainTimeout: 1s}}, {bootstrap}"))
        .replace("PORT", &ports::HTTP.to_string())
}

/// The Route `name` for these hosts below `example.com`.
fn route(name: &str, hosts: &[&str]) -> String {
    let hostnames: Vec<String> = hosts.iter().map(|host| format!("{host}.example.com")).collect();
    let rules = "[{backendRefs: [{name: cart, port: 80}]}]";
    http_route(
        name,
        &format!("  hostnames: [{}]\n  rules: {rules}", hostnames.join(", ")),
    )
}

/// A patch that adds `value` at `path` in the virtual host of `host`.
fn addition(host: &str, path: &str, value: &str) -> String {
    format!(
        "  - type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration
    name: infra/edge/http
    operation: {{op: add, jsonPath: \"$.virtual_hosts[?(@.domains[0]=='{host}.example.com')]\", path: {path}, value: {value}}}\n"
    )
}

fn denial(host: &str, matcher: &str) -> String {
    addition(
        host,
        "/routes/0",
        &format!("{{match: {matcher}, direct_response: {{status: 403}}}}"),
    )
}

fn patch_policy(patches: &[String]) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {{name: rules, namespace: infra}}
spec:
  type: JSONPatch
  targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}
  jsonPatches:\n{}",
        patches.concat()
    )
}

/// An agent that serves the Route `blog`, and its backend.
async fn start(limit: u32, documents: &[&str]) -> (StandaloneAgent, EchoBackend) {
    let cart = EchoBackend::start("cart").await;
    let host = StandaloneAgent::start(AGENT, &envoy::binary(), &[&gateway(limit)]);
    let shared = [
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        route("blog", &["blog"]),
    ];
    host.write("shared.yaml", &[&shared[0], &shared[1]]);
    host.write("own.yaml", documents);
    expect(&host, "blog.example.com/", 200).await;
    (host, cart)
}

async fn expect(host: &StandaloneAgent, url: &str, status: u16) {
    get(url)
        .send_until(ports::HTTP, |response| response.status == status, || host.log())
        .await;
}

async fn expect_in_report(host: &StandaloneAgent, route: &str, text: &str) {
    wait::until(text, async || {
        let report = host.explain("HTTPRoute", "shop", route).await?.to_string();
        anyhow::ensure!(report.contains(text), "{report}");
        Ok(())
    })
    .await;
}

async fn assert_admin_is_denied() {
    let response = get("blog.example.com/admin").send(ports::HTTP).await;
    assert_eq!(response.expect("the port is open").status, 403);
}

#[tokio::test]
async fn twelve_routes_that_a_serving_patch_names_lose_against_it_also_after_a_restart() {
    let teams: Vec<String> = (0..12).map(|number| format!("team{number}")).collect();
    let mut patches = vec![denial("blog", "{prefix: /admin}")];
    let mut before = Vec::new();
    let mut after = Vec::new();
    for team in &teams {
        patches.push(addition(team, "/domains/-", &format!("old-{team}.example.com")));
        before.push(route(team, &[team]));
        after.push(route(team, &[team, &format!("old-{team}")]));
    }
    let (mut host, _cart) = start(1000, &[&before.join("---\n"), &patch_policy(&patches)]).await;
    expect(&host, "old-team11.example.com/", 200).await;

    let changed = [after.join("---\n"), patch_policy(&patches)];
    host.write("own.yaml", &[&changed[0], &changed[1], &route("den", &["den"])]);
    expect(&host, "den.example.com/", 200).await;
    assert_admin_is_denied().await;

    host.kill_agent();
    host.write("wiki.yaml", &[&route("wiki", &["wiki"])]);
    host.start_agent();
    expect(&host, "wiki.example.com/", 200).await;
    for team in &teams {
        expect_in_report(&host, team, "rejected by Envoy: ").await;
    }
    assert_admin_is_denied().await;
}

#[tokio::test]
async fn typo_in_one_hostname_leaves_the_patch_of_another_host_in_place() {
    let policy = patch_policy(&["lab", "blog"].map(|host| denial(host, "{prefix: /admin}")));
    let (host, _cart) = start(1000, &[&route("lab", &["lab"]), &policy]).await;
    expect(&host, "lab.example.com/admin", 403).await;

    host.write("own.yaml", &[&route("lab", &["lba"]), &policy]);
    expect(&host, "lba.example.com/", 200).await;
    assert_admin_is_denied().await;
    expect_in_report(&host, "lab", "EGX-3104").await;
}

#[tokio::test]
async fn serving_patch_that_a_new_proxy_rejects_alone_is_reported_and_never_left_out() {
    let policy = patch_policy(&[denial("blog", &format!("{{safe_regex: {{regex: '{LARGE_REGEX}'}}}}"))]);
    let (host, _cart) = start(1000, &[&policy]).await;
    expect(&host, "blog.example.com/orders/7", 403).await;

    host.write("objects.yaml", &[&gateway(100)]);
    expect_in_report(&host, "blog", "program size").await;
    let report = host
        .explain("EnvoyPatchPolicy", "infra", "rules")
        .await
        .unwrap()
        .to_string();
    assert!(!report.contains("rejected by Envoy: "), "{report}");
    let response = get("blog.example.com/orders/7").send(ports::HTTP).await;
    assert!(!response.is_ok_and(|response| response.status == 200));
}

/// Writes a wrong patch `policy`, and restarts the agent as if it had ended before the quarantine.
async fn restart_before_the_quarantine_of(host: &mut StandaloneAgent, policy: &str) {
    host.write("own.yaml", &[policy]);
    let saved = host.state().join("refused.json");
    wait::until("the quarantine", async || {
        anyhow::ensure!(std::fs::read_to_string(&saved)?.contains("EnvoyPatchPolicy"));
        Ok(())
    })
    .await;

    host.kill_agent();
    std::fs::remove_file(saved).expect("the quarantine is saved");
    host.write("wiki.yaml", &[&route("wiki", &["wiki"])]);
    host.start_agent();
    expect(host, "wiki.example.com/", 200).await;
}

#[tokio::test]
async fn wrong_patch_whose_agent_ended_before_its_quarantine_is_quarantined_by_the_next_agent() {
    let (mut host, _cart) = start(1000, &[]).await;
    let policy = patch_policy(&[addition("blog", "/domains/-", "blog.example.com")]);
    restart_before_the_quarantine_of(&mut host, &policy).await;
    expect(&host, "blog.example.com/", 200).await;
}

#[tokio::test]
async fn edit_of_a_patch_loses_against_a_serving_route_also_if_its_agent_ended_before_its_quarantine() {
    let serving = denial("blog", "{prefix: /admin}");
    let (mut host, _cart) = start(1000, &[&patch_policy(std::slice::from_ref(&serving))]).await;
    host.write("den.yaml", &[&route("den", &["den"])]);
    expect(&host, "den.example.com/", 200).await;
    let edited = patch_policy(&[serving, addition("den", "/domains/-", "blog.example.com")]);
    restart_before_the_quarantine_of(&mut host, &edited).await;
    expect(&host, "blog.example.com/", 200).await;
    expect(&host, "den.example.com/", 200).await;
    assert_admin_is_denied().await;
}

#[tokio::test]
async fn quarantine_ends_when_a_proxy_with_a_higher_limit_connects() {
    let matches = format!("[{{path: {{type: RegularExpression, value: '{LARGE_REGEX}'}}}}]");
    let rules = format!("[{{matches: {matches}, backendRefs: [{{name: cart, port: 80}}]}}]");
    let orders = http_route(
        "orders",
        &format!("  hostnames: [orders.example.com]\n  rules: {rules}"),
    );
    let (host, _cart) = start(100, &[&orders]).await;
    expect_in_report(&host, "orders", "rejected by Envoy: ").await;

    host.write("objects.yaml", &[&gateway(1000)]);
    expect(&host, "orders.example.com/orders/7", 200).await;
}

#[tokio::test]
async fn previous_version_of_a_patch_whose_edit_has_lost_never_loses_either() {
    let policy = |aliases: &[&str]| {
        let mut patches = vec![denial("blog", "{prefix: /admin}")];
        patches.extend(
            aliases
                .iter()
                .map(|alias| addition("blog", "/domains/-", &format!("{alias}.example.com"))),
        );
        patch_policy(&patches)
    };
    let (host, _cart) = start(1000, &[&route("news", &["news"])]).await;
    host.write("patch.yaml", &[&policy(&["lab"])]);
    expect(&host, "lab.example.com/admin", 403).await;
    host.write("patch.yaml", &[&policy(&["lab", "news"])]);
    expect_in_report(&host, "blog", "previous patches").await;

    host.write("lab.yaml", &[&route("lab", &["lab"]), &route("den", &["den"])]);
    expect(&host, "den.example.com/", 200).await;
    expect_in_report(&host, "lab", "rejected by Envoy: ").await;
    assert_admin_is_denied().await;
}
