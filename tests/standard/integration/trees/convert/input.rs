//! What `convert` reads from files and repositories, and what it says that it couldn't read.

use gateway_plugin_input::exit::Exit;
use serde_json::{Value, json};

use super::{CONTROLLER, convert, ingress};
use crate::trees::{Repository, joined};

const ALLOWED: &str = "192.0.2.0/24";

/// Values of the controller's chart that allow only [`ALLOWED`].
const VALUES: &str = "{controller: {config: {whitelist-source-range: 192.0.2.0/24}}}";

fn flux(name: &str, path: &str, more: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec:
  path: {path}
  sourceRef: {{kind: GitRepository, name: flux-system}}
  {more}
"
    )
}

fn helm_release(chart: &str, more: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: {chart}, namespace: edge}}
spec:
  chart: {{spec: {{chart: {chart}, sourceRef: {{kind: HelmRepository, name: charts}}}}}}
  {more}
"
    )
}

fn application(helm: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: edge, namespace: argocd}}
spec:
  destination: {{server: 'https://kubernetes.default.svc', namespace: edge}}
  source: {{repoURL: 'https://charts.example.com', chart: ingress-nginx, targetRevision: 4.12.0, helm: {helm}}}
"
    )
}

/// A Flux repository with the controller and `apps/cart.yaml`.
fn flux_repository(cart: &str, more: &str) -> Repository {
    Repository::with(&[
        ("clusters/prod/apps.yaml", &flux("apps", "./apps", more)),
        ("apps/controller.yaml", CONTROLLER),
        ("apps/cart.yaml", cart),
    ])
}

#[test]
fn list_with_unquoted_annotations_gets_the_namespace_of_the_flag() {
    let item = ingress("cart", &["ssl-redirect: false"]).replace("  namespace: shop\n", "");
    let item: Value = serde_yaml::from_str(&item).unwrap();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": [item]}).to_string() + "\n";
    let (exit, out, err) = convert(&[&list, CONTROLLER], &["-n", "team"]);
    assert_eq!(exit, Exit::Success, "{err}");
    assert!(out.contains("name: cart\n  namespace: team\n"), "{out}");
}

#[test]
fn invalid_or_repeated_ingress_prints_nothing_from_stdin_or_a_directory() {
    let valid = ingress("cart", &[]);
    for (other, why) in [
        (
            ingress("admin", &[]).replace("number: 80", "number: eighty"),
            "Ingress shop/admin",
        ),
        (ingress("admin", &[]).replace("  rules:", " rules: ["), ":"),
        (ingress("cart", &["app-root: /a"]), "another definition"),
    ] {
        let (exit, out, err) = convert(&[&valid, &other], &[]);
        assert!(
            exit == Exit::BadInput && out.is_empty() && err.contains(why),
            "{out}{err}"
        );
        Repository::with(&[("a.yaml", &valid), ("b.yaml", &other)])
            .run("convert -f TREE")
            .is(Exit::BadInput, &["b.yaml:", why])
            .lacks("HTTPRoute");
    }
}

#[test]
fn ingress_without_class_is_converted_only_with_the_flag() {
    let classless = ingress("cart", &[]).replace("  ingressClassName: nginx\n", "");
    let documents = [classless.as_str(), &ingress("other", &[]), CONTROLLER];
    assert!(!convert(&documents, &[]).1.contains("cart.example.com"));
    let (exit, out, err) = convert(&documents, &["--watch-ingress-without-class"]);
    assert!(exit == Exit::Success && out.contains("cart.example.com"), "{out}{err}");
}

#[test]
fn overlays_are_clusters_and_the_chosen_one_is_converted_with_its_patch() {
    let repository = Repository::with(&[
        ("base/kustomization.yaml", "resources: [cart.yaml, controller.yaml]\n"),
        ("base/cart.yaml", &ingress("cart", &[])),
        ("base/controller.yaml", CONTROLLER),
    ]);
    for name in ["prod", "staging"] {
        let patch = format!("- {{op: replace, path: /spec/rules/0/host, value: {name}.example.com}}");
        let overlay = format!("resources: [../../base]\npatches: [{{target: {{kind: Ingress}}, patch: '{patch}'}}]\n");
        repository.write(&format!("overlays/{name}/kustomization.yaml"), &overlay);
    }
    repository
        .run("convert -f TREE")
        .is(Exit::BadInput, &["several clusters: prod, staging", "--cluster NAME"]);
    repository
        .run("convert -f TREE --cluster test")
        .is(Exit::Usage, &["they have prod, staging"]);
    repository.write(".git/HEAD", "");
    for command in ["convert -f TREE --cluster prod", "convert -k TREE/overlays/prod"] {
        repository
            .run(command)
            .is(Exit::Success, &["prod.example.com", "1 ready"])
            .lacks("staging");
    }
}

#[test]
fn flux_variable_is_substituted_and_one_without_a_value_needs_a_decision() {
    let cart = ingress("cart", &[]).replace("example.com", "${DOMAIN}");
    flux_repository(&cart, "postBuild: {substitute: {DOMAIN: shop.test}}")
        .run("convert -f TREE")
        .is(Exit::Success, &["cart.shop.test"]);

    let repository = flux_repository(&cart, "postBuild: {substituteFrom: [{kind: Secret, name: vars}]}");
    repository.run("convert -f TREE").is(
        Exit::Problem,
        &["Ingress shop/cart: a placeholder", "--var DOMAIN=VALUE"],
    );
    repository
        .run("convert -f TREE --var DOMAIN=shop.test")
        .is(Exit::Success, &["cart.shop.test"]);
}

#[test]
fn variable_in_the_controllers_settings_needs_a_decision_but_not_in_another_config_map() {
    let repository = flux_repository(
        &ingress("cart", &[]),
        "postBuild: {substituteFrom: [{kind: Secret, name: vars}]}",
    );
    let other = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: app, namespace: shop}\ndata: {a: '${OTHER}'}\n";
    repository.write("apps/other.yaml", other);
    repository.run("convert -f TREE").is(Exit::Success, &[]).lacks("OTHER");

    let controller = CONTROLLER.replace("data: {}", "data: {whitelist-source-range: '${OFFICE}'}");
    repository.write("apps/controller.yaml", &controller);
    repository
        .run("convert -f TREE")
        .is(Exit::Problem, &["--var OFFICE=VALUE"]);
}

#[test]
fn ingress_that_nothing_deploys_is_listed_until_it_is_named_or_excluded() {
    let repository = flux_repository(&ingress("cart", &[]), "");
    repository.write("manual/admin.yaml", &ingress("admin", &[]));
    repository.write("charts/wiki/Chart.yaml", "apiVersion: v2\nname: wiki\nversion: 1.0.0\n");
    repository.write("charts/wiki/templates/all.yaml", &ingress("wiki", &[]));
    repository
        .run("convert -f TREE")
        .is(Exit::Problem, &["all.yaml: nothing in the files installs its chart"]);
    std::fs::remove_dir_all(repository.path("charts")).unwrap();
    repository
        .run("convert -f TREE")
        .is(Exit::Problem, &["manual/admin.yaml: nothing in the files deploys"])
        .lacks("admin.example.com");
    repository
        .run("convert -f TREE -f TREE/manual/admin.yaml")
        .is(Exit::Success, &["admin.example.com", "2 ready"]);
    repository
        .run("convert -f TREE --exclude manual")
        .is(Exit::Success, &["1 ready"]);
}

#[test]
fn sources_that_may_have_an_ingress_need_a_decision() {
    let remote = "resources: ['https://example.com/app.yaml']\n";
    let template = ingress("admin", &[]).replace("admin.example.com", "{{ host }}");
    for (name, text, why) in [
        (
            "a/kustomization.yaml",
            remote,
            "https://example.com/app.yaml: not in this tree",
        ),
        ("admin.yaml", template.as_str(), "admin.yaml: a template"),
        (
            "main.tf",
            "resource \"kubernetes_ingress_v1\" \"a\" {}\n",
            "main.tf: the plugin doesn't read Terraform",
        ),
        (".gitignore", "ignored.yaml\n", "ignored.yaml: ignored by Git"),
    ] {
        let repository = Repository::with(&[
            (".git/HEAD", ""),
            ("cart.yaml", &joined(&[&ingress("cart", &[]), CONTROLLER])),
            ("ignored.yaml", &ingress("other", &[])),
            (name, text),
        ]);
        repository.run("convert -f TREE").is(Exit::Problem, &[why]);
    }
}

#[test]
fn sources_that_cannot_have_an_ingress_need_no_decision() {
    let job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a}\n";
    Repository::with(&[
        ("cart.yaml", &joined(&[&ingress("cart", &[]), CONTROLLER])),
        (
            "crds/kustomization.yaml",
            "resources: ['https://example.com/crds/all.yaml']\n",
        ),
        ("job/kustomization.yaml", "resources: [job.yaml, job.yaml]\n"),
        ("job/job.yaml", job),
        ("broken.yaml", "a: [\n"),
        ("status.json", r#"{"metadata": {}, "resources": [{"kind": "Ingress"}]}"#),
        (
            "redis.yaml",
            &helm_release("redis", "values: {password: '${PASSWORD}'}"),
        ),
    ])
    .run("convert -f TREE")
    .is(Exit::Success, &["1 ready"]);
}

#[test]
fn chart_in_the_tree_is_rendered_and_its_disabled_ingress_is_listed() {
    let template = ingress("admin", &[]).replace("  namespace: shop\n", "");
    let repository = Repository::with(&[
        ("cart.yaml", &joined(&[&ingress("cart", &[]), CONTROLLER])),
        ("admin/Chart.yaml", "apiVersion: v2\nname: admin\nversion: 1.0.0\n"),
        ("admin/values.yaml", "expose: false\n"),
        (
            "admin/templates/ingress.yaml",
            &format!("{{{{- if .Values.expose }}}}\n{template}{{{{- end }}}}\n"),
        ),
    ]);
    repository.run("convert -f TREE").is(
        Exit::Problem,
        &["admin/templates/ingress.yaml: this template gave no Ingress"],
    );
    repository
        .run("convert -f TREE --set expose=true")
        .is(Exit::Problem, &["admin.example.com", "pass -n NAMESPACE"]);
    repository
        .run("convert -f TREE --set expose=true -n team")
        .is(Exit::Success, &["name: admin namespace: team"]);
}

#[test]
fn controllers_settings_are_read_from_the_values_of_each_kind_of_release() {
    let values_map = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: values, namespace: edge}}\ndata: {{values.yaml: '{VALUES}'}}\n"
    );
    let values_from = helm_release("ingress-nginx", "valuesFrom: [{kind: ConfigMap, name: values}]");
    let k3s = |kind: &str, name: &str, more: &str| {
        format!(
            "apiVersion: helm.cattle.io/v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: kube-system}}\n\
             spec: {{valuesContent: '{VALUES}'{more}}}\n"
        )
    };
    let parameter = format!("{{parameters: [{{name: controller.config.whitelist-source-range, value: {ALLOWED}}}]}}");
    for release in [
        helm_release("ingress-nginx", &format!("values: {VALUES}")),
        joined(&[&values_from, &values_map]),
        application(&format!("{{values: '{VALUES}'}}")),
        application(&format!("{{valuesObject: {VALUES}}}")),
        application(&parameter),
        k3s("HelmChart", "edge", ", chart: ingress-nginx"),
        k3s("HelmChartConfig", "rke2-ingress-nginx", ""),
    ] {
        let repository = Repository::with(&[("cart.yaml", &ingress("cart", &[])), ("release.yaml", &release)]);
        for command in ["convert -f TREE", "convert -f TREE/cart.yaml -f TREE/release.yaml"] {
            repository.run(command).is(Exit::Success, &[ALLOWED]);
        }
    }

    Repository::with(&[("cart.yaml", &ingress("cart", &[])), ("values.yaml", VALUES)])
        .run("convert -f TREE/cart.yaml -f TREE/values.yaml")
        .is(Exit::Success, &[ALLOWED]);
}

#[test]
fn controllers_values_that_cannot_be_read_need_a_decision() {
    for (release, why) in [
        (
            helm_release("ingress-nginx", "valuesFrom: [{kind: Secret, name: values}]"),
            "Secret values",
        ),
        (application("{valueFiles: [prod.yaml]}"), "values files"),
        (application("{values: 'a: ['}"), "no valid YAML"),
    ] {
        Repository::with(&[("all.yaml", &joined(&[&ingress("cart", &[]), &release]))])
            .run("convert -f TREE/all.yaml")
            .is(Exit::Problem, &[why]);
    }
}

#[test]
fn ingress_in_the_values_of_an_unrendered_chart_is_named() {
    let release = helm_release("wiki", "values: {ingress: {enabled: true, hosts: [wiki.example.com]}}");
    let repository = Repository::with(&[("wiki.yaml", &release), ("controller.yaml", CONTROLLER)]);
    repository
        .run("convert -f TREE")
        .is(Exit::Problem, &["HelmRelease edge/wiki", "--chart-dir"]);
    repository.write("cart.yaml", &ingress("cart", &[]));
    repository
        .run("convert -f TREE")
        .is(Exit::Problem, &["HelmRelease edge/wiki", "cart.example.com"]);
}

#[test]
fn forward_authentication_is_ready_only_if_a_configuration_enables_lua() {
    let configuration = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
extensionApis: {enableBackend: true, enableLua: true, enableExtensionBackends: true}
";
    let protected = ingress("cart", &["auth-url: http://auth.sso.svc.cluster.local/check"]);
    let repository = Repository::with(&[
        ("apps/all.yaml", &joined(&[&protected, CONTROLLER])),
        ("agent.yaml", configuration),
    ]);
    repository.run("convert -f TREE/apps").is(Exit::Problem, &["enableLua"]);
    for command in ["convert -f TREE", "convert -f TREE/apps --config TREE/agent.yaml"] {
        repository.run(command).is(Exit::Success, &["1 ready"]);
    }

    let (_, out, _) = convert(&[&protected, CONTROLLER, configuration], &[]);
    assert!(out.contains("function envoy_on_request"), "{out}");
    assert!(
        out.lines().all(|line| line.len() < 300),
        "a script is on one line: {out}"
    );
}

#[test]
fn labels_of_the_namespaces_in_a_tree_decide_what_the_controller_watches() {
    let controller = CONTROLLER.replace("--configmap=", "--watch-namespace-selector=edge=public, --configmap=");
    let namespace = |name: &str, edge: &str| {
        format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}, labels: {{edge: {edge}}}}}\n")
    };
    Repository::with(&[
        ("controller.yaml", &controller),
        (
            "namespaces.yaml",
            &joined(&[&namespace("shop", "public"), &namespace("team", "private")]),
        ),
        ("cart.yaml", &ingress("cart", &[])),
        (
            "wiki.yaml",
            &ingress("wiki", &[]).replace("namespace: shop", "namespace: team"),
        ),
    ])
    .run("convert -f TREE")
    .is(Exit::Success, &["cart.example.com", "Ingress team/wiki"])
    .lacks("wiki.example.com");
}

#[test]
fn assumed_configuration_does_not_make_forward_authentication_ready() {
    let protected = ingress("cart", &["auth-url: http://auth.sso.svc.cluster.local/check"]);
    Repository::with(&[
        (
            "cluster/apps.yaml",
            &crate::trees::flux::kustomization("apps", "./apps", ""),
        ),
        ("apps/all.yaml", &joined(&[&protected, CONTROLLER])),
    ])
    .run("convert -f TREE")
    .is(Exit::Problem, &["enableLua"]);
}
