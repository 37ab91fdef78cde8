//! The settings of Argo CD sources and generators: each is applied as Argo CD does, or makes the result partial.

use gateway_plugin_input::exit::Exit;
use serde_json::json;

use super::{URL, application, infra};
use crate::trees::charts::write_chart;
use crate::trees::{Output, ROUTE, Repository, SERVICE, joined, wrong_port};

/// A Gateway, the Argo CD object `declaration`, and `files`.
fn deployed_by(declaration: &str, files: &[(&str, &str)]) -> Repository {
    let repository = Repository::with_gateway(files);
    repository.write("argo/apps.yaml", &joined(&[&infra(), declaration]));
    repository
}

/// The chart in `chart/`, whose default port is wrong, and which `declaration` deploys.
fn chart_deployed_by(declaration: &str) -> Repository {
    let repository = deployed_by(declaration, &[]);
    write_chart(&repository, "chart");
    repository.write("chart/values.yaml", "port: 81\n");
    repository
}

fn shop(source: &str) -> String {
    application("shop", source, "namespace: shop")
}

/// An Application with this text in `spec`.
fn with_spec(spec: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: shop, namespace: argocd}}\n\
         spec: {{destination: {{namespace: shop}}, {spec}}}\n"
    )
}

/// An ApplicationSet with Go templates, one `generator` and one `source`.
fn set(generator: &str, source: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {{name: apps, namespace: argocd}}\nspec:\n  \
         goTemplate: true\n  generators: [{generator}]\n  template:\n    metadata: {{name: shop}}\n    spec:\n      \
         source: {{repoURL: '{URL}', {source}}}\n      destination: {{namespace: shop}}\n"
    )
}

fn broken_app() -> String {
    joined(&[&wrong_port(), SERVICE])
}

#[track_caller]
fn assert_only_warns(output: &Output, reason: &str) {
    output.is(Exit::Success, &["warning EGX-2201", reason]);
}

#[test]
fn file_with_an_uppercase_extension_is_not_deployed_by_argo_cd() {
    let app = joined(&[ROUTE, SERVICE]);
    let other = wrong_port().replace("name: shop,", "name: other,");
    let files = [("shop/app.yaml", app.as_str()), ("shop/route.YAML", &other)];
    deployed_by(&shop("path: shop"), &files)
        .analyze()
        .is(Exit::Success, &["route.YAML: not deployed"])
        .lacks("EGX-2201");
}

#[test]
fn parameters_get_the_types_and_build_variables_that_argo_cd_gives_them() {
    let parameters = "[{name: off, value: 'false', forceString: false}, {name: text, value: 'false', forceString: true}, \
        {name: gone, value: 'null'}, {name: list, value: '{a,b}'}, {name: comma, value: 'c,d'}, \
        {name: app, value: '${ARGOCD_APP_NAME}'}]";
    let repository = chart_deployed_by(&shop(&format!(
        "path: chart, helm: {{parameters: {}, fileParameters: [{{name: file, path: port.txt}}]}}",
        parameters.replace("name: off", "name: 'off'")
    )));
    let condition = "and (not .Values.off) .Values.text (not .Values.gone) (eq (len .Values.list) 2) \
        (eq .Values.comma \"c,d\") (eq .Values.app \"shop\")";
    let port = format!("port: {{{{ if {condition} }}}}{{{{ .Values.file }}}}{{{{ else }}}}81{{{{ end }}}}");
    repository.write("chart/values.yaml", "gone: here\n");
    repository.write("chart/port.txt", "80");
    repository.write(
        "chart/templates/all.yaml",
        &joined(&[&ROUTE.replace("port: 80", &port), SERVICE]),
    );
    repository.analyze().is_clean(&[]);
}

#[test]
fn source_files_override_the_application_and_its_own_one_comes_last() {
    let with_port = |port| format!("helm: {{parameters: [{{name: port, value: '{port}'}}]}}\n");
    let repository = chart_deployed_by(&shop("path: chart"));
    repository.write("chart/.argocd-source.yaml", &with_port(80));
    repository.analyze().is_clean(&[]);
    repository.write("chart/.argocd-source-shop.yaml", &with_port(82));
    repository.analyze().is(Exit::Problem, &["no TCP port 82"]);
}

#[test]
fn values_file_of_a_referenced_source_is_read_only_from_this_repository() {
    let with_values_in = |url: &str| {
        chart_deployed_by(&with_spec(&format!(
            "sources: [{{repoURL: '{URL}', path: chart, helm: {{valueFiles: [$env/env/shop.yaml]}}}}, \
             {{repoURL: '{url}', ref: env}}]"
        )))
    };
    let here = with_values_in(URL);
    here.write("env/shop.yaml", "port: 80\n");
    here.analyze().is_clean(&[]);
    let elsewhere = with_values_in("https://git.example.invalid/team/settings.git");
    assert_only_warns(&elsewhere.analyze(), "$env/env/shop.yaml is in another repository");
}

#[test]
fn helm_settings_select_the_chart_beside_a_kustomization() {
    let repository = chart_deployed_by(&shop("path: chart, helm: {valuesObject: {port: 82}}"));
    repository.write("chart/kustomization.yaml", "resources: []\n");
    repository.analyze().is(Exit::Problem, &["no TCP port 82"]);
}

#[test]
fn file_with_the_skip_marker_is_not_deployed() {
    let draft = format!(
        "# +argocd:skip-file-rendering\n{}",
        wrong_port().replace("name: shop,", "name: draft,")
    );
    let files = [
        ("shop/app.yaml", &*joined(&[ROUTE, SERVICE])),
        ("shop/draft.yaml", &draft),
    ];
    deployed_by(&shop("path: shop"), &files)
        .analyze()
        .is_clean(&["shop/draft.yaml"]);
}

#[test]
fn dry_source_of_a_hydrator_is_followed() {
    let hydrated = with_spec(&format!(
        "sourceHydrator: {{drySource: {{repoURL: '{URL}', path: shop}}, syncSource: {{targetBranch: live, path: out}}}}"
    ));
    deployed_by(&hydrated, &[("shop/app.yaml", &broken_app())])
        .analyze()
        .is(Exit::Problem, &["shop/app.yaml:12"]);
}

#[test]
fn setting_that_the_plugin_does_not_apply_makes_an_error_a_warning() {
    let one = "{list: {elements: [{app: shop}]}}";
    for (declaration, reason) in [
        (
            shop("path: shop, plugin: {name: vault}"),
            "an Argo CD plugin renders it",
        ),
        (shop("path: shop, directory: {deep: true}"), "`directory.deep`"),
        (shop("path: shop, targetRevision: v1.4.0"), "deploys revision v1.4.0"),
        (
            set(one, "path: shop") + "  templatePatch: \"spec:\\n  source: {path: other}\"\n",
            "`spec.templatePatch`",
        ),
        (
            set(
                &format!("{{merge: {{mergeKeys: [app], generators: [{one}, {one}]}}}}"),
                "path: shop",
            ),
            "the first generator of `merge`",
        ),
        (
            set("{clusters: {selector: {matchLabels: {env: prod}}}}", "path: shop"),
            "which clusters its generator selects",
        ),
    ] {
        let output = deployed_by(&declaration, &[("shop/app.yaml", &broken_app())]).analyze();
        assert_only_warns(&output, reason);
    }
}

#[test]
fn application_with_a_huge_pattern_is_listed_as_not_checked() {
    let source = format!("path: shop, directory: {{include: '{}'}}", "?".repeat(400_000));
    deployed_by(&shop(&source), &[("shop/app.yaml", &joined(&[ROUTE, SERVICE]))])
        .analyze()
        .is_clean(&["a pattern is longer than the limit"]);
}

#[test]
fn application_with_jsonnet_is_listed_as_not_checked() {
    let files = [
        ("shop/app.yaml", &*joined(&[ROUTE, SERVICE])),
        ("shop/more.jsonnet", "{}"),
    ];
    deployed_by(&shop("path: shop"), &files)
        .analyze()
        .is(Exit::Success, &["not checked: Application argocd/shop", "Jsonnet"]);
}

#[test]
fn selector_of_a_generator_leaves_out_elements() {
    let old = wrong_port().replace("name: shop,", "name: old,");
    for selector in [
        "matchLabels: {app: shop}",
        "matchExpressions: [{key: app, operator: NotIn, values: [old]}]",
    ] {
        let generator = format!("{{list: {{elements: [{{app: shop}}, {{app: old}}]}}, selector: {{{selector}}}}}");
        let files = [("shop/app.yaml", &*joined(&[ROUTE, SERVICE])), ("old/route.yaml", &old)];
        deployed_by(&set(&generator, "path: '{{.app}}'"), &files)
            .analyze()
            .is_clean(&["old/route.yaml"]);
    }
}

#[test]
fn set_with_a_misspelled_operator_in_its_selector_is_listed_as_not_checked() {
    let selector = "{matchExpressions: [{key: old, operator: Exist}]}";
    let generator = format!("{{list: {{elements: [{{app: shop}}]}}, selector: {selector}}}");
    let files = [("shop/app.yaml", &*broken_app())];
    deployed_by(&set(&generator, "path: '{{.app}}'"), &files).analyze().is(
        Exit::Success,
        &[
            "not checked: ApplicationSet argocd/apps",
            "\"Exist\" is not a valid operator",
        ],
    );
}

#[test]
fn git_generator_gives_the_file_name_below_its_prefix() {
    let generator = format!("{{git: {{repoURL: '{URL}', pathParamPrefix: app, files: [{{path: 'list/*.json'}}]}}}}");
    let source = "path: '{{ .directory | default .app.path.filenameNormalized }}'";
    let files = [
        ("list/Shop.json", "{\"directory\": \"\"}"),
        ("shop.json/app.yaml", &*broken_app()),
    ];
    deployed_by(&set(&generator, source), &files)
        .analyze()
        .is(Exit::Problem, &["shop.json/app.yaml:12"]);
}

/// Helm has the same template engine and functions as Argo CD. The chart fails if a result differs.
#[test]
fn template_functions_give_the_results_of_the_real_engine() {
    let parameters =
        json!({"team": "My_Shop", "empty": "", "flag": false, "port": 80, "list": ["a", "b"], "map": {"k": "v"}});
    let templates = [
        "{{ .team | lower }}-{{lower $.team}}",
        "{{ .empty | default \"a | b\" }}",
        "{{ default .team .missing|lower }}",
        "{{ .flag | default true }} {{ .port | default 1 }}",
        "{{ or .flag 81 }} {{ or .team \"x\" }}",
        "{{ index .list 1 }} {{ index .map \"k\" }} {{ .map.k }}",
        "{{ .list | toJson }} {{ toJson .map }}",
        "a \n {{- .flag -}} \n b",
    ];
    let source = format!("path: chart, helm: {}", json!({"valuesObject": {"results": templates}}));
    let repository = chart_deployed_by(&set(&json!({"list": {"elements": [parameters]}}).to_string(), &source));
    let values = json!({"port": 80, "templates": templates, "parameters": parameters});
    repository.write("chart/values.yaml", &values.to_string());
    repository.write(
        "chart/templates/compare.yaml",
        "{{ range $index, $template := .Values.templates }}\
         {{ if ne (tpl $template $.Values.parameters) (index $.Values.results $index) }}{{ fail $template }}{{ end }}\
         {{ end }}",
    );
    repository
        .analyze()
        .is_clean(&[])
        .lacks("may differ")
        .lacks("not checked");
}

#[test]
fn name_of_a_cluster_in_a_hostname_gets_a_placeholder() {
    let source = "path: chart, helm: {parameters: [{name: host, value: 'shop.{{.name}}.example.com'}]}";
    let repository = chart_deployed_by(&set("{clusters: {}}", source));
    let route = ROUTE.replace("shop.example.com", "'{{ .Values.host }}'");
    repository.write("chart/templates/all.yaml", &joined(&[&route, SERVICE]));
    repository
        .analyze()
        .is_clean(&["assumed: a parameter whose value only Argo CD knows is `unknown-param`"]);
}

#[test]
fn files_that_an_unread_generator_may_deploy_are_checked_as_partial() {
    let list = format!("{{list: {{elements: [{}]}}}}", "{a: b},".repeat(101));
    for (generator, path, reason) in [
        ("{scmProvider: {}}", "shop", "can't run its generator `scmProvider`"),
        (
            "{list: {elements: [{a: b}]}}",
            "{{ .a | upper }}",
            "has a parameter whose value is unknown",
        ),
        (
            &format!("{{matrix: {{generators: [{list}, {list}]}}}}"),
            "shop",
            "the limit of 10000 Applications",
        ),
    ] {
        let declaration = set(generator, &format!("path: '{path}'"));
        let output = deployed_by(&declaration, &[("shop/app.yaml", &broken_app())]).analyze();
        assert_only_warns(&output, reason);
    }
}

#[test]
fn fix_is_not_applied_if_its_object_or_its_backend_is_partial() {
    for [route_settings, service_settings] in [[", plugin: {}", ""], ["", ", plugin: {}"]] {
        let route = application("route", &format!("path: route{route_settings}"), "namespace: shop");
        let service = application("cart", &format!("path: cart{service_settings}"), "namespace: shop");
        let files = [("route/route.yaml", &*wrong_port()), ("cart/service.yaml", SERVICE)];
        let repository = deployed_by(&joined(&[&route, &service]), &files);
        let output = repository.run("explain httproute/shop -n shop -f TREE --fix=apply");
        assert_eq!(repository.read("route/route.yaml"), wrong_port(), "{}", output.1);
        output.is(
            Exit::Problem,
            &["the fix isn't applied", "an Argo CD plugin renders it"],
        );
    }
}

#[test]
fn missing_file_of_a_chart_is_an_error() {
    let remote_chart = with_spec(&format!(
        "sources: [{{repoURL: 'https://charts.example.invalid', chart: shop, \
         helm: {{valueFiles: [$own/chart/values.yaml, $own/prdo.yaml]}}}}, {{repoURL: '{URL}', ref: own}}]"
    ));
    for declaration in [
        shop("path: chart, helm: {valueFiles: [prdo.yaml]}"),
        shop("path: chart, helm: {fileParameters: [{name: a, path: prdo.yaml}]}"),
        set(
            "{list: {elements: [{env: prdo}]}}",
            "path: chart, helm: {valueFiles: ['{{.env}}.yaml']}",
        ),
        remote_chart,
    ] {
        chart_deployed_by(&declaration)
            .analyze()
            .is(Exit::Problem, &["error EGX-9105", "prdo.yaml doesn't exist"]);
    }
}

#[test]
fn missing_values_file_is_no_error_if_argo_cd_may_get_other_files() {
    for (settings, ignored) in [
        ("targetRevision: next,", ""),
        ("plugin: {name: a},", ""),
        ("", "prod.yaml\n"),
    ] {
        let repository = chart_deployed_by(&shop(&format!(
            "{settings} path: chart, helm: {{valueFiles: [prod.yaml]}}"
        )));
        repository.write(".gitignore", ignored);
        repository.analyze().is(Exit::Success, &["prod.yaml"]);
    }
}

#[test]
fn second_repository_with_the_same_name_does_not_deploy_the_entry_directory() {
    let (_, name) = URL.rsplit_once('/').unwrap();
    let other_url = format!("https://git.example.invalid/company/{name}");
    let other = application("private", "path: argo", "namespace: argocd").replace(URL, &other_url);
    let repository = deployed_by(
        &shop("path: shop"),
        &[("shop/all.yaml", &broken_app()), ("infra/private.yaml", &other)],
    );
    repository
        .analyze()
        .is(Exit::Problem, &["error EGX-2201", &format!("argo of {other_url}")]);
}

#[test]
fn unknown_destination_namespace_matters_only_if_an_object_has_none() {
    let declaration =
        set("{list: {elements: [{a: b}]}}", "path: shop").replace("namespace: shop", "namespace: '{{ sha1sum .a }}'");
    let repository = deployed_by(&declaration, &[("shop/all.yaml", &broken_app())]);
    repository.analyze().is(Exit::Problem, &["error EGX-2201"]);
    repository.write(
        "shop/all.yaml",
        &joined(&[&wrong_port(), &crate::trees::without_namespace(SERVICE)]),
    );
    assert_only_warns(&repository.analyze(), "its namespace has a parameter");
}
