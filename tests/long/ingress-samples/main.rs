//! One test for each file of real Ingresses in the folder `INGRESS_SAMPLES`. The files aren't in the repository.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use gateway_convert::conversion::Conversion;
use gateway_convert::input::SelectionError;
use gateway_convert::options::Options;
use gateway_convert::proof::outcome::Outcome;
use gateway_convert::proof::{prove, translate};
use gateway_resources::decode::documents;
use gateway_tests::conversion::{CONTROLLER_CONFIG, conversion_of, stand_in_certificate};
use gateway_tests::envoy;
use gateway_tests::envoy_validator::EnvoyValidator;
use libtest_mimic::{Arguments, Failed, Trial};
use serde_json::{Value, json};

fn main() -> anyhow::Result<ExitCode> {
    let samples = sample_files()?;
    let mut tests = Vec::new();
    for path in samples.clone() {
        let name = path.file_stem().unwrap_or_default().display().to_string();
        let test = move || agrees_with_the_model_and_is_accepted_by_envoy(&path);
        tests.push(
            Trial::test(
                format!("sample_{name}_agrees_with_the_model_and_is_accepted_by_envoy"),
                test,
            )
            .with_ignored_flag(true),
        );
    }
    let test = move || samples_include_protected_ingresses(&samples);
    tests.push(Trial::test("samples_include_protected_ingresses", test).with_ignored_flag(true));
    let arguments = Arguments {
        test_threads: Some(1),
        ..Arguments::from_args()
    };
    Ok(libtest_mimic::run(&arguments, tests).exit_code())
}

fn sample_files() -> anyhow::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    if let Some(folder) = std::env::var_os("INGRESS_SAMPLES") {
        for entry in std::fs::read_dir(folder)? {
            paths.push(entry?.path());
        }
    }
    paths.sort();
    Ok(paths)
}

/// Converts a sample without and with the controller's ConfigMap, whose defaults refuse some annotations.
fn agrees_with_the_model_and_is_accepted_by_envoy(path: &Path) -> Result<(), Failed> {
    let text = std::fs::read_to_string(path)?;
    let ingresses = ingresses_in(&text);
    let services = services_for(&ingresses);
    let classes = classes_for(&ingresses);
    let certificate = stand_in_certificate();

    for config in ["", CONTROLLER_CONFIG] {
        let conversion =
            conversion_of(&[&text, &services, &classes, config], &informed_options()).expect("a conversion");
        assert_eq!(conversion.summary.skipped, BTreeMap::new());
        let check = prove(&conversion, &certificate);
        let unexpected = check.differences.iter().find(|difference| difference.known.is_none());
        assert!(check.holds(), "{:?} {unexpected:#?}", check.invalid);

        tokio::runtime::Runtime::new()?.block_on(async {
            let mut envoy = EnvoyValidator::start(&envoy::binary());
            for snapshot in translate(&conversion, &certificate).0.snapshots.values() {
                let rejections = envoy.rejections(&snapshot.table).await;
                assert!(rejections.is_empty(), "{rejections:?}");
                assert!(snapshot.problems.is_empty(), "{:?}", snapshot.problems);
            }
        });

        if every_ingress_is_protected(&text) {
            assert_no_request_is_open(&conversion);
        }
    }
    Ok(())
}

/// Also prints the share of the Ingresses that need no decision.
fn samples_include_protected_ingresses(samples: &[PathBuf]) -> Result<(), Failed> {
    let mut total = 0;
    let mut protected = 0;
    let mut ready_alone = 0;
    let mut ready_with_settings = 0;
    for path in samples {
        let text = std::fs::read_to_string(path)?;
        let ingresses = ingresses_in(&text);
        total += ingresses.len();
        if every_ingress_is_protected(&text) {
            protected += ingresses.len();
        }
        ready_alone += count_ready(&[&text], &Options::default());
        let services = services_for(&ingresses);
        ready_with_settings += count_ready(&[&text, &services, CONTROLLER_CONFIG], &informed_options());
    }
    assert!(protected > 0, "no sample in INGRESS_SAMPLES has a protection");

    let share = |count: usize| format!("{count} ({}%)", 100 * count / total);
    println!("{total} Ingresses, {protected} protected. These need no decision:");
    println!("  as the files are: {}", share(ready_alone));
    println!(
        "  with their Services, a ConfigMap that allows snippets, Lua, Backends and --watch-ingress-without-class: {}",
        share(ready_with_settings)
    );
    Ok(())
}

/// The options of a user who has turned on Lua, and whose controller serves Ingresses without a class.
fn informed_options() -> Options {
    Options {
        is_lua_enabled: true,
        watches_ingress_without_class: true,
        ..Options::default()
    }
}

/// How many Ingresses are converted without a decision: of their own, about the input, or about the controller.
fn count_ready(documents: &[&str], options: &Options) -> usize {
    let summary = match conversion_of(documents, options) {
        Err(SelectionError::NoIngresses(_)) => return 0,
        result => result.expect("a conversion").summary,
    };
    if summary.input.need_decision() || summary.controller.need_decision() {
        return 0;
    }
    let ingresses = summary.ingresses.values();
    ingresses.filter(|ingress| !ingress.notes.need_decision()).count()
}

/// Judged from the text, independently of the converter's model.
fn every_ingress_is_protected(text: &str) -> bool {
    let annotations = [
        "/auth-url:",
        "/auth-type:",
        "/auth-tls-secret:",
        "/whitelist-source-range:",
    ];
    text.split("\n---")
        .all(|document| annotations.iter().any(|annotation| document.contains(annotation)))
}

fn assert_no_request_is_open(conversion: &Conversion) {
    let is_allowed_client = |address: IpAddr| !address.to_string().starts_with("198.19.");
    for probe in &conversion.probes {
        if probe.request.from.is_some_and(is_allowed_client) {
            continue;
        }
        if let Outcome::Forward { protections, .. } = &probe.prediction.outcome {
            assert!(*protections != Default::default(), "{} is open", probe.request);
        }
    }
}

fn ingresses_in(text: &str) -> Vec<Value> {
    let mut ingresses = Vec::new();
    for document in documents(text) {
        let object: Value = serde_yaml::from_str(document.text).expect("YAML");
        if object["kind"] == "Ingress" {
            ingresses.push(object);
        }
    }
    ingresses
}

/// Services with the ports that `ingresses` name or number, as a cluster would have them.
fn services_for(ingresses: &[Value]) -> String {
    let mut services = BTreeMap::<String, Vec<Value>>::new();
    for ingress in ingresses {
        for service in backend_services(ingress) {
            let metadata = json!({"name": service["name"], "namespace": ingress["metadata"]["namespace"]});
            let ports = services.entry(metadata.to_string()).or_default();
            let port = match service["port"].get("name") {
                Some(name) => json!({"name": name, "port": 60_000 + ports.len()}),
                None => {
                    json!({"name": format!("port-{}", service["port"]["number"]), "port": service["port"]["number"]})
                }
            };
            if !ports.iter().any(|known| known["name"] == port["name"]) {
                ports.push(port);
            }
        }
    }

    let mut manifests = String::new();
    for (metadata, ports) in services {
        let spec = json!({"ports": ports});
        manifests += &format!("---\n{{apiVersion: v1, kind: Service, metadata: {metadata}, spec: {spec}}}\n");
    }
    manifests
}

/// The field `service` of each backend of `ingress`.
fn backend_services(ingress: &Value) -> Vec<&Value> {
    let mut services = Vec::from_iter(ingress.pointer("/spec/defaultBackend/service"));
    for rule in ingress["spec"]["rules"].as_array().into_iter().flatten() {
        for path in rule["http"]["paths"].as_array().into_iter().flatten() {
            services.extend(path.pointer("/backend/service"));
        }
    }
    services
}

/// IngressClasses that give all `ingresses` to ingress-nginx, whatever the names of their classes.
fn classes_for(ingresses: &[Value]) -> String {
    let names: BTreeSet<&str> = ingresses
        .iter()
        .filter_map(|ingress| ingress["spec"]["ingressClassName"].as_str())
        .collect();

    let mut manifests = String::new();
    for name in names {
        let class = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "IngressClass",
            "metadata": {"name": name},
            "spec": {"controller": "k8s.io/ingress-nginx"},
        });
        manifests += &format!("---\n{class}\n");
    }
    manifests
}
