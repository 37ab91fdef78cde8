//! Compares the plugin's objects with those of `kubectl kustomize` and `helm template`, on generated trees.
//!
//! `TREES` is the number of trees for each tool, and `FIRST_SEED` the seed of the first.

use std::ops::Range;
use std::process::Command;

use gateway_tests::rng::SeededRng;
use serde_json::{Value, json};

use crate::plugin::run_plugin_utf8;
use crate::trees::argo::{application, infra};
use crate::trees::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined};

/// For each field of a kustomization, the ways to write it. Some make kustomize fail.
const FIELDS: [&[&str]; 13] = [
    &["namespace: shop", "Namespace: other"],
    &["namePrefix: a-", "nameSuffix: -b"],
    &[
        "commonLabels: {team: 'no'}",
        "labels: [{pairs: {team: a}, includeSelectors: yes}]",
    ],
    &["commonAnnotations: {owner: b}", "buildMetadata: []"],
    &[
        "patchesStrategicMerge: [merge.yaml]",
        "patchesStrategicMerge: [two.yaml, merge.yaml]",
    ],
    &[
        "patches: [{path: merge.yaml}]",
        "patches: [{path: two.yaml}]",
        "patches: [{Path: host.yaml, target: {kind: HTTPRoute}}]",
        "patches: [{path: host.yaml, target: {labelSelector: team, kind: HTTPRoute}}]",
        "patches: [{target: {kind: Service}, patch: '- {op: add, path: /metadata/annotations, value: {a: b}}'}]",
    ],
    &[
        "patchesJson6902: [{path: host.yaml, target: {kind: HTTPRoute, name: shop}}]",
        "patchesJson6902: [{path: label.yaml, target: {kind: HTTPRoute, name: shop}}]",
    ],
    &["replacements: [{path: replacement.yaml}]"],
    &["transformers: [transformer.yaml]"],
    &["components: [component]"],
    &["sortOptions: {order: fifo}", "imageTags: [{name: a, newTag: b}]"],
    &["generatorOptions: {disableNameSuffixHash: on}"],
    &[
        "metadata: {name: a}",
        "kind: Kustomization",
        "apiVersion: kustomize.config.k8s.io/v1beta1",
        "patchs: []",
    ],
];

/// The files that [`FIELDS`] name, besides the merge patches.
const FILES: [(&str, &str); 5] = [
    (
        "host.yaml",
        "- {op: add, path: /spec/hostnames/-, value: more.example.com}\n",
    ),
    ("label.yaml", "- {op: add, path: /metadata/labels, value: {team: c}}\n"),
    (
        "replacement.yaml",
        "source: {kind: Service, fieldPath: metadata.name}\n\
         targets: [{select: {kind: HTTPRoute}, fieldPaths: [spec.rules.0.backendRefs.0.name], options: {create: no}}]\n",
    ),
    (
        "transformer.yaml",
        "apiVersion: builtin\nkind: PatchTransformer\nmetadata: {name: a}\npath: host.yaml\ntarget: {kind: HTTPRoute}\n",
    ),
    (
        "component/kustomization.yaml",
        "kind: Component\ncommonAnnotations: {part: c}\n",
    ),
];

/// Scalars and structures that YAML versions, or ways to merge, treat differently.
const VALUES: [&str; 16] = [
    "no",
    "'no'",
    "On",
    "0644",
    "0o17",
    "1_000",
    "1e3",
    "1.10",
    "12345678901",
    "~",
    "2026-01-31",
    "[a, b]",
    "[]",
    "{b: 1}",
    "{c: {d: off}}",
    "{b: null}",
];

/// What `--set` and `--set-string` get.
const PARAMETERS: [&str; 6] = ["true", "null", "007", "12", "{x,z}", "no"];

fn seeds() -> Range<u64> {
    let number = |name, default| std::env::var(name).map_or(default, |text| text.parse().expect("a number"));
    let first = number("FIRST_SEED", 1);
    first..first + number("TREES", 8)
}

fn pick(rng: &mut SeededRng, choices: &[&'static str]) -> &'static str {
    rng.pick(choices).copied().unwrap_or_default()
}

/// Requires that the plugin reads `tree` as `tool` prints it, together with the objects `others`. If `tool` fails, the
/// plugin has to report that. Returns whether objects were compared.
fn compare(tree: &Repository, tool: &mut Command, others: &str, seed: u64) -> bool {
    let output = tool.current_dir(tree.path("")).output().unwrap();
    if !output.status.success() {
        let analysis = tree.analyze().1;
        let failure = String::from_utf8_lossy(&output.stderr);
        assert!(
            analysis.contains("error EGX-9105"),
            "seed {seed}: {failure}\n{analysis}"
        );
        return false;
    }

    let printed = String::from_utf8(output.stdout).unwrap();
    let expected = Repository::with(&[("all.yaml", &joined(&[others, &printed]))]);
    let [ours, theirs] = [tree, &expected].map(|repository| repository.0.path().to_str().unwrap());
    let (_, out, err) = run_plugin_utf8(&["diff", ours, "--against", theirs, "-o", "json"], std::io::empty());
    let preview: Value = serde_json::from_str(&out).unwrap_or_default();
    let mut objects = preview
        .get("objects")
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    // The plugin removes the namespace that kustomize gives a GatewayClass, as the API server does.
    objects.retain(|object| object.pointer("/object/kind") != Some(&json!("GatewayClass")));
    let is_equal = objects
        .iter()
        .all(|object| object.get("change") == Some(&json!("unchanged")));
    assert!(objects.len() >= 3 && is_equal, "seed {seed}: {out}{err}");
    true
}

fn write_kustomization(tree: &Repository, directory: &str, resource: &str, rng: &mut SeededRng) {
    let mut text = format!(
        "{}: [{resource}]\n",
        pick(rng, &["resources", "resources", "Resources"])
    );
    for choices in FIELDS {
        if rng.below(3) == 0 {
            text.push_str(pick(rng, choices));
            text.push('\n');
        }
    }
    tree.write(&format!("{directory}kustomization.yaml"), &text);

    let merge = ROUTE.replace("shop.example", "merged.example");
    let both = joined(&[
        &ROUTE.replace("shop.example", "two.example"),
        &SERVICE.replace("80", "0x51"),
    ]);
    for (name, text) in FILES
        .into_iter()
        .chain([("merge.yaml", merge.as_str()), ("two.yaml", both.as_str())])
    {
        if tree
            .read(&format!("{directory}kustomization.yaml"))
            .contains(name.split('/').next().unwrap_or(name))
            || name == "host.yaml"
        {
            tree.write(&format!("{directory}{name}"), text);
        }
    }
}

#[test]
fn generated_kustomization_has_the_objects_of_kubectl() {
    let mut compared = 0;
    for seed in seeds() {
        let mut rng = SeededRng::new(seed);
        let port = pick(&mut rng, &["80", "0120", "8_0", "0x50"]);
        let route = ROUTE.replace("port: 80", &format!("port: {port}"));
        let tree = Repository::with(&[("base/all.yaml", &joined(&[CLASS, GATEWAY, &route, SERVICE]))]);
        write_kustomization(&tree, "base/", "all.yaml", &mut rng);
        write_kustomization(&tree, "", "base", &mut rng);
        compared += usize::from(compare(&tree, Command::new("kubectl").arg("kustomize"), "", seed));
    }
    assert!(compared > 0);
}

fn values(rng: &mut SeededRng) -> String {
    let mut text = String::new();
    // A key may repeat.
    for _ in 0..3 {
        text.push_str(&format!("{}: {}\n", pick(rng, &["a", "b", "c"]), pick(rng, &VALUES)));
    }
    text
}

/// A tree with a chart whose Route shows all its values.
fn tree_with_chart(rng: &mut SeededRng) -> Repository {
    let annotations =
        "namespace: shop, annotations: {values: {{ toJson .Values | quote }}, name: {{ .Release.Name }} }}";
    Repository::with(&[
        ("charts/app/Chart.yaml", "apiVersion: v2\nname: app\nversion: 1.0.0\n"),
        ("charts/app/values.yaml", &values(rng)),
        ("charts/app/first.yaml", &values(rng)),
        ("charts/app/second.yaml", &values(rng)),
        (
            "charts/app/.helmignore",
            pick(rng, &["", "service.yaml", "*.tgz\ntemplates/s*"]),
        ),
        (
            "charts/app/templates/route.yaml",
            &ROUTE.replace("namespace: shop}", annotations),
        ),
        (
            "charts/app/templates/service.yaml",
            &SERVICE.replace("name: cart", "name: other"),
        ),
        ("infra/all.yaml", &joined(&[CLASS, GATEWAY, SERVICE])),
    ])
}

#[test]
fn generated_application_has_the_objects_of_helm() {
    let mut compared = 0;
    for seed in seeds() {
        let mut rng = SeededRng::new(seed);
        let tree = tree_with_chart(&mut rng);
        let inline = values(&mut rng);
        let key = pick(&mut rng, &["a", "d.e", "f[1]"]);
        let value = pick(&mut rng, &PARAMETERS);
        let flag = pick(&mut rng, &["--set", "--set-string"]);
        let helm = json!({
            "valueFiles": ["first.yaml", "second.yaml"],
            "values": inline,
            "parameters": [{"name": key, "value": value, "forceString": flag == "--set-string"}],
        });
        let shop = application("shop", &format!("path: charts/app, helm: {helm}"), "namespace: shop");
        tree.write("argo/apps.yaml", &joined(&[&infra(), &shop]));
        tree.write(".inline.yaml", &inline);

        let mut tool = Command::new("helm");
        tool.args(["template", "shop", "charts/app", flag, &format!("{key}={value}")]);
        tool.args(["--values", "charts/app/first.yaml,charts/app/second.yaml,.inline.yaml"]);
        compared += usize::from(compare(&tree, &mut tool, &tree.read("infra/all.yaml"), seed));
    }
    assert!(compared > 0);
}
