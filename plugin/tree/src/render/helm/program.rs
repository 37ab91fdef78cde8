//! Runs Helm, and separates the failures of a chart from those of this machine.

use std::process::Command;

use crate::budget::RenderBudget;
use crate::content::Unrendered;
use crate::render::tool::{NetworkAccess, Renderer, ToolError};

/// Why Helm printed no objects.
#[derive(Clone, Debug)]
pub(super) enum HelmError {
    /// The chart or a suitable Helm isn't on this machine.
    Unavailable(Unrendered),
    /// Helm failed with this message.
    Failed(String),
}

impl From<HelmError> for Unrendered {
    fn from(error: HelmError) -> Self {
        match error {
            HelmError::Unavailable(why) => why,
            HelmError::Failed(message) => failed(format!("helm fails: {message}")),
        }
    }
}

pub(super) fn failed(error: impl std::fmt::Display) -> Unrendered {
    Unrendered::Failed(error.to_string())
}

pub(super) fn run_helm(
    command: &Command,
    network: NetworkAccess,
    renderer: Renderer,
    budget: &RenderBudget,
) -> Result<String, HelmError> {
    renderer(command, network, budget).map_err(|error| match error {
        ToolError::NotInstalled => HelmError::Unavailable(failed("helm isn't in the PATH")),
        ToolError::Failed(message) if message.starts_with("unknown flag: ") => {
            HelmError::Unavailable(failed("helm is too old; install version 3.16 or newer"))
        }
        ToolError::Failed(message) => HelmError::Failed(message),
    })
}
