//! Envoy processes in standalone mode: start, adoption, restart and cleanup. Most tests use a fake Envoy.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use gateway_agent_infra::host::envoy_binary::EnvoyBinary;
use gateway_agent_infra::host::guard_protocol::Phase;
use gateway_agent_infra::host::{DesiredFleets, Host, HostConfig, HostProxy, HostStatus};
use gateway_infra::bootstrap::BootstrapOptions;
use gateway_tests::wait;

const KEY: &str = "default/eg";

/// A grace period that a test waits for. An agent must reach the guard within it, also on a busy machine.
const SHORT_GRACE: Duration = Duration::from_secs(5);

/// A program that takes Envoy's place and does `script`.
fn fake_envoy(directory: &Path, script: &str) -> PathBuf {
    let path = directory.join("stand-in");
    std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

fn config(directory: &Path, envoy: PathBuf, grace: Duration) -> HostConfig {
    HostConfig {
        state_dir: directory.join("state"),
        envoy: EnvoyBinary {
            path: envoy,
            version: "1.39.0".to_owned(),
        },
        guard_program: PathBuf::from(env!("CARGO_BIN_EXE_agent_under_test")),
        grace,
    }
}

fn proxy(log_level: &str) -> HostProxy {
    HostProxy {
        ir_key: KEY.to_owned(),
        bootstrap: BootstrapOptions::standalone("127.0.0.1", 1),
        bootstrap_override: None,
        dual_stack: false,
        log_level: log_level.to_owned(),
        component_log_level: None,
        concurrency: Some(1),
        extra_arguments: Vec::new(),
        drain_timeout: Duration::from_secs(2),
    }
}

fn desired(proxies: Vec<HostProxy>) -> DesiredFleets {
    DesiredFleets {
        proxies,
        unknown: BTreeSet::new(),
        complete: true,
    }
}

/// The processes of the only fleet, once the status is as `wanted`.
async fn wait_for_pids(host: &Host, wanted: impl Fn(&HostStatus) -> bool) -> Vec<u32> {
    let status = wait::until("the status", async || {
        let status = host.status().borrow().clone();
        if wanted(&status) { Ok(status) } else { Err(status) }
    })
    .await;
    status
        .fleets
        .values()
        .flat_map(|fleet| fleet.values())
        .filter_map(|instance| instance.state.pid)
        .collect()
}

fn has_running_envoy(status: &HostStatus) -> bool {
    status
        .fleets
        .get(KEY)
        .is_some_and(|fleet| fleet.values().any(|instance| instance.state.pid.is_some()))
}

fn is_alive(pid: u32) -> bool {
    // A process that has ended and is not yet waited for counts as ended.
    std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

async fn wait_for_exit(pid: u32) {
    wait::until(
        "Envoy's exit",
        async || if is_alive(pid) { Err("it runs") } else { Ok(()) },
    )
    .await;
}

/// Drops the runtime without a shutdown. To the guard processes, this looks like a killed agent.
fn kill_agent(runtime: tokio::runtime::Runtime) {
    runtime.shutdown_timeout(Duration::from_secs(1));
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap()
}

#[test]
fn an_envoy_outlives_a_killed_agent_and_the_next_one_takes_it_over() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(
        directory.path(),
        fake_envoy(directory.path(), "exec sleep 600"),
        Duration::from_secs(30),
    );

    let first = runtime();
    let before = first.block_on(async {
        let host = Host::start(config.clone()).unwrap();
        host.apply(desired(vec![proxy("warn")]));
        wait_for_pids(&host, has_running_envoy).await
    });
    kill_agent(first);
    assert!(is_alive(before[0]));

    runtime().block_on(async {
        let host = Host::start(config).unwrap();
        host.apply(desired(vec![proxy("warn")]));
        let after = wait_for_pids(&host, has_running_envoy).await;
        assert_eq!(before, after, "the same process goes on");
        host.shut_down().await;
        assert!(!is_alive(before[0]), "and is gone when the agent ends in good order");
    });
}

#[test]
fn without_an_agent_an_envoy_ends_after_its_grace_period() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(
        directory.path(),
        fake_envoy(directory.path(), "exec sleep 600"),
        SHORT_GRACE,
    );
    let agent = runtime();
    let pid = agent.block_on(async {
        let host = Host::start(config).unwrap();
        host.apply(desired(vec![proxy("warn")]));
        wait_for_pids(&host, has_running_envoy).await
    })[0];
    let killed = Instant::now();
    kill_agent(agent);
    runtime().block_on(wait_for_exit(pid));
    assert!(killed.elapsed() >= SHORT_GRACE, "it ended after {:?}", killed.elapsed());
}

#[test]
fn envoys_keep_running_until_the_desired_state_is_complete() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(
        directory.path(),
        fake_envoy(directory.path(), "exec sleep 600"),
        SHORT_GRACE,
    );
    let first = runtime();
    let pid = first.block_on(async {
        let host = Host::start(config.clone()).unwrap();
        host.apply(desired(vec![proxy("warn")]));
        wait_for_pids(&host, has_running_envoy).await
    })[0];
    kill_agent(first);
    runtime().block_on(async {
        let host = Host::start(config).unwrap();
        host.apply(DesiredFleets {
            complete: false,
            ..desired(Vec::new())
        });
        // Only time shows that the guard, a real process, doesn't count its grace period.
        tokio::time::sleep(SHORT_GRACE + Duration::from_secs(2)).await;
        assert!(is_alive(pid), "a file was broken when the agent started");
        host.apply(desired(Vec::new()));
        wait_for_exit(pid).await;
    });
}

#[test]
fn envoy_exits_with_its_guard_process_and_is_restarted() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(
        directory.path(),
        fake_envoy(directory.path(), "exec sleep 600"),
        Duration::from_secs(30),
    );
    runtime().block_on(async {
        let host = Host::start(config.clone()).unwrap();
        host.apply(desired(vec![proxy("warn")]));
        let pid = wait_for_pids(&host, has_running_envoy).await[0];
        let lock = find(&config.state_dir, "guard.lock").unwrap();
        let guard = std::fs::read_to_string(lock).unwrap();
        assert!(
            std::process::Command::new("kill")
                .args(["-9", guard.trim()])
                .status()
                .unwrap()
                .success()
        );
        wait_for_exit(pid).await;
        let again = wait_for_pids(&host, |status| {
            status
                .fleets
                .values()
                .flat_map(|fleet| fleet.values())
                .any(|instance| instance.state.pid.is_some_and(|other| other != pid))
        })
        .await;
        assert_ne!(again, [pid]);
        host.shut_down().await;
    });
}

fn find(under: &Path, name: &str) -> Option<PathBuf> {
    std::fs::read_dir(under)
        .ok()?
        .flatten()
        .map(|entry| entry.path())
        .find_map(|path| {
            if path.is_dir() {
                find(&path, name)
            } else {
                (path.file_name()? == name).then_some(path)
            }
        })
}

#[test]
fn crashing_envoy_is_restarted_with_backoff_and_its_exit_code_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(
        directory.path(),
        fake_envoy(directory.path(), "exit 3"),
        Duration::from_secs(30),
    );
    runtime().block_on(async {
        let host = Host::start(config).unwrap();
        host.apply(desired(vec![proxy("warn")]));
        wait_for_pids(&host, |status| {
            status.fleets.values().flat_map(|fleet| fleet.values()).any(|instance| {
                instance.state.restarts >= 2
                    && instance.state.phase == Phase::BackingOff
                    && instance
                        .state
                        .last_exit
                        .as_ref()
                        .is_some_and(|why| why.contains("exit code 3"))
            })
        })
        .await;
        host.shut_down().await;
    });
}

#[test]
fn second_agent_on_the_same_state_directory_fails_to_start() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(
        directory.path(),
        fake_envoy(directory.path(), "exec sleep 600"),
        Duration::from_secs(30),
    );
    runtime().block_on(async {
        let host = Host::start(config.clone()).unwrap();
        let error = Host::start(config)
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default();
        assert!(error.contains("--state-dir"), "{error}");
        host.shut_down().await;
    });
}

#[test]
fn a_real_envoy_becomes_ready_is_replaced_and_stops() {
    let envoy = gateway_tests::envoy::binary();
    let directory = tempfile::tempdir().unwrap();
    let config = config(directory.path(), envoy, Duration::from_secs(30));
    // Without a single dynamic resource Envoy is ready at once.
    let of = |level: &str| HostProxy {
        bootstrap_override: Some("admin: {address: {socket_address: {address: 127.0.0.1, port_value: 0}}}".to_owned()),
        ..proxy(level)
    };
    let ready = |status: &HostStatus| {
        status
            .fleets
            .get(KEY)
            .is_some_and(|fleet| fleet.len() == 1 && fleet.values().all(|instance| instance.ready))
    };
    runtime().block_on(async {
        let host = Host::start(config).unwrap();
        host.apply(desired(vec![of("warn")]));
        let first = wait_for_pids(&host, ready).await;
        host.apply(desired(vec![of("info")]));
        let second = wait_for_pids(&host, |status| {
            ready(status)
                && status
                    .fleets
                    .values()
                    .flat_map(|fleet| fleet.values())
                    .all(|instance| instance.state.pid != Some(first[0]))
        })
        .await;
        assert!(!is_alive(first[0]) && is_alive(second[0]));
        host.shut_down().await;
        assert!(!is_alive(second[0]));
    });
}
