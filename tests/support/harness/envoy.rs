//! The real Envoy as a process of the test.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use gateway_api::config::Config;
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_infra::bootstrap::tuning::ProxyTuning;
use gateway_infra::bootstrap::{BootstrapOptions, XdsTransport, bootstrap, to_yaml};
use tempfile::TempDir;

/// The Envoy program: `ENVOY_BINARY`, or the one that `hack/tools.py` installs.
///
/// # Errors
/// When there is none, with the command that installs it.
pub fn find() -> anyhow::Result<PathBuf> {
    installed("ENVOY_BINARY", "envoy")
}

/// The oldest supported Envoy: `OLDEST_ENVOY_BINARY`, or the one that `hack/tools.py` installs.
///
/// # Panics
/// When there is none.
pub fn oldest() -> PathBuf {
    installed("OLDEST_ENVOY_BINARY", "envoy-oldest").unwrap_or_else(|error| panic!("{error}"))
}

fn installed(variable: &str, name: &str) -> anyhow::Result<PathBuf> {
    let path = std::path::absolute(crate::tools::find(name, variable)?)?;
    anyhow::ensure!(
        path.is_file(),
        "there is no Envoy at {}; check {variable}",
        path.display()
    );
    Ok(path)
}

/// [`find`], for a test.
///
/// # Panics
/// When there is no Envoy.
pub fn binary() -> PathBuf {
    find().unwrap_or_else(|error| panic!("{error}"))
}

/// The bootstrap for these options, with the settings that the agent adds for a supported Envoy.
///
/// # Panics
/// When they can't be added.
pub fn tuned_bootstrap(options: &BootstrapOptions) -> String {
    let tuning = ProxyTuning::new(&Config::default(), Some(EnvoyVersion::OLDEST));
    let tuned = tuning.bootstrap(&to_yaml(&bootstrap(options)), &EnvoyProxySpec::default());
    tuned.expect("the default bootstrap can be tuned")
}

/// A running Envoy, which searches its configuration for unknown fields. Dropping it kills it, and waits until its ports are free.
#[derive(Debug)]
pub struct Envoy {
    directory: TempDir,
    process: Child,
}

impl Envoy {
    /// Starts an Envoy of the fleet `ir_key` that connects to the xDS server at `xds`.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start(program: &Path, ir_key: &str, xds: SocketAddr) -> Self {
        Self::spawn(
            Command::new(program),
            ir_key,
            &BootstrapOptions::standalone(xds.ip().to_string(), xds.port()),
        )
    }

    /// Starts one with these bootstrap options.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start_with(program: &Path, ir_key: &str, options: &BootstrapOptions) -> Self {
        Self::spawn(Command::new(program), ir_key, options)
    }

    /// Starts one that knows the zone it is in and the cluster of its own fleet, as those in a cluster do.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start_in_zone(program: &Path, ir_key: &str, xds: SocketAddr, zone: &str) -> Self {
        let options = BootstrapOptions {
            local_cluster: Some(ir_key.to_owned()),
            zone: Some(zone.to_owned()),
            ..BootstrapOptions::standalone(xds.ip().to_string(), xds.port())
        };
        Self::spawn(Command::new(program), ir_key, &options)
    }

    /// Starts an Envoy of the fleet `ir_key` in its own network namespace, where every port is free and no backend is
    /// reachable. It connects to the xDS server on the Unix socket `xds`.
    ///
    /// # Panics
    /// When it can't be started, or network namespaces aren't permitted.
    pub fn start_in_network_namespace(program: &Path, ir_key: &str, xds: &Path) -> Self {
        let mut alone = Command::new("unshare");
        if !rustix::process::geteuid().is_root() {
            alone.arg("--map-root-user");
        }
        // A new network namespace has no address to listen on until its loopback interface is up.
        alone
            .args(["--net", "--", "sh", "-c", r#"ip link set lo up && exec "$0" "$@""#])
            .arg(program);
        let transport = XdsTransport::Socket {
            path: xds.display().to_string(),
        };
        let options = BootstrapOptions {
            transport,
            ..BootstrapOptions::standalone("", 0)
        };
        // Removed listeners release their ports quickly.
        alone.args(["--drain-time-s", "1", "--parent-shutdown-time-s", "2"]);
        Self::spawn(alone, ir_key, &options)
    }

    /// Starts one with exactly this bootstrap.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start_with_bootstrap(program: &Path, ir_key: &str, text: &str) -> Self {
        Self::spawn_with_bootstrap(Command::new(program), ir_key, text)
    }

    fn spawn(program: Command, ir_key: &str, options: &BootstrapOptions) -> Self {
        Self::spawn_with_bootstrap(program, ir_key, &tuned_bootstrap(options))
    }

    fn spawn_with_bootstrap(mut program: Command, ir_key: &str, text: &str) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let file = directory.path().join("bootstrap.yaml");
        std::fs::write(&file, text).expect("the bootstrap can be written");
        let log = std::fs::File::create(directory.path().join("envoy.log")).expect("the log can be written");
        let process = program
            .current_dir(directory.path())
            .arg("--config-path")
            .arg(&file)
            .args(["--service-cluster", ir_key, "--service-node", "envoy-under-test"])
            .args(["--concurrency", "1", "--log-level", "warning"])
            // Hot restart keeps a file in /dev/shm, which all network namespaces share.
            .arg("--disable-hot-restart")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("Envoy can be started");
        Self { directory, process }
    }

    /// Whether it still runs.
    ///
    /// # Panics
    /// When the system doesn't say.
    pub fn is_running(&mut self) -> bool {
        self.process
            .try_wait()
            .expect("the system knows its processes")
            .is_none()
    }

    /// Kills it, and waits for its exit. Its log stays readable.
    pub fn stop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }

    /// What it has logged.
    pub fn log(&self) -> String {
        // After a crash, the log may contain bytes that aren't UTF-8.
        let log = std::fs::read(self.directory.path().join("envoy.log")).unwrap_or_default();
        String::from_utf8_lossy(&log).into_owned()
    }
}

impl Drop for Envoy {
    fn drop(&mut self) {
        self.stop();
    }
}
