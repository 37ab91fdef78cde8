//! Gathers what the guard or the kubelet knows about the proxies' processes, and records their restarts in the history.

mod containers;
pub(crate) mod host;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use gateway_agent_history::journal::milliseconds;
use gateway_agent_infra::host::FleetStatus;
use gateway_agent_infra::host::proxy::node_id;
use gateway_envoy_process::exit::ProxyExit;
use gateway_evidence::live::{FleetEvidence, MaybeKnown};
use gateway_reports::facts::evidence_scope::{ClusterSelection, EvidenceScope};

use self::containers::FleetContainers;
use super::EvidenceSources;
use super::pods::ListedFleets;

impl EvidenceSources {
    /// Records the exits of the Envoys on this host in the history.
    pub fn record_host_restarts(&self) {
        let Some(host) = &self.host else { return };
        let host = host.borrow().clone();
        for (key, fleet) in &host.fleets {
            for exit in fleet.values().flat_map(|instance| &instance.state.exits) {
                self.record_restart(key, &node_id(key), exit);
            }
        }
    }

    fn record_restart(&self, ir_key: &str, proxy: &str, exit: &ProxyExit) {
        if let Some(log) = self.request_log() {
            let at = SystemTime::UNIX_EPOCH + Duration::from_millis(exit.at);
            log.record_proxy_restart(&Arc::from(ir_key), proxy, &exit.reason, at);
        }
    }

    /// The Envoy containers of those `fleets` whose proxies `concern` asks for.
    pub(super) fn containers(fleets: &ListedFleets, concern: &EvidenceScope) -> FleetContainers {
        let mut listed = FleetContainers::new();
        for (key, fleet) in fleets {
            if concern.get(key) != Some(&ClusterSelection::Unasked) {
                let pods = fleet.pods.as_deref().map_err(String::clone);
                listed.insert(Arc::clone(key), pods.map(containers::containers_of));
            }
        }
        listed
    }

    /// Records the last exit of each of the `listed` containers in the history.
    pub(super) fn record_last_exits(&self, listed: &FleetContainers) {
        for (key, containers) in listed {
            for container in containers.iter().flatten() {
                if let Some(exit) = &container.last_exit {
                    self.record_restart(key, &container.pod, exit);
                }
            }
        }
    }

    /// Adds the proxies that hang or keep restarting to the infrastructure of `fleets`.
    pub(super) async fn add_processes(&self, fleets: &mut BTreeMap<Arc<str>, FleetEvidence>, listed: &FleetContainers) {
        let host = self.host.as_ref().map(|host| host.borrow().clone());
        let now = milliseconds(SystemTime::now());

        let mut updates = Vec::new();
        for (key, fleet) in fleets {
            let instances = host.as_ref().and_then(|host| host.fleets.get(&**key));
            updates.push(add_to_fleet(key, fleet, instances, listed, now));
        }
        futures::future::join_all(updates).await;
    }
}

/// Adds the processes of the fleet `key`, which has `instances` on this host or is among the `listed`.
async fn add_to_fleet(
    key: &str,
    fleet: &mut FleetEvidence,
    instances: Option<&FleetStatus>,
    listed: &FleetContainers,
    now: u64,
) {
    let MaybeKnown::Is(infra) = &mut fleet.infra else {
        return;
    };
    let mut silent = Vec::new();
    if let MaybeKnown::Is(proxies) = &fleet.proxies {
        for proxy in proxies {
            if matches!(proxy.admin, Some(MaybeKnown::Unknown(_))) {
                silent.push(proxy.node.as_str());
            }
        }
    }

    if let Some(instances) = instances {
        infra.processes = host::processes(key, instances, !silent.is_empty(), now).await;
    }
    match listed.get(key) {
        Some(Ok(containers)) => {
            let is_rollout_stuck = infra.rollout.as_ref().is_some_and(|failure| failure.stuck.is_some());
            for container in containers {
                // New pods that crash get no traffic, and are reported as the stuck rollout.
                if is_rollout_stuck && !container.is_ready {
                    continue;
                }
                let is_silent = silent.contains(&container.pod.as_str());
                infra.processes.extend(container.process(is_silent, now));
            }
        }
        Some(Err(why)) => infra.unread_processes = Some(why.clone()),
        None => {}
    }
}
