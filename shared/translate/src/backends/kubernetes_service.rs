//! Translates a Backend of type KubernetesService: the endpoints of a Service, with the Backend's own settings.

use gateway_api::backend::{Backend, KubernetesService};
use gateway_api::diagnostic::FieldPath;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::destination::DestinationSetting;

use crate::backends::referrer::Referrer;
use crate::backends::{references, service};
use crate::decision::RouteFault;
use crate::engine::view::TrackedResources;

/// Adds the endpoints of the Service that `backend` refers to, to the Backend's own setting.
///
/// # Errors
/// As for a reference to the Service. The path is relative to the reference to the Backend.
pub fn setting(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    backend: &Backend,
    service_ref: &KubernetesService,
    backend_setting: DestinationSetting,
) -> Result<DestinationSetting, RouteFault> {
    let KubernetesService { name, port } = service_ref;
    let backend_key = backend.key();
    let service_key = ObjectKey::new(&backend_key.namespace, name);
    let in_backend = |fault| attribute_to_backend(fault, &backend_key);

    let (service, port) =
        references::service(view, &service_key, referrer.speaks.transport(), *port).map_err(in_backend)?;
    let mut setting = service::setting(view, referrer, service, port).map_err(in_backend)?;

    if !backend.spec.app_protocols.is_empty() {
        setting.protocol = backend_setting.protocol;
        setting.force_http1_upstream = backend_setting.force_http1_upstream;
    }
    setting.priority = backend_setting.priority;
    setting.metadata = backend_setting.metadata;
    Ok(setting)
}

/// Turns a fault of the reference to the Service into one of the reference to the Backend, with its origin in the Backend.
fn attribute_to_backend(mut fault: RouteFault, backend: &ObjectKey) -> RouteFault {
    let field = std::mem::replace(&mut fault.diagnostic.path, FieldPath::field("name"));
    fault.diagnostic.message = format!("Backend {backend}: {}", fault.diagnostic.message);
    fault.with_origin(Backend::KIND, backend, field.within("kubernetesService").within("spec"))
}
