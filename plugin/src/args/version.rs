//! `version`: what may be asked of it.

use clap::Args;

use super::output::Format;
use super::source::Agent;

/// What `version` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # This program, the agent, its Envoys and the cluster, and whether they go together:
  {name} version

  # This program alone, without asking anybody:
  {name} version --client

  {name} version -o json
")]
pub struct Version {
    /// Ask neither agent nor cluster
    #[arg(long)]
    pub client: bool,

    /// The agent to ask.
    #[command(flatten)]
    pub agent: Agent,

    /// How to print the answer
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    pub output: Format,
}
