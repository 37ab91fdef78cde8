//! Checks of the configuration file beyond its types: durations, deprecated fields and the default EnvoyProxy.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use gateway_shared::api::duration;
use gateway_shared::api::envoy_gateway::behavior::Conventions;
use gateway_shared::api::envoy_gateway::extension::GroupVersionKind;
use gateway_shared::api::envoy_gateway::{Debounce, EnvoyGateway};
use gateway_shared::api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::config::Config;
use gateway_shared::diagnostic::Diagnostic;
use gateway_shared::resources::decode::ManifestFinding;
use gateway_shared::translate::fleets::envoy_proxy;

/// Validates that a duration of the configuration, if set, is greater than zero.
pub(crate) fn positive(time: Option<duration::Duration>, field: &str) -> anyhow::Result<Option<Duration>> {
    let Some(time) = time else { return Ok(None) };
    let nanos = u64::try_from(time.as_nanos()).ok().filter(|nanos| *nanos > 0);
    nanos
        .map(|nanos| Some(Duration::from_nanos(nanos)))
        .with_context(|| format!("{field} must be greater than zero"))
}

/// When a batch of changes ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Batching {
    /// This long after its last change.
    pub(crate) after: Duration,
    /// This long after its first change, at the latest.
    pub(crate) max: Duration,
}

/// The `debounce` of `file`, with its defaults.
pub(crate) fn debounce(file: &EnvoyGateway) -> anyhow::Result<Option<Batching>> {
    let Some(Debounce { after, max }) = &file.debounce else {
        return Ok(None);
    };
    let after = positive(*after, "debounce.after")?.unwrap_or(Duration::from_millis(100));
    let max = positive(*max, "debounce.max")?.unwrap_or(Duration::from_secs(10));
    ensure!(
        max >= after,
        "debounce.max {max:?} must be at least debounce.after {after:?}"
    );
    Ok(Some(Batching { after, max }))
}

/// The warnings about `file`, which is called `name`.
///
/// # Errors
/// When a setting is invalid, and `behavior` doesn't allow it.
pub(super) fn warnings(name: &str, file: &EnvoyGateway, config: &Config) -> anyhow::Result<Vec<ManifestFinding>> {
    let of_proxy = |fault: Diagnostic| (fault.path.to_string().replacen("spec", "envoyProxy", 1), fault.message);
    let mut faults: Vec<(String, String)> = Vec::new();
    let mut warnings: Vec<(String, String)> = Vec::new();
    if let Some(spec) = &file.envoy_proxy {
        faults.extend(envoy_proxy::validate(spec, config).into_iter().map(of_proxy));
        warnings.extend(envoy_proxy::warnings(spec, config).into_iter().map(of_proxy));
    }
    let infrastructure = file
        .provider
        .as_ref()
        .and_then(|it| it.custom.as_ref()?.infrastructure.as_ref());
    let remote = infrastructure.and_then(|it| it.remote.as_ref()?.service.as_ref());
    let mut services = vec![("provider.custom.infrastructure.remote".to_owned(), remote)];
    for (index, server) in file.extension_managers().iter().enumerate() {
        let is_listed = !file.extension_managers.is_empty();
        let field = if is_listed {
            format!("extensionManagers[{index}]")
        } else {
            "extensionManager".to_owned()
        };
        for (index, known) in server
            .backend_resources
            .iter()
            .enumerate()
            .filter(|(_, it)| is_built_in(it))
        {
            let message = format!(
                "the agent resolves {} backends itself: remove it, and use the Cluster hook",
                known.kind
            );
            faults.push((format!("{field}.backendResources[{index}]"), message));
        }
        services.push((field, server.service.as_ref()));
    }
    for (field, service) in services {
        if service.is_some_and(|service| service.host.is_some() || service.port.is_some()) {
            warnings.push((
                format!("{field}.service"),
                "host and port are deprecated: use fqdn, ip or unix".to_owned(),
            ));
        }
    }
    if debounce(file)?.is_some() && !file.runs_on_kubernetes() {
        warnings.push((
            "debounce".to_owned(),
            "has no effect on objects that are read from files".to_owned(),
        ));
    }
    ensure!(
        faults.is_empty() || !Conventions::new(config.behavior, EnvoyVersion::DEFAULT).strict_configuration,
        "{}",
        faults
            .iter()
            .map(|(path, message)| format!("{path}: {message}"))
            .collect::<Vec<_>>()
            .join("; ")
    );
    let finding = |(path, message)| ManifestFinding {
        file: name.to_owned(),
        line: 0,
        document: 0,
        object: None,
        path,
        message,
        instead: None,
    };
    Ok(faults.into_iter().chain(warnings).map(finding).collect())
}

fn is_built_in(known: &GroupVersionKind) -> bool {
    ObjectKind::with(Capability::Backend).any(|it| it.names().group == known.group && it.names().kind == known.kind)
}

#[cfg(test)]
mod tests {
    use gateway_shared::resources::decode;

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
