//! Extension servers: each hook shows in a request, and one that fails closes what it is about, or nothing.

use gateway_plugin_input::exit::Exit;
use gateway_tests::certificates::TestCa;
use gateway_tests::client::get;
use gateway_tests::extension_server::{ExtensionServer, NEWER_FIELD, ServerMode};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::plugin::plugin;
use gateway_tests::{ports, wait};
use gateway_xds::table::ResourceType;

use crate::GatewayFixture;

/// A server at this port that wants to see `hooks`.
pub(crate) fn configuration(port: u16, hooks: &str, fail_open: bool) -> String {
    format!(
        "extensionManager:
  resources: [{{group: example.com, version: v1, kind: Mark}}]
  backendResources: [{{group: example.com, version: v1, kind: Function}}]
  policyResources: [{{group: example.com, version: v1, kind: Rule}}]
  secretResources: [{{group: example.com, version: v1, kind: Hosted}}]
  hooks:
    xdsTranslator:
      post: [{hooks}]
      translation: {{listener: {{includeAll: true}}, route: {{includeAll: true}}}}
  service: {{ip: {{address: 127.0.0.1, port: {port}}}, retry: {{maxAttempts: 1}}}}
  failOpen: {fail_open}
"
    )
}

pub(crate) const LOCAL: ([u8; 4], u16) = ([127, 0, 0, 1], 0);

/// An object of one of the server's kinds.
pub(crate) fn object(kind: &str, namespace: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: example.com/v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: {namespace}}}\nspec: {{{spec}}}\n"
    )
}

/// A route for requests to `name.example.com` with the filter `shop/mark`.
fn route_with_extension_filter(name: &str) -> String {
    let filter = "{type: ExtensionRef, extensionRef: {group: example.com, kind: Mark, name: mark}}";
    let rule = format!("{{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}");
    http_route(name, &format!("  hostnames: [{name}.example.com]\n  rules: [{rule}]"))
}

/// A route for requests to `name.example.com` that has nothing to do with the server.
fn plain_route(name: &str) -> String {
    http_route(
        name,
        &format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
    )
}

async fn start_with_config(configuration: &str, documents: &[String]) -> GatewayFixture {
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    GatewayFixture::configured(configuration, &GATEWAY.replace("port: 8080", "port: PORT"), &documents).await
}

#[tokio::test]
async fn every_extension_hook_affects_requests() {
    let server = ExtensionServer::start(LOCAL.into(), ServerMode::Modifies).await;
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
        route_with_extension_filter("checkout"),
        http_route(
            "sum",
            &format!("  hostnames: [sum.example.com]\n  rules: [{{backendRefs: [{function}]}}]"),
        ),
        http_route(
            "far",
            "  hostnames: [far.example.com]\n  rules: [{backendRefs: [{name: far, port: 80}]}]",
        ),
    ];
    let fixture = start_with_config(&configuration(server.port(), hooks, false), &documents).await;
    // A Service whose endpoint the server has to move, and an object that it has to find.
    let far = service("shop", "far", &[("127.0.0.2", fixture.cart.port)]);
    let sum = object("Function", "shop", "sum", &format!("port: {}", fixture.stock.port));
    fixture.agent.write("more.yaml", &[&far, &sum]);

    let response = fixture.wait_for_success(&get("checkout.example.com/")).await;
    let seen = ["x-route", "x-host", "via", "x-all"].map(|name| response.seen_header(name).unwrap_or_default());
    assert_eq!(seen, ["mark/one", "checkout.example.com", "extension-all", "all"]);
    let response = fixture.wait_for_success(&get("sum.example.com/")).await;
    assert!(
        response.body.contains("stock"),
        "the server says where a function is: {response:?}"
    );
    let response = fixture.wait_for_success(&get("far.example.com/")).await;
    assert_eq!(
        response.seen_header("x-route"),
        None,
        "nothing of the server is on this route"
    );
    assert_eq!(fixture.nacks(), Vec::<String>::new());

    let accepted = |status| format!("ancestors: [{{conditions: [{{type: Accepted, status: '{status}'}}]}}]");
    fixture
        .agent
        .expect_status("Rule", "infra/all", &accepted("True"))
        .await;
    fixture.agent.expect_status("Rule", "shop/one", &accepted("True")).await;
    fixture
        .agent
        .expect_status("Rule", "shop/none", &accepted("False"))
        .await;
}

#[tokio::test]
async fn route_that_needs_an_unreachable_extension_server_fails_closed_until_it_is_up() {
    let port = ports::server(0);
    let documents = [
        object("Mark", "shop", "mark", ""),
        route_with_extension_filter("checkout"),
        plain_route("other"),
    ];
    let fixture = start_with_config(&configuration(port, "Route", false), &documents).await;
    let request = get("checkout.example.com/");
    assert_eq!(fixture.wait_for_success(&get("other.example.com/")).await.status, 200);
    assert_eq!(
        fixture
            .wait_for_response(&request, |response| response.status != 404)
            .await
            .status,
        500
    );
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False'}, {type: ResolvedRefs, status: 'True'}]}]";
    fixture.agent.expect_status("HTTPRoute", "shop/checkout", refused).await;

    let server = ExtensionServer::start(([127, 0, 0, 1], port).into(), ServerMode::Modifies).await;
    assert_eq!(
        fixture
            .wait_for_success(&request)
            .await
            .seen_header("x-route")
            .as_deref(),
        Some("mark/")
    );
    // Cached hook results still apply, and a new route fails closed.
    server.set_mode(ServerMode::ReturnsError);
    fixture
        .agent
        .write("more.yaml", &[&route_with_extension_filter("late")]);
    assert_eq!(
        fixture
            .wait_for_response(&get("late.example.com/"), |response| response.status != 404)
            .await
            .status,
        500
    );
    assert_eq!(
        fixture
            .wait_for_success(&request)
            .await
            .seen_header("x-route")
            .as_deref(),
        Some("mark/")
    );
}

/// With `failOpen`, a route serves while the server is in this mood, and gets its changes afterwards.
async fn assert_fails_open(mood: ServerMode) {
    let server = ExtensionServer::start(LOCAL.into(), mood).await;
    let hooks = "Route, VirtualHost, HTTPListener, Cluster, Endpoints, Translation";
    let documents = [
        object("Mark", "shop", "mark", ""),
        route_with_extension_filter("checkout"),
    ];
    let fixture = start_with_config(&configuration(server.port(), hooks, true), &documents).await;
    let response = fixture.wait_for_success(&get("checkout.example.com/")).await;
    assert_eq!(
        (response.status, response.seen_header("x-route")),
        (200, None),
        "{mood:?}"
    );
    server.set_mode(ServerMode::Modifies);
    fixture
        .wait_for_response(&get("checkout.example.com/"), |response| {
            response.seen_header("x-route").is_some()
        })
        .await;
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn error_from_a_fail_open_server_leaves_routes_serving() {
    assert_fails_open(ServerMode::ReturnsError).await;
}

#[tokio::test]
async fn garbage_from_a_fail_open_server_leaves_routes_serving() {
    assert_fails_open(ServerMode::ReturnsGarbage).await;
}

#[tokio::test]
async fn oversized_response_from_a_fail_open_server_leaves_routes_serving() {
    assert_fails_open(ServerMode::ReturnsOversized).await;
}

#[tokio::test]
async fn failing_virtual_host_hook_keeps_the_last_good_snapshot() {
    let server = ExtensionServer::start(LOCAL.into(), ServerMode::Modifies).await;
    let documents = [plain_route("checkout")];
    let fixture = start_with_config(&configuration(server.port(), "VirtualHost", false), &documents).await;
    let request = get("checkout.example.com/");
    let late = get("late.example.com/");
    assert_eq!(
        fixture
            .wait_for_success(&request)
            .await
            .seen_header("x-host")
            .as_deref(),
        Some("checkout.example.com")
    );
    for mood in [ServerMode::ReturnsError, ServerMode::ReturnsGarbage, ServerMode::Hangs] {
        server.set_mode(mood);
        drop(server.take_calls());
        fixture.agent.write("more.yaml", &[&plain_route("late")]);
        wait::until("a question", async || {
            if server.take_calls().is_empty() {
                Err(mood)
            } else {
                Ok(())
            }
        })
        .await;
        let response = fixture.wait_for_success(&request).await;
        assert_eq!(
            response.seen_header("x-host").as_deref(),
            Some("checkout.example.com"),
            "{mood:?}"
        );
        assert_eq!(late.send(fixture.port).await.unwrap().status, 404, "{mood:?}");
        if mood == ServerMode::ReturnsError {
            wait::until("an explanation", async || {
                let explained = fixture.agent.explain("HTTPRoute", "shop", "late").await.to_string();
                if explained.contains("no licence") {
                    Ok(())
                } else {
                    Err(explained)
                }
            })
            .await;
        }
        fixture.agent.remove("more.yaml");
    }
    server.set_mode(ServerMode::Modifies);
    fixture.agent.write("more.yaml", &[&plain_route("late")]);
    assert_eq!(
        fixture.wait_for_success(&late).await.seen_header("x-host").as_deref(),
        Some("late.example.com")
    );
}

#[tokio::test]
async fn new_endpoint_gets_requests_while_a_route_waits_for_a_hanging_server() {
    let server = ExtensionServer::start(LOCAL.into(), ServerMode::Modifies).await;
    let route = plain_route("checkout").replace("name: cart", "name: pods");
    let fixture = start_with_config(&configuration(server.port(), "VirtualHost", false), &[route]).await;
    let move_pod = |port| {
        let pods = service("shop", "pods", &[("127.0.0.1", port)]);
        fixture.agent.write("pods.yaml", &[&pods]);
    };
    let request = get("checkout.example.com/");
    move_pod(fixture.cart.port);
    assert!(fixture.wait_for_success(&request).await.body.contains("cart"));

    server.set_mode(ServerMode::Hangs);
    drop(server.take_calls());
    fixture.agent.write("more.yaml", &[&plain_route("late")]);
    wait::until("a call", async || server.take_calls().pop().ok_or("none")).await;

    move_pod(fixture.stock.port);
    let response = fixture
        .wait_for_response(&request, |response| response.body.contains("stock"))
        .await;
    assert_eq!(response.seen_header("x-host").as_deref(), Some("checkout.example.com"));
    assert_eq!(get("late.example.com/").send(fixture.port).await.unwrap().status, 404);
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

/// The Gateway with an HTTPS listener for `NAME.example.com` for each name and certificateRef, all on one port.
fn https_gateway(listeners: &[(&str, &str)]) -> String {
    let listener = |(name, reference): &(&str, &str)| {
        format!(
            "{{name: {name}, port: PORT, protocol: HTTPS, hostname: {name}.example.com, \
             allowedRoutes: {{namespaces: {{from: All}}}}, \
             tls: {{certificateRefs: [{{group: example.com, kind: Hosted, {reference}}}]}}}}"
        )
    };
    let class = GATEWAY
        .split("---")
        .find(|document| document.contains("kind: GatewayClass"))
        .unwrap_or_default();
    format!(
        "{class}\n---\napiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {{name: edge, namespace: infra}}\n\
         spec: {{gatewayClassName: eg, listeners: [{}]}}",
        listeners.iter().map(listener).collect::<Vec<_>>().join(", ")
    )
}

/// An object that the server resolves to the secret `secret`, with a certificate for `NAME.example.com`.
fn hosted_certificate(authority: &TestCa, namespace: &str, name: &str, secret: &str) -> String {
    let pair = authority.certificate(&format!("{name}.example.com"));
    object(
        "Hosted",
        namespace,
        name,
        &format!(
            "name: {secret}, certificate: {:?}, key: {:?}",
            pair.certificate, pair.key
        ),
    )
}

#[tokio::test]
async fn secret_hook_provides_a_listener_certificate_and_unresolved_listeners_fail_closed() {
    let server = ExtensionServer::start(LOCAL.into(), ServerMode::Modifies).await;
    let authority = TestCa::new();
    let gateway = https_gateway(&[
        ("good", "name: good"),
        ("refused", "name: refused"),
        ("same", "name: same"),
        ("foreign", "name: foreign, namespace: shop"),
        ("missing", "name: missing"),
    ]);
    let documents = [
        hosted_certificate(&authority, "infra", "good", "one"),
        object("Hosted", "infra", "refused", "name: two"),
        hosted_certificate(&authority, "infra", "same", "one"),
        hosted_certificate(&authority, "shop", "foreign", "three"),
        http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ];
    let configuration = configuration(server.port(), "Secret, HTTPListener", false);
    let fixture = GatewayFixture::configured(&configuration, &gateway, &documents.each_ref().map(String::as_str)).await;
    let request = async |name: &str| {
        get(&format!("{name}.example.com/"))
            .over_tls(fixture.port, authority.client_config())
            .await
    };
    assert_eq!(wait::until("TLS", async || request("good").await).await.status, 200);
    for name in ["refused", "same", "foreign", "missing"] {
        assert!(request(name).await.is_err(), "{name}");
    }
    assert_eq!(fixture.nacks(), Vec::<String>::new());
    let mut calls: Vec<String> = server
        .take_calls()
        .into_iter()
        .filter(|call| call.starts_with("certificate"))
        .collect();
    calls.sort();
    let call = |name: &str| format!("certificate infra/edge {name} {} {name}.example.com", fixture.port);
    assert_eq!(calls, ["good", "refused", "same"].map(call));
    let explained = async |kind, name| fixture.agent.explain(kind, "infra", name).await.to_string();
    let gateway = explained("Gateway", "edge").await;
    let refused = explained("hosted", "refused").await;
    for text in [
        "Hosted infra/refused: NotIssued",
        "has the name one",
        "ReferenceGrant",
        "no Hosted infra/missing",
    ] {
        assert!(gateway.contains(text), "{text}: {gateway}");
    }
    assert!(
        refused.contains("Gateway infra/edge") && refused.contains("NotIssued"),
        "{refused}"
    );
}

#[tokio::test]
async fn listener_with_an_unreachable_fail_open_secret_hook_is_served_only_once_the_server_is_up() {
    let port = ports::server(0);
    let authority = TestCa::new();
    let documents = [
        hosted_certificate(&authority, "infra", "good", "one"),
        plain_route("good"),
    ];
    let configuration = configuration(port, "Secret", true);
    let gateway = https_gateway(&[("good", "name: good")]);
    let fixture = GatewayFixture::configured(&configuration, &gateway, &documents.each_ref().map(String::as_str)).await;
    let snapshot = wait::until("a snapshot", async || {
        fixture.agent.snapshots().get("infra/edge").ok_or("none")
    })
    .await;
    assert_eq!(
        snapshot
            .table
            .of(ResourceType::Listener)
            .iter()
            .filter(|listener| listener.name.starts_with("infra/edge"))
            .count(),
        0
    );
    let request = async || {
        get("good.example.com/")
            .over_tls(fixture.port, authority.client_config())
            .await
    };
    assert!(request().await.is_err());

    let _server = ExtensionServer::start(([127, 0, 0, 1], port).into(), ServerMode::Modifies).await;
    assert_eq!(wait::until("TLS", request).await.status, 200);
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}

#[tokio::test]
async fn unknown_types_and_fields_from_hooks_reach_envoy_despite_a_patch() {
    let server = ExtensionServer::start(LOCAL.into(), ServerMode::UsesNewerApi).await;
    let patch = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: server, namespace: infra}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.listener.v3.Listener
    name: infra/edge/http
    operation: {op: add, path: /default_filter_chain/filters/0/typed_config/via, value: patched}
";
    let configuration = configuration(server.port(), "HTTPListener, Endpoints, Translation", false);
    let fixture = start_with_config(&configuration, &[plain_route("web"), patch.to_owned()]).await;
    let response = fixture.wait_for_success(&get("web.example.com/")).await;
    assert_eq!(response.seen_header("via").as_deref(), Some("patched"));
    assert_eq!(fixture.nacks(), Vec::<String>::new());

    let translated = fixture.agent.translated();
    let wire = &translated.outcome.snapshots.get("infra/edge").unwrap().wire;
    for (kind, name, content) in [
        (ResourceType::Listener, "infra/edge/http", NEWER_FIELD),
        (ResourceType::Route, "infra/edge/http", NEWER_FIELD),
        (ResourceType::Endpoints, "httproute/shop/web", NEWER_FIELD),
        (ResourceType::Cluster, "httproute/shop/web", NEWER_FIELD),
        (
            ResourceType::Cluster,
            "httproute/shop/web",
            "example.NewerPolicy\x12\x02\x08\x01",
        ),
    ] {
        let resource = wire
            .of(kind)
            .iter()
            .find(|resource| resource.name.starts_with(name))
            .unwrap();
        assert!(
            String::from_utf8_lossy(&resource.body).contains(content),
            "{kind:?} lacks {content}"
        );
    }

    for command in ["snapshot -A", "trace http://web.example.com:PORT/"] {
        let command = format!("{command} --agent {}", fixture.agent.api()).replace("PORT", &fixture.port.to_string());
        let run = move || plugin(&command.split(' ').collect::<Vec<_>>(), "");
        let (exit, output, errors) = tokio::task::spawn_blocking(run).await.unwrap();
        assert!(exit != Exit::Problem && output.contains("shop/web"), "{output}{errors}");
    }
}
