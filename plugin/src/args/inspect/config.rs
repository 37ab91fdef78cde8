//! `config`: what may be asked of it.

use clap::{Args, ValueEnum};

use crate::args::output::Format;
use crate::args::selection::Scope;
use crate::args::source::Agent;

/// What `config` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Which routes do the proxies of this Gateway have, and where do they lead?
  {name} config route edge -n infra

  # Certificates with names, validity and fingerprint, never keys:
  {name} config secret

  # What does a proxy have otherwise than it should? Ends with 1 if there is anything:
  {name} config cluster edge -n infra --diff

  # What one proxy was started with:
  {name} config bootstrap envoy-infra-edge-5d9c7-x2k -o yaml

The agent asks the proxies, so you need no rights on pods. Proxies that have the same are one line.
")]
pub struct Config {
    /// The type of resource
    #[arg(value_enum, value_name = "TYPE")]
    pub resource: Resource,

    /// A Gateway, or one proxy as `proxies` calls it [default: the proxies of every Gateway you may read]
    #[arg(value_name = "GATEWAY|PROXY")]
    pub gateway: Option<String>,

    /// Among which.
    #[command(flatten)]
    pub scope: Scope,

    /// Show only what differs from what the agent serves, field by field
    #[arg(long)]
    pub diff: bool,

    /// The agent to ask.
    #[command(flatten)]
    pub agent: Agent,

    /// How to print the answer
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    pub output: Format,
}

/// A type of resource that proxies have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Resource {
    /// Ports, and what is behind them
    #[value(aliases = ["listeners", "l"])]
    Listener,
    /// Routes, and where they lead
    #[value(aliases = ["routes", "r"])]
    Route,
    /// Backends as Envoy sees them
    #[value(aliases = ["clusters", "c"])]
    Cluster,
    /// Addresses behind clusters, and their health
    #[value(aliases = ["endpoints", "e"])]
    Endpoint,
    /// Certificates and authorities
    #[value(alias = "secrets")]
    Secret,
    /// What a proxy was started with
    Bootstrap,
    /// All that is served: everything but the bootstrap
    All,
}
