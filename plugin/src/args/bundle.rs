//! The arguments of `bundle`.

use std::path::PathBuf;

use clap::Args;
use gateway_plugin_input::flags::{FileFlags, KustomizeFlags};

use super::source::AgentFlags;

/// The arguments of `bundle`.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Write a redacted support bundle:
  {name} bundle

  # Query the bundle offline:
  {name} status -A --from gateway-bundle.tar.gz

  # Write a bundle for a standalone agent, including its manifests:
  {name} bundle -f manifests/ --agent local -o problem.tar.gz

A bundle contains the objects that the agent reads, its configuration, reports and log, and any collection errors.
Only allow-listed fields are left unredacted, such as names, labels, hostnames, paths and addresses.
Review the bundle before you share it.
")]
pub struct Bundle {
    /// Output file [default: gateway-bundle-TIME.tar.gz]
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,

    /// Include proxy logs and bootstrap configurations. Logs contain client addresses and paths, but no query strings
    #[arg(long)]
    pub with_proxies: bool,

    /// Manifests in the place of the cluster's objects.
    #[command(flatten)]
    pub files: FileFlags,

    /// The agent to query.
    #[command(flatten)]
    pub agent: AgentFlags,

    /// How `-k` is built.
    #[command(flatten)]
    pub build: KustomizeFlags,
}
