//! Finds the Envoys on this host that hang or keep restarting.

use std::time::Duration;

use gateway_agent_infra::admin_client::{AdminAddress, AdminClient, AdminError};
use gateway_agent_infra::host::guard_protocol::Phase;
use gateway_agent_infra::host::proxy::node_id;
use gateway_agent_infra::host::{FleetStatus, InstanceStatus};
use gateway_evidence::processes::{HangEvidence, ProcessLocation, ProxyProcess, RestartSeries};

/// How long the worker threads have to respond, after the admin interface has not.
const WORKER_TIMEOUT: Duration = Duration::from_secs(2);

/// The `instances` of the fleet `key` that have a problem. `is_silent` means that the admin query failed.
pub(super) async fn processes(key: &str, instances: &FleetStatus, is_silent: bool, now: u64) -> Vec<ProxyProcess> {
    let mut processes = Vec::new();
    for instance in instances.values() {
        let restarts = RestartSeries::of_exits(&instance.state.exits, now);
        let hang = if is_silent { hang(instance).await } else { None };
        if restarts.is_some() || hang.is_some() {
            processes.push(ProxyProcess {
                name: node_id(key),
                location: ProcessLocation::Host {
                    pid: instance.state.pid,
                    log: instance.log.display().to_string(),
                },
                restarts,
                hang,
            });
        }
    }
    processes
}

/// What shows that clients get no response. A main thread that is only busy leaves the workers running.
pub(crate) async fn hang(instance: &InstanceStatus) -> Option<HangEvidence> {
    if instance.state.phase != Phase::Running {
        return None;
    }
    // Without `/proc`, the readiness listener decides.
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", instance.state.pid?)).unwrap_or_default();
    if is_stopped(&stat) {
        return Some(HangEvidence::Stopped);
    }
    let workers = AdminClient::new(AdminAddress::Port(instance.readiness_address?), WORKER_TIMEOUT);
    let is_silent = matches!(workers.ready().await, Err(AdminError::TimedOut { .. }));
    is_silent.then_some(HangEvidence::SilentWorkers)
}

/// Whether the content of `/proc/PID/stat` is that of a process that a signal or a debugger has stopped.
fn is_stopped(stat: &str) -> bool {
    // The state follows the program's name, which is in parentheses and may contain some.
    stat.rsplit_once(") ")
        .is_some_and(|(_, fields)| fields.starts_with(['T', 't']))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn process_is_stopped_only_in_the_state_t() {
        assert!(is_stopped("17 (envoy) T 1 17"));
        assert!(!is_stopped("17 (a) T b) S 1 17"));
    }

    #[tokio::test]
    async fn running_envoy_hangs_only_if_its_readiness_listener_is_silent_too() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut instance = InstanceStatus::default();
        instance.state.phase = Phase::Running;
        instance.state.pid = Some(std::process::id());
        instance.readiness_address = Some(listener.local_addr().unwrap());

        let respond = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            let response = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
            stream.write_all(response).await.unwrap();
        };
        let (with_response, ()) = tokio::join!(hang(&instance), respond);
        assert_eq!(with_response, None);
        assert_eq!(hang(&instance).await, Some(HangEvidence::SilentWorkers));
    }
}
