//! Input that exceeds a limit is refused with the name of the limit, in every file that the plugin reads.

use std::io::{Read, Write as _};
use std::process::Command;

use gateway_plugin_input::exit::Exit;

use super::{PluginOutput, assert_bad_input, translate, valid_manifests};
use crate::plugin::run_plugin;

const EXPANDED: &str = "YAML aliases expand to more than the limit of 128 MiB";
const TOO_LARGE: &str = "the file is larger than the limit of 128 MiB";

/// Command lines that read `FILE`. `GOOD` is a valid manifest.
const READERS: [&str; 12] = [
    "status -f FILE",
    "status --as-stored -f FILE",
    "translate -f GOOD -f FILE",
    "status -f GOOD --config FILE",
    "status -f GOOD --externals FILE",
    "trace -f GOOD --cases FILE",
    "translate --from ir --to xds -f FILE",
    "wait -f FILE --agent 127.0.0.1:1",
    "install -o yaml --values FILE",
    "install -o yaml --config FILE",
    "install -o yaml --gateway-api-crds FILE",
    "bundle -f FILE --agent 127.0.0.1:1 -o FILE.tgz",
];

fn plugin(arguments: &str, stdin: &mut dyn Read) -> PluginOutput {
    let (exit, out, err) = run_plugin(&arguments.split(' ').collect::<Vec<_>>(), stdin);
    PluginOutput { exit, out, err }
}

/// A ConfigMap of about 1 MiB that expands to `mebibytes`.
fn config_map_with_aliases(name: &str, mebibytes: usize) -> String {
    let aliases: String = (1..mebibytes).map(|index| format!("  k{index}: *a\n")).collect();
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata:\n  k: &a {}\n{aliases}",
        "x".repeat(1 << 20)
    )
}

/// Runs the test `name` again in a process with 2 GB of address space. Returns whether this is that process.
fn is_capped(name: &str) -> bool {
    if std::env::var_os("UNDER_MEMORY_CAP").is_some() {
        return true;
    }
    let mut capped = Command::new("sh");
    capped
        .args(["-c", r#"ulimit -v 2000000 && exec "$0" --exact "$1""#])
        .env("UNDER_MEMORY_CAP", "1");
    let output = capped
        .arg(std::env::current_exe().unwrap())
        .arg(format!("bad_input::limits::{name}"))
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && printed.contains("1 passed"), "{printed}");
    false
}

#[test]
fn every_reader_refuses_large_files_and_aliases_under_a_memory_cap() {
    if !is_capped("every_reader_refuses_large_files_and_aliases_under_a_memory_cap") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    std::fs::write(path("good.yaml"), valid_manifests()).unwrap();
    std::fs::write(path("wide.yaml"), config_map_with_aliases("a", 5000)).unwrap();
    // It is sparse, and all zeros: a reader that looked at its content would call it binary.
    std::fs::File::create(path("large.yaml"))
        .unwrap()
        .set_len(8 << 30)
        .unwrap();
    for (file, limit) in [("wide.yaml", EXPANDED), ("large.yaml", TOO_LARGE)] {
        for arguments in READERS {
            let output = plugin(
                &arguments
                    .replace("FILE", &path(file))
                    .replace("GOOD", &path("good.yaml")),
                &mut std::io::empty(),
            );
            assert!(
                output.exit == Exit::BadInput && output.err.contains(limit) && output.err.contains(file),
                "{arguments}: {}",
                output.err
            );
        }
    }
    assert_bad_input(
        &plugin("status -f -", &mut std::io::repeat(b'#')),
        &format!("stdin: {TOO_LARGE}"),
    );
    assert_bad_input(
        &plugin("status -f -", &mut config_map_with_aliases("a", 5000).as_bytes()),
        &format!("stdin:1: {EXPANDED}"),
    );
}

#[test]
fn alias_expansion_limit_applies_across_documents_and_files() {
    let twice = format!(
        "{}---\n{}",
        config_map_with_aliases("a", 70),
        config_map_with_aliases("b", 70)
    );
    assert_bad_input(&translate(twice.as_bytes()), &format!("FILE:75: {EXPANDED}"));

    let folder = tempfile::tempdir().unwrap();
    for name in ["a", "b"] {
        std::fs::write(
            folder.path().join(format!("{name}.yaml")),
            config_map_with_aliases(name, 70),
        )
        .unwrap();
    }
    let output = plugin(&format!("status -f {}", folder.path().display()), &mut std::io::empty());
    assert_bad_input(&output, &format!("b.yaml:1: {EXPANDED}"));
}

#[test]
fn aliases_and_merge_keys_in_ordinary_use_are_read() {
    let route = "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: merged, namespace: shop}
spec:
  rules:
  - &rule {backendRefs: [{name: cart, port: 80}]}
  - {<<: *rule, name: second}
";
    let output = super::run(
        &["status", "-A"],
        format!("{}\n---\n{route}", valid_manifests()).as_bytes(),
    );
    assert!(
        output.out.contains("merged") && !output.err.contains("error"),
        "{}{}",
        output.out,
        output.err
    );
}

#[test]
fn oversized_support_bundle_is_rejected_by_its_tar_headers() {
    let mut header = tar::Header::new_gnu();
    header.set_path("b/objects/httproutes.json").unwrap();
    header.set_size(3 << 30);
    header.set_cksum();
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut packed = flate2::write::GzEncoder::new(file.as_file(), flate2::Compression::fast());
    packed.write_all(header.as_bytes()).unwrap();
    packed.finish().unwrap();
    let output = plugin(
        &format!("status --from {}", file.path().display()),
        &mut std::io::empty(),
    );
    assert_bad_input(&output, "it unpacks to more than the limit of 2 GiB");
}
