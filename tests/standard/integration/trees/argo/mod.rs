//! Argo CD Applications and ApplicationSets.

mod sources;

use gateway_plugin_input::exit::Exit;

use super::{ROUTE, Repository, SERVICE, joined, without_namespace, wrong_port};

const URL: &str = "https://git.example.invalid/team/deploy.git";

pub(super) fn application(name: &str, source: &str, destination: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {name}, namespace: argocd}}\n\
         spec:\n  source: {{repoURL: '{URL}', {source}}}\n  destination: {{{destination}}}\n"
    )
}

pub(super) fn infra() -> String {
    application("infra", "path: infra", "namespace: infra")
}

#[test]
fn application_deploys_its_path_to_the_destination_namespace() {
    let repository = Repository::with_gateway(&[
        (
            "argo/apps.yaml",
            &joined(&[&infra(), &application("shop", "path: shop", "namespace: shop")]),
        ),
        ("shop/app.yaml", &without_namespace(&joined(&[ROUTE, SERVICE]))),
    ]);
    repository.analyze().is_clean(&[]);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Success, &["shop/cart"]);
}

#[test]
fn file_that_two_applications_deploy_is_no_duplicate() {
    let [first, second] = ["shop", "again"].map(|name| application(name, "path: shop", "namespace: shop"));
    let files = [
        ("argo/apps.yaml", &*joined(&[&infra(), &first, &second])),
        ("shop/app.yaml", &joined(&[ROUTE, SERVICE])),
    ];
    Repository::with_gateway(&files).analyze().is_clean(&[]);
}

#[test]
fn application_set_deploys_each_directory_of_its_git_generator() {
    let set = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {{name: apps, namespace: argocd}}\nspec:\n  \
         generators: [{{git: {{repoURL: '{URL}', directories: [{{path: 'apps/*'}}]}}}}]\n  template:\n    \
         metadata: {{name: '{{{{path.basename}}}}'}}\n    spec:\n      source: {{repoURL: '{URL}', path: '{{{{path}}}}'}}\n      \
         destination: {{namespace: '{{{{path.basename}}}}'}}\n"
    );
    let repository = Repository::with_gateway(&[
        ("argo/apps.yaml", &joined(&[&infra(), &set])),
        (
            "apps/shop/app.yaml",
            &without_namespace(&joined(&[&wrong_port(), SERVICE])),
        ),
    ]);
    repository.analyze().is(
        Exit::Problem,
        &["EGX-2201: HTTPRoute shop/shop", "apps/shop/app.yaml:12"],
    );
}

/// An ApplicationSet with one `generator`, which deploys `path` to `namespace`.
fn application_set(generator: &str, path: &str, namespace: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {{name: apps, namespace: argocd}}\nspec:\n  \
         generators: [{generator}]\n  template:\n    spec:\n      source: {{repoURL: '{URL}', path: '{path}'}}\n      \
         destination: {{namespace: '{namespace}'}}\n"
    )
}

#[test]
fn application_set_applies_lower_and_normalize_to_a_parameter() {
    for (team, function, namespace) in [("Shop", "lower", "shop"), ("_My Shop.", "normalize", "my-shop")] {
        let generator = format!("{{list: {{elements: [{{team: '{team}'}}]}}}}");
        let set =
            application_set(&generator, "shop", &format!("{{{{ .team | {function} }}}}")) + "  goTemplate: true\n";
        let repository = Repository::with_gateway(&[
            ("argo/apps.yaml", &joined(&[&infra(), &set])),
            ("shop/app.yaml", &without_namespace(&joined(&[&wrong_port(), SERVICE]))),
        ]);
        repository
            .analyze()
            .is(Exit::Problem, &[&format!("EGX-2201: HTTPRoute {namespace}/shop")]);
    }
}

#[test]
fn application_or_set_with_an_invalid_pattern_is_listed_as_not_checked() {
    let generator = format!("{{git: {{repoURL: '{URL}', directories: [{{path: 'sh[op'}}]}}}}");
    for declaration in [
        application("shop", "path: shop, directory: {include: 'sh[op'}", "namespace: shop"),
        application_set(&generator, "{{path}}", "shop"),
    ] {
        let repository = Repository::with_gateway(&[
            ("argo/apps.yaml", &joined(&[&infra(), &declaration])),
            ("shop/app.yaml", &joined(&[ROUTE, SERVICE])),
        ]);
        repository.analyze().is(
            Exit::Success,
            &["not checked: Application", "the pattern sh[op is invalid"],
        );
    }
}

#[test]
fn destinations_are_separate_clusters() {
    let to = |cluster: &str| {
        let destination = format!("name: {cluster}, namespace: shop");
        let names = [("infra", "infra".to_owned()), ("shop", format!("shop/{cluster}"))];
        names
            .map(|(name, path)| application(&format!("{name}-{cluster}"), &format!("path: {path}"), &destination))
            .join("---\n")
    };
    let repository = Repository::with_gateway(&[
        ("argo/apps.yaml", &joined(&[&to("east"), &to("west")])),
        ("shop/east/app.yaml", &joined(&[&wrong_port(), SERVICE])),
        ("shop/west/app.yaml", &joined(&[ROUTE, SERVICE])),
    ]);
    repository.analyze().is(
        Exit::Problem,
        &["shop/east/app.yaml:12", "in cluster east", "in cluster west"],
    );
    repository.run("analyze TREE --cluster west").is_clean(&[]);
}
