//! A common form for the different types of backend reference.

use gateway_api::backend::cluster_settings::EnvoyBackendRef;
use gateway_api::gateway_api::http_route::HttpBackendRef;
use gateway_api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use gateway_api::gateway_api::references::{BackendObjectReference, BackendRef};

/// A backendRef, from any kind of object.
#[derive(Clone, Copy, Debug)]
pub struct BackendTarget<'t> {
    /// API group; defaults to the core group.
    pub group: Option<&'t str>,
    /// Kind; defaults to Service.
    pub kind: Option<&'t str>,
    /// Name.
    pub name: &'t str,
    /// Namespace; defaults to the referrer's.
    pub namespace: Option<&'t str>,
    /// Port.
    pub port: Option<i32>,
    /// Share of the traffic; defaults to 1.
    pub weight: Option<i32>,
    /// Filters of this reference alone.
    pub filters: &'t [HttpRouteRuleFilter],
}

impl<'t> From<&'t HttpBackendRef> for BackendTarget<'t> {
    fn from(reference: &'t HttpBackendRef) -> Self {
        let HttpBackendRef {
            group,
            kind,
            name,
            namespace,
            port,
            weight,
            filters,
        } = reference;
        Self {
            group: group.as_deref(),
            kind: kind.as_deref(),
            name,
            namespace: namespace.as_deref(),
            port: *port,
            weight: *weight,
            filters,
        }
    }
}

impl<'t> From<&'t BackendObjectReference> for BackendTarget<'t> {
    fn from(reference: &'t BackendObjectReference) -> Self {
        let BackendObjectReference {
            group,
            kind,
            name,
            namespace,
            port,
        } = reference;
        Self {
            group: group.as_deref(),
            kind: kind.as_deref(),
            name,
            namespace: namespace.as_deref(),
            port: *port,
            weight: None,
            filters: &[],
        }
    }
}

impl<'t> From<&'t BackendRef> for BackendTarget<'t> {
    fn from(reference: &'t BackendRef) -> Self {
        let BackendRef {
            group,
            kind,
            name,
            namespace,
            port,
            weight,
        } = reference;
        Self {
            group: group.as_deref(),
            kind: kind.as_deref(),
            name,
            namespace: namespace.as_deref(),
            port: *port,
            weight: *weight,
            filters: &[],
        }
    }
}

impl<'t> From<&'t EnvoyBackendRef> for BackendTarget<'t> {
    fn from(reference: &'t EnvoyBackendRef) -> Self {
        let EnvoyBackendRef {
            group,
            kind,
            name,
            namespace,
            port,
            weight,
            fallback: _,
        } = reference;
        Self {
            group: group.as_deref(),
            kind: kind.as_deref(),
            name,
            namespace: namespace.as_deref(),
            port: *port,
            weight: weight.map(|weight| i32::try_from(weight).unwrap_or(i32::MAX)),
            filters: &[],
        }
    }
}
