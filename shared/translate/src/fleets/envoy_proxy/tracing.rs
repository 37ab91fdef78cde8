//! The tracing provider of merged EnvoyProxies: one that names no collector inherits it.

use gateway_api::envoy_proxy::tracing::TracingProviderType;
use gateway_api::envoy_proxy::{EnvoyProxy, EnvoyProxySpec};

/// The CRD's default for `port`.
const DEFAULT_PORT: i32 = 4317;

/// Gives the provider of `over` the collector of `base`, if it names none. The API server fills in `type` and `port`,
/// so a plain merge would replace the inherited values with these defaults.
pub(super) fn inherit_collector(base: &EnvoyProxy, over: &mut EnvoyProxySpec) {
    let Some(base_tracing) = base
        .spec
        .telemetry
        .as_ref()
        .and_then(|telemetry| telemetry.tracing.as_ref())
    else {
        return;
    };
    let Some(over_tracing) = over.telemetry.as_mut().and_then(|telemetry| telemetry.tracing.as_mut()) else {
        return;
    };
    let inherited = &base_tracing.provider;
    let provider = &mut over_tracing.provider;
    if provider.host.is_some() || !provider.backend_refs.is_empty() {
        return;
    }

    // A field that has the CRD's default is treated as unset.
    if provider.r#type == TracingProviderType::OpenTelemetry && provider.open_telemetry.is_none() {
        provider.r#type = inherited.r#type;
    }
    if provider.port == Some(DEFAULT_PORT) {
        provider.port = inherited.port;
    }
    // The merged EnvoyProxy is in the namespace of `over`, so inherited references must name that of `base`.
    provider.backend_refs.clone_from(&inherited.backend_refs);
    for reference in &mut provider.backend_refs {
        if reference.namespace.is_none() {
            reference.namespace = base.metadata.namespace.as_deref().map(str::to_owned);
        }
    }
}
