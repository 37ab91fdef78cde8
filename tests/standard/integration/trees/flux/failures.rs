//! What Flux fails on is an error, unless the files leave it open.

use gateway_plugin_input::exit::Exit;

use super::{kustomization, shop, with_variable};
use crate::trees::{ROUTE, Repository, SERVICE, joined};

const OTHER_VARIABLE: &str = "  postBuild: {substitute: {OTHER: a}}\n";
const FROM_SETTINGS: &str = "  postBuild: {substituteFrom: [{kind: ConfigMap, name: settings}]}\n";
const SCRIPT: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: script}\ndata: {run: 'cd ${HOME}'}\n";
const MAIN_BRANCH: &str = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
    metadata: {name: flux-system, namespace: flux-system}\nspec: {ref: {branch: main}}\n";

fn settings(namespace: &str, data: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: settings, namespace: {namespace}}}\ndata: {data}\n")
}

fn instance(version: &str) -> String {
    format!(
        "apiVersion: fluxcd.controlplane.io/v1\nkind: FluxInstance\nmetadata: {{name: flux}}\n\
         spec: {{distribution: {{version: {version}}}}}\n"
    )
}

#[test]
fn undefined_variable_is_only_a_warning_with_an_older_flux_or_without_strict_substitution() {
    let repository = shop(OTHER_VARIABLE, &with_variable());
    repository
        .analyze()
        .is(Exit::Problem, &["error EGX-9106", "Flux 2.9 and newer fail"]);
    for installation in [
        instance("2.8.x"),
        "# Flux Version: v2.4.0\napiVersion: v1\nkind: Namespace\nmetadata: {name: flux-system}\n".to_owned(),
        instance("2.9.1") + "# --feature-gates=StrictPostBuildSubstitutions=false\n",
    ] {
        repository.write("bootstrap/flux.yaml", &installation);
        repository
            .analyze()
            .is(Exit::Success, &["warning EGX-9106", "replaces it with nothing"]);
    }
}

#[test]
fn undefined_variable_in_a_script_is_judged_by_the_version_of_flux() {
    let repository = shop(OTHER_VARIABLE, ROUTE);
    repository.write("shop/script.yaml", SCRIPT);
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-9106", "the variable HOME"]);
    repository.write("bootstrap/flux.yaml", &instance("2.9.x"));
    repository
        .analyze()
        .is(Exit::Problem, &["error EGX-9106", "shop/script.yaml:4"]);
    repository.write("bootstrap/flux.yaml", &instance("2.8.x"));
    repository.analyze().is_clean(&[]);
}

#[test]
fn undefined_variable_is_a_warning_in_any_object_if_the_pinned_version_of_flux_is_unknown() {
    let release = crate::trees::charts::release("flux", "flux-system", "{}").replace("chart: app", "chart: flux2");
    for (route, variable) in [(with_variable(), "DOMAIN"), (ROUTE.to_owned(), "HOME")] {
        let repository = shop(OTHER_VARIABLE, &route);
        repository.write("shop/script.yaml", SCRIPT);
        repository.write("bootstrap/flux.yaml", &release);
        let cause = format!("the variable {variable} has no value, so Flux 2.9 and newer fail");
        repository.analyze().is(Exit::Success, &["warning EGX-9106", &cause]);
    }
}

#[test]
fn undefined_variable_is_no_error_if_a_source_of_variables_cannot_be_read() {
    let optional = "  postBuild: {substitute: {A: b}, substituteFrom: [{kind: Secret, name: more, optional: true}]}\n";
    shop(optional, &with_variable())
        .analyze()
        .is_clean(&["assumed: the variable DOMAIN"]);

    let repository = shop(FROM_SETTINGS, &with_variable());
    repository.write("infra/settings.yaml", &settings("flux-system", "{OTHER: a}"));
    repository.analyze().is(Exit::Problem, &["error EGX-9106"]);
    let encrypted = settings("flux-system", "{OTHER: 'ENC[AES256_GCM,data:a]'}") + "sops: {version: 3.9.0}\n";
    repository.write("infra/settings.yaml", &encrypted);
    repository.analyze().is(Exit::Success, &["warning EGX-9106"]);
}

#[test]
fn variables_of_another_namespace_are_not_used() {
    let repository = shop(FROM_SETTINGS, &with_variable());
    repository.write("infra/settings.yaml", &settings("infra", "{DOMAIN: example.org}"));
    let parts = [
        "reads variables only in namespace flux-system",
        "assumed: the variable DOMAIN",
    ];
    repository.analyze().is(Exit::Success, &parts);
}

#[test]
fn line_break_in_a_value_is_removed_and_an_invalid_name_is_an_error() {
    let repository = shop(FROM_SETTINGS, &with_variable());
    repository.write(
        "infra/settings.yaml",
        &settings("flux-system", "{DOMAIN: \"example.org\\n\"}"),
    );
    repository.analyze().is_clean(&[]);
    repository.write(
        "infra/settings.yaml",
        &settings("flux-system", "{DOMAIN: example.org, my-name: a}"),
    );
    repository.analyze().is(Exit::Problem, &["`my-name` is no valid name"]);
}

#[test]
fn variable_in_a_hostname_is_an_error_if_the_kustomization_has_no_variables() {
    for spec in ["", "  postBuild: {substitute: {}}\n"] {
        let parts = [
            "error EGX-9106",
            "Flux doesn't replace the variable DOMAIN",
            "1 finding",
        ];
        shop(spec, &with_variable()).analyze().is(Exit::Problem, &parts);
    }
}

#[test]
fn variables_that_a_parent_patches_into_its_children_are_used_or_assumed() {
    let patch = "  patches:\n    - target: {kind: Kustomization, name: shop}\n      \
        patch: '- {op: add, path: /spec/postBuild, value: {substitute: {DOMAIN: example.org}}}'\n";
    let repository = shop("", &with_variable());
    repository.write("root/sync.yaml", &kustomization("root", "./cluster", patch));
    repository
        .run("trace http://shop.example.org/ -f TREE")
        .is(Exit::Success, &["shop/cart"]);
    repository
        .run("analyze TREE/cluster")
        .is_clean(&["assumed: the variable DOMAIN"]);
}

#[test]
fn patch_on_the_kustomization_that_deploys_itself_applies() {
    let patch = "resources: [sync.yaml, all.yaml]\npatches:\n  - target: {kind: Kustomization}\n    \
        patch: '- {op: add, path: /spec/postBuild, value: {substitute: {DOMAIN: example.org}}}'\n";
    let repository = Repository::with(&[
        ("cluster/kustomization.yaml", patch),
        ("cluster/sync.yaml", &kustomization("flux-system", "./cluster", "")),
        (
            "cluster/all.yaml",
            &joined(&[crate::trees::CLASS, crate::trees::GATEWAY, &with_variable(), SERVICE]),
        ),
    ]);
    repository.analyze().is_clean(&[]).lacks("DOMAIN");
}

#[test]
fn object_without_a_namespace_is_an_error_unless_the_kustomization_has_one() {
    let repository = shop("", ROUTE);
    let apps = repository
        .read("cluster/apps.yaml")
        .replace("  targetNamespace: shop\n", "");
    repository.write("cluster/apps.yaml", &apps);
    repository
        .analyze()
        .is(Exit::Problem, &["HTTPRoute shop (shop/route.yaml:1) has no namespace"]);
}

#[test]
fn missing_path_of_a_deployed_kustomization_is_an_error_unless_it_is_suspended_or_ignored_by_git() {
    let analyze = |spec: &str, ignored: &str| {
        let repository = shop("", ROUTE);
        repository.write("infra/old.yaml", &kustomization("old", "./gone/app", spec));
        repository.write("cluster/source.yaml", MAIN_BRANCH);
        repository.write(".gitignore", ignored);
        repository.analyze()
    };
    analyze("", "").is(Exit::Problem, &["error EGX-9105", "the path ./gone/app doesn't exist"]);
    analyze("  suspend: true\n", "").is(Exit::Success, &["warning EGX-9105"]);
    analyze("", "gone/\n").is(Exit::Success, &["warning EGX-9105"]);
}

#[test]
fn missing_path_is_a_warning_unless_the_files_show_that_flux_reads_the_main_branch() {
    let repository = shop("", ROUTE);
    repository.write("infra/old.yaml", &kustomization("old", "./gone/app", ""));
    repository.analyze().is(Exit::Success, &["warning EGX-9105"]);

    let syncing = |branch: &str| instance("2.x").replace("spec: {", &format!("spec: {{sync: {{ref: {branch}}}, "));
    repository.write("bootstrap/flux.yaml", &syncing("refs/heads/live"));
    repository.analyze().is(Exit::Success, &["warning EGX-9105"]);
    repository.write("bootstrap/flux.yaml", &syncing("refs/heads/main"));
    repository.analyze().is(Exit::Problem, &["error EGX-9105"]);
}

#[test]
fn failure_of_a_suspended_kustomization_is_a_warning() {
    let repository = shop("  suspend: true\n", ROUTE);
    repository.write("shop/values.yaml", "replicas: 2\n");
    repository.analyze().is(
        Exit::Success,
        &["warning EGX-9105", "shop/values.yaml is no Kubernetes manifest"],
    );
}

#[test]
fn field_that_the_plugin_does_not_apply_makes_errors_warnings() {
    let repository = shop(
        "  kubeConfig: {secretRef: {name: other}}\n",
        &crate::trees::wrong_port(),
    );
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "spec.kubeConfig"]);
}

#[test]
fn variable_in_a_path_rewrite_of_a_plain_file_is_literal_text() {
    let filter =
        "      filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: '/${ID}'}}}]\n";
    let repository = Repository::with_gateway(&[("shop.yaml", &joined(&[&format!("{ROUTE}{filter}"), SERVICE]))]);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Success, &["/${ID}"]);
}
