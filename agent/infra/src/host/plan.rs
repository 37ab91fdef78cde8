//! From the infrastructure IR to the Envoys of this host.

use std::net::SocketAddr;
use std::time::Duration;

use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::envoy_proxy::{EnvoyProxySpec, IpFamily};
use gateway_infra::bootstrap::tuning::{ProxyTuning, SKIP_FIELD_SEARCH};
use gateway_infra::bootstrap::{BootstrapOptions, bootstrap, customize, lean, telemetry};
use gateway_infra::{LogLevels, log_levels};
use gateway_ir::infra::ProxyInfra;

use super::proxy::HostProxy;

/// Plans the Envoy for `fleet`, with its xDS server at `xds`, or on the state directory's socket if `None`. Also
/// returns messages about settings that could not be applied.
pub fn plan(
    fleet: &ProxyInfra,
    conventions: Conventions,
    xds: Option<SocketAddr>,
    drain_timeout: Duration,
) -> (HostProxy, Vec<String>) {
    let default_spec = EnvoyProxySpec::default();
    let spec = fleet.config.as_ref().map_or(&default_spec, |config| &config.spec);

    let options = BootstrapOptions {
        claim_headers_guard: conventions.claim_headers_guard,
        ..BootstrapOptions::for_standalone_agent(xds)
    };
    let options = telemetry::with_standalone_settings(options, fleet, spec);

    let mut bootstrap_override = None;
    let mut left_out = Vec::new();
    if let Some(change) = &spec.bootstrap {
        match customize::customized(bootstrap(&options), Some(change)) {
            Ok(document) => bootstrap_override = Some(document),
            Err(faults) => {
                for fault in &faults {
                    left_out.push(format!("spec.{fault}; Envoy runs with the default bootstrap"));
                }
            }
        }
    }

    let LogLevels { default, components } = log_levels(spec);
    let mut proxy = HostProxy {
        ir_key: fleet.name.clone(),
        bootstrap: options,
        bootstrap_override,
        dual_stack: matches!(spec.ip_family, Some(IpFamily::DualStack | IpFamily::PreferDualStack)),
        log_level: default,
        component_log_level: Some(components),
        concurrency: spec.concurrency,
        extra_arguments: spec.extra_args.clone(),
        drain_timeout: configured_drain_timeout(spec).unwrap_or(drain_timeout),
    };
    if let Some(text) = lean::with_profile(&proxy.bootstrap_text(), fleet.profile, spec) {
        proxy.bootstrap_override = Some(text);
    }
    (proxy, left_out)
}

/// Applies `tuning` to the `proxy` that was planned for `fleet`.
pub fn tune(proxy: &mut HostProxy, fleet: &ProxyInfra, tuning: ProxyTuning) {
    let default_spec = EnvoyProxySpec::default();
    let spec = fleet.config.as_ref().map_or(&default_spec, |config| &config.spec);
    if let Some(text) = tuning.bootstrap(&proxy.bootstrap_text(), spec) {
        proxy.bootstrap_override = Some(text);
    }
    if tuning.skips_field_search(spec) {
        proxy.extra_arguments.insert(0, SKIP_FIELD_SEARCH.to_owned());
    }
}

/// The EnvoyProxy's drain timeout, unless it is unset or negative.
fn configured_drain_timeout(spec: &EnvoyProxySpec) -> Option<Duration> {
    let timeout = spec.shutdown.as_ref()?.drain_timeout?;
    let nanos = u64::try_from(timeout.as_nanos()).ok()?;
    Some(Duration::from_nanos(nanos))
}

#[cfg(test)]
mod tests {
    use gateway_api::envoy_gateway::behavior::Behavior;
    use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    fn planned(spec: serde_json::Value) -> (HostProxy, Vec<String>) {
        let fleet = json!({
            "name": "default/eg",
            "config": { "spec": spec },
            "resolvedMetricSinks": [{ "destination": { "settings": [
                { "endpoints": [{ "host": "collector.example", "port": 4317 }] },
            ] } }],
        });
        let fleet: ProxyInfra = reading::read(&fleet).unwrap();
        let conventions = Conventions::new(Behavior::DEFAULT, EnvoyVersion::DEFAULT);
        plan(
            &fleet,
            conventions,
            Some(SocketAddr::from(([0, 0, 0, 0], 18000))),
            Duration::from_secs(60),
        )
    }

    #[test]
    fn bootstrap_patch_applies_to_the_standalone_bootstrap() {
        let change = json!([{ "op": "add", "path": "/admin/profile_path", "value": "/tmp/profile" }]);
        let (proxy, left_out) = planned(json!({
            "telemetry": { "metrics": {} },
            "bootstrap": { "type": "JSONPatch", "jsonPatches": change },
        }));
        let document = proxy.bootstrap_override.unwrap_or_default();
        assert!(document.contains("profile_path: /tmp/profile") && document.contains("address: collector.example"));
        assert!(left_out.is_empty(), "{left_out:?}");
    }

    #[test]
    fn invalid_bootstrap_override_is_reported_and_default_is_used() {
        let (proxy, left_out) = planned(json!({ "bootstrap": { "type": "Merge", "value": "admin: 1" } }));
        assert_eq!(proxy.bootstrap_override, None);
        assert!(
            left_out
                .iter()
                .all(|message| message.starts_with("spec.bootstrap.value: invalid bootstrap: "))
        );
        assert_eq!(left_out.len(), 1);
    }
}
