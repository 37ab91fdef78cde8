//! `--fix=apply` on a tree.

use kubectl_gateway::exit::Exit;

use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, without_namespace, wrong_port};

const FIX: &str = "explain httproute/shop -n shop -f TREE --fix=apply";

#[test]
fn fix_is_written_to_the_source_of_a_kustomization() {
    let repository = Repository::with_gateway(&[
        ("shop/kustomization.yaml", "namespace: shop\nresources: [route.yaml, service.yaml]\n"),
        ("shop/route.yaml", &without_namespace(&wrong_port())),
        ("shop/service.yaml", SERVICE),
    ]);
    repository.run(FIX).is(Exit::Success, &["shop/route.yaml"]);
    assert_eq!(repository.read("shop/route.yaml"), without_namespace(ROUTE));
}

#[test]
fn namespace_that_is_only_assumed_is_not_written() {
    let repository = Repository::with(&[
        ("gateway.yaml", &without_namespace(&joined(&[CLASS, GATEWAY]))),
        ("shop.yaml", &joined(&[ROUTE, SERVICE])),
    ]);
    repository.run("explain httproute/shop -f TREE --fix=apply").is(Exit::Problem, &["`default` is only assumed"]);
    assert_eq!(repository.read("shop.yaml"), joined(&[ROUTE, SERVICE]));
}

#[test]
fn fix_that_breaks_another_overlay_is_undone() {
    let patch =
        "patches:\n  - target: {kind: Service}\n    patch: '- {op: replace, path: /spec/ports/0/port, value: 81}'\n";
    let base = joined(&[ROUTE, SERVICE, CLASS, GATEWAY]);
    let repository = Repository::with(&[
        ("base/kustomization.yaml", "resources: [all.yaml]\n"),
        ("base/all.yaml", &base),
        ("dev/kustomization.yaml", "resources: [../base]\n"),
        ("prod/kustomization.yaml", &format!("resources: [../base]\n{patch}")),
    ]);
    repository
        .run(&format!("{FIX} --cluster prod"))
        .is(Exit::Problem, &["it breaks HTTPRoute shop/shop in cluster dev"]);
    assert_eq!(repository.read("base/all.yaml"), base);
}
