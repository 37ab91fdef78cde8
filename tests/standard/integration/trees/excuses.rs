//! Something unread excuses a missing object only if it is likely to create that object.

use gateway_plugin_input::exit::Exit;

use super::charts::{release, write_chart};
use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined};

fn kustomization(resources: &str) -> Repository {
    Repository::with(&[
        ("kustomization.yaml", &format!("resources: [{resources}]\n")),
        ("gateway.yaml", &joined(&[CLASS, GATEWAY])),
        ("route.yaml", ROUTE),
        ("service.yaml", SERVICE),
    ])
}

/// A shop whose Route names `new` instead of `old`, with one more file.
fn shop(old: &str, new: &str, file: (&str, &str)) -> Repository {
    Repository::with_gateway(&[("shop.yaml", &joined(&[&ROUTE.replace(old, new), SERVICE])), file])
}

#[test]
fn kustomization_that_forgets_a_file_fails_unless_a_script_applies_it() {
    for (resources, forgotten, code) in [
        ("gateway.yaml, route.yaml", "service.yaml", "error EGX-2201"),
        ("service.yaml, route.yaml", "gateway.yaml", "error EGX-1103"),
    ] {
        let repository = kustomization(resources);
        repository.analyze().is(Exit::Problem, &[code]);
        repository.run("analyze -k TREE").is(Exit::Problem, &[code]);
        repository.write("setup.sh", &format!("kubectl apply -f {forgotten}\n"));
        repository.analyze().is(Exit::Success, &[]);
    }
}

#[test]
fn named_files_with_a_gateway_need_their_services() {
    let repository = kustomization("");
    repository
        .run("analyze TREE/gateway.yaml TREE/route.yaml")
        .is(Exit::Problem, &["error EGX-2201"]);
    repository
        .run("analyze TREE/route.yaml")
        .is(Exit::Success, &["warning EGX-2201", "attachment not checked"]);
}

#[test]
fn unrelated_sources_excuse_neither_a_gateway_nor_a_service() {
    for file in [
        (
            "crds/kustomization.yaml",
            "resources: [https://example.invalid/checkout/crds.yaml]\n",
        ),
        (
            "certs/kustomization.yaml",
            "resources: [https://example.invalid/cert-manager.yaml]\n",
        ),
        (
            "setup.sh",
            "helm install redis vendor/redis -n shop\nkubectl create namespace checkout\n",
        ),
        (
            "README.md",
            "helm install redis vendor/redis\n\nkubectl get service checkout\n",
        ),
        ("helmfile.yaml", "releases: [{name: redis, chart: vendor/redis}]\n"),
        ("wiki.yaml", &release("wiki", "wiki", "{}")),
    ] {
        shop("name: edge", "name: public", file)
            .analyze()
            .is(Exit::Problem, &["error EGX-1103"]);
        shop("name: cart", "name: checkout", file)
            .analyze()
            .is(Exit::Problem, &["error EGX-2201"]);
    }
}

#[test]
fn source_that_names_a_service_makes_its_absence_a_warning() {
    for (name, text) in [
        ("setup.sh", "helm upgrade --install \\\n  checkout vendor/app\n"),
        ("setup.sh", "RELEASE=checkout\nhelm install $RELEASE vendor/app\n"),
        ("README.md", "kubectl expose deployment checkout-api --port 80\n"),
        ("helmfile.yaml", "releases: [{name: checkout, chart: vendor/app}]\n"),
        (
            "main.tf",
            "resource \"helm_release\" \"a\" {\n  name = \"checkout\"\n}\n",
        ),
    ] {
        shop("name: cart", "name: checkout-api", (name, text)).analyze().is(
            Exit::Success,
            &["warning EGX-2201", &format!("because {name} installs")],
        );
    }
}

#[test]
fn listeners_from_a_json_patch_are_one_warning_and_hide_no_other_mistake() {
    let route = |listener: &str| {
        ROUTE
            .replace("- name: edge", &format!("- sectionName: {listener}\n      name: edge"))
            .replace("name: shop,", &format!("name: {listener},"))
    };
    let patch = |listener: &str| {
        format!(r#"[{{"op": "add", "path": "/spec/listeners/-", "value": {{"name": "{listener}"}}}}]"#)
    };
    let repository = Repository::with_gateway(&[
        ("shop.yaml", &joined(&[&route("one"), &route("two"), SERVICE])),
        ("one.json", &patch("one")),
        ("two.json", &patch("two")),
    ]);
    repository
        .analyze()
        .is(
            Exit::Success,
            &[
                "1 finding: 1 warning",
                "no listener one or two",
                "not checked: one.json and two.json",
            ],
        )
        .lacks("skipped");
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Undetermined, &[]);

    repository.write("more.yaml", &route("three"));
    repository.analyze().is(Exit::Problem, &["error EGX-1201"]);
    repository.write(
        "more.yaml",
        &route("two")
            .replace("name: two,", "name: more,")
            .replace("port: 80", "port: 81"),
    );
    repository.analyze().is(Exit::Problem, &["error EGX-2201"]);
}

#[test]
fn chart_is_listed_as_assumed_only_if_a_route_rests_on_it() {
    let chart = "apiVersion: v2\nname: metrics\nversion: 1.0.0\n\
        dependencies: [{name: agent, version: 1.0.0, repository: 'https://example.invalid'}]\n";
    let unrelated = shop("", "", ("metrics/Chart.yaml", chart));
    unrelated.analyze().is_clean(&[]).lacks("the objects of");
    for format in ["wide", "json"] {
        unrelated
            .run(&format!("analyze TREE -o {format}"))
            .is(Exit::Success, &["the objects of release metrics"]);
    }

    let related = Repository::with_gateway(&[("metrics/Chart.yaml", chart)]);
    write_chart(&related, "app");
    related.analyze().is_clean(&["assumed: the objects of release app as"]);
}

#[test]
fn uncertain_warning_is_the_same_in_another_copy_of_the_files() {
    let copy = || {
        shop(
            "name: cart",
            "name: checkout",
            ("setup.sh", "helm install checkout vendor/app\n"),
        )
    };
    let earlier = copy();
    copy()
        .run(&format!(
            "analyze TREE --fail-on warning --against {}",
            earlier.path("").display()
        ))
        .is(Exit::Success, &["1 finding: 1 as before"]);
}

#[test]
fn old_finding_is_not_new_after_a_port_or_a_rule_is_added() {
    let wrong_port = ROUTE.replace("port: 80", "port: 81");
    let of_chart = joined(&[
        &ROUTE.replace("name: cart", "name: checkout"),
        &release("wiki", "shop", "{}"),
    ]);
    for route in [wrong_port, of_chart] {
        let all = joined(&[&route, SERVICE]);
        let earlier = Repository::with_gateway(&[("shop.yaml", &all)]);
        let rule = "  rules:\n    - {matches: [{path: {value: /a}}], backendRefs: [{name: cart, port: 80}]}\n";
        for changed in [
            all.replace("[{port: 80}]", "[{name: a, port: 80}, {name: b, port: 9090}]"),
            all.replace("  rules:\n", rule),
        ] {
            Repository::with_gateway(&[("shop.yaml", &changed)])
                .run(&format!(
                    "analyze TREE --fail-on warning --against {}",
                    earlier.path("").display()
                ))
                .is(Exit::Success, &["1 finding: 1 as before"]);
        }
    }
}

#[test]
fn service_of_a_release_in_another_namespace_is_an_error() {
    let chart = release("wiki", "shop", "{}");
    shop(
        "name: cart",
        "name: wiki-web\n          namespace: wiki",
        ("wiki.yaml", &chart),
    )
    .analyze()
    .is(Exit::Problem, &["error EGX-1301"]);
}
