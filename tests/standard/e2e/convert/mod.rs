//! `convert`: its model against a real nginx, and its manifests on a real Envoy.

mod generated;
mod nginx;
mod oauth2_proxy;
mod traffic;

use std::path::Path;

use gateway_plugin_input::exit::Exit;
use gateway_tests::conversion::CONTROLLER_CONFIG;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::plugin::plugin;
use gateway_tests::{envoy, ports};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// The settings of the tests' agents that a conversion depends on.
const AGENT_CONFIG: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
extensionApis: {enableBackend: true, enableLua: true, enableExtensionBackends: true}";

/// A standalone agent that serves the output of `convert`, on the tests' ports in place of 80 and 443.
struct ConvertedGateway {
    agent: StandaloneAgent,
    http: u16,
    https: u16,
    /// What the agent serves.
    manifests: String,
    /// The exit code of `convert`.
    exit: Exit,
    /// What it printed besides the manifests.
    summary: String,
}

impl ConvertedGateway {
    /// `others` are the Services and Secrets, which `convert` reads too.
    fn start(ingresses: &str, others: &str) -> Self {
        Self::start_with_envoy(&envoy::binary(), ingresses, others)
    }

    fn start_with_envoy(envoy: &Path, ingresses: &str, others: &str) -> Self {
        Self::start_with_flags(envoy, &[], ingresses, others)
    }

    fn start_with_flags(envoy: &Path, flags: &[&str], ingresses: &str, others: &str) -> Self {
        let arguments = [&["convert", "-f", "-"], flags].concat();
        let (exit, manifests, summary) = plugin(&arguments, &with_settings(ingresses, others));
        assert!(!manifests.is_empty(), "{summary}");
        let manifests = with_test_ports(&manifests);
        Self {
            agent: StandaloneAgent::start(AGENT, envoy, &[&manifests, others]),
            http: ports::HTTP,
            https: ports::HTTPS,
            manifests,
            exit,
            summary,
        }
    }
}

/// The input of `convert`: these objects, and the settings of the controller and of the agent.
fn with_settings(ingresses: &str, others: &str) -> String {
    [AGENT_CONFIG, CONTROLLER_CONFIG, ingresses, others].join("\n---\n")
}

fn with_test_ports(manifests: &str) -> String {
    manifests
        .replace("HTTP\n    port: 80\n", &format!("HTTP\n    port: {}\n", ports::HTTP))
        .replace(
            "HTTPS\n    port: 443\n",
            &format!("HTTPS\n    port: {}\n", ports::HTTPS),
        )
}
