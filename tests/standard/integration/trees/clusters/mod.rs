//! Several clusters or overlays in one tree.

mod configuration;
mod guesses;

use gateway_plugin_input::exit::Exit;

use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, wrong_port};

fn two_clusters() -> Repository {
    Repository::with(&[
        (
            "production/all.yaml",
            &joined(&[&wrong_port(), SERVICE, CLASS, GATEWAY]),
        ),
        ("staging/all.yaml", &joined(&[ROUTE, SERVICE, CLASS, GATEWAY])),
    ])
}

#[test]
fn directories_that_define_the_same_objects_are_checked_separately() {
    let parts = [
        "EGX-2201",
        "production/all.yaml:12",
        "in cluster production",
        "in cluster staging",
    ];
    two_clusters().analyze().is(Exit::Problem, &parts).lacks("EGX-9103");
}

#[test]
fn flag_or_path_selects_one_cluster() {
    let repository = two_clusters();
    repository.run("analyze TREE --cluster staging").is_clean(&[]);
    repository.run("analyze TREE/staging").is_clean(&[]);
    repository
        .run("analyze TREE --cluster test")
        .is(Exit::Usage, &["production, staging"]);
}

#[test]
fn only_cluster_is_selected_by_its_directory_and_not_by_another_name() {
    let repository = Repository::with(&[("clusters/staging/all.yaml", &joined(&[ROUTE, SERVICE, CLASS, GATEWAY]))]);
    for path in ["TREE", "TREE/clusters/staging"] {
        repository
            .run(&format!("analyze {path} --cluster staging"))
            .is_clean(&[]);
        repository
            .run(&format!("analyze {path} --cluster stagign"))
            .is(Exit::Usage, &["the files have no cluster stagign"]);
    }
}

#[test]
fn cluster_is_compared_with_the_only_cluster_of_the_other_revision() {
    let earlier = Repository::with(&[("all.yaml", &joined(&[ROUTE, SERVICE, CLASS, GATEWAY]))]);
    let command = format!("diff TREE --cluster staging --against {}", earlier.0.path().display());
    two_clusters()
        .run(&command)
        .is(Exit::Success, &["nothing would change"]);
}

#[test]
fn text_output_covers_each_cluster_and_json_needs_one() {
    let repository = two_clusters();
    repository
        .run("status -A -f TREE")
        .is(Exit::Problem, &["Cluster production", "Cluster staging"]);
    repository
        .run("status -A -f TREE -o json")
        .is(Exit::Usage, &["--cluster"]);
}

#[test]
fn overlays_of_one_base_are_checked_separately() {
    let patch =
        "patches:\n  - target: {kind: Service}\n    patch: '- {op: replace, path: /spec/ports/0/port, value: 81}'\n";
    let repository = Repository::with(&[
        ("base/kustomization.yaml", "resources: [all.yaml]\n"),
        ("base/all.yaml", &joined(&[ROUTE, SERVICE, CLASS, GATEWAY])),
        ("overlays/dev/kustomization.yaml", "resources: [../../base]\n"),
        (
            "overlays/prod/kustomization.yaml",
            &format!("resources: [../../base]\n{patch}"),
        ),
    ]);
    repository.analyze().is(
        Exit::Problem,
        &["EGX-2201", ", in prod ", "1 finding:", "in cluster dev"],
    );
}
