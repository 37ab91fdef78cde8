//! Helm charts, local and remote.

use gateway_plugin_input::exit::Exit;

use super::argo::{application, infra};
use super::{ROUTE, Repository, SERVICE, joined, without_namespace};

/// A release of the remote chart `app`, version 1.0.0.
pub(super) fn release(name: &str, namespace: &str, values: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}, namespace: {namespace}}}\n\
         spec:\n  chart: {{spec: {{chart: app, version: 1.0.0, sourceRef: {{kind: HelmRepository, name: charts}}}}}}\n  \
         values: {values}\n"
    )
}

/// Writes the chart `app`, whose Route has the port in the value `port`.
pub(super) fn write_chart(repository: &Repository, directory: &str) {
    let template = without_namespace(&joined(&[
        &ROUTE.replace("port: 80", "port: {{ .Values.port }}"),
        SERVICE,
    ]));
    repository.write(
        &format!("{directory}/Chart.yaml"),
        "apiVersion: v2\nname: app\nversion: 1.0.0\n",
    );
    repository.write(&format!("{directory}/values.yaml"), "port: 80\n");
    repository.write(&format!("{directory}/templates/all.yaml"), &template);
}

#[test]
fn local_chart_is_rendered_with_the_values_of_its_application() {
    let apps = |port| {
        let source = format!("path: charts/app, helm: {{valuesObject: {{port: {port}}}}}");
        joined(&[&infra(), &application("shop", &source, "namespace: shop")])
    };
    let repository = Repository::with_gateway(&[("argo/apps.yaml", &apps(80))]);
    write_chart(&repository, "charts/app");
    repository.analyze().is_clean(&[]);
    repository.write("argo/apps.yaml", &apps(8181));
    repository
        .analyze()
        .is(Exit::Problem, &["EGX-2201: HTTPRoute shop/shop", "8181"]);
}

/// A Gateway, and the chart `app` that an Application with these `helm` settings deploys.
fn with_local_chart(helm: &str) -> Repository {
    let shop = application("shop", &format!("path: charts/app, helm: {helm}"), "namespace: shop");
    let repository = Repository::with_gateway(&[("argo/apps.yaml", &joined(&[&infra(), &shop]))]);
    write_chart(&repository, "charts/app");
    repository
}

#[test]
fn template_that_helmignore_matches_is_not_rendered() {
    let repository = with_local_chart("{}");
    let old = super::wrong_port()
        .replace("name: shop,", "name: old,")
        .replace("shop.example", "old.example");
    repository.write("charts/app/templates/old/route.yaml", &old);
    repository.analyze().is(Exit::Problem, &["HTTPRoute shop/old"]);
    for pattern in ["templates/old/", "route.yaml", "/templates/old/*.yaml"] {
        repository.write("charts/app/.helmignore", pattern);
        repository.analyze().is_clean(&[]);
    }
}

#[test]
fn template_that_links_outside_the_tree_is_listed_as_not_checked() {
    let outside = Repository::with(&[("route.yaml", &super::wrong_port())]);
    let repository = with_local_chart("{}");
    let link = repository.path("charts/app/templates/route.yaml");
    std::os::unix::fs::symlink(outside.path("route.yaml"), link).unwrap();
    repository
        .analyze()
        .is_clean(&["not checked: charts/app/templates/route.yaml: it is outside the tree"]);
}

#[test]
fn missing_values_file_is_reported_unless_it_is_optional() {
    with_local_chart("{valueFiles: [production.yaml]}").analyze().is(
        Exit::Problem,
        &[
            "error EGX-9105",
            "not checked: the values file production.yaml of release shop: it doesn't exist",
        ],
    );
    with_local_chart("{valueFiles: [production.yaml], ignoreMissingValueFiles: true}")
        .analyze()
        .is_clean(&[])
        .lacks("not checked");
}

#[test]
fn route_with_a_repeated_key_from_a_chart_is_listed_as_not_checked() {
    let repository = with_local_chart("{}");
    let route = ROUTE.replace("name: shop,", "name: second, labels: {team: a, team: b},");
    repository.write("charts/app/templates/second.yaml", &route);
    repository
        .analyze()
        .is_clean(&["not checked: an object from app/templates/second.yaml of release shop"]);
}

#[test]
fn route_of_a_remote_chart_is_approximate_until_a_copy_is_named() {
    let values = "{port: 8181, route: {parentRefs: [{name: edge, namespace: infra}]}}";
    let repository = Repository::with_gateway(&[("shop.yaml", &release("shop", "shop", values))]);
    let parts = ["HTTPRoute shop/shop-app: approximate", "--download"];
    repository.analyze().is(Exit::Success, &parts);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Undetermined, &["a Route that wasn't checked"]);
    let copies = Repository::with(&[]);
    write_chart(&copies, "app");
    let command = format!("analyze TREE --chart-dir {}", copies.0.path().display());
    repository
        .run(&command)
        .is(Exit::Problem, &["EGX-2201", "8181"])
        .lacks("not checked");
}

#[test]
fn unpacked_copy_of_another_version_gives_a_partial_result() {
    let repository = Repository::with_gateway(&[("shop.yaml", &release("shop", "shop", "{port: 8181}"))]);
    let copies = Repository::with(&[]);
    write_chart(&copies, "app");
    copies.write("app/Chart.yaml", "apiVersion: v2\nname: app\nversion: 2.0.0\n");
    let command = format!("analyze TREE --chart-dir {}", copies.0.path().display());
    repository.run(&command).is(
        Exit::Success,
        &["warning EGX-2201", "has version 2.0.0 of the chart, and not 1.0.0"],
    );
}

#[test]
fn parent_in_the_values_of_a_remote_chart_must_exist() {
    let values = "{route: {parentRefs: [{name: egde, namespace: infra}]}}";
    let repository = Repository::with_gateway(&[("shop.yaml", &release("shop", "shop", values))]);
    repository
        .analyze()
        .is(Exit::Problem, &["there is no Gateway infra/egde", "shop.yaml:6"]);
}

#[test]
fn service_of_a_remote_chart_is_assumed_if_its_name_fits_the_release() {
    let repository = Repository::with_gateway(&[("shop.yaml", &joined(&[ROUTE, &release("cart", "shop", "{}")]))]);
    repository.analyze().is_clean(&["assumed: Service shop/cart"]);
    repository.write("shop.yaml", &joined(&[ROUTE, &release("search", "shop", "{}")]));
    repository.analyze().is(Exit::Success, &["EGX-2223", "release search"]);
    let till = SERVICE.replace("name: cart", "name: till");
    repository.write("shop.yaml", &joined(&[ROUTE, &till, &release("cart", "other", "{}")]));
    repository.analyze().is(Exit::Problem, &["EGX-2201"]);
}

#[test]
fn remote_chart_does_not_hide_a_wrong_port_of_a_service_in_the_files() {
    let all = joined(&[&super::wrong_port(), SERVICE, &release("cart", "shop", "{}")]);
    Repository::with_gateway(&[("shop.yaml", &all)])
        .analyze()
        .is(Exit::Problem, &["EGX-2201"]);
}

#[test]
fn chart_in_another_git_repository_may_create_a_service() {
    let remote =
        application("cart", "path: charts/cart, helm: {}", "namespace: shop").replace("deploy.git", "cart.git");
    let apps = joined(&[
        &infra(),
        &remote,
        &application("route", "path: shop", "namespace: shop"),
    ]);
    let repository = Repository::with_gateway(&[("argo/apps.yaml", &apps), ("shop/route.yaml", ROUTE)]);
    repository
        .analyze()
        .is_clean(&["assumed: Service shop/cart: created by a chart"]);
}

#[test]
fn values_file_with_parent_refs_that_no_release_uses_is_listed_as_not_checked() {
    let repository = Repository::with_gateway(&[("shop/values.yaml", "route:\n  parentRefs: [{name: edge}]\n")]);
    repository
        .analyze()
        .is(Exit::Undetermined, &["not checked: shop/values.yaml"]);
}

#[test]
fn remote_chart_does_not_hide_a_mistyped_policy_target() {
    let policy = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {name: a, namespace: shop}\n\
        spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop-apis}], cors: {}}\n";
    let route = ROUTE.replace("name: shop,", "name: shop-api,");
    let all = joined(&[&route, SERVICE, policy, &release("shop", "shop", "{}")]);
    Repository::with_gateway(&[("shop.yaml", &all)])
        .analyze()
        .is(Exit::Success, &["EGX-1108"]);
}

#[test]
fn values_of_the_envoy_gateway_release_are_the_configuration() {
    let route = ROUTE
        .replace(
            "- name: cart",
            "- {group: gateway.envoyproxy.io, kind: Backend, name: cart}",
        )
        .replace("          port: 80\n", "");
    let backend = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {name: cart, namespace: shop}\n\
        spec: {endpoints: [{ip: {address: 192.0.2.10, port: 80}}]}\n";
    let analyze = |is_enabled| {
        let values = format!("{{config: {{envoyGateway: {{extensionApis: {{enableBackend: {is_enabled}}}}}}}}}");
        let release = release("envoy-gateway", "infra", &values).replace("chart: app", "chart: gateway-helm");
        Repository::with_gateway(&[("shop.yaml", &joined(&[&route, backend, &release]))]).analyze()
    };
    analyze(true).is_clean(&["assumed: the EnvoyGateway configuration"]);
    analyze(false).is(Exit::Problem, &["EGX-2202"]);
}

#[test]
fn route_that_is_off_by_default_and_requires_a_parent_is_checked_with_an_assumed_one() {
    let template = "{{- if .Values.route.enabled }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop}
spec:
  parentRefs: [{{ first .Values.route.parentRefs | required \"a parent\" | toJson }}]
  rules: [{backendRefs: [{name: cart, port: 81}]}]
{{- end }}
";
    Repository::with(&[
        ("app/Chart.yaml", "apiVersion: v2\nname: app\nversion: 1.0.0\n"),
        ("app/values.yaml", "route: {enabled: false, parentRefs: []}\n"),
        ("app/templates/route.yaml", template),
        ("app/templates/service.yaml", &without_namespace(SERVICE)),
    ])
    .analyze()
    .is(
        Exit::Success,
        &["1 of 1 Route checked", "EGX-2201", "route.parentRefs[0].name=gateway"],
    );
}
