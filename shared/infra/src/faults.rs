//! Errors of an EnvoyProxy that only rendering reveals: in bootstrap overrides and object patches.

use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_gateway::defaults::SHUTDOWN_MANAGER_IMAGE;
use gateway_api::envoy_gateway::{EnvoyGateway, RuntimeFlag};
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_ir::infra::{Infra, ProxyInfra};
use serde_json::{Value, json};

use super::bootstrap::{BootstrapOptions, bootstrap, customize, oidc, telemetry};
use super::fleet::within_proxy_spec;
use super::object::{InfraObject, envoy_container};
use super::render::render;
use super::settings::InfraSettings;

/// Why a fleet can't be rendered as its EnvoyProxy specifies. Paths begin at the InfraIR.
pub fn render_errors(infra: &Infra, config: &Config) -> Vec<Diagnostic> {
    match rendered_bootstrap(infra, config) {
        Some(Err(faults)) => faults,
        Some(Ok(_)) | None => Vec::new(),
    }
}

/// The runtime keys for OIDC cookies that lack their safe value in the bootstrap of the fleet's proxies, each with that
/// value.
pub fn unsafe_oidc_keys(infra: &Infra, config: &Config) -> Vec<(&'static str, bool)> {
    match rendered_bootstrap(infra, config) {
        Some(Ok(text)) => oidc::unsafe_runtime_keys(&text),
        // `render_errors` reports a bootstrap that can't be rendered.
        Some(Err(_)) | None => Vec::new(),
    }
}

/// Renders the fleet, and returns the bootstrap of its proxies. `None` if it has no EnvoyProxy, or isn't ours to run.
pub(crate) fn rendered_bootstrap(infra: &Infra, config: &Config) -> Option<Result<String, Vec<Diagnostic>>> {
    if config.infra_remotely_managed {
        return None;
    }
    let fleet = infra.proxy.as_ref()?;
    let proxy = fleet.config.as_ref()?;
    if config.running_on_host {
        Some(standalone_bootstrap(fleet, &proxy.spec))
    } else {
        Some(pod_bootstrap(infra, config))
    }
}

fn standalone_bootstrap(fleet: &ProxyInfra, spec: &EnvoyProxySpec) -> Result<String, Vec<Diagnostic>> {
    let options = telemetry::with_standalone_settings(BootstrapOptions::standalone("127.0.0.1", 0), fleet, spec);
    customize::customized(bootstrap(&options), spec.bootstrap.as_ref()).map_err(within_proxy_spec)
}

/// Renders all objects of the fleet, since a patch can fail or change the bootstrap.
fn pod_bootstrap(infra: &Infra, config: &Config) -> Result<String, Vec<Diagnostic>> {
    let objects = render(infra, &settings_for_check(config))?;
    Ok(objects.iter().find_map(bootstrap_of).unwrap_or_default().to_owned())
}

/// The settings with which a fleet is rendered only to check it.
pub(crate) fn settings_for_check(config: &Config) -> InfraSettings {
    // Only the deploy mode and this flag of the configuration file affect what is patched.
    let disabled = if config.envoy_proxy_patch {
        json!([])
    } else {
        json!([RuntimeFlag::EnvoyProxyPatch])
    };
    let mode = if config.gateway_namespace_mode {
        "GatewayNamespace"
    } else {
        "ControllerNamespace"
    };
    let file = json!({
        "provider": {"type": "Kubernetes", "kubernetes": {"deploy": {"type": mode}}},
        "runtimeFlags": {"disabled": disabled},
    });
    InfraSettings {
        file: Arc::new(EnvoyGateway::from_value(&file).unwrap_or_default()),
        controller_namespace: config.controller_namespace.clone(),
        dns_domain: config.dns_domain.clone(),
        ipv6_cluster: config.ipv6_cluster,
        shutdown_manager_image: SHUTDOWN_MANAGER_IMAGE.to_owned(),
        ca_certificate: None,
    }
}

/// The value of `--config-yaml` in a workload's pods.
fn bootstrap_of(workload: &InfraObject) -> Option<&str> {
    let arguments = envoy_container(&workload.content)?
        .get("args")?
        .as_array()?
        .iter()
        .filter_map(Value::as_str);
    arguments.skip_while(|argument| *argument != "--config-yaml").nth(1)
}
