//! The arguments of `snapshot`.

use clap::Args;
use gateway_plugin_input::flags::{FileFlags, KustomizeFlags};

use crate::args::output::{Format, formats};
use crate::args::selection::ScopeFlags;
use crate::args::source::AgentFlags;

/// The arguments of `snapshot`.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # List the xDS resources that the agent serves for a Gateway, with their versions:
  {name} snapshot edge -n infra

  # List them for manifests. Versions are content hashes, so you can compare the two lists:
  {name} snapshot -f manifests/

Use `config` to see what the proxies have loaded. Use `translate -f manifests/ --to xds` to print the full resources.
")]
pub struct SnapshotArgs {
    /// Gateway whose snapshot to list [default: all Gateways you can read]
    #[arg(value_name = "GATEWAY")]
    pub gateway: Vec<String>,

    /// The namespace and label selector.
    #[command(flatten)]
    pub scope: ScopeFlags,

    /// Manifests to read instead of querying an agent.
    #[command(flatten)]
    pub files: FileFlags,

    /// The agent to query.
    #[command(flatten)]
    pub agent: AgentFlags,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    #[arg(value_parser = formats::<Format>(), help_heading = None)]
    pub output: Format,

    /// How `-k` is built.
    #[command(flatten)]
    pub build: KustomizeFlags,
}
