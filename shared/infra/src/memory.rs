//! The memory that a fleet's Envoy container asks for.

use std::fmt;

use gateway_api::config::{AgentMode, Config};
use gateway_api::diagnostic::Diagnostic;
use gateway_api::kubernetes::quantity::Quantity;
use gateway_ir::infra::Infra;
use serde_json::Value;

use crate::faults::settings_for_check;
use crate::object::envoy_container;
use crate::render::render;

/// The memory request and limit of a container, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ContainerMemory {
    /// The request, if it has one.
    pub request: Option<u64>,
    /// The limit, if it has one.
    pub limit: Option<u64>,
}

/// Why the memory of a container is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnknownMemory {
    /// The fleet can't be rendered, for these reasons.
    NotRendered(Vec<Diagnostic>),
    /// A patch has renamed or removed the Envoy container.
    NoContainer,
    /// A quantity is invalid, negative or too large.
    Unreadable {
        /// `requests` or `limits`.
        field: &'static str,
        /// The quantity as written.
        quantity: Quantity,
    },
}

impl fmt::Display for UnknownMemory {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRendered(faults) => {
                let reasons: Vec<String> = faults.iter().map(ToString::to_string).collect();
                write!(out, "its EnvoyProxy can't be rendered: {}", reasons.join("; "))
            }
            Self::NoContainer => out.write_str("its pods have no container named envoy"),
            Self::Unreadable { field, quantity } => write!(
                out,
                "resources.{field}.memory of its Envoy container is {quantity}, which can't be read as bytes"
            ),
        }
    }
}

/// The memory of the fleet's Envoy container, with its default and after patches. Proxies that the agent doesn't run in
/// pods have neither a request nor a limit.
///
/// # Errors
/// When the fleet can't be rendered, it has no Envoy container, or a quantity can't be read.
pub fn envoy_memory(infra: &Infra, config: &Config) -> Result<ContainerMemory, UnknownMemory> {
    if config.mode() == AgentMode::Standalone || config.infra_remotely_managed {
        return Ok(ContainerMemory::default());
    }
    let objects = render(infra, &settings_for_check(config)).map_err(UnknownMemory::NotRendered)?;
    let Some(container) = objects.iter().find_map(|object| envoy_container(&object.content)) else {
        return Err(UnknownMemory::NoContainer);
    };

    let limit = memory_bytes(container, "limits")?;
    Ok(ContainerMemory {
        // Kubernetes defaults the request to the limit.
        request: memory_bytes(container, "requests")?.or(limit),
        limit,
    })
}

/// The memory in the container's `resources.FIELD`, if it is set.
fn memory_bytes(container: &Value, field: &'static str) -> Result<Option<u64>, UnknownMemory> {
    let quantity = match container.pointer(&format!("/resources/{field}/memory")) {
        None => return Ok(None),
        Some(Value::String(text)) => Quantity(text.clone()),
        Some(number) => Quantity(number.to_string()),
    };
    let Some(bytes) = quantity.value().and_then(|value| u64::try_from(value).ok()) else {
        return Err(UnknownMemory::Unreadable { field, quantity });
    };
    Ok(Some(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_of_a_fleet_that_is_not_rendered_is_unknown_with_the_diagnostics() {
        let config = Config {
            protects_loopback: true,
            ..Config::default()
        };
        let why = envoy_memory(&Infra { proxy: None }, &config).unwrap_err();
        assert_eq!(why.to_string(), "its EnvoyProxy can't be rendered: proxy: is required");
    }
}
