//! The arguments of `dashboard`.

use clap::Args;

use crate::args::source::AgentFlags;

/// The arguments of `dashboard`.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # Open the dashboard in a browser, and serve it until you press Ctrl-C:
  {name} dashboard

  # Print the URL without opening a browser:
  {name} dashboard --no-open
")]
pub struct Dashboard {
    /// Print the URL without opening a browser
    #[arg(long)]
    pub no_open: bool,

    /// Local port to listen on [default: a free port]
    #[arg(long, value_name = "PORT", default_value_t = 0, hide_default_value = true)]
    pub port: u16,

    /// The agent to query.
    #[command(flatten)]
    pub agent: AgentFlags,
}
