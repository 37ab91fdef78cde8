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
use gateway_api::envoy_proxy::profile::ProxyProfile;
use gateway_api::envoy_proxy::provider::EnvoyProxyKubernetesProvider;
use gateway_api::envoy_proxy::{EnvoyProxy, EnvoyProxySpec};
use gateway_api::isolation;
use gateway_documents::reading::read;
use gateway_documents::yaml;
use gateway_ir::merge::{self, strategic};
use serde_json::Value;

pub use self::fault::INVALID_PARAMETERS;
use self::fault::{deprecated_field, invalid};
use self::labels::label_faults;
use self::provider::provider_faults;
use self::telemetry::{
    access_log_faults, deprecated_collector_hosts, ignored_collector_fields, ignored_metrics_fields, metrics_faults,
};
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

    let mut fields = Vec::new();
    // TLS fingerprints apply only to downstream clients.
    if backend_tls.as_ref().is_some_and(|tls| !tls.fingerprints.is_empty()) {
        fields.push("backendTLS.fingerprints");
    }
    if let Some(telemetry) = telemetry
        && let Some(metrics) = &telemetry.metrics
    {
        fields.extend(ignored_metrics_fields(metrics));
    }
    // On a host, proxies run the Envoy binary that the agent was given.
    if let Some(provider) = provider
        && let Some(host) = &provider.host
        && host.envoy_version.is_some()
    {
        fields.push("provider.host.envoyVersion");
    }
    if let Some(telemetry) = telemetry {
        fields.extend(ignored_collector_fields(telemetry));
    }
    fields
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
    let class_merge_type = class.and_then(|proxy| proxy.spec.merge_type);
    let gateway_merge_type = gateway.and_then(|proxy| proxy.spec.merge_type);
    let default = default.map(|spec| {
        Arc::new(EnvoyProxy {
            spec: spec.clone(),
            ..EnvoyProxy::default()
        })
    });

    let specific = merge(class, gateway, gateway_merge_type)?;
    merge(
        default.as_ref(),
        specific.as_ref(),
        class_merge_type.or(gateway_merge_type),
    )
}

/// Merges the more specific EnvoyProxy `over` into `base`.
fn merge(
    base: Option<&Arc<EnvoyProxy>>,
    over: Option<&Arc<EnvoyProxy>>,
    merge_type: Option<MergeType>,
) -> Result<Option<Arc<EnvoyProxy>>, Diagnostic> {
    let (Some(base), Some(over)) = (base, over) else {
        return Ok(over.or(base).cloned());
    };
    let merge_type = match merge_type {
        None | Some(MergeType::Replace) => return Ok(Some(Arc::clone(over))),
        Some(merge_type) => merge_type,
    };

    // Adjust the settings that a plain merge would get wrong.
    let mut base = EnvoyProxy::clone(base);
    let mut over = EnvoyProxy::clone(over);
    workload::adopt_kind(&mut base.spec, &over.spec);
    tracing::inherit_collector(&base, &mut over.spec);

    let mut merged = serde_json::to_value(&base).map_err(unusable_merge)?;
    let over = serde_json::to_value(&over).map_err(unusable_merge)?;
    merge::merge(&mut merged, &over, merge_type, &strategic::ENVOY_PROXY).map_err(unusable_merge)?;
    let proxy: EnvoyProxy = read(&merged).map_err(unusable_merge)?;
    Ok(Some(Arc::new(proxy)))
}

fn unusable_merge(error: impl std::fmt::Display) -> Diagnostic {
    let message = format!("the merged EnvoyProxy can't be used: {error}");
    invalid(FieldPath::field("mergeType"), message).within("spec")
}

/// The faults of an EnvoyProxy's `spec` and of its annotations, with paths into the object.
pub(super) fn faults(proxy: &EnvoyProxy, config: &Config) -> Vec<Diagnostic> {
    let mut faults = validate(&proxy.spec, config);
    faults.extend(ProxyProfile::annotation_fault(proxy));
    faults
}

/// Validates an EnvoyProxy beyond what its types enforce. The faults have paths into the object.
pub fn validate(spec: &EnvoyProxySpec, config: &Config) -> Vec<Diagnostic> {
    let mut faults = Vec::new();

    if let Some(provider) = &spec.provider {
        for fault in provider_faults(provider) {
            faults.push(fault.within("provider"));
        }
        if let Some(kubernetes) = &provider.kubernetes
            && !config.running_on_host
        {
            for fault in faults_in_cluster(kubernetes, config) {
                faults.push(fault.within("kubernetes").within("provider"));
            }
        }
    }

    if !has_warnings(config) {
        faults.extend(access_log_faults(spec));
        faults.extend(filter_order_fault(&spec.filter_order));
    }

    if let Some(tls) = &spec.backend_tls
        && let Some(fault) = tls_parameters::fault(
            &tls.ciphers,
            &tls.ecdh_curves,
            &tls.signature_algorithms,
            INVALID_PARAMETERS,
        )
    {
        faults.push(fault.within("backendTLS"));
    }

    if let Some(bootstrap) = &spec.bootstrap
        && let Some(fault) = bootstrap_fault(bootstrap)
    {
        faults.push(fault.within("bootstrap"));
    }

    faults.into_iter().map(|fault| fault.within("spec")).collect()
}

/// The faults of `provider.kubernetes` that matter only in a cluster: broken isolation rules and invalid labels.
fn faults_in_cluster(kubernetes: &EnvoyProxyKubernetesProvider, config: &Config) -> Vec<Diagnostic> {
    let rules = isolation::IsolationRules {
        shares_namespace: !config.gateway_namespace_mode,
        allows_patches: config.envoy_proxy_patch,
    };
    let mut faults = isolation::provider_faults(kubernetes, rules);
    // With a remote provider, the agent creates no objects with these labels.
    if !config.infra_remotely_managed {
        faults.extend(label_faults(kubernetes));
    }
    faults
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
    let mut warnings = Vec::new();
    if let Some(telemetry) = &spec.telemetry {
        for warning in deprecated_collector_hosts(telemetry) {
            warnings.push(warning.within("telemetry").within("spec"));
        }
    }
    if spec.lua_validation.is_some() {
        warnings.push(deprecated_field("luaValidation", "lua.validationType").within("spec"));
    }
    warnings
}

/// The fault of a bootstrap value that isn't a YAML mapping.
fn bootstrap_fault(bootstrap: &ProxyBootstrap) -> Option<Diagnostic> {
    let ProxyBootstrap {
        r#type,
        value,
        json_patches: _,
    } = bootstrap;
    if *r#type == Some(BootstrapType::JsonPatch) {
        return None;
    }

    let text = value.as_ref()?;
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
        if seen.insert(filter)
            && let Some(next) = successors.get(filter)
        {
            open.extend(next.iter().copied());
        }
    }
    false
}
