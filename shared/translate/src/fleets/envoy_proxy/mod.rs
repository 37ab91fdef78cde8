//! The effective EnvoyProxy of a Gateway (the default, the GatewayClass's and the Gateway's, merged), and EnvoyProxy
//! validation.

mod fault;
mod labels;
mod provider;
mod telemetry;
#[cfg(test)]
mod tests;
mod tracing;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::envoy_proxy::bootstrap::{BootstrapType, ProxyBootstrap};
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::envoy_proxy::filter_order::FilterPosition;
use gateway_api::envoy_proxy::kubernetes_infra::MergeType;
use gateway_api::envoy_proxy::{EnvoyProxy, EnvoyProxySpec};
use gateway_api::isolation;
use gateway_documents::reading::read;
use gateway_documents::yaml;
use gateway_ir::merge::{self, strategic};
use serde_json::Value;

pub use self::fault::INVALID_PARAMETERS;
use self::fault::invalid;
use self::labels::label_faults;
use self::provider::provider_faults;
use self::telemetry::{access_log_faults, ignored_collector_fields, metrics_faults};
use crate::policies::attachment::decision::reason::DEPRECATED_FIELD;
use crate::tls_parameters;

/// The reason of the warning about a setting that is ignored.
pub const INVALID_FIELD: &str = "InvalidField";

/// The paths below `spec` of the fields that are set but have no effect yet. None of them is a security control by
/// itself, and policies that use them fail closed. Every new field must be considered here.
pub fn without_effect(spec: &EnvoyProxySpec) -> Vec<&'static str> {
    let EnvoyProxySpec {
        provider,
        logging: _,
        telemetry,
        bootstrap: _,
        concurrency: _,
        routing_type: _,
        extra_args: _,
        merge_gateways: _,
        merge_backends: _,
        shutdown: _,
        filter_order: _,
        backend_tls,
        ip_family: _,
        preserve_route_order: _,
        lua_validation: _,
        lua: _,
        wasm_modules: _,
        dynamic_modules: _,
        geo_ip: _,
        merge_type: _,
    } = spec;
    let host = provider.as_ref().and_then(|provider| provider.host.as_ref());
    let metrics = telemetry.as_ref().and_then(|telemetry| telemetry.metrics.as_ref());
    let compression = metrics.and_then(|metrics| metrics.prometheus.as_ref()?.compression.as_ref());
    let mut collectors = metrics
        .iter()
        .flat_map(|metrics| &metrics.sinks)
        .filter_map(|it| it.open_telemetry.as_ref());
    let fields = [
        // TLS fingerprints apply only to downstream clients.
        (
            "backendTLS.fingerprints",
            backend_tls.as_ref().is_some_and(|tls| !tls.fingerprints.is_empty()),
        ),
        // Envoy streams its metrics, and compresses every response of unknown length.
        (
            "telemetry.metrics.prometheus.compression.minContentLength",
            compression.is_some_and(|compression| compression.min_content_length.is_some()),
        ),
        (
            "telemetry.metrics.sinks.openTelemetry.backendSettings",
            collectors.any(|collector| collector.backend_settings.is_some()),
        ),
        // On a host, proxies run the Envoy binary that the agent was given.
        (
            "provider.host.envoyVersion",
            host.is_some_and(|host| host.envoy_version.is_some()),
        ),
    ];
    let fields = fields.into_iter().filter(|(_, is_set)| *is_set).map(|(field, _)| field);
    fields
        .chain(telemetry.iter().flat_map(ignored_collector_fields))
        .collect()
}

/// Merges the three levels. The `mergeType` of the Gateway's EnvoyProxy controls how it is merged with the class's. The
/// class's `mergeType`, or else the Gateway's, controls how the result is merged with the default. Without a
/// `mergeType` the more specific level replaces the other.
///
/// # Errors
/// When the merged object is no longer a valid EnvoyProxy.
pub(crate) fn effective(
    default: Option<&EnvoyProxySpec>,
    class: Option<&Arc<EnvoyProxy>>,
    gateway: Option<&Arc<EnvoyProxy>>,
) -> Result<Option<Arc<EnvoyProxy>>, Diagnostic> {
    let merge_type = |proxy: Option<&Arc<EnvoyProxy>>| proxy.and_then(|proxy| proxy.spec.merge_type);
    let default = default.map(|spec| {
        Arc::new(EnvoyProxy {
            spec: spec.clone(),
            ..EnvoyProxy::default()
        })
    });
    let specific = merge(class, gateway, merge_type(gateway))?;
    merge(
        default.as_ref(),
        specific.as_ref(),
        merge_type(class).or(merge_type(gateway)),
    )
}

fn merge(
    base: Option<&Arc<EnvoyProxy>>,
    over: Option<&Arc<EnvoyProxy>>,
    how: Option<MergeType>,
) -> Result<Option<Arc<EnvoyProxy>>, Diagnostic> {
    let (Some(base), Some(over)) = (base, over) else {
        return Ok(over.or(base).cloned());
    };
    let Some(how) = how.filter(|how| *how != MergeType::Replace) else {
        return Ok(Some(Arc::clone(over)));
    };
    let unusable = |error: &dyn std::fmt::Display| {
        invalid(
            FieldPath::field("mergeType"),
            format!("the merged EnvoyProxy can't be used: {error}"),
        )
        .within("spec")
    };
    let to_json = |proxy: &EnvoyProxy| serde_json::to_value(proxy).map_err(|error| unusable(&error));
    let mut base = EnvoyProxy::clone(base);
    workload::adopt_kind(&mut base.spec, &over.spec);
    let mut over = EnvoyProxy::clone(over);
    tracing::inherit_collector(&base, &mut over.spec);
    let mut merged = to_json(&base)?;
    let over = to_json(&over)?;
    merge::merge(&mut merged, &over, how, &strategic::ENVOY_PROXY).map_err(|fault| unusable(&fault))?;
    read(&merged)
        .map(|proxy| Some(Arc::new(proxy)))
        .map_err(|misfit| unusable(&misfit))
}

/// Validates an EnvoyProxy beyond what its types enforce. The faults have paths into the object.
pub fn validate(spec: &EnvoyProxySpec, config: &Config) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    if let Some(provider) = &spec.provider {
        faults.extend(
            provider_faults(provider)
                .into_iter()
                .map(|fault| fault.within("provider")),
        );
        let rules = isolation::IsolationRules {
            shares_namespace: !config.gateway_namespace_mode,
            allows_patches: config.envoy_proxy_patch,
        };
        let kubernetes = provider.kubernetes.iter().filter(|_| !config.running_on_host);
        let forbidden = kubernetes.flat_map(|kubernetes| isolation::provider_faults(kubernetes, rules));
        faults.extend(forbidden.map(|fault| fault.within("kubernetes").within("provider")));
        let creates_objects = !config.running_on_host && !config.infra_remotely_managed;
        if creates_objects && let Some(kubernetes) = &provider.kubernetes {
            faults.extend(
                label_faults(kubernetes)
                    .into_iter()
                    .map(|fault| fault.within("kubernetes").within("provider")),
            );
        }
    }
    if !has_warnings(config) {
        faults.extend(access_log_faults(spec));
        faults.extend(filter_order_fault(&spec.filter_order));
    }
    let unknown = spec.backend_tls.as_ref().and_then(|tls| {
        tls_parameters::fault(
            &tls.ciphers,
            &tls.ecdh_curves,
            &tls.signature_algorithms,
            INVALID_PARAMETERS,
        )
    });
    faults.extend(unknown.map(|fault| fault.within("backendTLS")));
    faults.extend(
        spec.bootstrap
            .as_ref()
            .and_then(bootstrap_fault)
            .map(|fault| fault.within("bootstrap")),
    );
    faults.into_iter().map(|fault| fault.within("spec")).collect()
}

/// Whether all invalid telemetry, an invalid filter order and deprecated fields are warnings.
pub(super) fn has_warnings(config: &Config) -> bool {
    Conventions::new(config.behavior, EnvoyVersion::DEFAULT).envoy_proxy_warnings
}

/// The warnings about an EnvoyProxy that don't depend on other objects.
pub fn warnings(spec: &EnvoyProxySpec, config: &Config) -> Vec<Diagnostic> {
    let mut warnings: Vec<Diagnostic> = ignorable_faults(spec, config)
        .into_iter()
        .map(as_ignored_warning)
        .collect();
    if has_warnings(config) {
        warnings.extend(deprecated(spec));
    }
    warnings
}

/// The faults in settings that proxies run without. Metrics never affect requests, so they are always among them.
pub(super) fn ignorable_faults(spec: &EnvoyProxySpec, config: &Config) -> Vec<Diagnostic> {
    let mut faults = metrics_faults(spec);
    if has_warnings(config) {
        faults.extend(access_log_faults(spec));
        faults.extend(filter_order_fault(&spec.filter_order));
    }
    faults.into_iter().map(|fault| fault.within("spec")).collect()
}

/// The warning that the setting with this fault is ignored.
pub(super) fn as_ignored_warning(fault: Diagnostic) -> Diagnostic {
    Diagnostic {
        reason: INVALID_FIELD,
        message: format!("{}; the setting is ignored", fault.message),
        ..fault
    }
}

/// A warning for each deprecated field that is set.
pub fn deprecated(spec: &EnvoyProxySpec) -> Vec<Diagnostic> {
    let warning = |field: &str, instead: &str| {
        Diagnostic::new(
            FieldPath::field(field),
            DEPRECATED_FIELD,
            format!("is deprecated: use {instead}"),
        )
    };
    let host = || warning("host", "backendRefs");
    let mut hosts = Vec::new();
    if let Some(telemetry) = &spec.telemetry {
        for (index, setting) in telemetry.access_log.iter().flat_map(|log| &log.settings).enumerate() {
            for (position, sink) in setting.sinks.iter().enumerate() {
                if sink
                    .open_telemetry
                    .as_ref()
                    .is_some_and(|collector| collector.host.is_some())
                {
                    let in_setting = host().within("openTelemetry").within_item("sinks", position);
                    hosts.push(in_setting.within_item("settings", index).within("accessLog"));
                }
            }
        }
        if telemetry
            .tracing
            .as_ref()
            .is_some_and(|tracing| tracing.provider.host.is_some())
        {
            hosts.push(host().within("provider").within("tracing"));
        }
        for (index, sink) in telemetry.metrics.iter().flat_map(|metrics| &metrics.sinks).enumerate() {
            if sink
                .open_telemetry
                .as_ref()
                .is_some_and(|collector| collector.host.is_some())
            {
                hosts.push(
                    host()
                        .within("openTelemetry")
                        .within_item("sinks", index)
                        .within("metrics"),
                );
            }
        }
    }
    let lua = spec
        .lua_validation
        .map(|_| warning("luaValidation", "lua.validationType"));
    hosts
        .into_iter()
        .map(|host| host.within("telemetry"))
        .chain(lua)
        .map(|warning| warning.within("spec"))
        .collect()
}

/// The fault of a bootstrap value that isn't a YAML mapping.
fn bootstrap_fault(
    ProxyBootstrap {
        r#type,
        value,
        json_patches: _,
    }: &ProxyBootstrap,
) -> Option<Diagnostic> {
    let text = value.as_ref().filter(|_| *r#type != Some(BootstrapType::JsonPatch))?;
    let message = match yaml::embedded::<Value>(text) {
        Ok(Value::Object(_) | Value::Null) => return None,
        Ok(_) => "must be a YAML mapping".to_owned(),
        Err(yaml::Error::Limit(limit)) => limit.to_string(),
        Err(yaml::Error::Syntax(error)) => format!("is not valid YAML: {error}"),
    };
    Some(invalid(FieldPath::field("value"), message))
}

/// The first `filterOrder` entry that creates a cycle or has neither `before` nor `after`.
fn filter_order_fault(order: &[FilterPosition]) -> Option<Diagnostic> {
    let mut successors: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (index, FilterPosition { name, before, after }) in order.iter().enumerate() {
        let (first, second) = match (before, after) {
            (Some(before), _) => (name.as_str(), before.as_str()),
            (None, Some(after)) => (after.as_str(), name.as_str()),
            (None, None) => {
                let fault = invalid(FieldPath::root(), "must set either before or after");
                return Some(fault.within_item("filterOrder", index));
            }
        };
        if first == second || reaches(&successors, second, first) {
            let message = format!("{first} can't come before {second}: earlier entries put {second} before {first}");
            return Some(invalid(FieldPath::root(), message).within_item("filterOrder", index));
        }
        successors.entry(first).or_default().insert(second);
    }
    None
}

/// Whether `to` must come after `from`.
fn reaches(successors: &BTreeMap<&str, BTreeSet<&str>>, from: &str, to: &str) -> bool {
    let mut seen = BTreeSet::new();
    let mut open = vec![from];
    while let Some(filter) = open.pop() {
        if filter == to {
            return true;
        }
        if seen.insert(filter) {
            open.extend(successors.get(filter).into_iter().flatten().copied());
        }
    }
    false
}
