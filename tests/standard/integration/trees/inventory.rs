//! Every file with a Route or a policy is checked, or is listed with the reason.

use gateway_plugin_input::exit::Exit;

use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined};

const JSONNET: &str = "{
  apiVersion: 'gateway.networking.k8s.io/v1',
  kind: 'HTTPRoute',
  metadata: { name: 'wiki' },
  spec: { hostnames: [(import 'hosts.libsonnet').wiki] },
}
";

const TERRAFORM: &str = r#"resource "kubernetes_manifest" "blog" {
  manifest = {
    apiVersion = "gateway.networking.k8s.io/v1"
    kind       = "HTTPRoute"
    metadata   = { name = "blog" }
  }
}
"#;

fn shop(files: &[(&str, &str)]) -> Repository {
    let repository = Repository::with_gateway(files);
    repository.write("shop.yaml", &joined(&[ROUTE, SERVICE]));
    repository
}

fn diff(old: &Repository, new: &Repository) -> super::Output {
    new.run(&format!("diff TREE --against {}", old.0.path().display()))
}

#[test]
fn files_that_only_name_the_kind_leave_the_count_exact() {
    let role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: a}\n\
                rules: [{resources: [httproutes]}]\n";
    shop(&[
        ("README.md", ROUTE),
        ("role.yaml", role),
        ("main.go", "if ref.Kind == \"HTTPRoute\" {}\n"),
    ])
    .analyze()
    .is_clean(&["1 of 1 Route checked no findings"])
    .lacks("not checked");
}

#[test]
fn route_that_the_loader_does_not_read_is_counted_and_listed_with_the_reason() {
    let repository = shop(&[
        ("wiki.jsonnet", JSONNET),
        ("news.libsonnet", JSONNET),
        ("blog.tf", TERRAFORM),
        ("route.yaml.j2", ROUTE),
        (".gitignore", "build/\n"),
        ("build/route.yaml", ROUTE),
        (".old/route.yaml", ROUTE),
        ("archive/route.yaml", ROUTE),
    ]);
    repository.run("analyze TREE --exclude archive").is_clean(&[
        "1 of about 7 Routes checked; to check more, run `jsonnet",
        "news.libsonnet and wiki.jsonnet (about 2 Routes): the plugin doesn't render Jsonnet",
        "blog.tf: the plugin doesn't read Terraform",
        "route.yaml.j2: a template",
        "build/route.yaml: ignored by Git",
        ".old/route.yaml: hidden",
        "archive/route.yaml: --exclude matches it",
    ]);
    let json = ["\"checkedRoutes\": 1", "\"totalRoutes\": 7", "\"isExact\": false"];
    for format in ["json", "sarif"] {
        repository
            .run(&format!("analyze TREE --exclude archive -o {format}"))
            .is(Exit::Success, &json);
    }
}

#[test]
fn directory_with_only_jsonnet_routes_is_undetermined_for_each_command() {
    let repository = Repository::with(&[("wiki.jsonnet", JSONNET)]);
    for command in [
        "analyze TREE",
        "analyze TREE -o junit",
        "diff TREE --against TREE",
        "status -A -f TREE",
        "trace http://wiki.example.com/ -f TREE",
        "explain httproute/wiki -f TREE",
    ] {
        repository
            .run(command)
            .is(Exit::Undetermined, &["0 of about 1 Route checked", "wiki.jsonnet"]);
    }
}

#[test]
fn request_without_a_route_is_undetermined_only_if_an_unchecked_route_may_be_deployed() {
    let repository = shop(&[(".gitignore", "local.yaml\n"), ("local.yaml", ROUTE)]);
    let trace = "trace http://wiki.example.com/ -f TREE";
    repository.run(trace).is(Exit::Undetermined, &["local.yaml"]);
    repository
        .run(&format!("{trace} --exclude local.yaml"))
        .is(Exit::Problem, &["404"]);
}

#[test]
fn base_and_patch_that_two_clusters_deploy_are_one_checked_route() {
    let patch = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: shop, namespace: shop}\n\
                 spec: {hostnames: [stage.example.com]}\n";
    Repository::with(&[
        ("base/kustomization.yaml", "resources: [all.yaml]\n"),
        ("base/all.yaml", &joined(&[CLASS, GATEWAY, ROUTE, SERVICE])),
        ("live/kustomization.yaml", "resources: [../base]\n"),
        (
            "stage/kustomization.yaml",
            "resources: [../base]\npatches: [{path: host.yaml}]\n",
        ),
        ("stage/host.yaml", patch),
    ])
    .analyze()
    .is_clean(&["1 of 1 Route checked", "in cluster live", "in cluster stage"]);
}

#[test]
fn name_that_is_ambiguous_in_one_cluster_is_reported_although_another_has_it_once() {
    let namesake = ROUTE.replace("namespace: shop}", "namespace: outlet}");
    let repository = Repository::with(&[
        ("base/kustomization.yaml", "resources: [all.yaml]\n"),
        ("base/all.yaml", &joined(&[CLASS, GATEWAY, ROUTE, SERVICE])),
        ("live/kustomization.yaml", "resources: [../base]\n"),
        ("stage/kustomization.yaml", "resources: [../base, outlet.yaml]\n"),
        ("stage/outlet.yaml", &namesake),
    ]);
    for command in ["status", "explain", "graph"] {
        repository
            .run(&format!("{command} shop -f TREE"))
            .is(Exit::Usage, &["2 objects are named `shop`"]);
    }
}

#[test]
fn values_of_a_helmfile_are_listed_with_the_command_that_renders_them() {
    Repository::with_gateway(&[
        (
            "helmfile.yaml",
            "releases: [{name: wiki, chart: a/wiki, values: [wiki.yaml]}]\n",
        ),
        ("wiki.yaml", "route:\n  parentRefs: [{name: edge}]\n"),
    ])
    .analyze()
    .is(
        Exit::Undetermined,
        &["run `helmfile template |", "helmfile.yaml and wiki.yaml"],
    );
}

#[test]
fn manifest_that_is_too_large_or_a_link_out_of_the_tree_is_listed_and_undetermined() {
    let outside = Repository::with(&[("route.yaml", ROUTE)]);
    let repository = Repository::with_gateway(&[]);
    std::os::unix::fs::symlink(outside.path("route.yaml"), repository.path("link.yaml")).unwrap();
    let large = std::fs::File::create(repository.path("large.yaml")).unwrap();
    large.set_len(129 << 20).unwrap();
    repository.analyze().is(
        Exit::Undetermined,
        &["link.yaml: it is outside the tree", "not checked: large.yaml"],
    );
}

#[test]
fn change_of_an_unread_file_fails_a_diff_only_if_it_may_be_to_a_route() {
    let files = [
        ("wiki.jsonnet", JSONNET),
        ("hosts.libsonnet", "{}"),
        ("alerts.jsonnet", "{}"),
    ];
    let old = shop(&files);
    diff(&old, &shop(&files)).is(Exit::Success, &["nothing would change"]);
    for (name, exit) in [
        ("wiki.jsonnet", Exit::Undetermined),
        ("hosts.libsonnet", Exit::Undetermined),
        ("alerts.jsonnet", Exit::Success),
    ] {
        let new = shop(&files);
        new.write(name, &format!("{} + {{}}", old.read(name)));
        diff(&old, &new)
            .is(exit, &[&format!("not compared: {name}")])
            .lacks("nothing would change");
    }
}

#[test]
fn diff_shows_the_entries_that_a_list_gains_and_loses() {
    let old = shop(&[]);
    let new = shop(&[]);
    let route = ROUTE.replace("[shop.example.com]", "[shop.example.com, www.example.com]")
        + "    - matches: [{path: {value: /help}}]\n      backendRefs: [{name: cart, port: 80}]\n";
    new.write("shop.yaml", &joined(&[&route, SERVICE]));
    diff(&old, &new).is(
        Exit::Success,
        &[
            "spec.hostnames: + www.example.com (added)",
            "spec.rules[1]: + {",
            "value: /help",
        ],
    );
    assert!(
        diff(&new, &old)
            .1
            .contains("spec.hostnames: - www.example.com (removed)")
    );
}

#[test]
fn diff_leaves_out_a_secret_that_nothing_refers_to() {
    let secret = |password: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: db, namespace: shop}}\nstringData: {{a: {password}}}\n"
        )
    };
    let old = shop(&[("db.yaml", &secret("one"))]);
    let new = shop(&[("db.yaml", &secret("two"))]);
    diff(&old, &new)
        .is(Exit::Success, &["nothing would change"])
        .lacks("shop/db");
}

#[test]
fn summary_says_so_if_a_route_was_checked_without_its_gateway() {
    Repository::with(&[("shop.yaml", &joined(&[ROUTE, SERVICE]))])
        .analyze()
        .is(
            Exit::Success,
            &["Route checked, 1 without a Gateway (attachment not checked); to check more, add"],
        );
}

#[test]
fn route_of_a_gateway_in_the_files_has_one_although_a_namesake_is_assumed() {
    let gateway = JSONNET.replace("HTTPRoute", "Gateway").replace("'wiki'", "'edge'");
    let route = ROUTE
        .replace("name: shop,", "name: second,")
        .replace("namespace: infra", "namespace: other");
    shop(&[("edge.jsonnet", &gateway), ("second.yaml", &route)])
        .analyze()
        .is(Exit::Success, &["Routes checked, 1 without a Gateway"]);
}

#[test]
fn route_of_a_class_with_a_misspelled_controller_does_not_count_as_checked() {
    let class = CLASS.replace("-controller", "-controler");
    Repository::with(&[("all.yaml", &joined(&[&class, GATEWAY, ROUTE, SERVICE]))])
        .analyze()
        .is(Exit::Undetermined, &["0 of 1 Route checked"]);
}
