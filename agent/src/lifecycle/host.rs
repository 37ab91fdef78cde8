//! Connects the agent to the Envoys that it runs in standalone mode.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use gateway_agent_controller::translation::PublishedTranslation;
use gateway_agent_infra::host::plan::{plan, tune};
use gateway_agent_infra::host::{DesiredFleets, Host, HostConfig, HostStatus, envoy_binary};
use gateway_agent_support::metrics::Metrics;
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::names::ENVOY_VERSION;
use gateway_infra::bootstrap::tuning::ProxyTuning;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::warn;

use crate::program::settings::HostSettings;

pub(super) fn start(settings: &HostSettings, guard_program: PathBuf) -> anyhow::Result<Host> {
    let HostSettings {
        state_dir,
        envoy_binary,
        grace,
        drain_timeout: _,
    } = settings;
    let envoy = envoy_binary::find(envoy_binary.as_deref(), std::env::var_os("PATH").as_deref())?;
    if !gateway_reports::proxies::is_supported_envoy(&envoy.version) {
        warn!(
            version = envoy.version,
            "the configuration is generated for Envoy {ENVOY_VERSION}; this Envoy version may reject parts of it"
        );
    }
    Host::start(HostConfig {
        state_dir: state_dir.clone(),
        envoy,
        guard_program,
        grace: *grace,
    })
}

/// Keeps the metrics of running and ready Envoys current, until `stop`.
pub(super) async fn count_envoys(mut status: watch::Receiver<HostStatus>, metrics: Metrics, stop: CancellationToken) {
    loop {
        record_envoy_counts(&status.borrow_and_update(), &metrics);
        tokio::select! {
            () = stop.cancelled() => return,
            changed = status.changed() => if changed.is_err() { return },
        }
    }
}

fn record_envoy_counts(status: &HostStatus, metrics: &Metrics) {
    let instances = || status.fleets.values().flat_map(|fleet| fleet.values());
    let running = instances().filter(|instance| instance.state.pid.is_some()).count();
    let ready = instances().filter(|instance| instance.ready).count();
    metrics.envoys(running, ready);
}

/// The Envoys that should run for a translation.
pub(super) fn desired(
    translated: &PublishedTranslation,
    xds: Option<SocketAddr>,
    drain_timeout: Duration,
) -> DesiredFleets {
    let PublishedTranslation {
        outcome,
        loaded,
        at: _,
        trace: _,
    } = translated;
    // Only the binary counts here: the proxies that it replaces must not change a bootstrap.
    let envoy = outcome.config.host_envoy.unwrap_or(EnvoyVersion::DEFAULT);
    let conventions = Conventions::new(outcome.config.behavior, envoy);
    let tuning = ProxyTuning::new(&outcome.config, outcome.config.host_envoy);
    let mut proxies = Vec::new();
    let mut unknown: BTreeSet<String> = outcome.translation.kept_unplanned().collect();
    for (key, infra) in outcome.translation.infra() {
        match &infra.proxy {
            Some(fleet) if !fleet.listeners.is_empty() && !outcome.translation.keeps_current_config(key) => {
                let (mut proxy, left_out) = plan(fleet, conventions, xds, drain_timeout);
                tune(&mut proxy, fleet, tuning);
                for message in left_out {
                    warn!(ir_key = %key, "{message}");
                }
                proxies.push(proxy);
            }
            // A fleet whose IR is invalid, or that has no listener yet, is left as it is.
            _ => {
                unknown.insert(key.to_string());
            }
        }
    }
    DesiredFleets {
        proxies,
        unknown,
        complete: loaded.complete,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_api::any_object::AnyObject;
    use gateway_api::config::Config;
    use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::gateway_class::GatewayClass;
    use gateway_pipeline as pipeline;
    use serde_json::json;

    use super::*;

    #[test]
    fn no_envoy_is_stopped_while_the_parameters_of_its_class_are_missing() {
        let class = json!({"metadata": {"name": "eg"}, "spec": {
            "controllerName": CONTROLLER_NAME,
            "parametersRef": {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "p", "namespace": "n"},
        }});
        let gateway = json!({"metadata": {"name": "g", "namespace": "n"}, "spec": {
            "gatewayClassName": "eg", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}],
        }});
        let objects: [AnyObject; 2] = [
            serde_json::from_value::<GatewayClass>(class).unwrap().into(),
            serde_json::from_value::<Gateway>(gateway).unwrap().into(),
        ];
        let resources = objects.into_iter().collect();
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        let translated = PublishedTranslation {
            outcome: Arc::new(outcome),
            loaded: Arc::default(),
            at: std::time::Instant::now(),
            trace: Default::default(),
        };
        let DesiredFleets { proxies, unknown, .. } = desired(&translated, None, Duration::ZERO);
        assert!(proxies.is_empty());
        assert_eq!(unknown, ["eg".to_owned(), "n/g".to_owned()].into(), "merged or not");
    }
}
