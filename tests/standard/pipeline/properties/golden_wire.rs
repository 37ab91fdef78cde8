//! For every golden case, proxies are sent the table with hashed names, and without its metadata unless that is read.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use gateway_api::config::Config;
use gateway_pipeline::{self as pipeline, Cache, PipelineOutput};
use gateway_pipeline_tests::wire;
use gateway_resources::{Resources, decode};
use gateway_xds::{MetadataAccess, MetadataReader};

use crate::reference;

/// The extensions that count as readers. Any other is missing from the list of those that ignore the metadata.
const READING_EXTENSIONS: [&str; 5] = [
    ".lua.",
    ".wasm.",
    ".ext_proc.",
    ".dynamic_modules.",
    ".access_loggers.grpc.",
];

fn translate(case: &Path) -> PipelineOutput {
    let config = match fs::read_to_string(case.join("config.yaml")) {
        Ok(text) => Config::new(&decode::config("config.yaml", &text).expect("a configuration").config),
        Err(_) => Config::default(),
    };
    let manifests = fs::read_to_string(case.join("in.yaml")).expect("a case has manifests");
    let objects = decode::manifests("in.yaml", &manifests).objects;
    let resources: Resources = objects.into_iter().map(|decoded| decoded.object).collect();
    pipeline::run_for_proxies(&resources, &config, &mut Cache::default())
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn golden_cases_lose_nothing_but_metadata_on_the_wire() {
    let mut stripped = 0;
    let mut extensions = BTreeSet::new();
    for case in fs::read_dir(reference::folder("translate")).expect("the cases can be listed") {
        let case = case.expect("the cases can be listed").path();
        for snapshot in translate(&case).snapshots.values() {
            let wrong = wire::violations(&snapshot.table, &snapshot.wire, &snapshot.metadata_readers);
            assert_eq!(wrong, [] as [&str; 0], "{}", case.display());
            // Of the readers of names, the cases only have logs of health checks and gRPC access logs.
            let unhashed = wire::clusters_with_usual_names(&snapshot.wire);
            let manifests = fs::read_to_string(case.join("in.yaml")).expect("a case has manifests");
            assert!(
                unhashed.is_empty() || manifests.contains("healthCheckLog") || manifests.contains("type: ALS"),
                "{}: {unhashed:?}",
                case.display()
            );
            stripped += usize::from(snapshot.metadata_readers.is_empty());
            for reader in snapshot.metadata_readers.iter() {
                if let MetadataReader::Resource {
                    access: MetadataAccess::Extension(message),
                    ..
                } = reader
                {
                    extensions.insert(message.clone());
                }
            }
        }
    }
    assert!(stripped > 0, "no case was stripped");
    extensions.retain(|message| !READING_EXTENSIONS.iter().any(|part| message.contains(part)));
    assert_eq!(extensions, BTreeSet::new());
}
