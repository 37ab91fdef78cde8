//! Runs the rules of `examples/gitops` on one object, with the Argo CD CLI and with the CEL library of Flux.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use gateway_tests::tools;
use serde_json::{Value, json};

fn shipped_file(name: &str) -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/gitops")).join(name)
}

pub(super) fn shipped_yaml(name: &str) -> Value {
    let text = fs::read_to_string(shipped_file(name)).expect("the file is there");
    serde_yaml::from_str(&text).expect("the file is YAML")
}

/// The output of `argocd admin settings resource-overrides health`: a line with the status, then the message.
pub(super) fn argo_cd(object: &Value) -> String {
    static BINARY: LazyLock<String> = LazyLock::new(|| tools::path_of("argocd"));
    let folder = tempfile::tempdir().expect("a temporary directory");
    let file = folder.path().join("object.json");
    fs::write(&file, object.to_string()).expect("a file");

    let mut command = Command::new(&*BINARY);
    command.env_clear().env("HOME", folder.path());
    command.args(["admin", "settings", "resource-overrides", "health"]);
    command
        .arg(file)
        .arg("--argocd-cm-path")
        .arg(shipped_file("argocd-cm.yaml"));
    output_of(&mut command)
}

/// The entry of `healthCheckExprs` for a kind.
pub(super) fn flux_check(api_version: &str, kind: &str) -> Value {
    let patch = shipped_yaml("flux-health.yaml");
    let checks = patch["spec"]["healthCheckExprs"].as_array().expect("a list");
    let found = checks
        .iter()
        .find(|check| check["apiVersion"] == api_version && check["kind"] == kind);
    found.unwrap_or_else(|| panic!("Flux has no rule for {kind}")).clone()
}

/// The object's status in Flux: `Current`, `InProgress`, `Failed`, or `Unknown` if an expression can't be evaluated.
pub(super) fn flux(object: &Value) -> String {
    static BINARY: LazyLock<String> = LazyLock::new(|| tools::path_of("flux-health"));
    let field = |name: &str| object[name].as_str().expect("the object has its type");
    let check = flux_check(field("apiVersion"), field("kind"));
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&file, json!({"check": check, "object": object}).to_string()).expect("a file");
    output_of(Command::new(&*BINARY).stdin(file.reopen().expect("the file is there")))
}

fn output_of(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    // The test runner shows this if the test fails.
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command:?}: {}", output.status);
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
