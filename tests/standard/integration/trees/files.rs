//! Which files of a directory count.

use gateway_plugin_input::exit::Exit;

use super::{ROUTE, Repository, SERVICE, joined, wrong_port};

#[test]
fn files_that_are_no_manifests_are_counted_in_one_line_unless_named() {
    let repository = Repository::with_gateway(&[
        ("shop.yaml", &joined(&[ROUTE, SERVICE])),
        (
            "ansible/site.yml",
            "- hosts: all\n  tasks: [{debug: {msg: \"{{ a }}\"}}]\n",
        ),
        ("package.json", r#"{"name": "shop"}"#),
        ("talos.yaml", "machine: {type: worker}\n"),
        ("locked.yaml", "\0GITCRYPT\0text"),
    ]);
    repository.analyze().is_clean(&["skipped: 4 files"]);
    repository
        .run("analyze -f TREE/talos.yaml")
        .is(Exit::BadInput, &["talos.yaml"]);
    repository.write("shop.yaml", &joined(&[&wrong_port(), SERVICE]));
    repository
        .analyze()
        .is(Exit::Problem, &["EGX-2201", "shop.yaml:12", "skipped: 4 files"]);
}

#[test]
fn broken_manifest_of_a_gateway_kind_is_an_error_unless_suppressed() {
    let broken = ROUTE.replace("port: 80", "port: [");
    let repository = Repository::with_gateway(&[("shop.yaml", &broken)]);
    repository.analyze().is(Exit::BadInput, &["EGX-9102", "shop.yaml:"]);
    repository
        .run("analyze TREE --suppress EGX-9102")
        .is(Exit::Success, &["suppressed"]);
}

#[test]
fn manifest_that_cannot_be_parsed_is_an_error_at_its_line() {
    let json = r#"{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{"name":"shop"}}"#;
    let deployment = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: cart}\n";
    for (name, text, said) in [
        ("a.json", format!("// exported\n{json}"), "a.json:1"),
        ("a.json", format!("/* on: Monday\n*/ {json}"), "JSON has no comments"),
        ("a.json", format!("{json}\n// exported\n"), "a.json:2"),
        ("a.json", format!("Output:\n{json}"), "a.json:"),
        ("a.json", format!("```json\n{json}\n```\n"), "code fence"),
        ("a.json", format!("[{json}]"), "expected a Kubernetes object"),
        (
            "a.json",
            format!(r#"{{"apiVersion": "v1", "items": [{json}"#),
            "a.json:",
        ),
        ("a.json", json.replace('"', "\u{201c}"), "a.json:1"),
        ("a.yaml", format!("+{}", ROUTE.replace('\n', "\n+")), "a.yaml:"),
        ("a.yaml", format!("{deployment}{ROUTE}"), "`---` is missing"),
        ("a.yaml", deployment.replace('}', ""), "a.yaml:"),
        (
            "a.yaml",
            "apiVersion: v1\nkind: Secret\nmetadata: [\n".to_owned(),
            "a.yaml:",
        ),
        ("a.yaml", SERVICE.replace("Service", "SERVICE"), "did you mean Service"),
    ] {
        let repository = Repository::with_gateway(&[(name, &text)]);
        repository
            .analyze()
            .is(Exit::BadInput, &["error EGX-9102", said])
            .lacks("not deployed");
        repository.run("status -A -f TREE").is(Exit::BadInput, &[name]);
    }
}

#[test]
fn broken_file_that_is_no_manifest_or_is_not_deployed_fails_nothing() {
    let deployment = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: ";
    Repository::with_gateway(&[
        ("shop.yaml", &joined(&[ROUTE, SERVICE])),
        (
            "tsconfig.json",
            "// strict\n{\"compilerOptions\": {\"strict\": true,},}",
        ),
        ("renovate.json", "// rules\n{\"rules\": [{\"kind\": \"HTTPRoute\"}],}"),
        (
            "values.yaml",
            "route:\n  apiVersion: gateway.networking.k8s.io/v1\n  kind: HTTPRoute\n  hosts: [\n",
        ),
        (
            "template.yaml",
            &format!("{deployment}\"{{{{ .name | default \"a\" }}}}\"\n"),
        ),
        ("examples/short.yaml", &format!("{deployment}[\n")),
    ])
    .analyze()
    .is(Exit::Success, &["no findings"]);
}

#[test]
fn extension_in_any_case_is_read() {
    for name in ["shop.YAML", "shop.Yml"] {
        Repository::with_gateway(&[(name, &joined(&[&wrong_port(), SERVICE]))])
            .analyze()
            .is(Exit::Problem, &["EGX-2201", &format!("{name}:12")]);
    }
}

#[test]
fn ignored_and_excluded_files_are_not_read() {
    let other = |name| {
        wrong_port()
            .replace("name: shop,", name)
            .replace("shop.example", "old.example")
    };
    let repository = Repository::with_gateway(&[
        ("shop.yaml", &joined(&[ROUTE, SERVICE])),
        (".gitignore", "build/\n"),
        ("build/route.yaml", &other("name: built,")),
        ("wiki/route.yaml", &other("name: archived,")),
    ]);
    repository
        .analyze()
        .is(Exit::Problem, &["shop/archived"])
        .lacks("shop/built");
    repository.run("analyze TREE --exclude wiki").is_clean(&[]);
}

#[test]
fn result_says_so_if_no_route_was_checked() {
    Repository::with(&[("cart.yaml", SERVICE)])
        .analyze()
        .is(Exit::Success, &["checked: no Gateway and no Route"]);
}

#[test]
fn findings_with_one_cause_are_one() {
    let second = wrong_port()
        .replace("name: shop,", "name: second,")
        .replace("shop.example", "second.example");
    let repository = Repository::with_gateway(&[("a.yaml", &wrong_port()), ("b.yaml", &second), ("c.yaml", SERVICE)]);
    repository
        .analyze()
        .is(Exit::Problem, &["1 finding:", "a.yaml:12", "b.yaml:12"]);
}

#[test]
fn objects_of_another_controller_are_no_findings() {
    let class = super::CLASS
        .replace("name: eg", "name: other")
        .replace("gateway.envoyproxy.io", "example.net");
    let gateway = super::GATEWAY
        .replace("name: edge", "name: guest")
        .replace("Name: eg", "Name: other");
    let repository = Repository::with_gateway(&[("all.yaml", &joined(&[ROUTE, SERVICE, &class, &gateway]))]);
    let note = "not checked: the policies and filters of example.net/gatewayclass-controller";
    repository
        .analyze()
        .is(Exit::Success, &["no findings", "checked: 2 Gateways and 1 Route", note]);
}

#[test]
fn every_offline_command_reads_the_tree_through_kustomize() {
    let repository = Repository::with_gateway(&[
        ("shop/kustomization.yaml", "namespace: shop\nresources: [app.yaml]\n"),
        ("shop/app.yaml", &super::without_namespace(&joined(&[ROUTE, SERVICE]))),
    ]);
    for (command, part) in [
        ("status -A", "shop"),
        ("explain httproute/shop -n shop", "HTTPRoute shop/shop"),
        ("trace http://shop.example.com/", "shop/cart"),
        ("graph -A", "cart"),
    ] {
        repository
            .run(&format!("{command} -f TREE"))
            .is(Exit::Success, &[part])
            .lacks("default/");
    }
}
