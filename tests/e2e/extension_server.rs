//! Extension servers: each hook shows in a request, and one that fails closes what it is about, or nothing.

use gateway_tests::client::get;
use gateway_tests::envoy::free_port;
use gateway_tests::extension_server::{ExtensionServer, Mood};
use gateway_tests::manifests::{GATEWAY, http_route, service};

use crate::Serving;

/// A server at this port that wants to see `hooks`.
fn configuration(port: u16, hooks: &str, fail_open: bool) -> String {
    format!(
        "extensionManager:
  resources: [{{group: example.com, version: v1, kind: Mark}}]
  backendResources: [{{group: example.com, version: v1, kind: Function}}]
  policyResources: [{{group: example.com, version: v1, kind: Rule}}]
  hooks:
    xdsTranslator:
      post: [{hooks}]
      translation: {{listener: {{includeAll: true}}, route: {{includeAll: true}}}}
  service: {{ip: {{address: 127.0.0.1, port: {port}}}, retry: {{maxAttempts: 1}}}}
  failOpen: {fail_open}
"
    )
}

const LOCAL: ([u8; 4], u16) = ([127, 0, 0, 1], 0);

/// An object of one of the server's kinds.
fn object(kind: &str, namespace: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: example.com/v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: {namespace}}}\nspec: {{{spec}}}\n"
    )
}

/// A route for requests to `name.example.com` with the filter `shop/mark`.
fn marked(name: &str) -> String {
    let filter = "{type: ExtensionRef, extensionRef: {group: example.com, kind: Mark, name: mark}}";
    let rule = format!("{{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}");
    http_route(name, &format!("  hostnames: [{name}.example.com]\n  rules: [{rule}]"))
}

/// A route for requests to `name.example.com` that has nothing to do with the server.
fn plain(name: &str) -> String {
    http_route(
        name,
        &format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
    )
}

async fn serving(configuration: &str, documents: &[String]) -> Serving {
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    Serving::configured(configuration, &GATEWAY.replace("port: 8080", "port: PORT"), &documents).await
}

#[tokio::test]
async fn every_hook_shows_in_a_request() {
    let server = ExtensionServer::start(LOCAL.into(), Mood::Works).await;
    let hooks = "Route, VirtualHost, HTTPListener, Cluster, Endpoints, Translation";
    let target =
        |kind: &str, name: &str| format!("targetRef: {{group: gateway.networking.k8s.io, kind: {kind}, name: {name}}}");
    let function = "{group: example.com, kind: Function, name: sum, port: 80}";
    let documents = [
        object("Mark", "shop", "mark", "colour: red"),
        object("Rule", "infra", "all", &target("Gateway", "edge")),
        object("Rule", "shop", "one", &target("HTTPRoute", "checkout")),
        object(
            "Rule",
            "shop",
            "none",
            &(target("HTTPRoute", "checkout") + ", sectionName: x").replace("}, sectionName: x", ", sectionName: x}"),
        ),
        marked("checkout"),
        http_route("sum", &format!("  hostnames: [sum.example.com]\n  rules: [{{backendRefs: [{function}]}}]")),
        http_route("far", "  hostnames: [far.example.com]\n  rules: [{backendRefs: [{name: far, port: 80}]}]"),
    ];
    let serving = serving(&configuration(server.port(), hooks, false), &documents).await;
    // Whom the server has to move, and what it has to find.
    let far = service("shop", "far", &[("127.0.0.2", serving.cart.port)]);
    let sum = object("Function", "shop", "sum", &format!("port: {}", serving.stock.port));
    serving.agent.write("more.yaml", &[&far, &sum]);

    let answer = serving.ask(&get("checkout.example.com/")).await;
    let seen = ["x-route", "x-host", "via", "x-all"].map(|name| answer.seen_header(name).unwrap_or_default());
    assert_eq!(seen, ["mark/one", "checkout.example.com", "extension-all", "all"]);
    let answer = serving.ask(&get("sum.example.com/")).await;
    assert!(answer.body.contains("stock"), "the server says where a function is: {answer:?}");
    let answer = serving.ask(&get("far.example.com/")).await;
    assert_eq!(answer.seen_header("x-route"), None, "nothing of the server is on this route");
    assert_eq!(serving.rejections(), Vec::<String>::new());

    let accepted = |status| format!("ancestors: [{{conditions: [{{type: Accepted, status: '{status}'}}]}}]");
    serving.agent.expect_status("Rule", "infra/all", &accepted("True")).await;
    serving.agent.expect_status("Rule", "shop/one", &accepted("True")).await;
    serving.agent.expect_status("Rule", "shop/none", &accepted("False")).await;
}

#[tokio::test]
async fn what_a_server_that_is_down_is_to_see_is_closed_until_it_comes() {
    let port = free_port();
    let documents = [object("Mark", "shop", "mark", ""), marked("checkout"), plain("other")];
    let serving = serving(&configuration(port, "Route", false), &documents).await;
    let ask = get("checkout.example.com/");
    assert_eq!(serving.ask(&get("other.example.com/")).await.status, 200);
    assert_eq!(serving.until(&ask, |answer| answer.status != 404).await.status, 500);
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False'}, {type: ResolvedRefs, status: 'True'}]}]";
    serving.agent.expect_status("HTTPRoute", "shop/checkout", refused).await;

    let server = ExtensionServer::start(([127, 0, 0, 1], port).into(), Mood::Works).await;
    assert_eq!(serving.ask(&ask).await.seen_header("x-route").as_deref(), Some("mark/"));
    // What it said holds, and what is new is closed.
    server.set(Mood::Refuses);
    serving.agent.write("more.yaml", &[&marked("late")]);
    assert_eq!(serving.until(&get("late.example.com/"), |answer| answer.status != 404).await.status, 500);
    assert_eq!(serving.ask(&ask).await.seen_header("x-route").as_deref(), Some("mark/"));
}

#[tokio::test]
async fn a_server_that_need_not_be_heard_closes_nothing_whatever_it_says() {
    for mood in [Mood::Refuses, Mood::Raves, Mood::Gushes] {
        let server = ExtensionServer::start(LOCAL.into(), mood).await;
        let hooks = "Route, VirtualHost, HTTPListener, Cluster, Endpoints, Translation";
        let documents = [object("Mark", "shop", "mark", ""), marked("checkout")];
        let serving = serving(&configuration(server.port(), hooks, true), &documents).await;
        let answer = serving.ask(&get("checkout.example.com/")).await;
        assert_eq!((answer.status, answer.seen_header("x-route")), (200, None), "{mood:?}");
        server.set(Mood::Works);
        serving.until(&get("checkout.example.com/"), |answer| answer.seen_header("x-route").is_some()).await;
        assert_eq!(serving.rejections(), Vec::<String>::new());
    }
}

#[tokio::test]
async fn a_server_that_everything_goes_through_keeps_what_was_good_while_it_fails() {
    let server = ExtensionServer::start(LOCAL.into(), Mood::Works).await;
    let documents = [plain("checkout")];
    let serving = serving(&configuration(server.port(), "VirtualHost", false), &documents).await;
    let (ask, late) = (get("checkout.example.com/"), get("late.example.com/"));
    assert_eq!(serving.ask(&ask).await.seen_header("x-host").as_deref(), Some("checkout.example.com"));
    for mood in [Mood::Refuses, Mood::Raves, Mood::Sleeps] {
        server.set(mood);
        drop(server.take_asked());
        serving.agent.write("more.yaml", &[&plain("late")]);
        gateway_tests::wait::until(
            "a question",
            async || {
                if server.take_asked().is_empty() { Err(mood) } else { Ok(()) }
            },
        )
        .await;
        let answer = serving.ask(&ask).await;
        assert_eq!(answer.seen_header("x-host").as_deref(), Some("checkout.example.com"), "{mood:?}");
        assert_eq!(late.of(serving.port).await.unwrap().status, 404, "{mood:?}");
        if mood == Mood::Refuses {
            gateway_tests::wait::until("an explanation", async || {
                let explained = serving.agent.explain("HTTPRoute", "shop", "late").await.to_string();
                if explained.contains("no licence") { Ok(()) } else { Err(explained) }
            })
            .await;
        }
        serving.agent.remove("more.yaml");
    }
    server.set(Mood::Works);
    serving.agent.write("more.yaml", &[&plain("late")]);
    assert_eq!(serving.ask(&late).await.seen_header("x-host").as_deref(), Some("late.example.com"));
}
