//! Applies a [`ProxyTuning`] to the Envoy container of a rendered workload.

use gateway_api::config::Config;
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use serde_json::{Value, json};

use crate::bootstrap::tuning::{ProxyTuning, SKIP_FIELD_SEARCH};
use crate::object::{bootstrap_argument, envoy_container};

/// Tunes the Envoy in `object`, if that is a workload of the fleet with this `spec`. A command line that a patch has
/// set stays as it is.
pub fn tune_workload(object: &mut Value, spec: &EnvoyProxySpec, config: &Config) {
    if patches_command_line(spec) {
        return;
    }
    let image = envoy_container(object).and_then(|container| container.get("image")?.as_str());
    let tuning = ProxyTuning::new(config, image.and_then(EnvoyVersion::of_image));
    let Some((arguments, position)) = bootstrap_argument(object) else {
        return;
    };

    let Some(Value::String(bootstrap)) = arguments.get_mut(position) else {
        return;
    };
    if let Some(tuned) = tuning.bootstrap(bootstrap, spec) {
        *bootstrap = tuned;
    }
    if tuning.skips_field_search(spec) {
        // Not at the end, where `extraArgs` are.
        arguments.insert(position.saturating_add(1), json!(SKIP_FIELD_SEARCH));
    }
}

fn patches_command_line(spec: &EnvoyProxySpec) -> bool {
    let Some(kubernetes) = spec.provider.as_ref().and_then(|provider| provider.kubernetes.as_ref()) else {
        return false;
    };
    let patches = [
        kubernetes
            .envoy_deployment
            .as_ref()
            .and_then(|workload| workload.patch.as_ref()),
        kubernetes
            .envoy_daemon_set
            .as_ref()
            .and_then(|workload| workload.patch.as_ref()),
    ];
    for patch in patches.into_iter().flatten() {
        if let Some(container) = envoy_container(&patch.value)
            && (container.get("args").is_some() || container.get("command").is_some())
        {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use gateway_api::envoy_gateway::defaults::ENVOY_PROXY_IMAGE;
    use gateway_documents::reading;

    use super::*;

    fn workload(envoy: &Value) -> Value {
        json!({"spec": {"template": {"spec": {"containers": [{"name": "sidecar"}, envoy]}}}})
    }

    /// The tuned arguments of a container with this image, whose fleet has a patch with these fields of the container.
    fn tuned(image: &str, patched: &Value) -> Vec<String> {
        let kubernetes = json!({"envoyDeployment": {"patch": {"value": workload(patched)}}});
        let spec = reading::read(&json!({"provider": {"type": "Kubernetes", "kubernetes": kubernetes}}));
        let envoy = json!({"name": "envoy", "image": image, "args": ["--config-yaml", "admin: {}", "--last"]});
        let mut object = workload(&envoy);
        tune_workload(&mut object, &spec.unwrap(), &Config::default());
        reading::read(&envoy_container(&object).unwrap()["args"]).unwrap()
    }

    #[test]
    fn only_an_image_of_a_supported_version_gets_the_flag_and_the_bins() {
        let unrelated = json!({"name": "envoy", "workingDir": "/tmp"});
        let default = tuned(ENVOY_PROXY_IMAGE, &unrelated);
        assert_eq!(default[2..], [SKIP_FIELD_SEARCH, "--last"]);
        assert!(default[1].contains("bins: 4"), "{default:?}");

        let custom = tuned("example.com/envoy:mine", &unrelated);
        assert_eq!(custom[2..], ["--last"]);
        assert!(
            custom[1].contains("deferred") && !custom[1].contains("bins"),
            "{custom:?}"
        );
    }

    #[test]
    fn a_command_line_from_a_patch_is_not_tuned() {
        for field in ["args", "command"] {
            let arguments = tuned(ENVOY_PROXY_IMAGE, &json!({"name": "envoy", field: ["mine"]}));
            assert_eq!(arguments, ["--config-yaml", "admin: {}", "--last"]);
        }
    }
}
