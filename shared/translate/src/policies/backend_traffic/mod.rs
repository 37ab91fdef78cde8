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
use gateway_ir::traffic::TrafficFeatures;
use gateway_ir::traffic::rate_limit::RateLimit;
use serde_json::Value;

use self::effect::BackendTraffic;
use super::cluster_settings::{self, FaultCollector};
use crate::backends::client_certificate;
use crate::engine::view::TrackedResources;
use crate::policies::attachment::source::PolicySource;
use crate::policies::attachment::spec::ParsedSpec;

/// Translates a policy, returning its settings and its faults.
pub(super) fn translate(view: &TrackedResources<'_>, source: &PolicySource<'_>) -> (BackendTraffic, Vec<Diagnostic>) {
    let ParsedSpec {
        value: spec,
        mut faults,
    } = source.read::<BackendTrafficPolicySpec>();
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
        merge_type,
        // Translated separately: its rules are named after the policy that defines them.
        rate_limit: _,
        bandwidth_limit,
        fault_injection,
        admission_control,
        use_client_protocol,
        compression,
        compressor,
        response_override,
        http_upgrade,
        request_buffer,
        telemetry,
        // Used when backends are resolved.
        routing_type: _,
    } = spec;
    let settings = ClusterSettings {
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
    };
    let mut found = Vec::new();
    let TrafficFeatures { mut cluster, retry, .. } = cluster_settings::features(&settings, &mut found);
    cluster.admission_control = admission_control.as_ref().map(admission_control::admission_control);
    cluster.http3 = http3.and_then(|spec| http3::http3(&spec, &cluster, use_client_protocol));
    if let Some(check) = &mut cluster.health_check {
        cluster_settings::choose_protocol(check, || {
            view.conventions(source.context.gateway, source.context.envoy_proxy)
        });
    }
    let policy = &source.policy.id.key;
    if let Some(dns) = &mut cluster.dns {
        dns.name = policy.to_string();
    }
    let rate_limit = rate_limit(view, source, merge_type).map_err(|fault| found.push(fault.within("rateLimit")));
    let owner = &source.owner("responseOverride").id.key;
    let overridden = response_override::response_override(view, &response_override, policy, owner)
        .map_err(|fault| found.push(fault));
    let mut refused = FaultCollector(&mut found);
    let features = TrafficFeatures {
        cluster,
        rate_limit: rate_limit.ok().flatten().map(Box::new),
        bandwidth_limit: bandwidth_limit
            .as_ref()
            .map(|spec| Box::new(bandwidth_limit::bandwidth_limit(spec, &mut refused))),
        fault_injection: fault_injection
            .as_ref()
            .map(|spec| Box::new(fault_injection::fault_injection(spec, &mut refused))),
        retry,
        response_override: overridden.ok().flatten().map(Box::new),
        compression: compression::compressions(&compression, &compressor, &mut refused),
        http_upgrade: upgrade::upgrades(&http_upgrade, &mut refused),
        telemetry: telemetry
            .as_ref()
            .map(|spec| Box::new(telemetry::telemetry(spec, &mut refused))),
        request_buffer: request_buffer
            .as_ref()
            .and_then(|spec| request_buffer::request_buffer(view, spec, &mut refused))
            .map(Box::new),
    };
    if features.buffers_requests() && !features.http_upgrade.is_empty() {
        refused.reject(
            &["requestBuffer"],
            "can't be used with httpUpgrade unless its mode is LimitOnly: upgraded requests can't be buffered",
        );
    }
    faults.extend(found.into_iter().map(|fault| fault.within("spec")));
    (
        BackendTraffic {
            features: Arc::new(features),
            use_client_protocol,
        },
        faults,
    )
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
    let is_unseen = *input_lacks_control_plane
        && view
            .secret(&ObjectKey::new(controller_namespace, PROXY_SECRET))
            .is_none();
    let has_certificate = *running_on_host || is_unseen || client_certificate::for_control_plane(view).is_some();
    (!has_certificate).then(|| {
        format!(
            "needs a valid certificate in Secret {controller_namespace}/{PROXY_SECRET}, which proxies present to the rate limit service: create it \
             with `gateway-agent certgen`"
        )
    })
}

/// The rate limits of a policy and of the parent it is merged with, each named after its own policy. The merged spec
/// must be valid, and is used instead if either policy is invalid by itself.
fn rate_limit(
    view: &TrackedResources<'_>,
    source: &PolicySource<'_>,
    merge_type: Option<MergeType>,
) -> Result<Option<RateLimit>, Diagnostic> {
    let read = |spec: &Value, owner: &RawObject| {
        // Parse errors are already reported for the whole spec.
        let spec = spec
            .get("rateLimit")
            .map(|spec| ParsedSpec::<RateLimitSpec>::read(spec).value);
        spec.map(|spec| rate_limit::rate_limit(&spec, &owner.id.key, || missing_rate_limit_prerequisite(view)))
            .transpose()
    };
    let both = read(source.spec, source.policy)?;
    let Some(above) = source.parent_policy else {
        return Ok(both);
    };
    let of = |policy: &RawObject| read(&policy.spec, policy).ok().flatten();
    Ok(match (of(above), of(source.policy)) {
        (Some(above), Some(own)) => Some(rate_limit::merged(
            above,
            own,
            merge_type == Some(MergeType::StrategicMerge),
        )?),
        (Some(above), None) if source.policy.spec.get("rateLimit").is_none() => Some(above),
        _ => both,
    })
}
