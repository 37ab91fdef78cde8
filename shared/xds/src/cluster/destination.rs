//! Properties of a route's destination that decide which clusters it gets.

use std::sync::Arc;

use gateway_ir::destination::{DestinationAddressType, DestinationSetting, RouteDestination};

/// How Envoy discovers a cluster's endpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EndpointType {
    /// Names resolved by DNS.
    Dns,
    /// Addresses sent by EDS.
    Static,
    /// Addresses in the cluster itself.
    Inline,
    /// The host of each request.
    DynamicResolver,
}

/// How the endpoints of `settings` are discovered. A mix of names and addresses, as with several collectors, uses DNS
/// for both.
pub(crate) fn endpoint_type(settings: &[DestinationSetting]) -> EndpointType {
    let has_hostnames = |setting: &DestinationSetting| setting.address_type == Some(DestinationAddressType::Fqdn);
    if settings.first().is_some_and(|first| first.is_dynamic_resolver) {
        EndpointType::DynamicResolver
    } else if settings.iter().any(has_hostnames) {
        EndpointType::Dns
    } else {
        EndpointType::Static
    }
}

/// Whether the destination gets a cluster of its own: it has settings, or no backend at all (an empty cluster then).
pub(crate) fn needs_own_cluster(destination: &RouteDestination) -> bool {
    !destination.settings.is_empty() || destination.backend_cluster_refs.is_empty()
}

/// The one cluster of a TCP or UDP route, which can't split traffic.
pub(crate) fn single_cluster_name(destination: &RouteDestination) -> Arc<str> {
    match destination.backend_cluster_refs.first() {
        Some(reference) if destination.settings.is_empty() => Arc::clone(&reference.name),
        _ => Arc::clone(&destination.name),
    }
}
