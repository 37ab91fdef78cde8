//! `graph`: what may be asked of it.

use clap::{Args, ValueEnum};

use crate::args::selection::Scope;
use crate::args::source::{Agent, Files};

/// What `graph` is asked.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  # What stands between clients and the backends of a Route, and what is broken there?
  {name} graph httproute/checkout -n shop

  # A picture of everything:
  {name} graph -A -o svg > gateways.svg

  # The same of manifests, for a document that shows Mermaid:
  {name} graph -f manifests/ -o mermaid
")]
pub struct Graph {
    /// TYPE, TYPE/NAME or TYPE NAME, with all that it stands on and that stands on it [default: everything]
    #[arg(value_name = "TYPE")]
    pub object: Vec<String>,

    /// Among which.
    #[command(flatten)]
    pub scope: Scope,

    /// Show every object; without it the worst 30 of each kind are shown, and others counted (json has them all)
    #[arg(long)]
    pub all: bool,

    /// Manifests to ask.
    #[command(flatten)]
    pub files: Files,

    /// The agent to ask.
    #[command(flatten)]
    pub agent: Agent,

    /// How to draw it
    #[arg(short, long, value_enum, default_value_t = Drawing::Tree, value_name = "FORMAT")]
    pub output: Drawing,
}

/// The forms of a graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Drawing {
    /// Indented lines
    #[value(aliases = ["table", "wide"])]
    Tree,
    /// A picture
    Svg,
    /// A Mermaid flowchart
    Mermaid,
    /// The language of Graphviz
    Dot,
    /// The nodes and edges as JSON
    Json,
    /// The same as YAML
    Yaml,
    /// The names of the objects, one a line
    Name,
}
