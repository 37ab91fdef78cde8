//! Translates a Backend of type KubernetesService: the endpoints of a Service, with the Backend's own settings.

use gateway_api::backend::{Backend, KubernetesService};
use gateway_api::diagnostic::FieldPath;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::destination::DestinationSetting;

use crate::backends::referrer::Referrer;
use crate::backends::{references, service};
use crate::decision::RouteFault;
use crate::engine::view::TrackedResources;

/// Adds the endpoints of `named`, the Service of `backend`, to the Backend's `own` setting.
///
/// # Errors
/// As for a reference to the Service. The path is relative to the reference to the Backend.
pub fn setting(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    backend: &Backend,
    named: &KubernetesService,
    own: DestinationSetting,
) -> Result<DestinationSetting, RouteFault> {
    let KubernetesService { name, port } = named;
    let key = backend.key();
    let found = references::service(
        view,
        &ObjectKey::new(&key.namespace, name),
        (referrer.speaks.transport(), *port),
    );
    let found = found
        .and_then(|(found, port)| service::setting(view, referrer, found, port))
        .map_err(|mut fault| {
            let field = std::mem::replace(&mut fault.diagnostic.path, FieldPath::field("name"));
            fault.diagnostic.message = format!("Backend {key}: {}", fault.diagnostic.message);
            fault.with_origin(Backend::KIND, &key, field.within("kubernetesService").within("spec"))
        })?;
    let protocol_source = if backend.spec.app_protocols.is_empty() {
        &found
    } else {
        &own
    };
    let protocol = protocol_source.protocol;
    let force_http1_upstream = protocol_source.force_http1_upstream;
    Ok(DestinationSetting {
        protocol,
        force_http1_upstream,
        priority: own.priority,
        metadata: own.metadata,
        ..found
    })
}
