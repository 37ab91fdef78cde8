//! `convert`: its model against a real nginx, and its manifests on a real Envoy.
#![expect(clippy::indexing_slicing, reason = "a test may fail")]

mod generated;
mod nginx;
mod traffic;

use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::plugin::plugin;
use gateway_tests::ports;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// A standalone agent that serves the output of `convert`, on the tests' ports in place of 80 and 443.
struct ConvertedGateway {
    _agent: StandaloneAgent,
    http: u16,
    https: u16,
}

impl ConvertedGateway {
    /// `others` are the Services and Secrets, which `convert` reads too.
    fn start(ingresses: &str, others: &str) -> Self {
        let (_, manifests, summary) = plugin(&["convert", "-f", "-"], &format!("{ingresses}\n---\n{others}"));
        assert!(!manifests.is_empty(), "{summary}");
        let http = ports::HTTP;
        let https = ports::HTTPS;
        let manifests = manifests
            .replace("HTTP\n    port: 80\n", &format!("HTTP\n    port: {http}\n"))
            .replace("HTTPS\n    port: 443\n", &format!("HTTPS\n    port: {https}\n"));
        Self {
            _agent: StandaloneAgent::start(AGENT, &envoy::binary(), &[&manifests, others]),
            http,
            https,
        }
    }
}
