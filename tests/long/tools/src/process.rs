//! The processes that are measured: their binaries, CPU time and memory.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// A process, by its folder in `/proc`.
pub(crate) struct Process(String);

impl Process {
    pub(crate) fn from_id(id: u32) -> Self {
        Self(format!("/proc/{id}"))
    }

    /// The process called `name` that was given the state directory, or runs inside it.
    pub(crate) fn find(state: &Path, name: &str) -> anyhow::Result<Self> {
        let read = |folder: &str, file: &str| std::fs::read_to_string(format!("{folder}/{file}")).unwrap_or_default();
        let mut folders =
            std::fs::read_dir("/proc")?.filter_map(|entry| Some(entry.ok()?.path().display().to_string()));
        let flag = format!("--state-dir\0{}", state.display());
        let is_inside =
            |folder: &str| std::fs::read_link(format!("{folder}/cwd")).is_ok_and(|cwd| cwd.starts_with(state));
        let is_ours = |folder: &str| {
            if name == "envoy" {
                is_inside(folder)
            } else {
                read(folder, "cmdline").contains(&flag)
            }
        };
        let found = folders.find(|folder| read(folder, "comm").starts_with(name) && is_ours(folder));
        found.map(Self).with_context(|| format!("no process {name}"))
    }

    /// Whether both are the same process.
    pub(crate) fn is(&self, other: &Self) -> bool {
        self.0 == other.0
    }

    /// Its CPU time in milliseconds, in steps of 10.
    pub(crate) fn cpu(&self) -> anyhow::Result<f64> {
        self.times(13)
    }

    /// The CPU time of its running threads in seconds, as the scheduler counts it in nanoseconds.
    pub(crate) fn exact_cpu(&self) -> anyhow::Result<f64> {
        let threads = std::fs::read_dir(format!("{}/task", self.0))?.flatten();
        let stats = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("schedstat")).ok());
        let nanoseconds: f64 = stats
            .filter_map(|stat| stat.split(' ').next()?.parse::<f64>().ok())
            .sum();
        ensure!(nanoseconds > 0.0, "the kernel has no scheduler statistics");
        Ok(nanoseconds / 1e9)
    }

    /// The CPU time of the child processes that it has waited for, like [`Self::cpu`].
    pub(crate) fn cpu_of_children(&self) -> anyhow::Result<f64> {
        self.times(15)
    }

    /// Its resident memory in MiB.
    pub(crate) fn resident(&self) -> anyhow::Result<f64> {
        self.memory("VmRSS:")
    }

    /// The same after the allocator has had time to return unused memory.
    pub(crate) async fn settled(&self) -> anyhow::Result<f64> {
        tokio::time::sleep(Duration::from_secs(3)).await;
        self.resident()
    }

    /// Its highest resident memory in MiB, since it started or since [`Self::reset_peak`].
    pub(crate) fn peak(&self) -> anyhow::Result<f64> {
        self.memory("VmHWM:")
    }

    pub(crate) fn reset_peak(&self) -> anyhow::Result<()> {
        std::fs::write(format!("{}/clear_refs", self.0), "5").context("reset the peak memory")
    }

    /// The sum of the user time in field `first` of `stat` and the system time after it.
    fn times(&self, first: usize) -> anyhow::Result<f64> {
        let stat = std::fs::read_to_string(format!("{}/stat", self.0))?;
        Ok(stat
            .split(' ')
            .skip(first)
            .take(2)
            .map(str::parse::<f64>)
            .sum::<Result<f64, _>>()?
            * 10.0)
    }

    fn memory(&self, field: &str) -> anyhow::Result<f64> {
        let status = std::fs::read_to_string(format!("{}/status", self.0))?;
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix(field))
            .context("the process has exited")?;
        Ok(line.trim().trim_end_matches(" kB").parse::<f64>()? / 1024.0)
    }
}

/// The binary `name` in the folder of this one.
pub(crate) fn binary(name: &str) -> anyhow::Result<PathBuf> {
    let path = std::env::current_exe()?.with_file_name(name);
    ensure!(
        path.is_file(),
        "{} is missing: run `cargo build --release --bin {name}`",
        path.display()
    );
    Ok(path)
}

/// Raises the limit on open files to its maximum, for this process and those that it starts.
pub(crate) fn raise_file_limit() -> anyhow::Result<()> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: maximum,
            maximum,
        },
    )
    .context("raise the limit on open files")
}

/// The end of the agent's log, for an error message.
pub(crate) fn last_lines(log: &str) -> String {
    let lines: Vec<&str> = log.lines().skip(log.lines().count().saturating_sub(20)).collect();
    format!("the agent's log ends with:\n{}", lines.join("\n"))
}
