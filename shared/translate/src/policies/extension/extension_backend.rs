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
use crate::policies::attachment::source::{PolicySource, backend_fault};
use crate::policies::attachment::spec::ParsedSpec;
use crate::policies::cluster_settings;

/// The entries that apply, and the policy that has them. Unlike other lists, an empty one inherits the parent's.
pub(super) fn effective_backends<'s>(source: &PolicySource<'s>, merged: &[Spec]) -> (&'s RawObject, Vec<Spec>) {
    if merged.is_empty()
        && let Some(parent_policy) = source.parent_policy
    {
        let parent_spec = ParsedSpec::<EnvoyExtensionPolicySpec>::from_policy(parent_policy).value;
        return (parent_policy, parent_spec.backends);
    }
    (source.owner("backends"), merged.to_vec())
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
    let destination = destination(input, owner, alias, BackendTarget::from(backend_ref))
        .map_err(|fault| fault.within("backendRef"))?;
    cluster_settings::check_service_health_check(backend_settings.as_ref(), Some(&destination))?;
    Ok(ExtensionBackend {
        name: alias.clone(),
        destination,
        traffic: cluster_settings::backend_settings_features(backend_settings.as_ref())?,
    })
}

/// Resolves the reference of the entry `alias`. The path of a fault is relative to the reference.
fn destination(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    alias: &str,
    target: BackendTarget<'_>,
) -> Result<RouteDestination, Diagnostic> {
    let context = input.source.context;
    let referrer = context.referrer(owner, AppProtocol::Http);
    let resolved = resolve(input.view, &referrer, &target).map_err(backend_fault)?;

    // Merged Gateways share their clusters, but each has its own client certificate.
    let gateway = context
        .gateway
        .map(|gateway| gateway.key().to_string())
        .unwrap_or_default();
    let name = format!(
        "envoyextensionpolicy/{}/backend/{alias}/gateway/{gateway}/0",
        owner.id.key
    );
    let settings = match resolved {
        Some(setting) => vec![DestinationSetting {
            name: format!("{name}/backend/0").into(),
            weight: Some(1),
            ..setting
        }],
        None => Vec::new(),
    };

    let destination = RouteDestination {
        name: name.into(),
        settings,
        metadata: Some(Arc::new(destination_metadata(owner))),
        ..RouteDestination::default()
    };
    if destination.has_mixed_endpoints() {
        let message = "the backend mixes FQDNs and IP addresses: all endpoints must have the same address type";
        return Err(invalid(message));
    }
    Ok(destination)
}

/// The first setting that can't apply to requests that an extension makes itself.
fn unsupported(settings: &ClusterSettings) -> Option<Diagnostic> {
    let fault = || invalid("this setting is not supported for the backends of extensions: remove it");
    if settings.retry.is_some() {
        return Some(fault().within("retry"));
    }
    if let Some(timeout) = &settings.timeout
        && let Some(http) = &timeout.http
    {
        if http.request_timeout.is_some() {
            return Some(fault().within("requestTimeout").within("http").within("timeout"));
        }
        if http.stream_idle_timeout.is_some() {
            return Some(fault().within("streamIdleTimeout").within("http").within("timeout"));
        }
    }
    if let Some(load_balancer) = &settings.load_balancer
        && load_balancer.r#type == LoadBalancerType::DynamicModule
    {
        return Some(fault().within("loadBalancer"));
    }
    None
}
