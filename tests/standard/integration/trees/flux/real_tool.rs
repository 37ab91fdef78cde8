//! The plugin's reading of generated expressions and trees, compared with `flux envsubst` and `flux build`.
//!
//! `FLUX_SEEDS` sets the number of trees, and a quarter of it the number of batches of expressions. `FIRST_SEED` is
//! the seed of the first.

use std::fs::File;
use std::ops::Range;

use gateway_plugin_input::exit::Exit;
use gateway_tests::flux;
use gateway_tests::rng::SeededRng;
use serde_json::{Value, json};

use super::kustomization;
use crate::trees::{ROUTE, Repository, SERVICE, joined, without_namespace};

const VARIABLES: [(&str, &str); 4] = [
    ("HOST", "a.b.example.com"),
    ("EMPTY", ""),
    ("PATHS", "a/b/a"),
    ("lower", "Ab-a"),
];

fn tree_count() -> u64 {
    std::env::var("FLUX_SEEDS").map_or(12, |count| count.parse().unwrap())
}

fn seeds(count: u64) -> Range<u64> {
    let first = std::env::var("FIRST_SEED").map_or(0, |seed| seed.parse().unwrap());
    first..first + count
}

fn pick<'t>(rng: &mut SeededRng, choices: &[&'t str]) -> &'t str {
    rng.pick(choices).copied().unwrap()
}

/// A tree in which Flux deploys the Gateway, and `shop/` with the settings `spec`.
fn tree(spec: &str) -> Repository {
    Repository::with_gateway(&[
        ("cluster/infra.yaml", &kustomization("infra", "./infra", "")),
        ("cluster/shop.yaml", &kustomization("shop", "./shop", spec)),
    ])
}

/// A tree in which Flux deploys `objects` as they are.
fn rendered_tree(objects: &str) -> Repository {
    let repository = tree("");
    repository.write("shop/all.yaml", objects);
    repository
}

#[track_caller]
fn assert_same_routing(ours: &Repository, theirs: &Repository, input: &str) {
    let output = ours.run(&format!("diff TREE --against {}", theirs.0.path().display()));
    // The files that Flux leaves out are listed as not compared.
    let is_same = output.1.contains("nothing would change") || output.1.contains("no checked object would change");
    assert!(is_same, "{input}\n{}", output.1);
}

/// An expression in a form that the plugin evaluates.
fn expression(rng: &mut SeededRng) -> String {
    let name = pick(rng, &VARIABLES.map(|(name, _)| name));
    let text = pick(rng, &["a", ".", "b", "com", "-", "a.b", "x"]);
    let other = pick(rng, &["-", "org", "a/b", "#"]);
    let operation = match rng.below(12) {
        0 => {
            return pick(
                rng,
                &["$$", "$${HOST}", "$$${HOST}", "$HOST", "${UNSET:={a}}", "${UNSET:=$$}"],
            )
            .to_owned();
        }
        1 => return format!("${{UNSET{}{text}${{{name}}}}}", pick(rng, &[":=", ":-", "="])),
        2 => format!("{}{text}", pick(rng, &[":=", ":-", "="])),
        3 | 4 => format!("{}{text}/{other}", pick(rng, &["/", "//", "/#", "/%"])),
        5 => format!("{}{text}/", pick(rng, &["/", "//"])),
        6 => pick(rng, &["", "^^", ",,"]).to_owned(),
        7 => format!(":{}", rng.below(20)),
        8 => format!(":{}:{}", rng.below(8), rng.below(20)),
        9 => format!("{}{text}", pick(rng, &["#", "##", "#*", "##*"])),
        _ => format!("{}{text}{}", pick(rng, &["%", "%%"]), pick(rng, &["", "*"])),
    };
    format!("${{{name}{operation}}}")
}

/// Routes that set one header for each of `values`.
fn routes_with_headers(values: &[String]) -> String {
    let mut documents = vec![SERVICE.to_owned()];
    for (number, chunk) in values.chunks(16).enumerate() {
        let mut headers = Vec::new();
        for (index, value) in chunk.iter().enumerate() {
            headers.push(json!({"name": format!("x-{index}"), "value": value}));
        }
        let filter = json!({"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": headers}});
        let route = ROUTE.replace("name: shop,", &format!("name: shop{number},"));
        let route = route.replace("[shop.", &format!("[shop{number}."));
        documents.push(format!("{route}      filters: [{filter}]\n"));
    }
    joined(&documents.iter().map(String::as_str).collect::<Vec<_>>())
}

/// A tree that substitutes [`VARIABLES`] in header `values`.
fn tree_with_headers(values: &[String]) -> Repository {
    let variables: Value = VARIABLES.into_iter().collect();
    let repository = tree(&format!("  postBuild: {{substitute: {variables}}}\n"));
    repository.write("shop/all.yaml", &routes_with_headers(values));
    repository
}

/// What `flux envsubst` makes of each of `lines`; `None` if it fails.
fn envsubst(lines: &[String]) -> Option<Vec<String>> {
    let input = Repository::with(&[("lines", &lines.join("\n"))]);
    let mut command = flux::command();
    command.args(["envsubst", "--strict"]).envs(VARIABLES);
    let output = command
        .stdin(File::open(input.path("lines")).unwrap())
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    output
        .status
        .success()
        .then(|| text.lines().map(str::to_owned).collect())
}

#[test]
fn generated_expressions_have_the_values_of_flux_envsubst() {
    for seed in seeds(tree_count().div_ceil(4)) {
        let mut rng = SeededRng::new(seed);
        let values: Vec<String> = (0..96)
            .map(|_| format!("v{}{}v", expression(&mut rng), expression(&mut rng)))
            .collect();
        let expected = rendered_tree(&routes_with_headers(&envsubst(&values).unwrap()));
        let repository = tree_with_headers(&values);
        repository
            .analyze()
            .is(Exit::Success, &["no findings"])
            .lacks("not checked");
        assert_same_routing(&repository, &expected, &format!("seed {seed}"));
    }
}

#[test]
fn comparison_notices_one_different_header_value() {
    let expected = rendered_tree(&routes_with_headers(&["other".to_owned()]));
    let command = format!("diff TREE --against {}", expected.0.path().display());
    let repository = tree_with_headers(&["${HOST}".to_owned()]);
    repository
        .run(&command)
        .lacks("nothing would change")
        .lacks("no checked object would change");
}

#[test]
fn expression_that_flux_envsubst_rejects_is_an_error() {
    for written in [
        "${UNSET-a}",
        "${HOST.name}",
        "${ HOST }",
        "${}",
        "${UNSET}",
        "${HOST:=${UNSET}}",
        "${1}",
    ] {
        let values = [format!("v{written}")];
        assert_eq!(envsubst(&values), None, "{written}");
        tree_with_headers(&values).analyze().is(
            Exit::Problem,
            &["1 finding: 1 error", "on Kustomization flux-system/shop"],
        );
    }
}

#[test]
fn expression_that_only_flux_envsubst_evaluates_is_listed_as_not_checked() {
    let forms = [
        "${HOST^}",
        "${lower,}",
        "${#HOST}",
        "${HOST:?a}",
        "${HOST:+a}",
        "${HOST/a/${lower}}",
        "${HOST%?}",
    ];
    for written in forms {
        let values = [format!("v{written}")];
        assert!(envsubst(&values).is_some(), "{written}");
        tree_with_headers(&values)
            .analyze()
            .is(Exit::Success, &["no findings", "can't tell what Flux makes"]);
    }
}

/// A Route whose hostname, port and header match may have variables.
fn generated_route(rng: &mut SeededRng, name: &str) -> String {
    let domain = pick(
        rng,
        &[
            "example.com",
            "${DOMAIN}",
            "${UNSET:=example.net}",
            "${DOMAIN/%org/net}",
        ],
    );
    let wildcard = pick(rng, &["", "", "*."]);
    let port = pick(rng, &["80", "${PORT}", "'${PORT}'"]);
    let version = pick(
        rng,
        &["v1", "${quote}${PORT}${quote}", "${QUOTED}", "'a$$b'", "'v${PORT}'"],
    );
    let route = ROUTE
        .replace("name: shop,", &format!("name: {name},"))
        .replace("shop.example.com", &format!("'{wildcard}{name}.{domain}'"))
        .replace("port: 80", &format!("port: {port}"));
    format!("{route}      matches:\n        - headers:\n            - name: version\n              value: {version}\n")
}

/// A tree with random settings and files. With `mistake`, it has that file too.
fn generated_tree(rng: &mut SeededRng, mistake: Option<&str>) -> Repository {
    let variables =
        json!({"DOMAIN": "example.org\n", "PORT": "80", "quote": "\"", "QUOTED": "'2'", "ALL": "*.example.org"});
    let mut spec = format!("  interval: 1h\n  prune: true\n  postBuild: {{substitute: {variables}}}\n");
    let has_target_namespace = rng.below(2) == 0;
    if has_target_namespace {
        spec.push_str("  targetNamespace: shop\n");
    }
    spec.push_str(pick(
        rng,
        &["", "  components: [../absent]\n  ignoreMissingComponents: true\n"],
    ));
    let patch = "  patches:\n    - target: {kind: HTTPRoute, name: first}\n      \
        patch: '[{\"op\": \"add\", \"path\": \"/spec/hostnames/-\", \"value\": \"patched.${DOMAIN}\"}]'\n";
    spec.push_str(pick(rng, &["", patch]));

    let repository = tree(&spec);
    let write = |name: &str, text: &str| {
        let text = if has_target_namespace {
            without_namespace(text)
        } else {
            text.to_owned()
        };
        repository.write(&format!("shop/{name}"), &text);
    };
    write("first.yaml", &joined(&[&generated_route(rng, "first"), SERVICE]));
    let places = [
        "a.yml",
        "deep/er/b.yaml",
        ".hidden/c.yaml",
        ".d.yaml",
        "e.json",
        "f.txt",
        "i.YAML",
        "old/g.yaml",
        "base/h.yaml",
    ];
    for (index, place) in places.into_iter().enumerate() {
        if rng.below(3) > 0 {
            write(place, &generated_route(rng, &format!("route{index}")));
        }
    }
    write("base/listed.yaml", &generated_route(rng, "listed"));
    if rng.below(2) == 0 {
        write(
            "base/kustomization.yaml",
            "resources: [listed.yaml]\nnameSuffix: -base\n",
        );
    }
    write(
        ".sourceignore",
        pick(rng, &["", "old/\n", "*.yml\n", "/deep\n/old\n!/old/g.yaml\n"]),
    );
    if let Some(text) = mistake {
        write("mistake.yaml", text);
    }
    repository
}

/// The output of `flux build` for the Kustomization `shop`, or its error message.
fn flux_build(repository: &Repository) -> Result<String, String> {
    let mut command = flux::command();
    command.current_dir(repository.0.path());
    command.args(["build", "kustomization", "shop", "--dry-run", "--strict-substitute"]);
    command.args(["--path", "./shop", "--kustomization-file", "cluster/shop.yaml"]);
    let output = command.output().unwrap();
    if !output.status.success() {
        return Err(String::from_utf8(output.stderr).unwrap());
    }
    // Flux adds two labels that name the Kustomization.
    let text = String::from_utf8(output.stdout).unwrap();
    let is_label = |line: &str| line == "  labels:" || line.contains("kustomize.toolkit.fluxcd.io/");
    Ok(text
        .lines()
        .filter(|line| !is_label(line))
        .collect::<Vec<_>>()
        .join("\n"))
}

#[test]
fn generated_trees_have_the_routes_of_flux_build() {
    for seed in seeds(tree_count()) {
        let repository = generated_tree(&mut SeededRng::new(seed), None);
        let built = flux_build(&repository).unwrap();
        assert_same_routing(&repository, &rendered_tree(&built), &format!("seed {seed}\n{built}"));
    }
}

#[test]
fn generated_tree_that_flux_build_fails_on_has_an_error() {
    let with_hostname = |hostname: &str| ROUTE.replace("shop.example.com", hostname);
    let mistakes = [
        "replicas: 2\n".to_owned(),
        "- a list\n".to_owned(),
        with_hostname("'${ALL}'"),
        with_hostname("'shop.${UNSET}'"),
        with_hostname("'${UNSET-example.com}'"),
    ];
    for (mistake, seed) in mistakes.iter().zip(0..) {
        let repository = generated_tree(&mut SeededRng::new(seed), Some(mistake));
        flux_build(&repository).unwrap_err();
        repository
            .analyze()
            .is(Exit::Problem, &["error EGX-910", "Kustomization flux-system/shop"]);
    }
}
