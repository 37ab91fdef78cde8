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
        ("gateway-pipeline", 1, &["gateway-explain", "tokio", "tonic"]),
        ("gateway-explain", 1, &["tokio", "tonic"]),
        ("gateway-convert", 1, &["tokio", "tonic"]),
        ("gateway-agent", u8::MAX, &["gateway-convert", "kubectl-gateway"]),
        // `make test-fast` must not wait for them.
        (
            "gateway-pipeline-tests",
            u8::MAX,
            &["gateway-agent", "kubectl-gateway", "gateway-convert"],
        ),
        ("kubectl-gateway", u8::MAX, &["gateway-agent"]),
    ];
    for (package, depth, forbidden) in rules {
        let all = dependencies(package, *depth);
        let found: Vec<_> = all.iter().filter(|name| forbidden.contains(&name.as_str())).collect();
        assert!(all.len() > 1 && found.is_empty(), "{package} depends on {found:?}");
    }
}
