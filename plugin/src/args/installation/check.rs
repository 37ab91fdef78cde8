//! `check`: what may be asked of it.

use clap::Args;

use crate::args::output::Format;
use crate::args::source::Agent;

/// What `check` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Is everything as it should be? The first ✗ is where to begin:
  {name} check

  # Can it be installed here? The same checks as `install` makes:
  {name} check --pre

  # Can it be upgraded to the version of this program, and what would not be served as it is now?
  {name} check --upgrade-to v0.1.0 -o json

Ends with 1 when something is bad, and with 3 when nobody can tell.
")]
pub struct Check {
    /// Check a cluster before an installation
    #[arg(long, conflicts_with = "upgrade_to")]
    pub pre: bool,

    /// Check an installation before it is upgraded to this version, which has to be the program's own
    #[arg(long, value_name = "VERSION")]
    pub upgrade_to: Option<String>,

    /// The agent, and its cluster.
    #[command(flatten)]
    pub agent: Agent,

    /// How to print the answer
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    pub output: Format,
}
