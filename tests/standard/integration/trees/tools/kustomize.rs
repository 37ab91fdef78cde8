//! What kustomize gets, and what its failures mean.

use gateway_plugin_input::exit::Exit;

use crate::trees::charts::write_chart;
use crate::trees::flux::kustomization;
use crate::trees::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, wrong_port};

const CORRECTS_PORT: &str = "- {op: replace, path: /spec/rules/0/backendRefs/0/port, value: 80}\n";

/// A kustomization with a Gateway and `route`. `more` continues its list of resources.
fn shop(route: &str, more: &str) -> Repository {
    Repository::with(&[
        ("kustomization.yaml", &format!("resources:\n- all.yaml\n{more}")),
        ("all.yaml", &joined(&[CLASS, GATEWAY, SERVICE, route])),
    ])
}

#[test]
fn field_that_kustomize_refuses_is_an_error_and_the_rest_is_checked() {
    for (more, path) in [
        ("patchs: []\n", "`patchs`"),
        (
            "patches: [{patch: '', targets: {kind: Service}}]\n",
            "`patches[0].targets`",
        ),
        ("components: base\n", "`components`"),
        ("- 2024\n", "`resources[1]`"),
    ] {
        shop(&wrong_port(), more)
            .analyze()
            .is(Exit::Problem, &["error EGX-9105", path, "warning EGX-2201"]);
    }
}

#[test]
fn misspelled_field_at_the_path_of_a_flux_kustomization_is_a_warning() {
    let repository = shop(ROUTE, "- flux.yaml\npatchs: []\n");
    repository.write("app/kustomization.yaml", "resources: [../all.yaml]\npatchs: []\n");
    repository.write("kustomization.yaml", "resources: [flux.yaml]\n");
    repository.write("flux.yaml", &kustomization("shop", "./app", ""));
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-9105", "`patchs`"])
        .lacks("load-restrictor");
}

#[test]
fn schema_of_openapi_merges_listeners_by_name() {
    let listeners = serde_json::json!({
        "type": "array",
        "items": {"type": "object"},
        "x-kubernetes-patch-merge-key": "name",
        "x-kubernetes-patch-strategy": "merge",
    });
    let schema = serde_json::json!({"definitions": {"gateway": {
        "type": "object",
        "properties": {"spec": {"type": "object", "properties": {"listeners": listeners}}},
        "x-kubernetes-group-version-kind": [{"group": "gateway.networking.k8s.io", "version": "v1", "kind": "Gateway"}],
    }}});
    let repository = shop(
        ROUTE,
        "openapi: {path: schema.json}\npatches: [{path: listener.yaml}]\n",
    );
    repository.write("schema.json", &schema.to_string());
    let header = GATEWAY.split("spec:").next().unwrap();
    let patch = format!("{header}spec: {{listeners: [{{name: http, hostname: shop.example.com}}]}}\n");
    repository.write("listener.yaml", &patch);
    repository.analyze().is_clean(&[]).lacks("not checked");
}

#[test]
fn label_with_the_version_of_kustomize_is_not_checked() {
    shop(ROUTE, "buildMetadata: [managedByLabel]\n").analyze().is_clean(&[]);
}

#[test]
fn patch_on_a_crd_applies() {
    let crd = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: a.example.com}\n";
    let repository = shop(ROUTE, "- crd.yaml\npatches: [{path: patch.yaml}]\n");
    repository.write("crd.yaml", &format!("{crd}spec: {{scope: Cluster}}\n"));
    repository.write("patch.yaml", &format!("{crd}spec: {{scope: Namespaced}}\n"));
    repository.analyze().is_clean(&[]).lacks("not checked");
}

#[test]
fn additional_values_files_take_precedence_over_inline_values() {
    let chart =
        "helmCharts: [{name: app, namespace: shop, valuesInline: {port: 1}, additionalValuesFiles: [more.yaml]}]\n";
    let repository = shop("", chart);
    repository.write("all.yaml", &joined(&[CLASS, GATEWAY]));
    repository.write("more.yaml", "port: 80\n");
    write_chart(&repository, "charts/app");
    repository.analyze().is_clean(&[]);
}

#[test]
fn transformer_with_a_file_applies() {
    let repository = shop(&wrong_port(), "transformers: [transformer.yaml]\n");
    let transformer = "apiVersion: builtin\nkind: PatchTransformer\nmetadata: {name: port}\n\
        path: port.yaml\ntarget: {kind: HTTPRoute}\n";
    repository.write("transformer.yaml", transformer);
    repository.write("port.yaml", CORRECTS_PORT);
    repository.analyze().is_clean(&[]).lacks("not checked");
}

#[test]
fn part_that_is_left_out_makes_only_the_objects_below_it_partial() {
    for left_out in [
        "transformers: [plugin.yaml]",
        "components: ['https://git.example.invalid/a/b']",
    ] {
        let repository = shop(ROUTE, "- app\n");
        repository.write(
            "app/kustomization.yaml",
            &format!("resources: [route.yaml]\n{left_out}\n"),
        );
        repository.write(
            "app/plugin.yaml",
            "apiVersion: example.com/v1\nkind: Port\nmetadata: {name: a}\n",
        );
        let other = wrong_port()
            .replace("name: shop,", "name: other,")
            .replace("shop.example", "other.example");
        repository.write("app/route.yaml", &other);
        repository.analyze().is(
            Exit::Success,
            &["warning EGX-2201: HTTPRoute shop/other", "kustomize didn't get"],
        );

        repository.write("all.yaml", &joined(&[CLASS, GATEWAY, SERVICE, &wrong_port()]));
        repository
            .analyze()
            .is(Exit::Problem, &["error EGX-2201: HTTPRoute shop/shop"]);
    }
}

#[test]
fn broken_resource_or_directory_without_kustomization_is_an_error() {
    let repository = shop(ROUTE, "- app/pod.yaml\n");
    repository.write("app/pod.yaml", "apiVersion: v1\nkind: Pod\nmetadata: {name: [a}\n");
    repository
        .analyze()
        .is(Exit::Problem, &["error EGX-9105", "app/pod.yaml"])
        .lacks("object-");
    repository.write("kustomization.yaml", "resources: [all.yaml, app]\n");
    repository.analyze().is(
        Exit::Problem,
        &["error EGX-9105", "the directory app has no kustomization"],
    );
}

#[test]
fn missing_file_of_an_undeployed_kustomization_without_routes_is_only_listed() {
    Repository::with_gateway(&[
        ("shop.yaml", &joined(&[ROUTE, SERVICE])),
        ("job/kustomization.yaml", "resources: [built.yaml]\n"),
    ])
    .analyze()
    .is_clean(&["not checked: job/kustomization.yaml"]);
}

#[test]
fn file_above_the_kustomization_is_a_warning() {
    Repository::with(&[
        ("app/kustomization.yaml", "resources: [../all.yaml]\n"),
        ("all.yaml", &joined(&[CLASS, GATEWAY, SERVICE, ROUTE])),
    ])
    .analyze()
    .is(Exit::Success, &["warning EGX-9105", "--load-restrictor", "1 Route"]);
}

#[test]
fn object_keeps_its_location_if_a_patch_replaces_its_annotations() {
    let patch =
        "patches: [{target: {kind: HTTPRoute}, patch: '- {op: add, path: /metadata/annotations, value: {a: b}}'}]";
    shop(&wrong_port(), patch)
        .analyze()
        .is(Exit::Problem, &["EGX-2201", "(all.yaml:"]);
}
