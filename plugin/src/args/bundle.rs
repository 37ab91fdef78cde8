//! `bundle`: what may be asked of it.

use std::path::PathBuf;

use clap::Args;

use super::source::{Agent, Files};

/// What `bundle` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Everything somebody needs to look into a problem, in one file without secrets:
  {name} bundle

  # Ask the file instead of the cluster, anywhere:
  {name} status -A --from gateway-bundle.tar.gz

  # Of an agent on this host, with the manifests that it reads:
  {name} bundle -f manifests/ --agent local -o problem.tar.gz

A bundle has the objects that the gateway reads, the agent's configuration, reports and log, and a list of what could not be read.
Only allow-listed fields stay in clear, such as names, labels, hostnames, paths and addresses. Review it before you share it.
")]
pub struct Bundle {
    /// The file to write [default: gateway-bundle-TIME.tar.gz]
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,

    /// Add the proxies' logs and bootstraps. Logs tell clients' addresses and paths; queries are taken out
    #[arg(long)]
    pub with_proxies: bool,

    /// Manifests in the place of the cluster's objects.
    #[command(flatten)]
    pub files: Files,

    /// The agent to ask.
    #[command(flatten)]
    pub agent: Agent,
}
