//! What Helm gets, and what its failures mean.

use std::os::unix::fs::symlink;

use gateway_plugin_input::exit::Exit;

use crate::trees::argo::{application, infra};
use crate::trees::charts::write_chart;
use crate::trees::{ROUTE, Repository, SERVICE, joined, wrong_port};

const METADATA: &str = "apiVersion: v2\nname: app\nversion: 1.0.0\n";
const REQUIRES_PASSWORD: &str = "# {{ required \"set a password\" .Values.password }}\n";

/// A Gateway, and the chart `app` that an Application with these `helm` settings deploys.
fn deployed(helm: &str) -> Repository {
    let shop = application("shop", &format!("path: app, helm: {helm}"), "namespace: shop");
    let repository = Repository::with_gateway(&[("argo/apps.yaml", &joined(&[&infra(), &shop]))]);
    write_chart(&repository, "app");
    repository
}

/// A Gateway, and a chart that nothing deploys.
fn undeployed(values: &str, route: &str) -> Repository {
    Repository::with_gateway(&[
        ("app/Chart.yaml", METADATA),
        ("app/values.yaml", values),
        ("app/templates/route.yaml", route),
        ("app/templates/service.yaml", SERVICE),
    ])
}

fn only_if(condition: &str, text: &str) -> String {
    format!("{{{{- if {condition} }}}}\n{text}{{{{- end }}}}\n")
}

#[test]
fn chart_sees_every_version_and_kind_of_the_gateway_apis() {
    let capabilities = [
        "gateway.networking.k8s.io/v1beta1",
        "gateway.networking.k8s.io/v1/BackendTLSPolicy",
        "gateway.envoyproxy.io/v1alpha1/SecurityPolicy",
    ];
    let conditions = capabilities.map(|name| format!("(.Capabilities.APIVersions.Has \"{name}\")"));
    undeployed("", &only_if(&format!("and {}", conditions.join(" ")), ROUTE))
        .analyze()
        .is_clean(&[]);
}

#[test]
fn no_in_a_values_file_is_false() {
    let repository = deployed("{valueFiles: [production.yaml]}");
    repository.write("app/production.yaml", "old: no\n");
    let old = wrong_port().replace("name: shop,", "name: old,");
    repository.write("app/templates/old.yaml", &only_if(".Values.old", &old));
    repository.analyze().is_clean(&[]).lacks("shop/old");
}

#[test]
fn hidden_file_and_linked_directory_are_part_of_the_chart() {
    let repository = deployed("{}");
    repository.write("app/templates/all.yaml", SERVICE);
    repository.write("app/.port", "8181");
    repository.write(
        "app/shared/route.yaml",
        &ROUTE.replace("port: 80", "port: {{ .Files.Get \".port\" }}"),
    );
    symlink("../shared", repository.path("app/templates/shared")).unwrap();
    repository.analyze().is(Exit::Problem, &["EGX-2201", "8181"]);
}

#[test]
fn failure_of_helm_is_an_error_only_if_it_has_all_inputs() {
    let repository = deployed("{}");
    repository.write("app/templates/secret.yaml", REQUIRES_PASSWORD);
    repository
        .analyze()
        .is(Exit::Problem, &["error EGX-9105", "argo/apps.yaml:", "set a password"]);

    let repository = deployed("{valueFiles: [/../secrets.yaml]}");
    repository.write("app/templates/secret.yaml", REQUIRES_PASSWORD);
    repository
        .analyze()
        .is_clean(&["app/templates/secret.yaml: helm fails", "set a password"]);
}

#[test]
fn failure_of_a_chart_that_queries_the_cluster_is_no_error() {
    let repository = deployed("{}");
    let template = "# {{ (lookup \"v1\" \"Secret\" \"shop\" \"cart\").data.password }}\n";
    repository.write("app/templates/secret.yaml", template);
    repository.write("infra/shop.yaml", &joined(&[ROUTE, SERVICE]));
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-9105", "queries the cluster"]);
}

#[test]
fn own_templates_are_checked_as_partial_without_the_dependencies() {
    let dependencies = "dependencies: [{name: common, version: 2.0.0, repository: 'oci://charts.example.invalid'}]\n";
    let first_version = METADATA.replace("v2", "v1");
    for (metadata, requirements) in [
        (format!("{METADATA}{dependencies}"), None),
        (first_version, Some(dependencies)),
    ] {
        let repository = deployed("{valuesObject: {port: 8181}}");
        repository.write("app/Chart.yaml", &metadata);
        if let Some(requirements) = requirements {
            repository.write("app/requirements.yaml", requirements);
        }
        repository.write("app/templates/pod.yaml", "# {{ include \"common.name\" . }}\n");
        repository.analyze().is(
            Exit::Success,
            &[
                "warning EGX-2201",
                "8181",
                "needs common",
                "app/templates/pod.yaml: helm fails",
            ],
        );
    }
}

#[test]
fn route_that_one_switch_turns_on_is_checked_as_partial() {
    let ranged = format!(
        "{{{{- range .Values.routes }}}}\n{}{{{{- end }}}}\n",
        only_if(".enabled", &wrong_port())
    );
    for (values, route, switch) in [
        (
            "route: {enabled: no}",
            only_if(".Values.route.enabled", &wrong_port()),
            "route",
        ),
        (
            "routes: {main: {enabled: false, parentRefs: []}}",
            ranged,
            "routes.main",
        ),
    ] {
        let assumption = format!("--set {switch}.enabled=true");
        undeployed(values, &route)
            .analyze()
            .is(Exit::Success, &["warning EGX-2201", &assumption]);
    }
}

#[test]
fn route_that_one_text_turns_on_is_checked_as_partial() {
    let route = only_if("eq .Values.expose.type \"route\"", &wrong_port());
    undeployed("expose: {type: ingress}", &route)
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "--set expose.type=route"]);
}

#[test]
fn route_without_an_obvious_switch_is_listed_until_values_turn_it_on() {
    let route = ROUTE.replace("port: 80", "port: {{ .Values.port }}");
    let repository = undeployed(
        "expose: ingress\nport: 80",
        &only_if("ne .Values.expose \"ingress\"", &route),
    );
    repository
        .analyze()
        .is(Exit::Undetermined, &["app/templates/route.yaml", "--set"]);
    repository.run("analyze TREE --set expose=route").is_clean(&[]);

    let values = Repository::with(&[("values.yaml", "expose: route\nport: 1\n")]);
    let path = values.path("values.yaml");
    repository
        .run(&format!("analyze TREE --set port=8181 --values {}", path.display()))
        .is(Exit::Problem, &["error EGX-2201", "8181"]);
}

#[test]
fn chart_that_needs_values_for_its_route_has_no_finding_and_asks_for_them() {
    let route = |hostname: &str| only_if(".Values.route.enabled", &ROUTE.replace("shop.example.com", hostname));
    let required = "{{ required \"set a domain\" .Values.domain }}";
    let set_values = "to check more, pass --set KEY=VALUE or --values FILE";
    for (values, hostname, step) in [
        ("route: {enabled: false}", required, set_values),
        ("route: {enabled: false}", "'shop.{{ .Values.domain }}'", set_values),
        ("route: {enabled: true}", "'{{ .Values.domain }}'", set_values),
        (
            "route: {enabled: true, hostnames: [a.example.com]}",
            required,
            "to check more, fix what stops Helm, or give it values with --values FILE",
        ),
    ] {
        let repository = undeployed(values, &route(hostname));
        repository
            .analyze()
            .is(Exit::Undetermined, &[step])
            .lacks("warning")
            .lacks("--download");
        repository
            .run("analyze TREE --set route.enabled=true --set domain=example.com")
            .is_clean(&[]);
    }
}

#[test]
fn values_that_no_chart_gets_are_reported() {
    deployed("{}")
        .run("analyze TREE --set port=8181")
        .is_clean(&["--values and --set", "charts that nothing deploys"]);
}
