//! Real Ingresses, which aren't in the repository.

use gateway_shared::convert::proof::outcome::Outcome;
use gateway_shared::convert::proof::{prove, translate};
use gateway_tests::envoy;
use gateway_tests::envoy_validator::EnvoyValidator;
use serde_json::{Value, json};

use super::{conversion_of, stand_in_certificate};

/// The Services for the ports that the Ingresses in `text` name, as a cluster would have them.
fn services_of_named_ports(text: &str) -> String {
    let mut services = std::collections::BTreeMap::<_, Vec<Value>>::new();
    for document in gateway_shared::resources::decode::documents(text) {
        let ingress: Value = serde_yaml::from_str(document.text).expect("YAML");
        let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
        for path in items(&ingress["spec"]["rules"]).iter().flat_map(|rule| items(&rule["http"]["paths"])) {
            let service = &path["backend"]["service"];
            let metadata = json!({"name": service["name"], "namespace": ingress["metadata"]["namespace"]});
            let ports = services.entry(metadata.to_string()).or_default();
            ports.extend(service["port"].get("name").map(|name| json!({"name": name, "port": 8000 + ports.len()})));
        }
    }
    let service = |(metadata, ports)| {
        format!("\n---\n{{apiVersion: v1, kind: Service, metadata: {metadata}, spec: {}}}", json!({"ports": ports}))
    };
    services.into_iter().map(service).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the samples: make ingress-samples SAMPLES=DIR"]
async fn every_sample_is_proven_and_accepted_by_envoy() {
    let directory = std::env::var_os("INGRESS_SAMPLES").expect("INGRESS_SAMPLES is set");
    let (certificate, mut envoy) = (stand_in_certificate(), EnvoyValidator::start(&envoy::binary()));
    let (mut ingresses, mut ready, mut ready_alone, mut requests, mut protected) = (0, 0, 0, 0, 0);
    for entry in std::fs::read_dir(directory).expect("the samples can be listed") {
        let path = entry.expect("a sample").path();
        let text = std::fs::read_to_string(&path).expect("a sample is text");
        let conversion = conversion_of(&(text.clone() + &services_of_named_ports(&text)));
        let proof = prove(&conversion, &certificate);
        assert!(
            proof.holds(),
            "{path:?}: {:?} {:#?}",
            proof.invalid,
            proof.differences.iter().find(|it| it.known.is_none())
        );
        for snapshot in translate(&conversion, &certificate).0.snapshots.values() {
            let rejections = envoy.rejections(&snapshot.table).await;
            assert!(
                rejections.is_empty() && snapshot.problems.is_empty(),
                "{path:?}: {rejections:?} {:?}",
                snapshot.problems
            );
        }
        // Independently of the model: no request reaches a backend of a file whose Ingresses all have a protection.
        let names = ["/auth-url:", "/auth-type:", "/auth-tls-secret:", "/whitelist-source-range:"];
        let mut documents = text.split("\n---");
        if documents.all(|document| names.iter().any(|name| document.contains(name))) {
            let is_listed = |from: std::net::IpAddr| !from.to_string().starts_with("198.19.");
            for probe in conversion.probes.iter().filter(|it| !it.request.from.is_some_and(is_listed)) {
                let is_open = matches!(&probe.prediction.outcome, Outcome::Forward { protections, .. } if *protections == Default::default());
                assert!(!is_open, "{path:?}: {} is open", probe.request);
            }
            protected += conversion.summary.ingresses.len();
        }
        let count_ready = |it: &gateway_shared::convert::summary::Summary| {
            it.ingresses.values().filter(|it| !it.notes.need_decision()).count()
        };
        ingresses += conversion.summary.ingresses.len();
        ready += count_ready(&conversion.summary);
        ready_alone += count_ready(&conversion_of(&text).summary);
        requests += proof.requests;
    }
    println!("{ingresses} Ingresses, {protected} protected, {requests} requests");
    println!("without a decision: {ready} with their Services, {ready_alone} without");
    assert!(protected > 0, "no sample has a protection");
}
