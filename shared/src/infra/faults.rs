//! Faults of an EnvoyProxy that only rendering reveals: in bootstrap overrides and object patches.

use serde_json::json;

use super::bootstrap::{Options, bootstrap, customize, telemetry};
use super::render::render;
use super::settings::Settings;
use crate::api::envoy_gateway::defaults::SHUTDOWN_MANAGER_IMAGE;
use crate::config::Config;
use crate::diagnostic::Diagnostic;
use crate::ir::infra::Infra;
use crate::reading::read;

/// Why a fleet can't be rendered as its EnvoyProxy specifies. Paths begin at the InfraIR.
pub fn faults(infra: &Infra, config: &Config) -> Vec<Diagnostic> {
    let Some(fleet) = infra.proxy.as_ref().filter(|_| !config.infra_remotely_managed) else { return Vec::new() };
    let Some(proxy) = &fleet.config else { return Vec::new() };
    if config.running_on_host {
        let options = telemetry::on_this_host(Options::on_this_host("127.0.0.1", 0), fleet, &proxy.spec);
        let faults = customize::customized(bootstrap(&options), proxy.spec.bootstrap.as_ref()).err();
        return faults
            .into_iter()
            .flatten()
            .map(|fault| fault.within("spec").within("config").within("proxy"))
            .collect();
    }
    // The deploy mode is the only setting of the configuration file that affects what is patched.
    let mode = if config.gateway_namespace_mode { "GatewayNamespace" } else { "ControllerNamespace" };
    let file = json!({"provider": {"type": "Kubernetes", "kubernetes": {"deploy": {"type": mode}}}});
    let settings = Settings {
        file: read(&file).unwrap_or_default(),
        controller_namespace: config.controller_namespace.clone(),
        dns_domain: config.dns_domain.clone(),
        shutdown_manager_image: SHUTDOWN_MANAGER_IMAGE.to_owned(),
        ca_certificate: None,
    };
    render(infra, &settings).err().unwrap_or_default()
}
