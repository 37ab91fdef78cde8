//! Errors of an EnvoyProxy that only rendering reveals: in bootstrap overrides and object patches.

use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_gateway::defaults::SHUTDOWN_MANAGER_IMAGE;
use gateway_api::envoy_gateway::{EnvoyGateway, RuntimeFlag};
use gateway_ir::infra::Infra;
use serde_json::{Value, json};

use super::bootstrap::{BootstrapOptions, bootstrap, customize, oidc, telemetry};
use super::object::{InfraObject, envoy_container};
use super::render::render;
use super::settings::InfraSettings;

/// Why a fleet can't be rendered as its EnvoyProxy specifies. Paths begin at the InfraIR.
pub fn render_errors(infra: &Infra, config: &Config) -> Vec<Diagnostic> {
    rendered_bootstrap(infra, config)
        .and_then(Result::err)
        .unwrap_or_default()
}

/// The runtime keys for OIDC cookies that lack their safe value in the bootstrap of the fleet's proxies, each with that
/// value.
pub fn unsafe_oidc_keys(infra: &Infra, config: &Config) -> Vec<(&'static str, bool)> {
    rendered_bootstrap(infra, config)
        .and_then(Result::ok)
        .map(|text| oidc::unsafe_runtime_keys(&text))
        .unwrap_or_default()
}

/// Renders the fleet, and returns the bootstrap of its proxies. `None` if it has no EnvoyProxy, or isn't ours to run.
pub(crate) fn rendered_bootstrap(infra: &Infra, config: &Config) -> Option<Result<String, Vec<Diagnostic>>> {
    let fleet = infra.proxy.as_ref().filter(|_| !config.infra_remotely_managed)?;
    let proxy = fleet.config.as_ref()?;
    if config.running_on_host {
        let options =
            telemetry::with_standalone_settings(BootstrapOptions::standalone("127.0.0.1", 0), fleet, &proxy.spec);
        let text = customize::customized(bootstrap(&options), proxy.spec.bootstrap.as_ref());
        let located = |fault: Diagnostic| fault.within("spec").within("config").within("proxy");
        return Some(text.map_err(|faults| faults.into_iter().map(located).collect()));
    }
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
    let settings = InfraSettings {
        file: Arc::new(EnvoyGateway::from_value(&file).unwrap_or_default()),
        controller_namespace: config.controller_namespace.clone(),
        dns_domain: config.dns_domain.clone(),
        ipv6_cluster: config.ipv6_cluster,
        shutdown_manager_image: SHUTDOWN_MANAGER_IMAGE.to_owned(),
        ca_certificate: None,
    };
    Some(render(infra, &settings).map(|objects| objects.iter().find_map(bootstrap_of).unwrap_or_default().to_owned()))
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
