//! The images that the chart's keys select: the agent's, and those that the configuration file names.

use gateway_api::envoy_gateway::defaults::{ENVOY_PROXY_IMAGE, RATE_LIMIT_IMAGE};
use gateway_api::names::RATE_LIMIT;
use serde_json::{Value, json};

use crate::chart::{ChartValues, find, is_empty};

/// The key with the repository of the agent's image.
pub(crate) const REPOSITORY: &str = "deployment.envoyGateway.image.repository";

/// The key with the tag for [`REPOSITORY`].
pub(crate) const TAG: &str = "deployment.envoyGateway.image.tag";

/// The key with the whole reference of the agent's image.
pub(crate) const REFERENCE: &str = "global.images.envoyGateway.image";

/// The key and the image that it names for the agent.
pub(crate) fn agent_image(chart: &ChartValues) -> Option<(&'static str, String)> {
    match (chart.non_empty_string(REPOSITORY), chart.non_empty_string(TAG)) {
        (Some(repository), Some(tag)) => Some((REPOSITORY, format!("{repository}:{tag}"))),
        (Some(repository), None) => Some((REPOSITORY, repository.to_owned())),
        (None, _) => Some((REFERENCE, chart.non_empty_string(REFERENCE)?.to_owned())),
    }
}

/// `image` or else `default`, in the registry of `global.imageRegistry`. An image without a tag or digest gets the
/// default's tag.
pub(crate) fn resolved(chart: &ChartValues, image: Option<&str>, default: &str) -> String {
    let mut image = image.unwrap_or(default).to_owned();
    let has_tag_or_digest = image.rsplit('/').next().is_some_and(|name| name.contains(':'));
    if !has_tag_or_digest {
        let default_tag = default.rsplit(':').next().unwrap_or_default();
        image = format!("{image}:{default_tag}");
    }

    let Some(registry) = chart.non_empty_string("global.imageRegistry") else {
        return image;
    };
    let without_registry = image.split_once('/').map_or(image.as_str(), |(_, path)| path);
    format!("{registry}/{without_registry}")
}

/// Whether an image is Envoy Gateway's controller, in any registry.
pub(crate) fn is_envoy_gateway_image(image: &str) -> bool {
    let mut segments = image.rsplit('/');
    let name = segments.next().and_then(|name| name.split([':', '@']).next());
    matches!(name, Some("gateway" | "gateway-dev")) && segments.next() == Some("envoyproxy")
}

/// A workload that the agent creates, and whose image the chart's keys can set.
struct Workload<'a> {
    /// Its key below `global.images`.
    images_key: &'a str,
    /// The dotted path of its settings in the configuration.
    path: &'a str,
    container: &'a str,
    default_image: &'a str,
}

/// The fields of the configuration `document` that `global` provides defaults for, by dotted path.
pub(crate) fn in_configuration(chart: &ChartValues, document: &Value) -> Vec<(String, Value)> {
    const DAEMON_SET: &str = "envoyProxy.provider.kubernetes.envoyDaemonSet";
    const DEPLOYMENT: &str = "envoyProxy.provider.kubernetes.envoyDeployment";
    let is_daemon_set = find(document, DAEMON_SET).is_some_and(Value::is_object);

    let rate_limit = Workload {
        images_key: "ratelimit",
        path: "provider.kubernetes.rateLimitDeployment",
        container: RATE_LIMIT,
        default_image: RATE_LIMIT_IMAGE,
    };
    let proxies = Workload {
        images_key: "envoyProxy",
        path: if is_daemon_set { DAEMON_SET } else { DEPLOYMENT },
        container: "envoy",
        default_image: ENVOY_PROXY_IMAGE,
    };

    let mut fields = workload_fields(&rate_limit, chart, document);
    fields.extend(workload_fields(&proxies, chart, document));
    fields.retain(|(_, value)| !is_empty(value));
    fields
}

/// The fields for the image, the pull secrets and the pull policy of `workload`.
fn workload_fields(workload: &Workload<'_>, chart: &ChartValues, document: &Value) -> Vec<(String, Value)> {
    let Workload {
        images_key,
        path,
        container,
        default_image,
    } = *workload;
    let key = |name: &str| format!("global.images.{images_key}.{name}");
    let mut fields = Vec::new();

    let image = chart.non_empty_string(&key("image"));
    // As in Envoy Gateway's chart, the global registry and secrets apply to proxies only if their image is set.
    let uses_global_keys = image.is_some() || container == RATE_LIMIT;
    let changes_image =
        image.is_some() || (uses_global_keys && chart.non_empty_string("global.imageRegistry").is_some());
    let has_repository = find(document, &format!("{path}.container.imageRepository")).is_some();
    if changes_image && !has_repository {
        fields.push((
            format!("{path}.container.image"),
            json!(resolved(chart, image, default_image)),
        ));
    }

    let secrets_key = key("pullSecrets");
    let secrets = if uses_global_keys {
        chart.first_non_empty(&["global.imagePullSecrets", &secrets_key])
    } else {
        chart.first_non_empty(&[&secrets_key])
    };
    fields.push((format!("{path}.pod.imagePullSecrets"), secrets));

    // The configuration has no field for the pull policy, which is IfNotPresent.
    if let Some(policy) = chart.non_empty_string(&key("pullPolicy"))
        && policy != "IfNotPresent"
    {
        let pod = json!({ "containers": [{ "name": container, "imagePullPolicy": policy }] });
        let patch = json!({ "type": "StrategicMerge", "value": { "spec": { "template": { "spec": pod } } } });
        fields.push((format!("{path}.patch"), patch));
    }
    fields
}
