//! A finding that rests on a partial result or an assumption is no error, and hides no other finding.

use gateway_plugin_input::exit::Exit;

use super::charts::{release, write_chart};
use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, without_namespace, wrong_port};

const INSTALLER: (&str, &str) = (
    "install.sh",
    "helm upgrade --install cart vendor/cart -n shop
helm upgrade --install internal vendor/gateway -n infra
kubectl create secret tls edge-tls -n infra
",
);

fn policy(kind: &str, namespace: &str, spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: a, namespace: {namespace}}}\nspec:\n{spec}"
    )
}

/// A release whose Routes can't be derived from its values.
fn release_with_routes(namespace: &str) -> String {
    release(
        "wiki",
        namespace,
        "{route: {parentRefs: [{name: '{{ .Values.gateway }}'}]}}",
    )
}

#[test]
fn wrong_port_in_a_chart_that_nothing_deploys_is_a_warning_in_every_command() {
    let repository = Repository::with_gateway(&[]);
    write_chart(&repository, "app");
    let earlier = Repository::with_gateway(&[]);
    write_chart(&earlier, "app");
    repository.write("app/values.yaml", "port: 81\n");

    let diff = format!("diff TREE --against {}", earlier.path("").display());
    for command in [
        "analyze TREE",
        &diff,
        "status -A -f TREE",
        "explain httproute/shop -f TREE",
    ] {
        repository
            .run(command)
            .is(Exit::Success, &["EGX-2201", "(uncertain, because"]);
    }
    repository.run("graph -A -f TREE").is(Exit::Success, &["shop"]);
    repository.run("analyze TREE --fail-on warning").is(Exit::Problem, &[]);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Undetermined, &["may succeed in the cluster"]);
}

#[test]
fn object_that_is_invalid_with_the_defaults_of_its_chart_is_not_checked_and_warns_unless_blank() {
    let template = GATEWAY.replace("Name: eg", "Name: {{ .Values.class | toJson }}");
    let repository = Repository::with(&[
        ("edge/Chart.yaml", "apiVersion: v2\nname: edge\nversion: 1.0.0\n"),
        ("edge/values.yaml", "class: ''\n"),
        ("edge/templates/gateway.yaml", &template),
    ]);
    repository
        .analyze()
        .is(Exit::Success, &["no findings", "not checked: Gateway infra/edge"]);
    repository.write("edge/values.yaml", "class: [a]\n");
    repository.analyze().is(Exit::Success, &["warning EGX-9102"]);
}

#[test]
fn assumed_namespace_is_printed_and_its_refusal_hides_no_wrong_port() {
    let gateway = GATEWAY.replace("from: All", "from: Same");
    let with = |route: &str| {
        let application = without_namespace(&joined(&[route, SERVICE]));
        Repository::with(&[("edge.yaml", &joined(&[CLASS, &gateway])), ("shop.yaml", &application)])
    };
    let parts = ["warning EGX-1204", "assumed: namespace default for HTTPRoute shop"];
    with(ROUTE).analyze().is(Exit::Success, &parts);
    with(ROUTE)
        .run("analyze TREE -n shop")
        .is(Exit::Problem, &["error EGX-1204"]);
    with(&wrong_port()).analyze().is(Exit::Problem, &["error EGX-2201"]);
}

#[test]
fn files_without_a_gateway_get_one_that_admits_their_routes() {
    let with = |route: &str| {
        let route = route.replace("- name: edge", "- sectionName: websecure\n      name: edge");
        Repository::with(&[("shop.yaml", &joined(&[&route, SERVICE]))])
    };
    with(ROUTE)
        .analyze()
        .is(Exit::Success, &["no findings", "assumed: Gateway infra/edge"]);
    with(ROUTE)
        .run("status gateways -A -f TREE")
        .is(Exit::Success, &["it is assumed"])
        .lacks("valid");
    with(ROUTE)
        .run("explain gateway/edge -n infra -f TREE")
        .is(Exit::Success, &["unknown, because it is assumed"]);
    with(ROUTE)
        .run("trace https://shop.example.com/ -f TREE")
        .is(Exit::Success, &["shop/cart"]);
    with(&wrong_port()).analyze().is(Exit::Problem, &["error EGX-2201"]);
}

#[test]
fn gateway_that_a_script_may_install_is_a_warning_unless_its_name_is_a_slip() {
    let with = |route: &str, name: &str| {
        let route = route.replace("name: edge", name);
        Repository::with_gateway(&[("shop.yaml", &joined(&[&route, SERVICE])), INSTALLER]).analyze()
    };
    with(ROUTE, "name: internal").is(Exit::Success, &["warning EGX-1103", "install.sh"]);
    with(&wrong_port(), "name: internal").is(Exit::Problem, &["error EGX-2201"]);
    with(ROUTE, "name: egde").is(Exit::Problem, &["error EGX-1103"]);
    with(ROUTE, "sectionName: https\n      name: edge").is(Exit::Problem, &["error EGX-1201"]);
}

#[test]
fn service_of_a_namespace_without_any_is_a_warning_unless_its_pods_are_in_the_files() {
    let repository = Repository::with_gateway(&[("route.yaml", ROUTE)]);
    repository.analyze().is(Exit::Success, &["warning EGX-2201"]);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Success, &["no Service in namespace shop"]);
    repository.write(
        "pods.yaml",
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: cart, namespace: shop}\n",
    );
    repository.analyze().is(Exit::Problem, &["error EGX-2201"]);
}

#[test]
fn misspelled_service_is_an_error_unless_something_unread_may_create_it() {
    let all = joined(&[&ROUTE.replace("name: cart", "name: carts"), SERVICE]);
    Repository::with_gateway(&[("shop.yaml", &all)])
        .analyze()
        .is(Exit::Problem, &["error EGX-2201"]);
    Repository::with_gateway(&[("shop.yaml", &all), INSTALLER])
        .analyze()
        .is(Exit::Problem, &["error EGX-2201"]);
    Repository::with_gateway(&[("shop.yaml", &all), ("install.sh", "kubectl expose deployment carts\n")])
        .analyze()
        .is(Exit::Success, &["warning EGX-2201", "did you mean"]);
}

#[test]
fn deleting_the_last_service_of_a_namespace_is_an_error_in_a_diff_and_before_the_commit() {
    let earlier = Repository::with_gateway(&[("route.yaml", ROUTE), ("service.yaml", SERVICE)]);
    Repository::with_gateway(&[("route.yaml", ROUTE)])
        .run(&format!("diff TREE --against {}", earlier.path("").display()))
        .is(Exit::Problem, &["EGX-2201"]);

    for arguments in ["init -q", "add .", "commit -q -m all", "rm -q service.yaml"] {
        let mut git = std::process::Command::new("git");
        git.current_dir(earlier.path(""))
            .args(["-c", "user.name=a", "-c", "user.email=a@example.com"]);
        assert!(
            git.args(arguments.split(' '))
                .status()
                .is_ok_and(|status| status.success())
        );
    }
    earlier.analyze().is(Exit::Problem, &["error EGX-2201"]);
}

#[test]
fn renaming_a_service_is_an_error_in_a_diff_although_a_script_may_install_more() {
    let with = |service: &str| Repository::with_gateway(&[("shop.yaml", &joined(&[ROUTE, service])), INSTALLER]);
    let earlier = with(SERVICE);
    with(&SERVICE.replace("name: cart", "name: till"))
        .run(&format!("diff TREE --against {}", earlier.path("").display()))
        .is(Exit::Problem, &["EGX-2201"])
        .lacks("uncertain");
}

#[test]
fn certificate_that_a_script_may_create_is_a_warning_and_its_listener_serves() {
    let gateway = GATEWAY.replace(
        "HTTP, port: 80",
        "HTTPS, port: 443, tls: {certificateRefs: [{name: edge-tls}]}",
    );
    let repository = Repository::with(&[("all.yaml", &joined(&[CLASS, &gateway, ROUTE, SERVICE])), INSTALLER]);
    repository
        .analyze()
        .is(Exit::Success, &["warning EGX-2101", "1 finding"]);
    repository
        .run("trace https://shop.example.com/ -f TREE")
        .is(Exit::Success, &["shop/cart"]);
}

#[test]
fn patch_that_matches_nothing_is_an_error_only_if_all_routes_were_checked() {
    let spec = "  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}\n  type: JSONPatch\n  \
        jsonPatches:\n    - type: type.googleapis.com/envoy.config.cluster.v3.Cluster\n      \
        name: httproute/wiki/other/rule/0\n      operation: {op: add, path: /connect_timeout, value: 1s}\n";
    let patch = policy("EnvoyPatchPolicy", "infra", spec);
    let repository = Repository::with_gateway(&[("all.yaml", &joined(&[&patch, ROUTE, SERVICE]))]);
    repository.analyze().is(Exit::Problem, &["error EGX-2211"]);
    repository.write("wiki.yaml", &release_with_routes("wiki"));
    repository.analyze().is(Exit::Success, &["warning EGX-2211"]);
}

#[test]
fn disabled_lua_is_an_error_only_if_the_values_of_the_control_plane_say_so() {
    let spec = "  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}]\n  \
        lua: [{type: Inline, inline: 'function envoy_on_request(handle) end'}]\n";
    let with = |apis: &str| {
        let values = format!("{{config: {{envoyGateway: {{extensionApis: {apis}}}}}}}");
        let control_plane = release("eg", "infra", &values).replace("chart: app", "chart: gateway-helm");
        let all = joined(&[
            ROUTE,
            SERVICE,
            &policy("EnvoyExtensionPolicy", "shop", spec),
            &control_plane,
        ]);
        Repository::with_gateway(&[("all.yaml", &all)])
    };
    with("{enableLua: false}")
        .analyze()
        .is(Exit::Problem, &["Lua is disabled"]);
    let repository = with("{enableBackend: true}");
    repository
        .analyze()
        .is(Exit::Success, &["Lua is disabled", "depends on the version"]);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Undetermined, &["depends on the version"]);
}

#[test]
fn unchecked_routes_matter_only_for_a_policy_that_selects_routes_in_their_namespace() {
    let with = |kind: &str, namespace: &str| {
        let spec =
            format!("  targetSelectors: [{{group: gateway.networking.k8s.io, kind: {kind}, matchLabels: {{a: b}}}}]\n");
        let all = joined(&[
            &policy("BackendTrafficPolicy", namespace, &spec),
            &release_with_routes("wiki"),
            ROUTE,
            SERVICE,
        ]);
        Repository::with_gateway(&[("all.yaml", &all)]).analyze()
    };
    with("Gateway", "wiki").is(Exit::Success, &["EGX-1108"]);
    with("HTTPRoute", "shop").is(Exit::Success, &["EGX-1108"]);
    with("HTTPRoute", "wiki").is(Exit::Success, &[]).lacks("EGX-1108");
}

#[test]
fn value_with_a_template_is_unknown_and_the_rest_of_its_object_is_checked() {
    for expression in ["{{ .Domain }}", "${domain}"] {
        let with = |route: &str| {
            let route = route.replace("[shop.example.com]", &format!("[\"shop.{expression}\"]"));
            Repository::with_gateway(&[("shop.yaml", &joined(&[&route, SERVICE]))])
        };
        with(ROUTE).analyze().is_clean(&["assumed:"]);
        with(&wrong_port()).analyze().is(Exit::Problem, &["error EGX-2201"]);
        with(ROUTE)
            .run("trace http://shop.example.com/ -f TREE")
            .is(Exit::Undetermined, &["may match"]);
        with(ROUTE)
            .run("trace http://wiki.example.com/ -f TREE")
            .is(Exit::Problem, &["404"]);
    }
}

#[test]
fn status_of_one_route_in_two_directories_is_one_document_with_both() {
    Repository::with_gateway(&[
        ("a/shop.yaml", ROUTE),
        ("b/shop.yaml", &wrong_port()),
        ("cart.yaml", SERVICE),
    ])
    .run("status -A -f TREE -o json")
    .is(Exit::Problem, &["StatusList", "a/shop.yaml:1", "b/shop.yaml:1"]);
}

#[test]
fn variable_in_a_path_rewrite_stays_as_it_is_written() {
    let filter = "    - filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: '/a/${ID}'}}}]\n      backendRefs:";
    Repository::with_gateway(&[(
        "shop.yaml",
        &joined(&[&ROUTE.replace("    - backendRefs:", filter), SERVICE]),
    )])
    .run("trace http://shop.example.com/ -f TREE")
    .is(Exit::Success, &["/a/${ID}"]);
}

#[test]
fn broken_manifest_in_a_directory_is_invalid_input_in_any_form() {
    let json = r#"{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": {"name": "shop"}"#;
    let indented = format!("  {}", ROUTE.replace("port: 80", "port: [").replace('\n', "\n  "));
    let utf16 = |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
    let flux = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: a}\nspec:\n  path: ./infra\n\tprune: true\n";
    for (name, bytes) in [
        ("route.json", json.as_bytes().to_vec()),
        ("indented.yaml", indented.into_bytes()),
        ("latin.yaml", [b"# caf\xe9\n", ROUTE.as_bytes()].concat()),
        ("marked.json", utf16(&format!("\u{feff}{json}"))),
        ("unmarked.yaml", utf16(ROUTE)),
        ("flux.yaml", flux.as_bytes().to_vec()),
    ] {
        let repository = Repository::with_gateway(&[]);
        assert!(std::fs::write(repository.path(name), &bytes).is_ok());
        repository.analyze().is(Exit::BadInput, &["error EGX-9102", name]);

        assert!(std::fs::rename(repository.path(name), repository.path("target.txt")).is_ok());
        assert!(std::os::unix::fs::symlink("target.txt", repository.path(name)).is_ok());
        repository.run("status -A -f TREE").is(Exit::BadInput, &[name]);
    }
}

#[test]
fn missing_grant_is_a_warning_only_if_something_unread_may_create_it() {
    let route = ROUTE.replace("- name: cart\n", "- name: cart\n          namespace: auth\n");
    let with_policy = joined(&[
        ROUTE,
        SERVICE,
        &policy(
            "SecurityPolicy",
            "shop",
            "  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}]\n  \
             extAuth: {http: {backendRefs: [{name: cart, namespace: auth, port: 80}]}}\n",
        ),
    ]);
    let service = SERVICE.replace("namespace: shop", "namespace: auth");
    let other_service = service.replace("cart", "wiki");
    let chart = joined(&[&service, &release("auth", "auth", "{referenceGrant: {create: true}}")]);
    for (referrer, code) in [(route, "EGX-1301"), (with_policy, "EGX-2211")] {
        let analyze = |auth: &str| {
            Repository::with_gateway(&[("shop.yaml", &referrer), ("auth.yaml", auth), INSTALLER]).analyze()
        };
        analyze(&service).is(Exit::Problem, &[code, "no ReferenceGrant"]);
        analyze(&chart).is(Exit::Success, &[code, "the chart of release auth wasn't rendered"]);
        analyze(&other_service).is(Exit::Success, &[code, "install.sh installs objects too"]);
    }
}
