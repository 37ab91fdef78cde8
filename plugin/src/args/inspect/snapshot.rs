//! `snapshot`: what may be asked of it.

use clap::Args;

use crate::args::output::Format;
use crate::args::selection::Scope;
use crate::args::source::{Agent, Files};

/// What `snapshot` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Which resources does the agent serve to the proxies of this Gateway, in which versions?
  {name} snapshot edge -n infra

  # The same of files: a version is a hash of the content, so it can be compared
  {name} snapshot -f manifests/

What the proxies have of it: `config`. The resources as they are on the wire: `translate -f manifests/ --to xds`.
")]
pub struct Snapshot {
    /// The Gateway [default: every one you may read]
    #[arg(value_name = "GATEWAY")]
    pub gateway: Option<String>,

    /// Among which.
    #[command(flatten)]
    pub scope: Scope,

    /// Manifests to ask.
    #[command(flatten)]
    pub files: Files,

    /// The agent to ask.
    #[command(flatten)]
    pub agent: Agent,

    /// How to print the answer
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    pub output: Format,
}
