//! The memory that a fleet's Envoy container asks for.

use gateway_api::config::Config;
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

/// The memory of the fleet's Envoy container, with its default and after patches. Proxies that the agent doesn't run in
/// pods have neither a request nor a limit.
///
/// # Errors
/// When the fleet can't be rendered.
pub fn envoy_memory(infra: &Infra, config: &Config) -> Result<ContainerMemory, Vec<Diagnostic>> {
    if !config.protects_loopback || config.infra_remotely_managed {
        return Ok(ContainerMemory::default());
    }
    let objects = render(infra, &settings_for_check(config))?;
    let Some(container) = objects.iter().find_map(|object| envoy_container(&object.content)) else {
        return Ok(ContainerMemory::default());
    };

    let limit = bytes_at(container, "/resources/limits/memory");
    Ok(ContainerMemory {
        // Kubernetes defaults the request to the limit.
        request: bytes_at(container, "/resources/requests/memory").or(limit),
        limit,
    })
}

fn bytes_at(container: &Value, pointer: &str) -> Option<u64> {
    let quantity = match container.pointer(pointer)? {
        Value::String(text) => Quantity(text.clone()),
        number => Quantity(number.to_string()),
    };
    u64::try_from(quantity.value()?).ok()
}
