//! Approximate Routes from the values of remote charts.

use gateway_plugin_input::exit::Exit;

use super::argo::{application, infra};
use super::charts::release;
use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined};

const PARENTS: &str = "parentRefs: [{name: edge, namespace: infra}]";

/// Its second Route's parent is in line 21, and that Route's port in line 26.
const WIKI: &str = "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: wiki, namespace: docs}
spec:
  chart:
    spec: {chart: app-template, version: 4.2.0, sourceRef: {kind: HelmRepository, name: charts}}
  values:
    service:
      web:
        ports: {http: {port: &port 3000}}
    route:
      web:
        hostnames: ['{{ .Release.Name }}.example.com']
        parentRefs:
          - name: edge
            namespace: infra
      admin:
        hostnames: [admin.example.com]
        parentRefs:
          - namespace: infra
            name: edge # admin
        rules:
          - matches: [{path: {value: /admin}}]
            backendRefs:
              - identifier: web
                port: *port
";

fn with_values(values: &str) -> Repository {
    Repository::with_gateway(&[("shop.yaml", &release("shop", "shop", values))])
}

fn with_wiki(wiki: &str) -> Repository {
    Repository::with_gateway(&[("wiki.yaml", wiki)])
}

fn policy(namespace: &str, target: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {{name: a, namespace: {namespace}}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {target}}}], cors: {{}}}}\n"
    )
}

#[test]
fn each_shape_of_values_gives_a_route_whose_parent_must_exist() {
    let spec = format!("{{{PARENTS}, hostnames: [shop.example.com]}}");
    let manifest = "apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute";
    for values in [
        format!("{{route: {{main: {spec}}}}}"),
        format!("{{server: {{httproute: {spec}}}}}"),
        format!("{{gatewayAPI: {{enabled: true, httpRoutes: [{spec}]}}}}"),
        format!("{{expose: {{type: route, route: {{{PARENTS}, hosts: [shop.example.com]}}}}}}"),
        format!("{{route: {{dashboard: {{{PARENTS}, host: {{name: shop.example.com, path: /}}}}}}}}"),
        format!("{{gateway: {{{PARENTS}, routes: {{web: {{hostnames: [shop.example.com]}}}}}}}}"),
        "{httpRoute: {gatewayName: edge, gatewayNamespace: infra, hostname: shop.example.com}}".to_owned(),
        format!("{{extraObjects: [{{{manifest}, metadata: {{name: extra}}, spec: {spec}}}]}}"),
        format!("{{rawResources: {{web: {{{manifest}, spec: {{spec: {spec}}}}}}}}}"),
        format!(
            "{{extraDeploy: [\"{}\\nmetadata:\\n  name: {{{{ .Release.Name }}}}\\nspec: {spec}\"]}}",
            manifest.replace(", ", "\\n")
        ),
    ] {
        let repository = with_values(&values);
        repository.analyze().is_clean(&["approximate"]).lacks("not checked:");
        repository
            .run("trace http://shop.example.com/cart -f TREE")
            .is(Exit::Undetermined, &["HTTPRoute shop/", "is approximate"]);
        with_values(&values.replace("edge", "egde"))
            .analyze()
            .is(Exit::Problem, &["EGX-1103", "shop.yaml:6"]);
    }
}

#[test]
fn values_that_are_disabled_or_describe_no_route_give_none() {
    let wrong = "parentRefs: [{name: egde}], hostnames: [a.example.com]";
    for values in [
        format!("{{route: {{main: {{enabled: false, {wrong}}}}}}}"),
        format!("{{route: {{enabled: no, {wrong}}}}}"),
        format!("{{ui: {{enabled: false, httpRoute: {{enabled: true, {wrong}}}}}}}"),
        format!("{{expose: {{type: ingress, route: {{{wrong}}}}}}}"),
        format!("{{solvers: [{{http01: {{gatewayHTTPRoute: {{{wrong}}}}}}}]}}"),
        "{route: {enabled: true, host: openshift.example.com}}".to_owned(),
    ] {
        let repository = with_values(&values);
        repository.write("route.yaml", &joined(&[ROUTE, SERVICE]));
        repository.analyze().is_clean(&[]).lacks("approximate");
    }
}

#[test]
fn route_whose_gateway_the_values_do_not_show_is_listed() {
    for values in [
        "{httpRoute: {enabled: true, hostnames: [a.example.com]}}",
        "{httpRoute: {enabled: true}}",
        "{httpRoute: {parentRefs: [{name: '{{ include \"gateway\" . }}'}]}}",
    ] {
        let repository = with_values(values);
        repository.write("route.yaml", &joined(&[ROUTE, SERVICE]));
        repository
            .analyze()
            .is_clean(&["not checked: `httpRoute` in the values of release shop (shop.yaml:6)"]);
    }
}

#[test]
fn attachment_mistake_is_an_error_at_the_line_of_its_value() {
    with_wiki(WIKI)
        .analyze()
        .is(Exit::Success, &["no findings", "2 Routes"]);
    with_wiki(&WIKI.replace("edge # admin", "egde"))
        .analyze()
        .is(Exit::Problem, &["EGX-1103: HTTPRoute docs/wiki-admin (wiki.yaml:21)"]);
    with_wiki(&WIKI.replace("# admin", "\n            sectionName: https"))
        .analyze()
        .is(Exit::Problem, &["EGX-1201: HTTPRoute docs/wiki-admin (wiki.yaml:22)"]);

    for (from, to, expected) in [
        ("from: All", "from: Same", "EGX-1204"),
        (
            "port: 80",
            "port: 80, hostname: wiki.example.com",
            "EGX-1203: HTTPRoute docs/wiki-admin",
        ),
    ] {
        let repository = with_wiki(WIKI);
        repository.write("infra/gateway.yaml", &joined(&[CLASS, &GATEWAY.replace(from, to)]));
        repository.analyze().is(Exit::Problem, &[expected]);
    }
}

#[test]
fn finding_points_into_the_values_file_of_an_application() {
    let chart = "{repoURL: 'https://charts.example.invalid', chart: shop, helm: {valueFiles: [$own/shop/values.yaml]}}";
    let shop = application("shop", "ref: own", "namespace: shop")
        .replace("source: {", &format!("sources:\n  - {chart}\n  - {{"));
    let apps = joined(&[&infra(), &shop]);
    let values = "replicas: 2\nhttpRoute:\n  parentRefs:\n  - name: edge\n    namespace: infra\n  - name: egde\n";
    Repository::with_gateway(&[("argo/apps.yaml", &apps), ("shop/values.yaml", values)])
        .analyze()
        .is(Exit::Problem, &["EGX-1103: HTTPRoute shop/shop (shop/values.yaml:6)"]);
}

#[test]
fn hostname_that_the_values_do_not_show_fits_the_listener() {
    let gateway = GATEWAY.replace("port: 80", "port: 80, hostname: '*.example.com'");
    for hostnames in ["[]", "['{{ include \"host\" . }}']"] {
        let repository = with_values(&format!("{{route: {{{PARENTS}, hostnames: {hostnames}}}}}"));
        repository.write("infra/gateway.yaml", &joined(&[CLASS, &gateway]));
        repository.analyze().is_clean(&[]);
    }
}

#[test]
fn backend_that_contradicts_the_services_in_the_values_is_a_warning() {
    with_wiki(&WIKI.replace("port: *port", "port: 8080"))
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "wiki.yaml:26", "use port 3000"]);
    with_wiki(&WIKI.replace("identifier: web", "name: wiki-web"))
        .analyze()
        .is(Exit::Success, &["have no Service docs/wiki-web", "use Service wiki"]);

    let plain = ROUTE
        .replace("namespace: shop", "namespace: docs")
        .replace("cart", "wiki");
    with_wiki(&joined(&[WIKI, &plain]))
        .analyze()
        .is(Exit::Success, &["warning EGX-2201: HTTPRoute docs/shop", "no port 80"]);
}

#[test]
fn wrong_port_of_a_service_in_the_files_is_a_warning_in_values() {
    let repository = with_values(&format!(
        "{{route: {{{PARENTS}, rules: [{{backendRefs: [{{name: cart, port: 81}}]}}]}}}}"
    ));
    repository.write("service.yaml", SERVICE);
    repository.analyze().is(Exit::Success, &["warning EGX-2201"]);
}

#[test]
fn policy_attaches_by_a_likely_name_and_a_near_miss_is_a_warning() {
    let analyze = |target| with_wiki(&joined(&[WIKI, &policy("docs", target)])).analyze();
    analyze("wiki-admin").is(Exit::Success, &["no findings"]);
    analyze("wiki").is(Exit::Success, &["warning EGX-1108"]);

    let repository = with_values(&format!("{{route: {{main: {{{PARENTS}}}}}}}"));
    for target in ["shop", "shop-app", "shop-app-main"] {
        repository.write("policy.yaml", &policy("shop", target));
        repository
            .analyze()
            .is_clean(&[&format!("HTTPRoute shop/{target}: approximate")]);
    }
    repository.write("policy.yaml", &policy("shop", "shop-app-mian"));
    repository.analyze().is(Exit::Success, &["warning EGX-1108"]);
}

#[test]
fn same_hostname_is_a_warning_unless_the_paths_may_differ() {
    let route = format!("{PARENTS}, hostnames: [shop.example.com]");
    let beside_plain_route = |values: String| {
        let repository = with_values(&values);
        repository.write("route.yaml", &joined(&[ROUTE, SERVICE]));
        repository.analyze()
    };
    beside_plain_route(format!("{{route: {{{route}}}}}")).is(Exit::Success, &["warning EGX-2210"]);
    beside_plain_route(format!("{{route: {{{route}, path: /api}}}}")).is(Exit::Success, &["no findings"]);
    beside_plain_route(format!("{{route: {{{route}, matches: [own-form]}}}}")).is(Exit::Success, &["no findings"]);
    with_values(&format!("{{api: {{route: {{{route}}}}}, web: {{route: {{{route}}}}}}}"))
        .analyze()
        .is(Exit::Success, &["no findings", "2 Routes"]);
}

#[test]
fn invalid_hostname_in_values_is_a_warning() {
    let repository = with_values(&format!(
        "{{route: {{{PARENTS}, hostnames: ['https://a.example.com']}}}}"
    ));
    repository.write("route.yaml", &joined(&[ROUTE, SERVICE]));
    repository.analyze().is(
        Exit::Success,
        &["EGX-9103", "spec.hostnames[0]", "not checked: `route`"],
    );
}

#[test]
fn gateway_that_a_chart_makes_from_its_values_is_expected() {
    let route = ROUTE.replace("- name: edge", "- name: proxy-gateway");
    let analyze = |values| {
        let all = joined(&[&route, SERVICE, &release("proxy", "infra", values)]);
        Repository::with_gateway(&[("all.yaml", &all)]).analyze()
    };
    analyze("{providers: {kubernetesGateway: {enabled: true}}}").lacks("EGX-1103");
    analyze("{gateway: {listeners: {web: {port: 80}}}}").lacks("EGX-1103");
    analyze("{gateway: {enabled: false, listeners: {web: {port: 80}}}}").is(Exit::Success, &["warning EGX-1103"]);
}

#[test]
fn missing_parent_is_an_error_although_its_namespace_has_a_remote_chart() {
    with_values("{route: {parentRefs: [{name: internal}], hostnames: [shop.example.com]}}")
        .analyze()
        .is(Exit::Problem, &["there is no Gateway shop/internal"]);
}

#[test]
fn diff_names_an_unknown_setting_of_a_route_without_its_value() {
    let with_password = |password| with_values(&format!("{{route: {{{PARENTS}, auth: {{password: {password}}}}}}}"));
    let before = with_password("first-secret");
    with_password("second-secret")
        .run(&format!("diff TREE --against {}", before.0.path().display()))
        .is(Exit::Success, &["values.route.auth"])
        .lacks("-secret");
}

#[test]
fn status_explain_and_graph_show_the_route_as_approximate() {
    let repository = with_wiki(WIKI);
    for command in ["status -A", "explain httproute/wiki-web -n docs", "graph -A"] {
        repository
            .run(&format!("{command} -f TREE"))
            .is(Exit::Success, &["docs/wiki-web is approximate"]);
    }
}

#[test]
fn diff_lists_the_changed_values_of_a_release_and_the_change_of_its_route() {
    let before = with_wiki(WIKI);
    let diff = |wiki: &str| with_wiki(wiki).run(&format!("diff TREE --against {}", before.0.path().display()));
    diff(&WIKI.replace("admin.example", "staff.example"))
        .is(
            Exit::Problem,
            &[
                "HelmRelease docs/wiki",
                "values.route.admin.hostnames[0]",
                "HTTPRoute docs/wiki-admin",
            ],
        )
        .lacks("nothing would change");
    diff(&WIKI.replace("edge # admin", "egde")).is(Exit::Problem, &["EGX-1103"]);
    diff(&format!("{WIKI}    replicas: 2\n")).is(Exit::Success, &["nothing would change"]);
}

/// The local chart `app-template` with these default `values`. Helm fails on it, and lacks a values file of its release.
fn with_failing_chart(values: &str) -> Repository {
    let shop = application(
        "shop",
        "path: app-template, helm: {valueFiles: [secret.yaml]}",
        "namespace: shop",
    );
    Repository::with_gateway(&[
        ("argo/apps.yaml", &joined(&[&infra(), &shop])),
        (
            "app-template/Chart.yaml",
            "apiVersion: v2\nname: app-template\nversion: 4.2.0\n",
        ),
        (".gitignore", "secret.yaml\n"),
        ("app-template/values.yaml", values),
        ("app-template/templates/all.yaml", "{{ fail \"no password\" }}\n"),
    ])
}

#[test]
fn backend_that_contradicts_only_a_part_of_the_values_is_uncertain() {
    let repository = with_failing_chart("service: {web: {ports: {http: {port: 3000}}}}\n");
    repository.write("infra/route.yaml", &ROUTE.replace("cart", "shop"));
    repository.analyze().is(
        Exit::Success,
        &["no port 80 (uncertain, because the values file secret.yaml wasn't read"],
    );
}

#[test]
fn default_values_with_a_repeated_key_give_an_approximate_route() {
    with_failing_chart(&format!("a: 1\na: 2\nroute: {{web: {{{PARENTS}}}}}\n"))
        .analyze()
        .is(Exit::Success, &["HTTPRoute shop/shop: approximate"]);
}
