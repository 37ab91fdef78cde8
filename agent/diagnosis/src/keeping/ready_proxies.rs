//! Notes in the history which proxies are ready.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::{Duration, Instant, SystemTime};

use futures::{Stream, StreamExt as _};
use gateway_agent_controller::translation::LatestTranslation;
use gateway_agent_history::keeper::HistoryKeeper;
use gateway_agent_infra::host::HostStatus;
use gateway_agent_infra::host::guard_protocol::Phase;
use gateway_agent_infra::kube::ReadyPods;
use gateway_agent_support::program::waiting::{changed, sleep_until};
use tokio::sync::watch;

use crate::evidence::processes::host::hang;

/// How often an Envoy is checked whose admin interface doesn't report it as ready.
const RECHECK: Duration = Duration::from_secs(1);

/// Follows the ready `pods` of a cluster for ever.
pub async fn follow_pods(keeper: HistoryKeeper, mut latest: LatestTranslation, pods: impl Stream<Item = ReadyPods>) {
    let mut updates = pin!(pods.fuse());
    let mut known = None;
    loop {
        tokio::select! {
            Some(ready) = updates.next() => known = Some(ready),
            () = changed(&mut latest) => {}
        }
        if let Some(ready) = &known {
            keeper.note_ready_proxies(|ir_key| Some(ready.of_fleet(ir_key)), SystemTime::now());
        }
    }
}

/// Follows the Envoys of this host until the agent stops them or leaves them to their guards.
pub async fn follow_host(keeper: HistoryKeeper, mut status: watch::Receiver<HostStatus>) {
    // The processes of each fleet that have been ready. A fleet is unknown until its Envoy is ready or has failed, since
    // an adopted Envoy serves before the agent has checked it.
    let mut once_ready: BTreeMap<String, BTreeSet<u32>> = BTreeMap::new();
    loop {
        let host = status.borrow_and_update().clone();
        let mut serving: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        let mut recheck_at = None;
        once_ready.retain(|ir_key, _| host.fleets.contains_key(ir_key));
        for (ir_key, fleet) in &host.fleets {
            let is_settled = fleet.values().any(|instance| {
                instance.ready || instance.problem.is_some() || instance.state.phase == Phase::BackingOff
            });
            if !is_settled && !once_ready.contains_key(ir_key) {
                continue;
            }
            let pids = once_ready.entry(ir_key.clone()).or_default();
            let earlier = std::mem::take(pids);
            let names = serving.entry(ir_key).or_default();
            for instance in fleet.values().filter(|instance| instance.state.phase == Phase::Running) {
                let Some(pid) = instance.state.pid.filter(|pid| instance.ready || earlier.contains(pid)) else {
                    continue;
                };
                pids.insert(pid);
                // A busy main thread fails the readiness check while the workers serve.
                if instance.ready || hang(instance).await.is_none() {
                    names.insert(pid.to_string());
                }
                if !instance.ready {
                    recheck_at = Some(Instant::now() + RECHECK);
                }
            }
        }
        if status.has_changed().is_err() {
            return;
        }
        keeper.note_ready_proxies(|ir_key| serving.get(ir_key).cloned(), SystemTime::now());

        tokio::select! {
            result = status.changed() => if result.is_err() { return },
            () = sleep_until(recheck_at) => {}
        }
    }
}
