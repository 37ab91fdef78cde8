//! The arguments of `wait`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use gateway_api::duration;

use super::output::{FailOn, Format};
use super::selection::NamespaceFlag;
use super::source::AgentFlags;

/// The arguments of `wait`.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # In a CI pipeline, wait until the applied objects serve traffic:
  kubectl apply -f manifests/ && {name} wait -f manifests/

  # Wait until every proxy has acknowledged the current version of a Route:
  {name} wait httproute/checkout -n shop --for=acked --timeout=30s

  # Wait until a Gateway has an address and no other warning:
  {name} wait gateway/edge -n infra --fail-on warning --timeout=10m

  # After a rollout, watch the traffic for two minutes, and fail if it is worse than before:
  kubectl rollout status deployment/checkout -n shop && {name} wait httproute/checkout -n shop --observe 2m

Exits with 0 when all objects reach the state at every ready proxy, and with 4 on timeout. Warnings are printed. If an
object has an error that waiting cannot resolve, the command explains the error and exits with 1. With --observe, it
also exits with 1 if the traffic is worse than before the change, and with 3 if there is too little traffic to tell.
")]
pub struct Wait {
    /// TYPE/NAME or TYPE NAME of one or more objects to wait for
    #[arg(value_name = "TYPE/NAME", required_unless_present = "filename")]
    pub object: Vec<String>,

    /// The namespace.
    #[command(flatten)]
    pub namespace: NamespaceFlag,

    /// Wait for the objects in these manifests: a file, a directory, or `-` for stdin. Can be repeated
    #[arg(short = 'f', long = "filename", value_name = "PATH", conflicts_with = "object")]
    pub filename: Vec<PathBuf>,

    /// State to wait for
    #[arg(long = "for", value_enum, default_value_t = Goal::Serving, value_name = "STATE")]
    pub goal: Goal,

    /// Maximum time to wait, such as 30s or 5m. 0 means no timeout
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = duration::from_flag)]
    pub timeout: Duration,

    /// After the wait, watch the traffic for this long (5s to 30m), and compare it with the traffic before the change.
    /// --timeout doesn't include this time
    #[arg(long, value_name = "DURATION", value_parser = observed_period)]
    pub observe: Option<Duration>,

    /// Minimum severity that causes exit code 1. With `warning`, the command also waits for the Gateway's address
    #[arg(long, value_enum, default_value_t = FailOn::Error, value_name = "SEVERITY")]
    pub fail_on: FailOn,

    /// The agent to query.
    #[command(flatten)]
    pub agent: AgentFlags,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    pub output: Format,
}

/// Parses the value of `--observe`.
fn observed_period(text: &str) -> Result<Duration, String> {
    let period = duration::from_flag(text)?;
    if !(5..=30 * 60).contains(&period.as_secs()) {
        return Err("use a duration from 5s to 30m".to_owned());
    }
    Ok(period)
}

/// How far an object has to be. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Goal {
    /// A Gateway or GatewayClass of this controller accepted the object
    Accepted,
    /// The object's Envoy configuration is ready to be sent to proxies
    Programmed,
    /// Every proxy acknowledged the configuration
    Acked,
    /// Requests can reach a healthy endpoint
    Serving,
}
