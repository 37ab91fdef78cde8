//! Checks of the configuration file beyond its types: deprecated fields and the default EnvoyProxy.

use anyhow::bail;
use gateway_agent_support::program::durations::debounce;
use gateway_api::config::Config;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::envoy_gateway::extension::{ExtensionService, GroupVersionKind};
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_resources::decode::ManifestFinding;
use gateway_translate::fleets::envoy_proxy;

/// The warnings about `file`, which is called `name`.
///
/// # Errors
/// When a setting is invalid, and `behavior` doesn't allow it.
pub(super) fn warnings(name: &str, file: &EnvoyGateway, config: &Config) -> anyhow::Result<Vec<ManifestFinding>> {
    let errors = invalid_settings(file, config);
    let warnings = questionable_settings(file, config)?;

    let is_strict = Conventions::new(config.behavior, EnvoyVersion::DEFAULT).strict_configuration;
    if is_strict && !errors.is_empty() {
        let lines: Vec<String> = errors
            .iter()
            .map(|error| format!("{}: {}", error.path, error.message))
            .collect();
        bail!("{}", lines.join("; "));
    }

    let mut findings = Vec::new();
    for FieldProblem { path, message } in errors.into_iter().chain(warnings) {
        findings.push(ManifestFinding {
            file: name.to_owned(),
            line: 0,
            document: 0,
            object: None,
            path,
            message,
            instead: None,
        });
    }
    Ok(findings)
}

/// What is wrong with one field of the configuration file.
struct FieldProblem {
    path: String,
    message: String,
}

impl FieldProblem {
    /// The problem for a diagnostic about the default EnvoyProxy, whose `spec` is the field `envoyProxy`.
    fn in_envoy_proxy(diagnostic: Diagnostic) -> Self {
        Self {
            path: diagnostic.path.to_string().replacen("spec", "envoyProxy", 1),
            message: diagnostic.message,
        }
    }
}

/// The settings that a strict `behavior` rejects.
fn invalid_settings(file: &EnvoyGateway, config: &Config) -> Vec<FieldProblem> {
    let mut problems = Vec::new();
    if let Some(spec) = &file.envoy_proxy {
        problems.extend(
            envoy_proxy::validate(spec, config)
                .into_iter()
                .map(FieldProblem::in_envoy_proxy),
        );
    }

    for (server_index, server) in file.extension_managers().iter().enumerate() {
        for (index, backend) in server.backend_resources.iter().enumerate() {
            if is_built_in(backend) {
                problems.push(FieldProblem {
                    path: format!(
                        "{}.backendResources[{index}]",
                        extension_manager_path(file, server_index)
                    ),
                    message: format!(
                        "the agent resolves {} backends itself: remove it, and use the Cluster hook",
                        backend.kind
                    ),
                });
            }
        }
    }
    problems
}

/// The settings that are valid, but deprecated or without effect.
///
/// # Errors
/// When `debounce` is invalid.
fn questionable_settings(file: &EnvoyGateway, config: &Config) -> anyhow::Result<Vec<FieldProblem>> {
    let mut problems = Vec::new();
    if let Some(spec) = &file.envoy_proxy {
        problems.extend(
            envoy_proxy::warnings(spec, config)
                .into_iter()
                .map(FieldProblem::in_envoy_proxy),
        );
    }

    problems.extend(deprecated_address(
        "provider.custom.infrastructure.remote",
        remote_service(file),
    ));
    for (index, server) in file.extension_managers().iter().enumerate() {
        problems.extend(deprecated_address(
            &extension_manager_path(file, index),
            server.service.as_ref(),
        ));
    }

    if debounce(file)?.is_some() && !file.runs_on_kubernetes() {
        problems.push(FieldProblem {
            path: "debounce".to_owned(),
            message: "has no effect on objects that are read from files".to_owned(),
        });
    }
    Ok(problems)
}

/// The warning for the `service` under `parent`, if it has `host` or `port`.
fn deprecated_address(parent: &str, service: Option<&ExtensionService>) -> Option<FieldProblem> {
    let service = service?;
    if service.host.is_none() && service.port.is_none() {
        return None;
    }
    Some(FieldProblem {
        path: format!("{parent}.service"),
        message: "host and port are deprecated: use fqdn, ip or unix".to_owned(),
    })
}

/// The service of the remote infrastructure provider.
fn remote_service(file: &EnvoyGateway) -> Option<&ExtensionService> {
    let custom = file.provider.as_ref()?.custom.as_ref()?;
    custom.infrastructure.as_ref()?.remote.as_ref()?.service.as_ref()
}

/// The field path of the extension server at `index`.
fn extension_manager_path(file: &EnvoyGateway, index: usize) -> String {
    if file.extension_managers.is_empty() {
        "extensionManager".to_owned()
    } else {
        format!("extensionManagers[{index}]")
    }
}

fn is_built_in(backend: &GroupVersionKind) -> bool {
    let mut built_in = ObjectKind::with(Capability::Backend);
    built_in.any(|kind| kind.names().group == backend.group && kind.names().kind == backend.kind)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use gateway_agent_support::program::durations::Batching;
    use gateway_resources::decode;

    use super::*;

    /// The paths of the warnings, or the error.
    fn checked(text: &str) -> Result<Vec<String>, String> {
        let file = decode::config("c.yaml", text).unwrap().config;
        let found = warnings("c.yaml", &file, &Config::new(&file)).map_err(|error| error.to_string())?;
        Ok(found.into_iter().map(|finding| finding.path).collect())
    }

    #[test]
    fn what_1_10_rejects_is_a_warning_with_the_behavior_of_1_9() {
        for (text, path) in [
            ("envoyProxy: {provider: {type: Host}}", "envoyProxy.provider.host"),
            (
                "extensionManager: {backendResources: [{group: a, version: v1, kind: Service}, {group: '', version: v1, kind: Service}]}",
                "extensionManager.backendResources[1]",
            ),
        ] {
            assert_eq!(checked(text).unwrap(), [path]);
            let error = checked(&format!("behavior: v1.10\n{text}")).unwrap_err();
            assert!(error.starts_with(path), "{error}");
        }
    }

    #[test]
    fn host_and_port_of_a_server_are_deprecated() {
        let text = "extensionManagers: [{service: {unix: {path: /a}}}, {service: {host: a, port: 1}}]";
        assert_eq!(checked(text).unwrap(), ["extensionManagers[1].service"]);
    }

    #[test]
    fn debounce_has_defaults_and_limits() {
        let file = decode::config("c.yaml", "debounce: {}").unwrap().config;
        let wanted = Batching {
            after: Duration::from_millis(100),
            max: Duration::from_secs(10),
        };
        assert_eq!(debounce(&file).unwrap(), Some(wanted));
        assert_eq!(
            checked("debounce: {after: 0s}").unwrap_err(),
            "debounce.after must be greater than zero"
        );
        assert_eq!(
            checked("debounce: {after: 11s}").unwrap_err(),
            "debounce.max 10s must be at least debounce.after 11s"
        );
    }
}
