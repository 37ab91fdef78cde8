//! Repositories as people have them, read with the real kustomize, Helm and Git.

mod argo;
mod assumed_gateway;
mod budget;
mod chart_values;
mod charts;
mod clusters;
mod containment;
mod convert;
mod excuses;
mod expected;
mod files;
mod fixes;
mod flux;
mod internals;
mod inventory;
mod kustomize;
mod other_controllers;
mod revisions;
mod same_mistake;
mod tools;
mod uncertain;

use std::path::PathBuf;

use gateway_plugin_input::exit::Exit;

use crate::plugin::run_plugin_utf8;

const CLASS: &str = "apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
";

const GATEWAY: &str = "apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
    - {name: http, protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: All}}}
";

/// Its backend's port is in line 12.
const ROUTE: &str = "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop, namespace: shop}
spec:
  parentRefs:
    - name: edge
      namespace: infra
  hostnames: [shop.example.com]
  rules:
    - backendRefs:
        - name: cart
          port: 80
";

const SERVICE: &str = "apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {selector: {app: cart}, ports: [{port: 80}]}
";

fn joined(documents: &[&str]) -> String {
    documents.join("---\n")
}

fn wrong_port() -> String {
    ROUTE.replace("port: 80", "port: 81")
}

/// `document` for a tool to choose its namespace.
fn without_namespace(document: &str) -> String {
    document
        .replace(", namespace: shop}", "}")
        .replace("edge, namespace: infra}", "edge}")
}

/// A temporary directory with files.
struct Repository(tempfile::TempDir);

/// The exit code, and stdout followed by stderr with single spaces between the words and with relative paths.
struct Output(Exit, String);

impl Repository {
    fn with(files: &[(&str, &str)]) -> Self {
        let repository = Self(tempfile::tempdir().unwrap());
        for (name, text) in files {
            repository.write(name, text);
        }
        repository
    }

    /// Like `with`, and with a GatewayClass and a Gateway in `infra/`.
    fn with_gateway(files: &[(&str, &str)]) -> Self {
        let repository = Self::with(files);
        repository.write("infra/gateway.yaml", &joined(&[CLASS, GATEWAY]));
        repository
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    /// Runs the plugin. `TREE` in `command` stands for the directory.
    fn run(&self, command: &str) -> Output {
        let root = self.0.path().display().to_string();
        let words: Vec<String> = command.split(' ').map(|word| word.replace("TREE", &root)).collect();
        let (exit, out, err) = run_plugin_utf8(&words.iter().map(String::as_str).collect::<Vec<_>>(), std::io::empty());
        let text = (out + &err).replace(&format!("{root}/"), "");
        Output(exit, text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    fn analyze(&self) -> Output {
        self.run("analyze TREE")
    }
}

impl Output {
    #[track_caller]
    fn is(&self, exit: Exit, parts: &[&str]) -> &Self {
        assert_eq!(self.0, exit, "{}", self.1);
        for part in parts {
            assert!(self.1.contains(part), "no {part:?} in: {}", self.1);
        }
        self
    }

    /// Requires that one Gateway and one Route were checked, without a finding.
    #[track_caller]
    fn is_clean(&self, parts: &[&str]) -> &Self {
        self.is(Exit::Success, &["no findings", "checked: 1 Gateway and 1 Route"])
            .is(Exit::Success, parts)
    }

    #[track_caller]
    fn lacks(&self, part: &str) -> &Self {
        assert!(!self.1.contains(part), "{part:?} in: {}", self.1);
        self
    }
}
