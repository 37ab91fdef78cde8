//! Policies of extension servers on classes, Gateways and ListenerSets, as the virtual host hook gets them; and the
//! timeout of a call.

use gateway_tests::agent::Agent;
use gateway_tests::extension_server::{ExtensionServer, ServerMode};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::wait;
use gateway_xds::table::ResourceType::Route;

const ROUTE: &str = "  hostnames: [shop.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]";

const MERGED: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: merged, namespace: infra}
spec: {mergeGateways: true}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: team, namespace: infra}
spec:
  parentRef: {name: edge}
  listeners:
  - {name: one, protocol: HTTP, port: 8080, hostname: one.example.com}
  - {name: two, protocol: HTTP, port: 8080, hostname: two.example.com}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: team, namespace: infra}
spec:
  parentRefs: [{group: gateway.networking.k8s.io, kind: ListenerSet, name: team}]
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: shop.example.com}}]}]
";

fn configuration(server: &ExtensionServer, more: &str) -> String {
    format!(
        "extensionManager:
  policyResources: [{{group: example.com, version: v1, kind: Rule}}]
  hooks: {{xdsTranslator: {{post: [VirtualHost]}}}}
  service: {{ip: {{address: 127.0.0.1, port: {}}}{more}}}
",
        server.port()
    )
}

fn rule(name: &str, field: &str, target: &str) -> String {
    format!(
        "apiVersion: example.com/v1\nkind: Rule\nmetadata: {{name: {name}, namespace: infra}}\n\
         spec: {{{field}: [{{group: gateway.networking.k8s.io, {target}}}]}}"
    )
}

fn status(kind: &str, accepted: &str) -> String {
    format!("ancestors: [{{ancestorRef: {{kind: {kind}}}, conditions: [{{type: Accepted, status: '{accepted}'}}]}}]")
}

#[tokio::test]
async fn virtual_host_hook_gets_the_policies_of_its_own_listener() {
    let server = ExtensionServer::start(([127, 0, 0, 1], 0).into(), ServerMode::Modifies).await;
    let reference = "{group: gateway.envoyproxy.io, kind: EnvoyProxy, name: merged, namespace: infra}";
    let gateway = GATEWAY
        .replace("-controller}", &format!("-controller, parametersRef: {reference}}}"))
        .replace(
            "  listeners:",
            "  allowedListeners: {namespaces: {from: Same}}\n  listeners:",
        );
    let documents = [
        gateway,
        MERGED.to_owned(),
        service("shop", "cart", &[("10.0.0.1", 8080)]),
        http_route("checkout", ROUTE),
        rule("class", "targetRefs", "kind: GatewayClass, name: eg"),
        rule("classes", "targetSelectors", "kind: GatewayClass"),
        rule(
            "section",
            "targetRefs",
            "kind: GatewayClass, name: eg, sectionName: http",
        ),
        rule("gateway", "targetRefs", "kind: Gateway, name: edge"),
        rule("http", "targetRefs", "kind: Gateway, name: edge, sectionName: http"),
        rule("set", "targetRefs", "kind: ListenerSet, name: team"),
        rule("one", "targetRefs", "kind: ListenerSet, name: team, sectionName: one"),
    ];
    let agent = Agent::start_with_config(&configuration(&server, ""), &documents.each_ref().map(String::as_str)).await;
    let received = agent
        .client("eg")
        .until("routes", |received| received.of(Route).count() > 0)
        .await;
    let hosts = received
        .of(Route)
        .filter_map(|(_, routes)| routes.get("virtualHosts")?.as_array())
        .flatten();
    let mut policies: Vec<(&str, &str)> = hosts
        .filter_map(|host| {
            host.pointer("/domains/0")?
                .as_str()
                .zip(host.pointer("/requestHeadersToAdd/1/header/value")?.as_str())
        })
        .collect();
    policies.sort_unstable();
    let wanted = [
        ("one.example.com", "one,set,gateway,class,classes"),
        ("shop.example.com", "http,gateway,class,classes"),
        ("two.example.com", "set,gateway,class,classes"),
    ];
    assert_eq!(policies, wanted);
    agent
        .expect_status("Rule", "infra/set", &status("ListenerSet", "True"))
        .await;
    agent
        .expect_status("Rule", "infra/classes", &status("GatewayClass", "True"))
        .await;
    agent
        .expect_status("Rule", "infra/section", &status("GatewayClass", "False"))
        .await;
}

#[tokio::test]
async fn class_policy_needs_merge_gateways_and_a_slow_hook_times_out() {
    let server = ExtensionServer::start(([127, 0, 0, 1], 0).into(), ServerMode::Hangs).await;
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let on_class = rule("class", "targetRefs", "kind: GatewayClass, name: eg");
    let documents = [GATEWAY, &cart, &http_route("checkout", ROUTE), &on_class];
    let agent = Agent::start_with_config(&configuration(&server, ", timeout: 250ms"), &documents).await;
    agent
        .expect_status("Rule", "infra/class", &status("GatewayClass", "False"))
        .await;
    wait::until("the timeout", async || {
        let answers = format!("{:?}", agent.translated().outcome.resources.hook_responses());
        if answers.contains("no response within 0.25 s") {
            Ok(())
        } else {
            Err(answers)
        }
    })
    .await;
}
