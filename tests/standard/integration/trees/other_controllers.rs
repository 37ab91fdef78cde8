//! The Gateways and Routes of other controllers, which are checked by the rules of Gateway API alone.

use gateway_plugin_input::exit::Exit;

use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, wrong_port};

const ISTIO: &str = "istio.io/gateway-controller";

fn istio_class() -> String {
    CLASS
        .replace("name: eg", "name: istio")
        .replace("gateway.envoyproxy.io/gatewayclass-controller", ISTIO)
}

fn gateway_of(class: &str) -> String {
    GATEWAY.replace("Name: eg", &format!("Name: {class}"))
}

/// A repository with Istio's class and Gateway, the Service, and `routes`.
fn with_istio(routes: &str) -> Repository {
    let infra = joined(&[&istio_class(), &gateway_of("istio"), SERVICE]);
    Repository::with(&[("infra.yaml", &infra), ("routes.yaml", routes)])
}

#[test]
fn mistakes_at_another_controller_are_warnings_unless_its_class_is_named() {
    let elsewhere = ROUTE
        .replace("{name: shop, namespace: shop}", "{name: login, namespace: infra}")
        .replace("shop.example", "login.example")
        .replace("port: 80", "port: 80\n          namespace: shop");
    let no_section = ROUTE
        .replace("{name: shop,", "{name: blog,")
        .replace("- name: edge", "- name: edge\n      sectionName: tls");
    let repository = with_istio(&joined(&[&wrong_port(), &no_section, &elsewhere]));
    let codes = ["EGX-2201", "EGX-1201", "EGX-1301"];
    for command in ["analyze TREE", "status -f TREE", "explain httproutes -A -f TREE"] {
        repository
            .run(command)
            .is(Exit::Success, &codes)
            .is(Exit::Success, &["--gateway-class istio"])
            .lacks("controllerName");
        repository
            .run(&format!("{command} --gateway-class istio"))
            .is(Exit::Problem, &codes);
    }
}

#[test]
fn healthy_route_of_another_controller_is_checked_and_shows_nothing_of_envoy() {
    let repository = with_istio(ROUTE);
    let note = format!("not checked: the policies and filters of {ISTIO}");
    let analysis = repository.analyze();
    analysis.is_clean(&[]);
    assert_eq!(analysis.1.matches(&note).count(), 1, "{}", analysis.1);

    repository
        .run("status -f TREE")
        .is(Exit::Success, &["3 objects: 3 valid"]);
    repository
        .run("graph -f TREE")
        .is(Exit::Success, &["HTTP 80", "shop/cart:80"]);
    for object in ["httproute/shop", "gateway/edge", "gatewayclass/istio", "service/cart"] {
        repository
            .run(&format!("explain {object} -f TREE -o wide"))
            .is(Exit::Success, &[&format!("managed by {ISTIO}")])
            .lacks("Envoy")
            .lacks("fleet");
    }
    repository
        .run("analyze TREE --gateway-class isito")
        .is(Exit::Success, &["--gateway-class isito: no Gateway has this class"]);
}

#[test]
fn what_gateway_api_leaves_to_the_implementation_is_no_finding_and_hides_none() {
    let gateway = gateway_of("gke-l7-global-external-managed")
        + "    - {name: https, protocol: HTTPS, port: 443, allowedRoutes: {namespaces: {from: All}},
       tls: {mode: Terminate, options: {networking.gke.io/pre-shared-certs: shop}}}
    - {name: certmap, protocol: HTTPS, port: 8443, allowedRoutes: {namespaces: {from: All}}}
    - {name: mesh, protocol: HBONE, port: 15008}
  addresses: [{type: NamedAddress, value: public}]
  infrastructure: {parametersRef: {group: '', kind: ConfigMap, name: options}}
";
    let route = ROUTE.replace(
        "  hostnames:",
        "    - {group: '', kind: Service, name: cart}\n  hostnames:",
    )
        + "      filters: [{type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: login}}]
    - matches: [{path: {value: /model}}]
      backendRefs: [{group: inference.networking.k8s.io, kind: InferencePool, name: llama}]
    - matches: [{path: {value: /partner}}]
      filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Host, value: partner.example.net}]}}]
      backendRefs: [{name: partner, port: 443}]
    - matches: [{path: {type: RegularExpression, value: '/(?!admin).*'}}]
      backendRefs: [{name: cart, port: 80}]
";
    let partner = "apiVersion: v1
kind: Service
metadata: {name: partner, namespace: shop}
spec: {type: ExternalName, externalName: partner.example.net}
";
    let repository = Repository::with(&[
        ("infra.yaml", &joined(&[&gateway, SERVICE, partner])),
        ("route.yaml", &route),
    ]);
    let flag = "--gateway-class gke-l7-global-external-managed";
    repository.run(&format!("analyze TREE {flag}")).is_clean(&[]);
    repository
        .run(&format!("trace https://shop.example.com/model -f TREE {flag}"))
        .is(Exit::Undetermined, &["the response of InferencePool shop/llama"]);
    repository
        .run(&format!("trace https://shop.example.com/ -f TREE {flag}"))
        .is(
            Exit::Undetermined,
            &["the rule has a filter that only the controller of class gke-l7"],
        );

    repository
        .run("trace https://shop.example.com/partner -f TREE")
        .is(Exit::Undetermined, &["the response of Service shop/partner:443"]);

    repository.write("route.yaml", &route.replacen("port: 80", "port: 81", 1));
    repository
        .run(&format!("analyze TREE {flag}"))
        .is(Exit::Problem, &["1 finding:", "EGX-2201"]);
}

#[test]
fn filter_of_a_custom_kind_is_no_finding_if_the_files_lack_the_gateway() {
    let filter =
        "      filters: [{type: ExtensionRef, extensionRef: {group: traefik.io, kind: Middleware, name: login}}]\n";
    let repository = Repository::with(&[("all.yaml", &joined(&[&format!("{ROUTE}{filter}"), SERVICE]))]);
    repository.analyze().is(Exit::Success, &["no findings"]);
}

#[test]
fn missing_certificate_is_reported_for_a_class_that_is_only_known_by_its_name() {
    let gateway = gateway_of("cilium")
        + "    - {name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: shop-tls}]}}\n";
    let repository = Repository::with(&[("all.yaml", &joined(&[&gateway, ROUTE, SERVICE]))]);
    for path in ["TREE", "TREE/all.yaml"] {
        repository
            .run(&format!("analyze {path}"))
            .is(Exit::Success, &["EGX-2101", "the controller of class cilium"])
            .lacks("EGX-1105");
    }
}

#[test]
fn trace_at_another_controller_predicts_the_backend_and_is_confirmed_only_for_a_named_class() {
    let trace = "trace http://shop.example.com/ -f TREE";
    let named = format!("{trace} --gateway-class istio");
    let controller = format!("controller {ISTIO}");
    for (route, answer, exit) in [
        (ROUTE.to_owned(), "the response of Service shop/cart:80", Exit::Success),
        (wrong_port(), "EGX-2201", Exit::Problem),
    ] {
        let repository = with_istio(&route);
        repository
            .run(trace)
            .is(
                Exit::Undetermined,
                &[&controller, "HTTPRoute shop/shop, rule 0", answer, "not confirmed"],
            )
            .lacks("Envoy");
        repository.run(&named).is(exit, &[answer]);
        repository
            .run(&format!("{named} -o json"))
            .lacks("httproute/shop/shop/rule");
    }
}

#[test]
fn diff_shows_a_broken_request_of_another_controller_and_fails_only_for_a_named_class() {
    let before = with_istio(ROUTE);
    let after = with_istio(&wrong_port());
    let diff = format!("diff TREE --against {}", before.path("").display());
    after
        .run(&diff)
        .is(
            Exit::Success,
            &["EGX-2201", "http://shop.example.com/", "500 from the Gateway"],
        )
        .lacks("Envoy");
    after
        .run(&format!("{diff} --gateway-class istio"))
        .is(Exit::Problem, &["EGX-2201"]);
}

#[test]
fn route_on_our_gateway_and_on_another_is_judged_by_each() {
    let theirs = gateway_of("istio").replace("name: edge", "name: mesh");
    let second_parent = "    - {name: mesh, namespace: infra, sectionName: tls}\n  hostnames:";
    let route = ROUTE.replace("  hostnames:", second_parent);
    let repository = Repository::with_gateway(&[("all.yaml", &joined(&[&istio_class(), &theirs, &route, SERVICE]))]);
    repository.analyze().is(Exit::Success, &["1 finding:", "EGX-1201"]);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Success, &["Gateway infra/edge"]);

    let external = SERVICE.replace(
        "selector: {app: cart}",
        "type: ExternalName, externalName: cart.example.net",
    );
    repository.write("all.yaml", &joined(&[&istio_class(), &theirs, &route, &external]));
    repository.analyze().is(Exit::Problem, &["EGX-2202", "EGX-1201"]);
}
