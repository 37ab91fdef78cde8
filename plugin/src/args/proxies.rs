//! `proxies`: what may be asked of it.

use clap::Args;

use super::output::Format;
use super::selection::Scope;
use super::source::Agent;

/// What `proxies` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Which proxies are there, and do they have what they should have?
  {name} proxies

  # Those of one Gateway, with a line for each type of resource:
  {name} proxies edge -n infra -o wide
")]
pub struct Proxies {
    /// The Gateway they are of [default: every one you may read]
    #[arg(value_name = "GATEWAY")]
    pub gateway: Option<String>,

    /// Among which.
    #[command(flatten)]
    pub scope: Scope,

    /// Go on until it is interrupted, and show what changes
    #[arg(short, long, conflicts_with = "from")]
    pub watch: bool,

    /// The agent to ask.
    #[command(flatten)]
    pub agent: Agent,

    /// How to print the answer
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    pub output: Format,
}
