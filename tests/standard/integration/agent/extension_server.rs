//! Calls to extension servers: caching, reports, and each kind of connection.

use gateway_plugin_input::exit::Exit;
use gateway_tests::agent::{Agent, explain};
use gateway_tests::certificates::{CertAndKey, TestCa, secret};
use gateway_tests::extension_server::{ExtensionServer, ServerMode};
use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_tests::wait;
use serde_json::Value;

use crate::plugin::run_plugin;

fn configuration(service: &str, hooks: &str) -> String {
    format!(
        "extensionManager:
  resources: [{{group: example.com, version: v1, kind: Mark}}]
  hooks: {{xdsTranslator: {{post: [{hooks}]}}}}
  service: {service}
"
    )
}

const MARK: &str = "apiVersion: example.com/v1\nkind: Mark\nmetadata: {name: mark, namespace: shop}\nspec: {a: 1}\n";

fn route_with_mark_filter(name: &str) -> String {
    let filter = "{type: ExtensionRef, extensionRef: {group: example.com, kind: Mark, name: mark}}";
    let rule = format!("{{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}");
    http_route(name, &format!("  hostnames: [{name}.example.com]\n  rules: [{rule}]"))
}

/// Waits until a proxy is sent that header for that host.
async fn expect_header(agent: &Agent, host: &str, value: &str) {
    wait::until(&format!("the header of {host}"), async || {
        let config = agent.proxy("infra/edge").await;
        let is_there = config.domains().iter().any(|domain| domain.ends_with(host));
        if is_there && config.route(host).to_string().contains(value) {
            Ok(())
        } else {
            Err(config.domains())
        }
    })
    .await;
}

#[tokio::test]
async fn extension_server_is_called_only_for_changed_resources() {
    let server = ExtensionServer::start(([127, 0, 0, 1], 0).into(), ServerMode::Modifies).await;
    let at = format!("{{ip: {{address: 127.0.0.1, port: {}}}}}", server.port());
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let documents = [
        GATEWAY,
        MARK,
        &cart,
        &route_with_mark_filter("one"),
        &route_with_mark_filter("two"),
    ];
    let agent = Agent::start_with_config(&configuration(&at, "Route, VirtualHost"), &documents).await;
    expect_header(&agent, "one.example.com", "mark/").await;
    let mut calls = server.take_calls();
    calls.sort();
    assert_eq!(
        calls,
        [
            "host",
            "host",
            "route mark/ one.example.com",
            "route mark/ two.example.com"
        ]
    );

    agent.write("more.yaml", &[&route_with_mark_filter("three")]);
    expect_header(&agent, "three.example.com", "mark/").await;
    assert_eq!(server.take_calls(), ["route mark/ three.example.com", "host"]);
    // An endpoint change causes no call.
    agent.write("service.yaml", &[&service("shop", "cart", &[("10.0.0.2", 8080)])]);
    wait::until("the endpoint", async || {
        let endpoints = agent.proxy("infra/edge").await.endpoints("httproute/shop/one/rule/0");
        if endpoints == ["10.0.0.2:8080"] {
            Ok(())
        } else {
            Err(endpoints)
        }
    })
    .await;
    assert_eq!(server.take_calls(), Vec::<String>::new());
    // A change of an extension resource causes calls for its routes.
    agent.write("things.yaml", &[&MARK.replace("a: 1", "a: 2")]);
    wait::until("questions", async || {
        let calls = server.take_calls().len();
        if calls > 0 { Ok(()) } else { Err(calls) }
    })
    .await;
}

/// The layers of an explanation, each as its verdict and summary, and the causes of what it found.
async fn explained(agent: &Agent, kind: &str, name: &str) -> String {
    let report = agent.explain(kind, "shop", name).await;
    let text = |value: &Value, path: &str| {
        value
            .pointer(path)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    let layers = report
        .pointer("/layers")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let reported = layers.take(2).map(|layer| {
        let findings = layer.get("findings").and_then(Value::as_array).into_iter().flatten();
        let causes: String = findings
            .map(|finding| format!(" [{}]", text(finding, "/cause")))
            .collect();
        format!("{}: {}{causes}\n", text(layer, "/verdict"), text(layer, "/summary"))
    });
    format!(
        "{} {}\n{}",
        text(&report, "/object/kind"),
        text(&report, "/object/name"),
        reported.collect::<String>()
    )
}

#[tokio::test]
async fn explain_finds_extension_resources_by_every_name_of_their_kind() {
    let server = ExtensionServer::start(([127, 0, 0, 1], 0).into(), ServerMode::Modifies).await;
    let configuration = configuration(
        &format!("{{ip: {{address: 127.0.0.1, port: {}}}}}", server.port()),
        "Route",
    )
    .replace(
        "  hooks",
        "  policyResources: [{group: example.com, version: v1, kind: Policy}]\n  hooks",
    );
    let target = |kind: &str, name: &str| {
        let target = format!("targetRef: {{group: gateway.networking.k8s.io, kind: {kind}, name: {name}}}");
        MARK.replace("Mark", "Policy").replace("a: 1", &target)
    };
    let documents = [
        GATEWAY,
        MARK,
        &MARK.replace("name: mark", "name: idle"),
        &target("HTTPRoute", "one").replace("name: mark", "name: route"),
        &target("Gateway", "edge").replace("name: mark, namespace: shop", "name: route, namespace: infra"),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &route_with_mark_filter("one"),
    ];
    let agent = Agent::start_with_config(&configuration, &documents).await;
    expect_header(&agent, "one.example.com", "mark/route").await;
    let route = "route httproute/shop/one/rule/0/match/0/one_example_com";
    let taken = format!("yes: extension server extension received it with {route}\n");
    for kind in ["mark", "Marks", "marks.example.com", "mark.v1.example.com"] {
        let wanted = format!("Mark mark\nyes: rule 0 of HTTPRoute shop/one\n{taken}");
        assert_eq!(explained(&agent, kind, "mark").await, wanted, "{kind}");
    }
    assert_eq!(
        explained(&agent, "policies", "route").await,
        format!("Policy route\nyes: infra/edge\n{taken}")
    );
    let idle = explained(&agent, "mark", "idle").await;
    assert!(idle.contains("[no served route refers to it"), "{idle}");
    let on_gateway = agent.explain("policy", "infra", "route").await.to_string();
    assert!(
        on_gateway.contains("it isn't sent to any extension server, so it has no effect"),
        "{on_gateway}"
    );
    let missing = explained(&agent, "mark", "marc").await;
    assert!(
        missing.starts_with("Mark marc\nno: there is no Mark shop/marc"),
        "{missing}"
    );
    let unknown = explain(&agent.api(), "pod", "shop", "a").await.unwrap_err().to_string();
    assert!(
        unknown.contains("unknown resource type `pod`") && unknown.contains("mark"),
        "{unknown}"
    );

    // If the server returns an error, the route fails closed, and the extension resource reports it.
    server.set_mode(ServerMode::ReturnsError);
    agent.write("things.yaml", &[&MARK.replace("a: 1", "a: 2")]);
    wait::until("the refusal", async || {
        let reported = explained(&agent, "mark", "mark").await;
        let failed = format!(
            "no: extension server extension failed at {route}: no licence (FailedPrecondition); the route returns 500"
        );
        if reported.contains(&failed) {
            Ok(())
        } else {
            Err(reported)
        }
    })
    .await;
}

#[tokio::test]
async fn failed_fail_open_extension_server_is_a_warning() {
    let server = ExtensionServer::start(([127, 0, 0, 1], 0).into(), ServerMode::ReturnsError).await;
    let at = format!(
        "{{ip: {{address: 127.0.0.1, port: {}}}}}\n  failOpen: true",
        server.port()
    );
    let documents = [
        GATEWAY,
        MARK,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &route_with_mark_filter("one"),
    ];
    let agent = Agent::start_with_config(&configuration(&at, "Route"), &documents).await;
    for (kind, name, layer) in [("HTTPRoute", "one", 2), ("mark", "mark", 1)] {
        wait::until("a warning", async || {
            let report = agent.explain(kind, "shop", name).await;
            let layer = &report["layers"][layer];
            let finding = &layer["findings"][0];
            let cause = finding["cause"].as_str().unwrap_or_default();
            let is_warning = layer["verdict"] == "yes" && finding["severity"] == "warning";
            let is_reported = cause.contains("no licence")
                && cause.ends_with("the configuration is served without the server's changes");
            if is_warning && is_reported {
                Ok(())
            } else {
                Err(layer.clone())
            }
        })
        .await;
    }
}

#[test]
fn offline_commands_report_that_extension_hooks_were_not_applied() {
    let configuration = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\n".to_owned()
        + &configuration("{unix: {path: /nonexistent}}", "Route");
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let manifests = file(&[&configuration, GATEWAY, MARK, &cart, &route_with_mark_filter("one")]);
    let run = |arguments: &[&str]| run_plugin(arguments, manifests.as_bytes());
    let (exit, out, err) = run(&["translate", "-f", "-", "--to", "xds"]);
    assert_eq!(exit, Exit::Success, "{err}");
    assert!(out.contains("one.example.com"), "{out}");
    let lacking =
        "route httproute/shop/one/rule/0/match/0/one_example_com is shown without the changes of extension server";
    assert!(err.contains(lacking) && !err.contains("Mark"), "{err}");

    let (exit, out, err) = run(&["explain", "marks/mark", "-n", "shop", "-f", "-"]);
    assert!(
        exit == Exit::Success && out.contains("rule 0 of HTTPRoute shop/one"),
        "{out}{err}"
    );
    assert!(
        out.contains("IR           unknown, because only files were read"),
        "{out}"
    );
    let (exit, out, _) = run(&["status", "marks.example.com", "-f", "-"]);
    assert!(
        exit == Exit::Success && out.contains("Mark") && !out.contains("HTTPRoute  "),
        "{out}"
    );
    let (exit, _, err) = run(&["explain", "pod/mark", "-f", "-"]);
    assert!(
        exit == Exit::Usage && err.contains("unknown resource type `pod`"),
        "{err}"
    );
    let (exit, _, err) = run(&["explain", "marks", "-f", "-"]);
    assert!(
        exit == Exit::Usage && err.contains("missing name for marks: use marks/NAME"),
        "{err}"
    );
}

#[tokio::test]
async fn extension_server_is_called_over_a_unix_socket() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("extension.sock");
    let _server = ExtensionServer::on_socket(&socket);
    let at = format!("{{unix: {{path: '{}'}}}}", socket.display());
    let documents = [
        GATEWAY,
        MARK,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &route_with_mark_filter("one"),
    ];
    let agent = Agent::start_with_config(&configuration(&at, "Route"), &documents).await;
    expect_header(&agent, "one.example.com", "mark/").await;
}

#[tokio::test]
async fn mtls_extension_server_is_called_once_its_ca_secret_exists() {
    let test_ca = TestCa::new();
    let server = ExtensionServer::encrypted(&test_ca.certificate("localhost"), &test_ca).await;
    let at = format!(
        "{{fqdn: {{hostname: localhost, port: {}}}, tls: {{certificateRef: {{name: ca}}, clientCertificateRef: {{name: own}}}}}}",
        server.port()
    );
    let namespace = "envoy-gateway-system";
    let own = test_ca.certificate("agent");
    let ca = secret(
        namespace,
        "ca",
        &CertAndKey {
            certificate: test_ca.ca_pem(),
            ..own.clone()
        },
    );
    let own = secret(namespace, "own", &own);
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let documents = [GATEWAY, MARK, &cart, &route_with_mark_filter("one"), &own];
    let agent = Agent::start_with_config(&configuration(&at, "Route"), &documents).await;
    let refused = "parents: [{conditions: [{type: Accepted, status: 'False'}, {type: ResolvedRefs, status: 'True'}]}]";
    agent.expect_status("HTTPRoute", "shop/one", refused).await;
    agent.write("ca.yaml", &[&ca]);
    expect_header(&agent, "one.example.com", "mark/").await;
}
