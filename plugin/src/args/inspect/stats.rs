//! The arguments of `stats`.

use std::time::Duration;

use clap::Args;
use gateway_shared::api::duration;

use crate::args::output::Format;
use crate::args::selection::ScopeFlags;
use crate::args::source::AgentFlags;

/// The arguments of `stats`.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Measure request rate, error rate and latency of all Gateways, Routes and backends for five seconds:
  {name} stats

  # Watch one Route and its backends:
  {name} stats httproute/checkout -n shop -w

  # Measure for one minute, and include the 4xx rate and more percentiles:
  {name} stats gateway/edge -n infra --for 1m -o wide

The figures come from Envoy's own statistics, so no metrics system is needed. Responses that Envoy generates itself,
such as redirects and 404s, are counted only for the Gateway.
")]
pub struct Stats {
    /// TYPE/NAME or TYPE NAME of a Gateway or Route [default: all that you can read]
    #[arg(value_name = "TYPE/NAME")]
    pub object: Vec<String>,

    /// The namespace and label selector.
    #[command(flatten)]
    pub scope: ScopeFlags,

    /// How long to measure, such as 10s or 1m
    #[arg(long = "for", value_name = "DURATION", default_value = "5s", value_parser = duration::from_flag)]
    pub period: Duration,

    /// Update the figures every second until interrupted
    #[arg(short, long)]
    pub watch: bool,

    /// The agent to query.
    #[command(flatten)]
    pub agent: AgentFlags,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Table, value_name = "FORMAT")]
    pub output: Format,
}
