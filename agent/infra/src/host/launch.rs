//! A guard's parameters for running one Envoy, and the paths of their files.

use std::fs::DirEntry;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tracing::warn;

/// How to run one Envoy. The agent writes it once into the instance's directory; the guard reads it at its start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Launch {
    /// The fleet's IR key, for the log.
    pub ir_key: String,
    /// The Envoy program.
    pub envoy: PathBuf,
    /// Its arguments, except those that name files of this instance.
    pub arguments: Vec<String>,
    /// The bootstrap document (YAML).
    pub bootstrap: String,
    /// How long open connections may last once Envoy is to stop, in milliseconds.
    pub drain_timeout_ms: u64,
    /// How long Envoy keeps running without an agent, in milliseconds.
    pub grace_ms: u64,
}

impl Launch {
    /// The instance's identity: equal launches are one instance, so that a restarted agent finds the Envoy it left.
    pub fn digest(&self) -> String {
        let Self {
            ir_key,
            envoy,
            arguments,
            bootstrap,
            drain_timeout_ms,
            grace_ms,
        } = self;
        let text = format!(
            "{ir_key}\0{}\0{}\0{bootstrap}\0{drain_timeout_ms}\0{grace_ms}",
            envoy.display(),
            arguments.join("\0")
        );
        format!("{:08x}", xxhash_rust::xxh3::xxh3_64(text.as_bytes()) >> 32)
    }
}

/// The directory of one Envoy instance: `STATE/fleets/KEY/DIGEST`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct InstanceDir(PathBuf);

impl InstanceDir {
    /// The directory of the instance `digest` of the fleet `ir_key`.
    pub fn new(state: &Path, ir_key: &str, digest: &str) -> Self {
        let is_unsafe = |c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '.';
        let fleet = ir_key.replace(is_unsafe, "_");
        Self(state.join("fleets").join(fleet).join(digest))
    }

    /// An existing instance directory.
    pub const fn at(path: PathBuf) -> Self {
        Self(path)
    }

    /// Every instance directory under `state` that has a launch file.
    pub fn list(state: &Path) -> Vec<Self> {
        let mut found = Vec::new();
        for fleet in subdirectories(&state.join("fleets")) {
            for instance in subdirectories(&fleet) {
                let dir = Self(instance);
                if dir.launch().exists() {
                    found.push(dir);
                }
            }
        }
        found.sort();
        found
    }

    /// The directory itself.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The launch file, written by the agent.
    pub fn launch(&self) -> PathBuf {
        self.0.join("launch.json")
    }

    /// The content of the launch file.
    pub(super) fn read_launch(&self) -> anyhow::Result<Launch> {
        let content = std::fs::read(self.launch())?;
        Ok(serde_json::from_slice(&content)?)
    }

    /// The bootstrap file, written by the guard.
    pub fn bootstrap(&self) -> PathBuf {
        self.0.join("bootstrap.yaml")
    }

    /// Where Envoy writes the address of its admin interface.
    pub fn admin_address(&self) -> PathBuf {
        self.0.join("admin-address")
    }

    /// Exists once Envoy has handed its ports over. It can't open them again, which a later agent has to know.
    pub(super) fn replaced(&self) -> PathBuf {
        self.0.join("replaced")
    }

    /// Locked by the guard as long as it lives; holds its process id.
    pub fn lock(&self) -> PathBuf {
        self.0.join("guard.lock")
    }

    /// The socket the guard listens on.
    pub fn socket(&self) -> PathBuf {
        self.0.join("guard.sock")
    }

    /// The guard's own log file.
    pub fn guard_log(&self) -> PathBuf {
        self.0.join("guard.log")
    }

    /// Envoy's log file.
    pub fn envoy_log(&self) -> PathBuf {
        self.0.join("envoy.log")
    }
}

/// The directories in `parent`; none if it can't be listed, which is logged.
fn subdirectories(parent: &Path) -> Vec<PathBuf> {
    let entries: std::io::Result<Vec<DirEntry>> = std::fs::read_dir(parent).and_then(Iterator::collect);
    match entries {
        Ok(entries) => entries
            .iter()
            .map(DirEntry::path)
            .filter(|path| path.is_dir())
            .collect(),
        Err(error) => {
            warn!(dir = %parent.display(), %error, "can't list the Envoy processes of a previous agent");
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn launch_digest_depends_on_argument_boundaries() {
        let launch = Launch {
            ir_key: "default/eg".to_owned(),
            envoy: PathBuf::from("/usr/bin/envoy"),
            arguments: vec!["--log-level".to_owned(), "warn".to_owned()],
            bootstrap: "admin: {}".to_owned(),
            drain_timeout_ms: 1,
            grace_ms: 2,
        };
        let other = Launch {
            arguments: vec!["--log-level warn".to_owned()],
            ..launch.clone()
        };
        assert_ne!(launch.digest(), other.digest());
    }
}
