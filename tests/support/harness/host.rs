//! The real agent as a process of its own that runs real Envoys on this host.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use gateway_api::names::HOST_API_SOCKET;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::agent::{configuration, explain, write};
use crate::wait::{self, WAIT_TIMEOUT};

/// Keeps Envoy's search for unknown and deprecated fields on.
const FIELD_SEARCH: &str = "runtimeFlags: {enabled: [UnknownFieldWarnings]}\n";

/// A standalone agent and its Envoys. Dropping it stops them, and waits for the agent to exit.
#[derive(Debug)]
pub struct StandaloneAgent {
    program: PathBuf,
    envoy: PathBuf,
    directory: TempDir,
    agent: Option<Child>,
}

impl StandaloneAgent {
    /// Starts the agent `program` with this Envoy on a file `objects.yaml` of these documents.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start(program: &str, envoy: &Path, documents: &[&str]) -> Self {
        Self::start_with_config(program, envoy, "", documents)
    }

    /// The same with `more` at the end of its configuration, which already has `runtimeFlags`.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start_with_config(program: &str, envoy: &Path, more: &str, documents: &[&str]) -> Self {
        Self::start_edited(program, envoy, documents, |base| base + FIELD_SEARCH + more)
    }

    /// The same without patch policies and runtime flags, as by default: Envoy doesn't search for unknown fields.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start_without_field_search(program: &str, envoy: &Path, more: &str, documents: &[&str]) -> Self {
        let without_patches = |base: String| base.replace(", enableEnvoyPatchPolicy: true", "") + more;
        Self::start_edited(program, envoy, documents, without_patches)
    }

    fn start_edited(program: &str, envoy: &Path, documents: &[&str], edit: impl FnOnce(String) -> String) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        std::fs::create_dir(directory.path().join("objects")).expect("a folder for the objects");
        let config = configuration(
            &directory.path().join("objects"),
            "infrastructure: {type: Host, host: {}}",
        );
        std::fs::write(directory.path().join("envoy-gateway.yaml"), edit(config))
            .expect("the configuration can be written");
        let mut host = Self {
            program: PathBuf::from(program),
            envoy: envoy.to_owned(),
            directory,
            agent: None,
        };
        host.write("objects.yaml", documents);
        host.start_agent();
        host
    }

    /// Puts a file into the folder of objects, in one step.
    pub fn write(&self, name: &str, documents: &[&str]) {
        write(&self.directory.path().join("objects"), name, documents);
    }

    /// Its folder of objects.
    pub fn objects(&self) -> PathBuf {
        self.directory.path().join("objects")
    }

    /// Its configuration file.
    pub fn configuration(&self) -> PathBuf {
        self.directory.path().join("envoy-gateway.yaml")
    }

    /// Starts the agent (again).
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start_agent(&mut self) {
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(self.directory.path().join("agent.log"))
            .expect("the log can be written");
        let agent = Command::new(&self.program)
            .arg("--config")
            .arg(self.directory.path().join("envoy-gateway.yaml"))
            .arg("--state-dir")
            .arg(self.state())
            .arg("--envoy-binary")
            .arg(&self.envoy)
            .args(["--admin-address", "127.0.0.1:0", "--metrics-address", "127.0.0.1:0"])
            .args(["--orphan-grace", "20", "--drain-timeout", "1"])
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("the log can be shared"))
            .stderr(log)
            .spawn()
            .expect("the agent can be started");
        self.agent = Some(agent);
    }

    /// Kills the agent with SIGKILL. Its Envoys keep running.
    ///
    /// # Panics
    /// When it doesn't run.
    pub fn kill_agent(&mut self) {
        let mut agent = self.agent.take().expect("the agent runs");
        agent.kill().expect("the agent can be killed");
        agent.wait().expect("the agent has ended");
    }

    /// The process ID of the agent, while it runs.
    pub fn agent_id(&self) -> Option<u32> {
        self.agent.as_ref().map(Child::id)
    }

    /// Where its API answers.
    pub fn api(&self) -> String {
        format!("unix:{}", self.state().join(HOST_API_SOCKET).display())
    }

    /// Its state directory.
    pub fn state(&self) -> PathBuf {
        self.directory.path().join("state")
    }

    /// The directories of the Envoy processes of the Gateway `infra/edge`. There are two while one replaces the other,
    /// and none if that Gateway has no Envoy.
    ///
    /// # Errors
    /// When the state directory can't be read.
    pub fn envoy_directories(&self) -> std::io::Result<Vec<PathBuf>> {
        let fleet = self.state().join("fleets/infra_edge");
        if !fleet.try_exists()? {
            return Ok(Vec::new());
        }
        std::fs::read_dir(fleet)?.map(|entry| Ok(entry?.path())).collect()
    }

    /// What its API explains about that object.
    ///
    /// # Errors
    /// When it gives no explanation: it may be starting.
    pub async fn explain(&self, kind: &str, namespace: &str, name: &str) -> anyhow::Result<Value> {
        explain(&self.api(), kind, namespace, name).await
    }

    /// What the agent has logged.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("agent.log")).unwrap_or_default()
    }
}

impl Drop for StandaloneAgent {
    fn drop(&mut self) {
        let Some(mut agent) = self.agent.take() else { return };
        // On SIGTERM, the agent stops its Envoys and exits.
        let _ = kill_process(Pid::from_child(&agent), Signal::TERM);
        let exit = wait::blocking(WAIT_TIMEOUT, "the agent's exit", || match agent.try_wait() {
            Ok(Some(status)) => Ok(status),
            other => Err(other),
        });
        if exit.is_err() {
            // Its guard processes stop the Envoys after their grace period.
            let _ = agent.kill();
            let _ = agent.wait();
        }
    }
}
