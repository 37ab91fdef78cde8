//! The status of a Backend: whether it can be used as it is written.

use gateway_api::backend::{Backend, BackendStatus};
use gateway_api::config::Config;
use gateway_api::status::{false_condition, true_condition};
use gateway_resources::Resources;

use crate::backends::validity;
use crate::engine::view::{Attachments, TrackedResources};

/// The status of a Backend. Envoy Gateway reports a rejection as condition `Invalid` with reason `Accepted`, and users'
/// scripts rely on that.
pub fn backend_status(resources: &Resources, config: &Config, backend: &Backend) -> BackendStatus {
    let generation = backend.metadata.generation;
    let fault = if config.backend_enabled {
        // A Backend's validity doesn't depend on Gateways.
        let attachments = Attachments::default();
        let view = TrackedResources::new(resources, &attachments, config);
        validity::fault(&view, backend).map(|fault| fault.to_string())
    } else {
        Some(
            "the Backend API is disabled: set extensionApis.enableBackend in the EnvoyGateway configuration".to_owned(),
        )
    };
    let condition = match fault {
        Some(fault) => false_condition("Invalid", "Accepted", fault, generation),
        None => true_condition("Accepted", "Accepted", "The Backend is valid", generation),
    };
    BackendStatus {
        conditions: vec![condition],
    }
}
