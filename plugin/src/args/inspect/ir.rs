//! `ir`: what may be asked of it.

use clap::Args;

use crate::args::output::Format;
use crate::args::selection::Scope;
use crate::args::source::{Agent, Files};

/// What `ir` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # What did the running agent make of this Gateway and its Routes, before it became Envoy's?
  {name} ir edge -n infra

  # The same of files:
  {name} ir -f manifests/ -o json

The representation holds private keys, so an agent in a cluster gives it to those who may list every Secret.
")]
pub struct Ir {
    /// The Gateway [default: all of them]
    #[arg(value_name = "GATEWAY")]
    pub gateway: Option<String>,

    /// Among which.
    #[command(flatten)]
    pub scope: Scope,

    /// Print private keys, passwords and API keys, too
    #[arg(long)]
    pub show_secrets: bool,

    /// Manifests to ask.
    #[command(flatten)]
    pub files: Files,

    /// The agent to ask.
    #[command(flatten)]
    pub agent: Agent,

    /// How to print it
    #[arg(short, long, value_enum, default_value_t = Format::Yaml, value_name = "FORMAT")]
    pub output: Format,
}
