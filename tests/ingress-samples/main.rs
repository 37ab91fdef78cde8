//! One test for each file of real Ingresses in the folder `INGRESS_SAMPLES`. The files aren't in the repository.

#![expect(
    clippy::indexing_slicing,
    clippy::expect_used,
    reason = "a test that can't go on has failed"
)]

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use gateway_shared::convert::conversion::Conversion;
use gateway_shared::convert::proof::outcome::Outcome;
use gateway_shared::convert::proof::{prove, translate};
use gateway_shared::resources::decode::documents;
use gateway_tests::conversion::{conversion_of, stand_in_certificate};
use gateway_tests::envoy;
use gateway_tests::envoy_validator::EnvoyValidator;
use libtest_mimic::{Arguments, Failed, Trial};
use serde_json::{Value, json};

fn main() -> anyhow::Result<ExitCode> {
    let samples = sample_files()?;
    let mut tests = Vec::new();
    for path in samples.clone() {
        let name = path.file_stem().unwrap_or_default().display().to_string();
        let test = move || is_proven_and_accepted_by_envoy(&path);
        tests.push(Trial::test(format!("sample_{name}_is_proven_and_accepted_by_envoy"), test).with_ignored_flag(true));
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

fn is_proven_and_accepted_by_envoy(path: &Path) -> Result<(), Failed> {
    let text = std::fs::read_to_string(path)?;
    let conversion = conversion_with_services(&text);
    let certificate = stand_in_certificate();
    let proof = prove(&conversion, &certificate);
    let unexpected = proof.differences.iter().find(|difference| difference.known.is_none());
    assert!(proof.holds(), "{:?} {unexpected:#?}", proof.invalid);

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
    Ok(())
}

/// Also prints how many Ingresses need no decision.
fn samples_include_protected_ingresses(samples: &[PathBuf]) -> Result<(), Failed> {
    let mut ingresses = 0;
    let mut protected = 0;
    let mut requests = 0;
    let mut ready_with_services = 0;
    let mut ready_alone = 0;
    for path in samples {
        let text = std::fs::read_to_string(path)?;
        let conversion = conversion_with_services(&text);
        ingresses += conversion.summary.ingresses.len();
        if every_ingress_is_protected(&text) {
            protected += conversion.summary.ingresses.len();
        }
        requests += conversion.probes.len();
        ready_with_services += count_ready(&conversion);
        ready_alone += count_ready(&conversion_of(&text));
    }
    println!("{ingresses} Ingresses, {protected} protected, {requests} requests");
    println!("without a decision: {ready_with_services} with their Services, {ready_alone} without");
    assert!(protected > 0, "no sample in INGRESS_SAMPLES has a protection");
    Ok(())
}

fn count_ready(conversion: &Conversion) -> usize {
    conversion
        .summary
        .ingresses
        .values()
        .filter(|ingress| !ingress.notes.need_decision())
        .count()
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

/// Converts `text` together with Services for the ports that its Ingresses name, as a cluster would have them.
fn conversion_with_services(text: &str) -> Conversion {
    let mut services = BTreeMap::<String, Vec<Value>>::new();
    for document in documents(text) {
        let ingress: Value = serde_yaml::from_str(document.text).expect("YAML");
        for path in paths_of(&ingress) {
            let service = &path["backend"]["service"];
            let metadata = json!({"name": service["name"], "namespace": ingress["metadata"]["namespace"]});
            let ports = services.entry(metadata.to_string()).or_default();
            if let Some(name) = service["port"].get("name") {
                ports.push(json!({"name": name, "port": 8000 + ports.len()}));
            }
        }
    }
    let mut manifests = text.to_owned();
    for (metadata, ports) in services {
        let spec = json!({"ports": ports});
        manifests += &format!("\n---\n{{apiVersion: v1, kind: Service, metadata: {metadata}, spec: {spec}}}");
    }
    conversion_of(&manifests)
}

fn paths_of(ingress: &Value) -> Vec<&Value> {
    let mut paths = Vec::new();
    for rule in ingress["spec"]["rules"].as_array().into_iter().flatten() {
        paths.extend(rule["http"]["paths"].as_array().into_iter().flatten());
    }
    paths
}
