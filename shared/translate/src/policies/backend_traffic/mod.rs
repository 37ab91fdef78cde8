//! BackendTrafficPolicy: backend connection settings and request limits.

mod admission_control;
mod bandwidth_limit;
mod compression;
pub(super) mod effect;
mod fault_injection;
mod http3;
mod rate_limit;
mod request_buffer;
mod response_override;
mod telemetry;
mod upgrade;

use std::sync::Arc;

use gateway_api::backend::cluster_settings::ClusterSettings;
use gateway_api::backend_traffic_policy::BackendTrafficPolicySpec;
use gateway_api::backend_traffic_policy::rate_limit::RateLimitSpec;
use gateway_api::config::Config;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::kubernetes_infra::MergeType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::PROXY_SECRET;
use gateway_api::raw_object::RawObject;
use gateway_ir::traffic::rate_limit::RateLimit;
use gateway_ir::traffic::{ClusterTrafficFeatures, TrafficFeatures};
use serde_json::Value;

use self::effect::{BackendTraffic, GrpcCheck};
use super::cluster_settings::{self, grpc_check_path};
use super::left_out::{LeftOut, ValidSettings, applied_spec, left_out_fields, translate_valid};
use super::setting_fault::FaultCollector;
use crate::backends::client_certificate;
use crate::engine::view::TrackedResources;
use crate::policies::attachment::source::PolicySource;
use crate::policies::attachment::spec::ParsedSpec;

/// A translated policy.
pub(super) struct TrafficEffect {
    pub(super) traffic: BackendTraffic,
    /// Those that close its routes come first. A setting that is left out of the parent policy is that policy's fault.
    pub(super) faults: Vec<Diagnostic>,
    /// Whether its routes fail closed.
    pub(super) closes: bool,
}

/// Translates a policy.
pub(super) fn translate(view: &TrackedResources<'_>, source: &PolicySource<'_>) -> TrafficEffect {
    let spec = source.read::<BackendTrafficPolicySpec>();
    let ValidSettings {
        value: mut features,
        closing,
        left_out,
    } = translate_valid(source.policy, source.parent_policy, &spec, self_contained_features);
    let ParsedSpec {
        value: spec,
        mut faults,
    } = spec;
    faults.extend(closing);

    complete_cluster_features(view, source, &mut features.cluster);
    let mut route_faults = FaultCollector::default();
    add_route_features(view, source, &spec, &mut features, &mut route_faults);
    faults.extend(route_faults.into_diagnostics().map(|fault| fault.within("spec")));

    let closes = !faults.is_empty();
    for setting in &left_out {
        if setting.policy == source.policy.id {
            faults.push(setting.fault.clone());
        }
    }
    let traffic = BackendTraffic {
        grpc_check: grpc_check(view, source, &features.cluster, &left_out).map(Box::new),
        features: Arc::new(features),
        use_client_protocol: spec.use_client_protocol,
        left_out,
    };
    TrafficEffect {
        traffic,
        faults,
        closes,
    }
}

/// Translates the settings that depend on no other object. Fault paths are relative to `spec`.
fn self_contained_features(spec: &BackendTrafficPolicySpec, faults: &mut FaultCollector) -> TrafficFeatures {
    let BackendTrafficPolicySpec {
        target_ref: _,
        target_refs: _,
        target_selectors: _,
        load_balancer,
        retry,
        proxy_protocol,
        tcp_keepalive,
        health_check,
        circuit_breaker,
        timeout,
        connection,
        dns,
        http1,
        http2,
        http3,
        bandwidth_limit,
        fault_injection,
        admission_control,
        use_client_protocol,
        compression,
        compressor,
        http_upgrade,
        telemetry,
        // `add_route_features` translates these.
        merge_type: _,
        rate_limit: _,
        response_override: _,
        request_buffer: _,
        // Used when backends are resolved.
        routing_type: _,
    } = spec;

    // The settings of clusters.
    let settings = ClusterSettings {
        load_balancer: load_balancer.clone(),
        retry: retry.clone(),
        proxy_protocol: proxy_protocol.clone(),
        tcp_keepalive: tcp_keepalive.clone(),
        health_check: health_check.clone(),
        circuit_breaker: circuit_breaker.clone(),
        timeout: timeout.clone(),
        connection: connection.clone(),
        dns: dns.clone(),
        http1: http1.clone(),
        http2: http2.clone(),
    };
    let mut features = cluster_settings::features(&settings, faults);
    features.cluster.admission_control = admission_control.as_ref().map(admission_control::admission_control);
    if let Some(spec) = http3 {
        features.cluster.http3 = http3::http3(spec, &features.cluster, *use_client_protocol);
    }

    // The settings of routes.
    if let Some(spec) = bandwidth_limit {
        features.bandwidth_limit = Some(Box::new(bandwidth_limit::bandwidth_limit(spec, faults)));
    }
    if let Some(spec) = fault_injection {
        features.fault_injection = Some(Box::new(fault_injection::fault_injection(spec, faults)));
    }
    features.compression = compression::compressions(compression, compressor, faults);
    features.http_upgrade = upgrade::upgrades(http_upgrade, faults);
    if let Some(spec) = telemetry {
        features.telemetry = Some(Box::new(telemetry::telemetry(spec, faults)));
    }
    features
}

/// Adds the settings of routes that depend on other objects or on the configuration. All their faults close.
fn add_route_features(
    view: &TrackedResources<'_>,
    source: &PolicySource<'_>,
    spec: &BackendTrafficPolicySpec,
    features: &mut TrafficFeatures,
    faults: &mut FaultCollector,
) {
    match rate_limit(view, source, spec.merge_type) {
        Ok(limit) => features.rate_limit = limit.map(Box::new),
        Err(fault) => faults.close(fault.within("rateLimit")),
    }
    let policy = &source.policy.id.key;
    let owner = &source.owner("responseOverride").id.key;
    match response_override::response_override(view, &spec.response_override, policy, owner) {
        Ok(rules) => features.response_override = rules.map(Box::new),
        Err(fault) => faults.close(fault),
    }
    if let Some(spec) = &spec.request_buffer {
        features.request_buffer = request_buffer::request_buffer(view, spec, faults).map(Box::new);
    }

    if features.buffers_requests() && !features.http_upgrade.is_empty() {
        let message =
            "can't be used with httpUpgrade unless its mode is LimitOnly: upgraded requests can't be buffered";
        faults.reject(&["requestBuffer"], message);
    }
}

/// Adds to the cluster settings what depends on the policy and on its Gateway.
fn complete_cluster_features(
    view: &TrackedResources<'_>,
    source: &PolicySource<'_>,
    cluster: &mut ClusterTrafficFeatures,
) {
    if let Some(check) = &mut cluster.health_check {
        let conventions = || view.conventions(source.context.gateway, source.context.envoy_proxy);
        cluster_settings::choose_protocol(check, conventions);
    }
    if let Some(dns) = &mut cluster.dns {
        dns.name = source.policy.id.key.to_string();
    }
}

/// Which policy has the gRPC health check of `cluster`, and what replaces it for a backend without HTTP/2.
fn grpc_check(
    view: &TrackedResources<'_>,
    source: &PolicySource<'_>,
    cluster: &ClusterTrafficFeatures,
    left_out: &[LeftOut],
) -> Option<GrpcCheck> {
    cluster.health_check.as_ref()?.active.as_ref()?.grpc.as_ref()?;
    let mut check = GrpcCheck {
        policy: source.policy.id.clone(),
        replacement: None,
    };
    let Some(parent_policy) = source.parent_policy else {
        return Some(check);
    };
    if grpc_check_path()
        .get(&applied_spec(source.policy, left_out_fields(left_out)))
        .is_none()
    {
        check.policy = parent_policy.id.clone();
        return Some(check);
    }

    let spec = ParsedSpec::from_policy(parent_policy);
    let mut inherited = translate_valid(parent_policy, None, &spec, self_contained_features)
        .value
        .cluster;
    complete_cluster_features(view, source, &mut inherited);
    let active = inherited.health_check.and_then(|checks| checks.active);
    check.replacement = active.filter(|active| active.grpc.is_none());
    Some(check)
}

/// The missing prerequisite for global rate limiting, if any.
fn missing_rate_limit_prerequisite(view: &TrackedResources<'_>) -> Option<String> {
    let Config {
        rate_limit_service,
        running_on_host,
        input_lacks_control_plane,
        controller_namespace,
        ..
    } = view.config();
    if rate_limit_service.is_none() {
        return Some("requires the rate limit service: set rateLimit in the EnvoyGateway configuration".to_owned());
    }
    // Offline, the control plane's Secret may just be missing from the input.
    let is_secret_unknown = *input_lacks_control_plane
        && view
            .secret(&ObjectKey::new(controller_namespace, PROXY_SECRET))
            .is_none();
    if *running_on_host || is_secret_unknown || client_certificate::for_control_plane(view).is_some() {
        return None;
    }
    Some(format!(
        "needs a valid certificate in Secret {controller_namespace}/{PROXY_SECRET}, which proxies present to the rate \
         limit service: create it with `gateway-agent certgen`"
    ))
}

/// The rate limits of a policy and of the parent it is merged with, each named after its own policy. The merged spec
/// must be valid, and is used instead if either policy is invalid by itself.
fn rate_limit(
    view: &TrackedResources<'_>,
    source: &PolicySource<'_>,
    merge_type: Option<MergeType>,
) -> Result<Option<RateLimit>, Diagnostic> {
    let policy = source.policy;
    let from_merged_spec = read_rate_limit(view, source.spec, policy)?;
    let Some(parent_policy) = source.parent_policy else {
        return Ok(from_merged_spec);
    };

    let parent_limit = read_rate_limit(view, &parent_policy.spec, parent_policy);
    let own_limit = read_rate_limit(view, &policy.spec, policy);
    match (parent_limit, own_limit) {
        (Ok(Some(parent_limit)), Ok(Some(own_limit))) => {
            let merge_rules = merge_type == Some(MergeType::StrategicMerge);
            rate_limit::merged(parent_limit, own_limit, merge_rules).map(Some)
        }
        (Ok(Some(parent_limit)), Ok(None)) => Ok(Some(parent_limit)),
        _ => Ok(from_merged_spec),
    }
}

/// The rate limits in a policy's `spec`, named after `owner`; `None` if it has no `rateLimit`.
fn read_rate_limit(
    view: &TrackedResources<'_>,
    spec: &Value,
    owner: &RawObject,
) -> Result<Option<RateLimit>, Diagnostic> {
    let Some(raw) = spec.get("rateLimit") else {
        return Ok(None);
    };
    // Parse errors are already reported for the whole spec.
    let spec = ParsedSpec::<RateLimitSpec>::read(raw).value;
    rate_limit::rate_limit(&spec, &owner.id.key, || missing_rate_limit_prerequisite(view)).map(Some)
}
