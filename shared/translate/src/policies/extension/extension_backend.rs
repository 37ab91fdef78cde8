//! Backends that scripts and modules call. Each becomes a cluster, whose name they find in the route's metadata.

use std::sync::Arc;

use gateway_api::backend::cluster_settings::ClusterSettings;
use gateway_api::backend::load_balancer::LoadBalancerType;
use gateway_api::diagnostic::{Diagnostic, Remedy};
use gateway_api::envoy_extension_policy::EnvoyExtensionPolicySpec;
use gateway_api::envoy_extension_policy::extension_backend::ExtensionBackend as Spec;
use gateway_api::kubernetes::metadata::Object;
use gateway_api::raw_object::RawObject;
use gateway_ir::destination::{AppProtocol, DestinationSetting, RouteDestination};
use gateway_ir::extensions::extension_backend::ExtensionBackend;

use super::{PolicyInput, destination_metadata, invalid};
use crate::backends::{BackendTarget, resolve};
use crate::policies::attachment::source::PolicySource;
use crate::policies::attachment::spec::{self, INVALID};
use crate::policies::cluster_settings;

/// The entries that apply, and the policy that has them. Unlike other lists, an empty one inherits the parent's.
pub(super) fn effective_backends<'s>(source: &PolicySource<'s>, merged: &[Spec]) -> (&'s RawObject, Vec<Spec>) {
    match source.parent_policy {
        Some(above) if merged.is_empty() => (
            above,
            spec::ParsedSpec::<EnvoyExtensionPolicySpec>::of(above).value.backends,
        ),
        _ => (source.owner("backends"), merged.to_vec()),
    }
}

/// Translates one `backends` entry of `owner`.
pub(super) fn backend(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    spec: &Spec,
) -> Result<ExtensionBackend, Diagnostic> {
    if !input.view.config().extension_backends_enabled {
        let fault = invalid(
            "extension backends are disabled: set extensionApis.enableExtensionBackends in the EnvoyGateway configuration",
        );
        return Err(fault.with_remedy(Remedy::SwitchOn("extensionApis.enableExtensionBackends")));
    }
    let Spec {
        name: alias,
        backend_ref,
        backend_settings,
    } = spec;
    if let Some(fault) = backend_settings.as_ref().and_then(unsupported) {
        return Err(fault.within("backendSettings"));
    }
    let context = input.source.context;
    let key = &owner.id.key;
    let referrer = context.referrer(owner, AppProtocol::Http);
    let setting = resolve(input.view, &referrer, &BackendTarget::from(backend_ref)).map_err(|fault| {
        Diagnostic {
            reason: INVALID,
            ..fault.diagnostic
        }
        .within("backendRef")
    })?;
    // Merged Gateways share their clusters, but each has its own client certificate.
    let gateway = context
        .gateway
        .map(|gateway| gateway.key().to_string())
        .unwrap_or_default();
    let name = format!("envoyextensionpolicy/{key}/backend/{alias}/gateway/{gateway}/0");
    let named = |setting| DestinationSetting {
        name: format!("{name}/backend/0").into(),
        weight: Some(1),
        ..setting
    };
    let destination = RouteDestination {
        name: name.as_str().into(),
        settings: setting.map(named).into_iter().collect(),
        metadata: Some(Arc::new(destination_metadata(owner))),
        ..RouteDestination::default()
    };
    if destination.has_mixed_endpoints() {
        let fault = invalid("the backend mixes FQDNs and IP addresses: all endpoints must have the same address type");
        return Err(fault.within("backendRef"));
    }
    cluster_settings::check_service_health_check(backend_settings.as_ref(), Some(&destination))?;
    let traffic = cluster_settings::backend_settings_features(backend_settings.as_ref())?;
    Ok(ExtensionBackend {
        name: alias.clone(),
        destination,
        traffic,
    })
}

/// The first setting that can't apply to requests that an extension makes itself.
fn unsupported(settings: &ClusterSettings) -> Option<Diagnostic> {
    let http = settings.timeout.as_ref().and_then(|timeout| timeout.http.as_ref());
    let balancer = settings.load_balancer.as_ref();
    let fields: [(&[&str], bool); 4] = [
        (&["retry"], settings.retry.is_some()),
        (
            &["timeout", "http", "requestTimeout"],
            http.is_some_and(|http| http.request_timeout.is_some()),
        ),
        (
            &["timeout", "http", "streamIdleTimeout"],
            http.is_some_and(|http| http.stream_idle_timeout.is_some()),
        ),
        (
            &["loadBalancer"],
            balancer.is_some_and(|balancer| balancer.r#type == LoadBalancerType::DynamicModule),
        ),
    ];
    let (path, _) = fields.into_iter().find(|(_, is_set)| *is_set)?;
    let fault = invalid("this setting is not supported for the backends of extensions: remove it");
    Some(path.iter().rev().fold(fault, |fault, field| fault.within(*field)))
}
