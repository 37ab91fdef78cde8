//! Flux Kustomizations and their variables.

mod failures;
mod real_tool;
mod sources;

use gateway_plugin_input::exit::Exit;

use super::{ROUTE, Repository, SERVICE, joined, without_namespace, wrong_port};

pub(super) fn kustomization(name: &str, path: &str, spec: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: {name}, namespace: flux-system}}\n\
         spec:\n  sourceRef: {{kind: GitRepository, name: flux-system}}\n  path: {path}\n{spec}"
    )
}

fn shop(spec: &str, route: &str) -> Repository {
    let of_shop = kustomization("shop", "./shop", &format!("  targetNamespace: shop\n{spec}"));
    Repository::with_gateway(&[
        ("cluster/kustomization.yaml", "resources: [apps.yaml]\n"),
        (
            "cluster/apps.yaml",
            &joined(&[&kustomization("infra", "./infra", ""), &of_shop]),
        ),
        ("shop/route.yaml", &without_namespace(route)),
        ("shop/service.yaml", &without_namespace(SERVICE)),
        (".git/HEAD", ""),
    ])
}

fn with_variable() -> String {
    ROUTE.replace("[shop.example.com]", "[\"shop.${DOMAIN}\"]")
}

#[test]
fn paths_are_followed_from_the_top_and_from_the_entry_point() {
    shop("", ROUTE).analyze().is_clean(&[]);
    let repository = shop("", &wrong_port());
    for command in ["analyze TREE", "analyze TREE/cluster", "analyze -k TREE/cluster"] {
        repository.run(command).is(
            Exit::Problem,
            &["EGX-2201", "HTTPRoute shop/shop", "shop/route.yaml:12"],
        );
    }
}

#[test]
fn directory_of_one_application_may_name_a_gateway_elsewhere_in_the_repository() {
    let repository = shop("", ROUTE);
    repository
        .run("analyze TREE/shop")
        .is(Exit::Success, &["assumed: Gateway infra/edge"]);
    repository.write("shop/route.yaml", &ROUTE.replace("name: edge", "name: egde"));
    repository.run("analyze TREE/shop").is(Exit::Problem, &["EGX-1103"]);
}

#[test]
fn patches_of_the_kustomization_apply() {
    let patch = "  patches:\n    - target: {kind: Service}\n      patch: '- {op: replace, path: /spec/ports/0/port, value: 81}'\n";
    shop(patch, &wrong_port()).analyze().is_clean(&[]);
}

#[test]
fn variables_come_from_post_build_and_the_flag_overrides_them() {
    let repository = shop("  postBuild: {substitute: {DOMAIN: example.org}}\n", &with_variable());
    repository.analyze().is_clean(&[]).lacks("DOMAIN");
    repository
        .run("trace http://shop.example.org/ -f TREE")
        .is(Exit::Success, &["shop/cart"]);
    repository
        .run("trace http://shop.example.net/ -f TREE --var DOMAIN=example.net")
        .is(Exit::Success, &["shop/cart"]);
}

#[test]
fn variables_come_from_the_config_map_nearest_to_the_kustomization() {
    let repository = shop(
        "  postBuild: {substituteFrom: [{kind: ConfigMap, name: settings}]}\n",
        &with_variable(),
    );
    let settings =
        |domain| format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: settings}}\ndata: {{DOMAIN: {domain}}}\n");
    repository.write("cluster/settings.yaml", &settings("example.org"));
    repository.write("other/settings.yaml", &settings("example.net"));
    repository
        .run("trace http://shop.example.org/ -f TREE")
        .is(Exit::Success, &["shop/cart"]);
}

#[test]
fn undefined_variable_is_reported_once_and_its_objects_are_still_checked() {
    let second = with_variable()
        .replace("name: shop,", "name: second,")
        .replace("\"shop.", "\"second.");
    let routes = joined(&[&with_variable(), &second.replace("port: 80", "port: 81")]);
    let output = shop("  postBuild: {substitute: {OTHER: a}}\n", &routes).analyze();
    output.is(
        Exit::Problem,
        &[
            "EGX-2201: HTTPRoute shop/second",
            "the variable DOMAIN has no value",
            "2 findings",
        ],
    );
    assert_eq!(output.1.matches("EGX-9106").count(), 1, "{}", output.1);
}

#[test]
fn variable_from_a_secret_that_is_not_in_the_tree_is_an_assumption() {
    let repository = shop(
        "  postBuild: {substituteFrom: [{kind: Secret, name: private}]}\n",
        &with_variable(),
    );
    repository.analyze().is_clean(&["assumed: the variable DOMAIN"]);
}

#[test]
fn missing_path_is_a_finding_unless_it_has_an_unknown_variable() {
    let repository = shop("", ROUTE);
    let apps = repository.read("cluster/apps.yaml");
    repository.write(
        "cluster/apps.yaml",
        &joined(&[&apps, &kustomization("old", "./gone", "")]),
    );
    repository
        .analyze()
        .is(Exit::Success, &["EGX-9105", "the path ./gone doesn't exist"]);
    repository.write(
        "cluster/apps.yaml",
        &joined(&[&apps, &kustomization("old", "./${CLUSTER}/apps", "")]),
    );
    repository
        .analyze()
        .is_clean(&["not checked: Kustomization flux-system/old"]);
}

#[test]
fn chain_that_is_too_deep_is_listed_as_not_checked_with_the_releases_that_wait_for_it() {
    let repository = Repository::with_gateway(&[("k1/release.yaml", &super::charts::release("cart", "shop", "{}"))]);
    for level in 0..20 {
        let next = kustomization(&format!("k{level}"), &format!("./k{}", level + 1), "");
        repository.write(&format!("k{level}/next.yaml"), &next);
    }
    repository.analyze().is(
        Exit::Success,
        &[
            "it is nested more than 16 levels deep",
            "not checked: HelmRelease shop/cart",
        ],
    );
}

#[test]
fn route_that_nothing_deploys_is_listed_as_not_checked() {
    let repository = shop("", ROUTE);
    repository.write("archive/old.yaml", &wrong_port());
    repository.analyze().is_clean(&["not checked: archive/old.yaml"]);
}
