//! Kustomizations, and what they may not make the plugin do.

use gateway_plugin_input::exit::Exit;

use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, without_namespace, wrong_port};

fn shop(kustomization: &str, route: &str) -> Repository {
    Repository::with(&[
        ("kustomization.yaml", "resources: [infra, shop]\n"),
        (
            "infra/kustomization.yaml",
            "namespace: infra\nresources: [gateway.yaml]\n",
        ),
        ("infra/gateway.yaml", &without_namespace(&joined(&[CLASS, GATEWAY]))),
        (
            "shop/kustomization.yaml",
            &format!("namespace: shop\nresources: [route.yaml, service.yaml]\n{kustomization}"),
        ),
        ("shop/route.yaml", &without_namespace(route)),
        ("shop/service.yaml", &without_namespace(SERVICE)),
    ])
}

#[test]
fn namespaces_come_from_the_kustomizations() {
    let repository = shop("", ROUTE);
    repository.analyze().is_clean(&[]);
    repository.run("analyze -k TREE").is_clean(&[]);
}

#[test]
fn finding_points_to_the_source_line_also_in_sarif() {
    let repository = shop("", &wrong_port());
    repository
        .analyze()
        .is(Exit::Problem, &["EGX-2201", "shop/route.yaml:12"]);
    repository
        .run("analyze -k TREE -o sarif")
        .is(Exit::Problem, &["shop/route.yaml\"", "\"startLine\": 12"]);
}

#[test]
fn finding_about_a_patched_field_points_to_the_patch_in_its_component() {
    let repository = shop("components: [port]\n", ROUTE);
    let component = "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\n\
        patches: [{path: patch.yaml, target: {kind: HTTPRoute}}]\n";
    repository.write("shop/port/kustomization.yaml", component);
    repository.write(
        "shop/port/patch.yaml",
        "- op: replace\n  path: /spec/rules/0/backendRefs/0/port\n  value: 8181\n",
    );
    repository
        .analyze()
        .is(Exit::Problem, &["EGX-2201", "shop/port/patch.yaml:"]);
}

#[test]
fn missing_resource_is_reported_and_the_rest_is_checked() {
    let repository = shop("", ROUTE);
    repository.write("kustomization.yaml", "resources:\n  - infra\n  - shop\n  - gone.yaml\n");
    let parts = ["EGX-9105", "kustomization.yaml:4", "checked: 1 Gateway and 1 Route"];
    repository.analyze().is(Exit::Problem, &parts);
    repository.write(".gitignore", "gone.yaml\n");
    repository.analyze().is(Exit::Success, &parts);
    repository.write("shop/route.yaml", &without_namespace(&wrong_port()));
    repository.analyze().is(Exit::Problem, &["error EGX-2201"]);
}

#[test]
fn encrypted_kustomization_is_listed_as_not_checked() {
    let repository = shop("", ROUTE);
    repository.write("kustomization.yaml", "resources: [infra, shop, locked]\n");
    repository.write("locked/kustomization.yaml", "\0GITCRYPT\0text");
    repository
        .analyze()
        .is_clean(&["not checked: locked/kustomization.yaml"]);
}

#[test]
fn replacements_file_that_is_not_yaml_is_listed_as_not_checked() {
    let repository = shop("replacements: [{path: hosts.yaml}]\n", ROUTE);
    repository.write("shop/hosts.yaml", "source: [\n");
    repository
        .analyze()
        .is_clean(&["not checked: hosts.yaml of shop/kustomization.yaml: it isn't YAML"]);
}

#[test]
fn kustomization_that_does_not_build_is_an_error() {
    let patch = "patches:\n  - target: {kind: HTTPRoute}\n    patch: '- {op: remove, path: /spec/nothing}'\n";
    let repository = shop(patch, ROUTE);
    repository
        .analyze()
        .is(Exit::Problem, &["EGX-9105", "kustomize fails", "nothing"]);
    repository.run("status -A -f TREE").is(Exit::Problem, &["EGX-9105"]);
}

#[test]
fn exec_plugins_are_not_run() {
    use std::os::unix::fs::PermissionsExt as _;
    let repository = shop("generators: [plugin.yaml]\ntransformers: [plugin.yaml]\n", ROUTE);
    let plugin = "apiVersion: example.com/v1\nkind: Run\nmetadata:\n  name: run\n  annotations:\n    \
        config.kubernetes.io/function: 'exec: {path: ./run.sh}'\n";
    repository.write("shop/plugin.yaml", plugin);
    repository.write(
        "shop/run.sh",
        &format!("#!/bin/sh\ntouch {}\ncat\n", repository.path("ran").display()),
    );
    std::fs::set_permissions(repository.path("shop/run.sh"), std::fs::Permissions::from_mode(0o755)).unwrap();
    repository
        .analyze()
        .is_clean(&["not checked: plugin.yaml of shop/kustomization.yaml"]);
    assert!(!repository.path("ran").exists());
}

#[test]
fn files_outside_the_tree_are_not_read_by_path_or_link() {
    let outside = Repository::with(&[("route.yaml", &wrong_port().replace("name: shop,", "name: outside,"))]);
    let target = outside.path("route.yaml");
    let relative = format!("../../{}/route.yaml", outside.0.path().file_name().unwrap().display());
    for reference in [target.display().to_string(), relative, "link.yaml".to_owned()] {
        let repository = shop("", ROUTE);
        std::os::unix::fs::symlink(&target, repository.path("shop/link.yaml")).unwrap();
        let kustomization = format!("namespace: shop\nresources: [route.yaml, service.yaml, {reference}]\n");
        repository.write("shop/kustomization.yaml", &kustomization);
        repository
            .analyze()
            .is_clean(&["outside the tree"])
            .lacks("shop/outside");
    }
}

#[test]
fn remote_base_is_listed_and_not_fetched() {
    let repository = shop(
        "components: ['https://git.example.invalid/team/bases//logging']\n",
        ROUTE,
    );
    repository
        .analyze()
        .is_clean(&["not checked: https://git.example.invalid/team/bases//logging"]);
}
