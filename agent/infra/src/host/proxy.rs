//! From a fleet of the infrastructure IR to the Envoy that runs it on this host.

use std::time::Duration;

use gateway_infra::bootstrap::{BootstrapOptions, bootstrap, to_yaml};

use super::envoy_binary::EnvoyBinary;
use super::launch::Launch;

/// The settings of a fleet's Envoy on this host.
#[derive(Clone, Debug, PartialEq)]
pub struct HostProxy {
    /// The fleet's IR key; Envoy's `node.cluster`.
    pub ir_key: String,
    /// The bootstrap options.
    pub bootstrap: BootstrapOptions,
    /// A bootstrap document (YAML) that takes the place of ours.
    pub bootstrap_override: Option<String>,
    /// Whether its listeners take both IP families.
    pub dual_stack: bool,
    /// `--log-level`.
    pub log_level: String,
    /// `--component-log-level`, when any component has a level of its own.
    pub component_log_level: Option<String>,
    /// `--concurrency`, when it is set.
    pub concurrency: Option<i32>,
    /// More arguments, at the end.
    pub extra_arguments: Vec<String>,
    /// How long open connections may last once Envoy is to stop.
    pub drain_timeout: Duration,
}

impl HostProxy {
    /// Its bootstrap, as YAML.
    pub(super) fn bootstrap_text(&self) -> String {
        match &self.bootstrap_override {
            Some(document) => document.clone(),
            None => to_yaml(&bootstrap(&self.bootstrap)),
        }
    }

    /// The launch parameters for running it with the binary `envoy`.
    pub fn launch(&self, envoy: &EnvoyBinary, grace: Duration) -> Launch {
        let Self {
            ir_key,
            bootstrap: _,
            bootstrap_override: _,
            dual_stack,
            log_level,
            component_log_level,
            concurrency,
            extra_arguments,
            drain_timeout,
        } = self;
        let mut document = self.bootstrap_text();
        // Envoy keeps its socket on `[::]` when only `ipv4_compat` changes. Another bootstrap starts a new Envoy.
        if *dual_stack {
            document.push_str("\n# ipFamily: DualStack\n");
        }
        let mut flags = vec![
            ("--service-cluster", ir_key.clone()),
            ("--service-node", node_id(ir_key)),
            ("--log-level", log_level.clone()),
            ("--drain-strategy", "immediate".to_owned()),
            ("--drain-time-s", drain_timeout.as_secs().to_string()),
        ];
        if let Some(concurrency) = concurrency {
            flags.push(("--concurrency", concurrency.to_string()));
        }
        if let Some(levels) = component_log_level {
            flags.push(("--component-log-level", levels.clone()));
        }
        let mut arguments = Vec::new();
        for (flag, value) in flags {
            arguments.push(flag.to_owned());
            arguments.push(value);
        }
        arguments.extend(extra_arguments.iter().cloned());
        Launch {
            ir_key: ir_key.clone(),
            envoy: envoy.path.clone(),
            arguments,
            bootstrap: document,
            drain_timeout_ms: millis(*drain_timeout),
            grace_ms: millis(grace),
        }
    }
}

/// Envoy's node id, derived from the fleet's IR key.
pub fn node_id(ir_key: &str) -> String {
    format!("envoy-{}", ir_key.replace('/', "-"))
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
