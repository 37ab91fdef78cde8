//! How entry points are sorted into clusters, and which of them are only a guess.

use gateway_plugin_input::exit::Exit;

use crate::trees::argo::{application, infra};
use crate::trees::charts::write_chart;
use crate::trees::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, wrong_port};

fn all_with(route: &str) -> String {
    joined(&[route, SERVICE, CLASS, GATEWAY])
}

#[test]
fn cluster_whose_path_has_the_name_of_another_cluster_is_checked() {
    let repository = Repository::with(&[
        ("stacks/lab/all.yaml", &all_with(ROUTE)),
        ("live/stacks/all.yaml", &all_with(&wrong_port())),
    ]);
    repository.analyze().is(
        Exit::Problem,
        &["live/stacks/all.yaml:12", "1 Gateway and 1 Route in cluster live"],
    );
}

#[test]
fn directories_of_one_environment_are_one_cluster() {
    let other_port = SERVICE.replace("port: 80", "port: 81");
    let repository = Repository::with(&[
        ("edge/prod-eu/gateway.yaml", &joined(&[CLASS, GATEWAY])),
        ("edge/staging/gateway.yaml", &joined(&[CLASS, GATEWAY])),
        ("shop/prod/app.yaml", &joined(&[ROUTE, SERVICE])),
        ("shop/staging/app.yaml", &joined(&[&wrong_port(), &other_port])),
    ]);
    repository
        .analyze()
        .is_clean(&["1 Route in cluster prod-eu", "1 Route in cluster staging"])
        .lacks("no Route")
        .lacks("no Gateway");
}

#[test]
fn route_that_is_sorted_apart_from_its_gateway_is_checked_against_it_without_an_error() {
    let other_section = ROUTE.replace("namespace: infra\n", "namespace: infra\n      sectionName: web\n");
    let repository = Repository::with(&[
        ("edge/small/gateway.yaml", &joined(&[CLASS, GATEWAY])),
        ("edge/large/gateway.yaml", &joined(&[CLASS, GATEWAY])),
        ("shop/blue/app.yaml", &joined(&[ROUTE, SERVICE])),
        ("shop/green/app.yaml", &joined(&[&other_section, SERVICE])),
    ]);
    repository.analyze().is(
        Exit::Success,
        &["shop/green/app.yaml", "is only assumed to be in this cluster"],
    );
}

#[test]
fn patch_that_no_kustomization_applies_is_listed_and_splits_nothing() {
    let patch = "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\n\
        metadata: {name: edge, namespace: infra, labels: {tier: public}}\n";
    let repository = Repository::with_gateway(&[
        ("setup/labels.yaml", patch),
        ("setup/shop/app.yaml", &joined(&[&wrong_port(), SERVICE])),
    ]);
    repository
        .analyze()
        .is(
            Exit::Problem,
            &["setup/shop/app.yaml:12", "a patch that no kustomization applies"],
        )
        .lacks("in cluster");
}

#[test]
fn gateway_with_a_misspelled_field_is_no_patch() {
    let repository = Repository::with_gateway(&[("other/edge.yaml", &GATEWAY.replace("listeners", "listners"))]);
    repository.analyze().is(Exit::BadInput, &["other/edge.yaml"]);
}

#[test]
fn chart_and_manifests_that_define_one_object_are_alternatives() {
    let repository = Repository::with_gateway(&[("plain/app.yaml", &joined(&[ROUTE, SERVICE]))]);
    write_chart(&repository, "chart");
    repository.write("chart/templates/all.yaml", SERVICE);
    repository.analyze().is_clean(&[]).lacks("in cluster");
    repository.write("chart/templates/all.yaml", &joined(&[ROUTE, SERVICE]));
    repository.analyze().is_clean(&["in cluster chart", "in cluster plain"]);
}

#[test]
fn defaults_of_a_chart_that_nothing_deploys_cause_no_error() {
    let repository = Repository::with_gateway(&[]);
    write_chart(&repository, "chart");
    let route = ROUTE.replace("port: 80", "port: {{ .Values.port }}");
    repository.write("chart/templates/all.yaml", &joined(&[&route, SERVICE]));
    repository.write("chart/values.yaml", "port: 81\n");
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "its defaults are a guess"]);
    repository
        .run("analyze TREE --set port=82")
        .is(Exit::Problem, &["no TCP port 82"]);

    let blank = GATEWAY.replace("name: edge", "name: own").replace(": eg", ": ''");
    repository.write("chart/templates/gateway.yaml", &blank);
    repository
        .analyze()
        .is(Exit::Success, &["not checked:", "chart/templates/gateway.yaml"]);
}

#[test]
fn mistake_in_an_example_is_an_error_only_if_its_directory_is_named() {
    let repository = Repository::with(&[("examples/basic/all.yaml", &all_with(&wrong_port()))]);
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "a directory for examples"]);
    repository.run("analyze TREE/examples").is(Exit::Problem, &["EGX-2201"]);
}

#[test]
fn two_guesses_about_one_route_make_no_clusters() {
    let app = joined(&[ROUTE, SERVICE]);
    Repository::with_gateway(&[
        ("examples/cart/app.yaml", &app),
        ("examples/shop/full/all.yaml", &wrong_port()),
    ])
    .analyze()
    .is_clean(&["examples/cart/app.yaml defines the same object"])
    .lacks("in cluster");
}

#[test]
fn directory_test_beside_production_is_an_environment() {
    let repository = Repository::with(&[
        ("production/all.yaml", &all_with(ROUTE)),
        ("test/all.yaml", &all_with(&wrong_port())),
    ]);
    repository.analyze().is(Exit::Problem, &["test/all.yaml:12"]);
}

#[test]
fn archived_application_does_not_fail_a_gitops_tree() {
    let shop = application("shop", "path: shop", "namespace: shop");
    let repository = Repository::with_gateway(&[
        ("argo/apps.yaml", &joined(&[&infra(), &shop])),
        ("shop/app.yaml", &joined(&[ROUTE, SERVICE])),
        (
            "archive/old.yaml",
            &application("old", "path: old-shop", "namespace: shop"),
        ),
        ("old-shop/route.yaml", &wrong_port()),
    ]);
    repository.analyze().is_clean(&["old-shop/route.yaml"]);
}

#[test]
fn undeployed_file_is_partial_unless_it_has_the_gateway_of_a_deployed_route() {
    let other_section = ROUTE.replace("namespace: infra\n", "namespace: infra\n      sectionName: web\n");
    let repository = Repository::with_gateway(&[
        ("argo/apps.yaml", &application("shop", "path: shop", "namespace: shop")),
        ("shop/app.yaml", &joined(&[ROUTE, SERVICE])),
        ("notes/draft.yaml", &wrong_port().replace("name: shop,", "name: draft,")),
    ]);
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "is known to deploy it"]);
    repository.write("shop/app.yaml", &joined(&[&other_section, SERVICE]));
    repository.analyze().is(Exit::Problem, &["sectionName"]);
}

#[test]
fn undeployed_overlay_of_a_deployed_route_is_listed_as_not_checked() {
    Repository::with_gateway(&[
        ("argo/apps.yaml", &application("shop", "path: shop", "namespace: shop")),
        ("shop/kustomization.yaml", "resources: [app.yaml]\n"),
        ("shop/app.yaml", &joined(&[ROUTE, SERVICE])),
        ("preview/kustomization.yaml", "resources: [../shop]\n"),
    ])
    .analyze()
    .is_clean(&["not checked: preview: no Flux or Argo CD object is known to deploy it"]);
}
