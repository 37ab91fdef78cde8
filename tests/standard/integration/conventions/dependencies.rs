//! What the crates must not depend on. Cargo enforces the layers only as long as their manifests keep to this.

use std::process::Command;

use crate::conventions::root;

/// The packages that `package` depends on, down to `depth`.
fn dependencies(package: &str, depth: u8) -> Vec<String> {
    let mut tree = Command::new(env!("CARGO"));
    tree.args([
        "tree",
        "--offline",
        "--locked",
        "--edges=normal",
        "--prefix=none",
        "--package",
        package,
    ]);
    let output = tree
        .arg(format!("--depth={depth}"))
        .current_dir(root())
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter_map(|line| line.split(' ').next())
        .map(Into::into)
        .collect()
}

#[test]
fn no_crate_depends_on_a_later_layer_or_on_io() {
    let rules: &[(&str, u8, &[&str])] = &[
        ("gateway-translate", u8::MAX, &["envoy-types", "tokio", "tonic"]),
        ("gateway-install", u8::MAX, &["envoy-types", "tokio", "tonic"]),
        ("gateway-proto", u8::MAX, &["hyper"]),
        ("gateway-infra", u8::MAX, &["gateway-resources", "gateway-translate"]),
        // `envoy-types` brings tonic and tokio along. Only direct dependencies can be imported.
        ("gateway-xds", 1, &["tokio", "tonic"]),
        ("gateway-infra", 1, &["tokio", "tonic"]),
        (
            "gateway-pipeline",
            1,
            &["gateway-findings", "gateway-reports", "tokio", "tonic"],
        ),
        ("gateway-findings", u8::MAX, &["envoy-types", "tokio", "tonic"]),
        ("gateway-redaction", u8::MAX, &["envoy-types", "tokio", "tonic"]),
        ("gateway-yaml-edit", u8::MAX, &["envoy-types", "tokio", "tonic"]),
        ("gateway-evidence", 1, &["gateway-pipeline", "tokio", "tonic"]),
        ("gateway-reports", 1, &["tokio", "tonic"]),
        ("gateway-graph", 1, &["tokio", "tonic"]),
        ("gateway-trace", 1, &["tokio", "tonic"]),
        ("gateway-inspect", 1, &["tokio", "tonic"]),
        ("gateway-preview", 1, &["tokio", "tonic"]),
        ("gateway-envoy-process", u8::MAX, &["tokio", "tonic"]),
        ("gateway-legacy", 1, &["tokio", "tonic"]),
        ("gateway-offline", 1, &["tokio", "tonic"]),
        ("gateway-convert", 1, &["tokio", "tonic"]),
        // Only the plugin uses them.
        (
            "gateway-agent",
            u8::MAX,
            &[
                "gateway-convert",
                "gateway-legacy",
                "gateway-offline",
                "gateway-yaml-edit",
                "kubectl-gateway",
            ],
        ),
        // Only tests and generators use them.
        ("gateway-shared", u8::MAX, &["gateway-fixtures", "schemars"]),
        // `make test-fast` must not wait for them.
        (
            "gateway-pipeline-tests",
            u8::MAX,
            &["gateway-agent", "kubectl-gateway", "gateway-convert"],
        ),
        ("kubectl-gateway", u8::MAX, &["gateway-agent", "gateway-agent-support"]),
        ("gateway-tree", 1, &["kube", "tokio", "tonic"]),
        // Serving never depends on diagnosis. Every crate that explains depends on `gateway-findings`.
        ("gateway-agent-support", u8::MAX, &["gateway-findings"]),
        ("gateway-agent-provider", u8::MAX, &["gateway-findings"]),
        ("gateway-agent-xds", u8::MAX, &["gateway-findings"]),
        ("gateway-agent-controller", u8::MAX, &["gateway-findings"]),
        ("gateway-agent-infra", u8::MAX, &["gateway-findings"]),
    ];
    for (package, depth, forbidden) in rules {
        let names = dependencies(package, *depth);
        let found: Vec<_> = names.iter().filter(|name| forbidden.contains(&name.as_str())).collect();
        assert!(names.len() > 1 && found.is_empty(), "{package} depends on {found:?}");
    }
}

#[test]
fn no_package_of_the_workspace_depends_on_the_facade() {
    let lock = std::fs::read_to_string(root().join("Cargo.lock")).expect("the lock file is text");
    let mentions: Vec<&str> = lock.lines().filter(|line| line.contains("gateway-shared")).collect();
    assert_eq!(mentions, [r#"name = "gateway-shared""#]);
}
