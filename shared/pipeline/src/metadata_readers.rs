//! The readers of metadata that a fleet's xDS resources don't show: its settings, patches and bootstrap.

use gateway_api::config::Config;
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_ir::infra::Infra;
use gateway_ir::patch::PatchResult;
use gateway_xds::MetadataReader;
use gateway_xds::MetadataScope;
use serde_json::Value;

/// What can give the fleet's proxies configuration that the agent didn't write, or asks for the metadata.
pub(crate) fn configured_readers(
    config: &Config,
    infra: Option<&Infra>,
    patched: &[PatchResult],
) -> Vec<MetadataReader> {
    let mut readers = Vec::new();
    if config.always_send_metadata {
        readers.push(MetadataReader::RuntimeFlag);
    }
    if !config.extension_servers.is_empty() {
        readers.push(MetadataReader::ExtensionServer);
    }
    if config.infra_remotely_managed {
        readers.push(MetadataReader::RemoteInfrastructure);
    }
    // A patch that fails counts too: it applies as soon as its target exists.
    for patch in patched {
        readers.push(MetadataReader::PatchPolicy(format!(
            "{}/{}",
            patch.namespace, patch.name
        )));
    }
    if let Some(proxy) = infra.and_then(|infra| infra.proxy.as_ref())
        && let Some(envoy_proxy) = &proxy.config
    {
        let fields = bootstrap_changes(&envoy_proxy.spec);
        readers.extend(fields.into_iter().map(MetadataReader::EnvoyProxyField));
    }
    readers
}

/// The metadata that these configured `readers` need. What a patch adds is searched like the rest of the resources, so the
/// patch itself replaces no cluster.
pub(crate) fn needed_scope(readers: &[MetadataReader]) -> MetadataScope {
    let scope = |reader: &MetadataReader| match reader {
        MetadataReader::PatchPolicy(_) => MetadataScope::Routes,
        _ => MetadataScope::Everything,
    };
    readers.iter().map(scope).max().unwrap_or_default()
}

/// The fleet's changes to Envoy's bootstrap as text, in which to search for the names of clusters.
pub(crate) fn bootstrap_text(infra: Option<&Infra>) -> String {
    let Some(envoy_proxy) = infra.and_then(|infra| infra.proxy.as_ref()?.config.as_ref()) else {
        return String::new();
    };
    if bootstrap_changes(&envoy_proxy.spec).is_empty() {
        return String::new();
    }
    // It was decoded from JSON.
    string_values(&serde_json::to_value(&envoy_proxy.spec).unwrap_or_default())
}

/// The keys and strings in `value`, each on its own lines. In JSON text, an escaped line break would join the next word.
fn string_values(value: &Value) -> String {
    match value {
        Value::String(text) => format!("{text}\n"),
        Value::Array(items) => items.iter().map(string_values).collect(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(key, value)| [format!("{key}\n"), string_values(value)])
            .collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => String::new(),
    }
}

/// The fields of `spec` that are set and can change the bootstrap.
fn bootstrap_changes(spec: &EnvoyProxySpec) -> Vec<&'static str> {
    let mut fields = Vec::new();
    if spec.bootstrap.is_some() {
        fields.push("spec.bootstrap");
    }
    if spec.extra_args.iter().any(|argument| names_a_bootstrap(argument)) {
        fields.push("spec.extraArgs");
    }

    let Some(kubernetes) = spec.provider.as_ref().and_then(|provider| provider.kubernetes.as_ref()) else {
        return fields;
    };
    if let Some(deployment) = &kubernetes.envoy_deployment
        && deployment.patch.is_some()
    {
        fields.push("spec.provider.kubernetes.envoyDeployment.patch");
    }
    if let Some(daemon_set) = &kubernetes.envoy_daemon_set
        && daemon_set.patch.is_some()
    {
        fields.push("spec.provider.kubernetes.envoyDaemonSet.patch");
    }
    fields
}

/// Whether this argument of Envoy is `-c`, `--config-path` or `--config-yaml`.
fn names_a_bootstrap(argument: &str) -> bool {
    argument.starts_with("-c") || argument.starts_with("--config")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_name_in_a_key_or_after_a_line_break_stays_a_word() {
        let text = string_values(&serde_json::json!({"value": {"httproute/a": 1}, "extraArgs": ["b:\nhttproute/b"]}));
        for name in ["httproute/a", "httproute/b"] {
            assert!(text.split_whitespace().any(|word| word == name), "{text}");
        }
    }
}
