//! Which source of Flux is this repository, which files it has, and the values of a HelmRelease.

use gateway_plugin_input::exit::Exit;

use super::{kustomization, shop};
use crate::trees::charts::write_chart;
use crate::trees::{ROUTE, Repository, SERVICE, joined, wrong_port};

fn git_repository(name: &str, url: &str, spec: &str) -> String {
    format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {{name: {name}, namespace: flux-system}}\n\
         spec:\n  url: {url}\n{spec}"
    )
}

/// A Kustomization that reads `path` of the source `kind` and `name`.
fn from_source(kind: &str, name: &str, path: &str) -> String {
    kustomization(name, path, "").replace("GitRepository, name: flux-system", &format!("{kind}, name: {name}"))
}

/// A tree with a wrong port in `shop/`, and with the Gateway and these `objects` in `cluster/`.
fn with_wrong_port(objects: &[&str]) -> Repository {
    Repository::with_gateway(&[
        ("cluster/infra.yaml", &kustomization("infra", "./infra", "")),
        ("cluster/more.yaml", &joined(objects)),
        ("shop/all.yaml", &joined(&[&wrong_port(), SERVICE])),
    ])
}

#[test]
fn source_is_this_repository_only_with_its_url() {
    let own = git_repository("flux-system", "ssh://git@example.com/team/fleet", "");
    let analyze = |url: &str| {
        let source = git_repository("apps", url, "");
        with_wrong_port(&[&own, &source, &from_source("GitRepository", "apps", "./shop")]).analyze()
    };
    analyze("https://example.com/team/fleet.git").is(Exit::Problem, &["error EGX-2201"]);
    analyze("https://example.com/team/apps.git").is(Exit::Undetermined, &["./shop of GitRepository apps"]);
}

#[test]
fn source_that_is_this_repository_only_by_a_guess_gives_warnings_until_the_git_remote_decides() {
    let source = git_repository("apps", "https://example.com/team/fleet", "");
    let repository = with_wrong_port(&[&source, &from_source("GitRepository", "apps", "./shop")]);
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "may be another repository"]);
    repository.write(
        ".git/config",
        "[remote \"origin\"]\n\turl = git@example.com:team/fleet.git\n",
    );
    repository.analyze().is(Exit::Problem, &["error EGX-2201"]);
}

#[test]
fn undefined_source_with_a_path_of_the_bootstrap_source_is_another_repository() {
    let repository = shop("", ROUTE);
    let vendor = from_source("GitRepository", "vendor", "./shop") + "  targetNamespace: vendor\n";
    repository.write(
        "cluster/apps.yaml",
        &joined(&[&repository.read("cluster/apps.yaml"), &vendor]),
    );
    repository.analyze().is_clean(&["./shop of GitRepository vendor"]);
}

#[test]
fn kustomization_without_a_source_is_partial_with_a_path_and_a_patch_without_one() {
    let without_source =
        kustomization("shop", "./shop", "").replace("  sourceRef: {kind: GitRepository, name: flux-system}\n", "");
    let patch = without_source
        .replace("path: ./shop", "wait: true")
        .replace("name: shop", "name: other");
    with_wrong_port(&[&without_source, &patch])
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "it has no `spec.sourceRef`"])
        .lacks("flux-system/other");
}

#[test]
fn paths_of_an_artifact_may_begin_below_the_top() {
    let repository = Repository::with(&[
        (
            "deploy/cluster/sync.yaml",
            &from_source("OCIRepository", "fleet", "./all"),
        ),
        (
            "deploy/all/all.yaml",
            &joined(&[crate::trees::CLASS, crate::trees::GATEWAY, ROUTE, SERVICE]),
        ),
    ]);
    repository.analyze().is_clean(&[]).lacks("not checked");
}

#[test]
fn copy_rules_of_an_artifact_generator_are_followed() {
    let analyze = |rule: &str, path: &str| {
        let generator = format!(
            "apiVersion: source.extensions.fluxcd.io/v1beta1\nkind: ArtifactGenerator\n\
             metadata: {{name: split, namespace: flux-system}}\nspec:\n  \
             sources: [{{alias: all, kind: GitRepository, name: flux-system}}]\n  \
             artifacts: [{{name: store, copy: [{{{rule}}}]}}]\n"
        );
        with_wrong_port(&[&generator, &from_source("ExternalArtifact", "store", path)]).analyze()
    };
    analyze("from: '@all/shop/**', to: '@artifact/'", "./").is(Exit::Problem, &["error EGX-2201"]);
    analyze("from: '@all/shop/', to: '@artifact/apps/'", "./apps/shop").is(Exit::Problem, &["error EGX-2201"]);
    analyze("from: '@all/shop/**', to: '@artifact/', exclude: [a]", "./").is(Exit::Success, &["warning EGX-2201"]);
}

#[test]
fn file_that_the_source_ignores_is_not_deployed() {
    let old = wrong_port().replace("name: shop,", "name: old,");
    let source = git_repository(
        "flux-system",
        "https://example.com/a/b",
        "  ignore: |\n    /*\n    !/infra\n    !/shop/[rs]*\n",
    );
    for (name, text) in [(".sourceignore", "shop/old.yaml\n"), ("bootstrap/source.yaml", &source)] {
        let repository = shop("", ROUTE);
        repository.write("shop/old.yaml", &old);
        repository.write(name, text);
        repository
            .analyze()
            .is(Exit::Success, &["shop/old.yaml"])
            .lacks("error");
    }
}

/// A HelmRelease of a local chart with these settings, and more `objects`.
fn release(spec: &str, objects: &str) -> Repository {
    let release = format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: shop, namespace: shop}}\nspec:\n{spec}"
    );
    let repository = Repository::with_gateway(&[
        ("cluster/infra.yaml", &kustomization("infra", "./infra", "")),
        ("infra/release.yaml", &joined(&[&release, objects])),
    ]);
    write_chart(&repository, "chart");
    repository.write("chart/values.yaml", "port: 81\n");
    repository
}

const CHART: &str = "  chart: {spec: {chart: ./chart, sourceRef: {kind: GitRepository, name: flux-system}}}\n";

fn values(data: &str) -> String {
    format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: values, namespace: shop}}\nstringData: {data}\n")
}

#[test]
fn values_that_are_encrypted_or_missing_make_errors_warnings() {
    let spec = format!("{CHART}  valuesFrom: [{{kind: Secret, name: values}}]\n");
    let encrypted = values("{values.yaml: 'ENC[AES256_GCM,data:a]'}") + "sops: {version: 3.9.0}\n";
    for objects in [encrypted.as_str(), ""] {
        let parts = ["warning EGX-2201", "the values of Secret values are unknown"];
        release(&spec, objects).analyze().is(Exit::Success, &parts);
    }
    release(&spec, &values("{values.yaml: 'port: 80'}"))
        .analyze()
        .is_clean(&[]);
    let parts = ["error EGX-9105", "Secret values has no key values.yaml"];
    release(&spec, &values("{values.yml: 'port: 80'}"))
        .analyze()
        .is(Exit::Problem, &parts);
}

#[test]
fn target_path_overrides_an_inline_value() {
    let from = "  valuesFrom: [{kind: Secret, name: values, valuesKey: port, targetPath: web.port}]\n";
    let repository = release(
        &format!("{CHART}{from}  values: {{web: {{port: 82}}}}\n"),
        &values("{port: '80'}"),
    );
    let template = repository.read("chart/templates/all.yaml");
    repository.write(
        "chart/templates/all.yaml",
        &template.replace(".Values.port", ".Values.web.port"),
    );
    repository.analyze().is_clean(&[]);
}

#[test]
fn chart_of_a_helm_chart_object_is_rendered() {
    let chart = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmChart\nmetadata: {name: app, namespace: shop}\n\
        spec: {chart: ./chart, sourceRef: {kind: GitRepository, name: flux-system}}\n";
    let repository = release("  chartRef: {kind: HelmChart, name: app}\n", chart);
    repository
        .analyze()
        .is(Exit::Problem, &["error EGX-2201: HTTPRoute shop/shop"]);
}

#[test]
fn release_with_a_post_renderer_or_a_long_name_is_rendered_and_partial() {
    let post_renderer = "  postRenderers: [{kustomize: {patches: [{target: {kind: HTTPRoute}, patch: '[]'}]}}]\n";
    for (spec, reason) in [
        (post_renderer.to_owned(), "spec.postRenderers"),
        (format!("  releaseName: {}\n", "a".repeat(60)), "hash"),
    ] {
        release(&format!("{CHART}{spec}"), "")
            .analyze()
            .is(Exit::Success, &["warning EGX-2201", reason]);
    }
}

#[test]
fn common_metadata_of_a_release_is_added_to_its_objects() {
    let policy = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {name: a, namespace: shop}\n\
        spec: {targetSelectors: [{kind: HTTPRoute, matchLabels: {team: shop}}], cors: {}}\n";
    let spec = format!("{CHART}  values: {{port: 80}}\n");
    release(&spec, policy).analyze().is(Exit::Success, &["EGX-1108"]);
    release(&format!("{spec}  commonMetadata: {{labels: {{team: shop}}}}\n"), policy)
        .analyze()
        .is_clean(&[]);
}

#[test]
fn missing_values_file_of_a_release_is_an_error_only_on_the_main_branch() {
    let analyze = |branch: &str, settings: &str| {
        let source = git_repository(
            "flux-system",
            "https://example.com/a/b",
            &format!("  ref: {{branch: {branch}}}\n"),
        );
        let chart = CHART.replace(
            "./chart,",
            &format!("./chart, {settings} valuesFiles: [chart/prdo.yaml],"),
        );
        release(&format!("{chart}  values: {{port: 80}}\n"), &source).analyze()
    };
    analyze("main", "").is(Exit::Problem, &["error EGX-9105", "chart/prdo.yaml doesn't exist"]);
    analyze("main", "ignoreMissingValuesFiles: true,").is_clean(&[]);
    analyze("next", "").is_clean(&["the values file chart/prdo.yaml"]);
}

#[test]
fn path_that_an_overlay_sets_may_begin_below_the_top() {
    let overlay = "resources: [../base]\npatches:\n  - target: {name: flux-system}\n    \
        patch: '- {op: replace, path: /spec/path, value: apps/prod}'\n";
    for written in ["apps/CLUSTER", "PATH"] {
        let repository = Repository::with(&[
            (".git/HEAD", ""),
            (
                "k8s/clusters/base/apps.yaml",
                &from_source("OCIRepository", "flux-system", written),
            ),
            ("k8s/clusters/base/kustomization.yaml", "resources: [apps.yaml]\n"),
            ("k8s/clusters/prod/kustomization.yaml", overlay),
            (
                "k8s/apps/prod/all.yaml",
                &joined(&[crate::trees::CLASS, crate::trees::GATEWAY, &wrong_port(), SERVICE]),
            ),
        ]);
        repository
            .analyze()
            .is(Exit::Problem, &["error EGX-2201"])
            .lacks("not checked");
    }
}

#[test]
fn second_repository_with_the_same_name_does_not_deploy_the_entry_directory() {
    let repository = shop("", ROUTE);
    repository.write(
        ".git/config",
        "[remote \"origin\"]\n\turl = https://example.com/team/infra.git\n",
    );
    let source = git_repository("private", "https://example.com/company/infra.git", "");
    let private = from_source("GitRepository", "private", "./cluster");
    repository.write("infra/private.yaml", &joined(&[&source, &private]));
    repository
        .analyze()
        .is_clean(&["./cluster of GitRepository private"])
        .lacks("may be another repository");
}

#[test]
fn objects_that_the_target_namespace_merges_are_named_without_json() {
    let namespace = |name: &str| format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n");
    let repository = shop("", ROUTE);
    repository.write("shop/namespaces.yaml", &joined(&[&namespace("a"), &namespace("b")]));
    repository
        .analyze()
        .is(Exit::Problem, &["several objects become Namespace shop"])
        .lacks("apiVersion");
}
