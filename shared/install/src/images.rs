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
    match (chart.text(REPOSITORY), chart.text(TAG)) {
        (Some(repository), Some(tag)) => Some((REPOSITORY, format!("{repository}:{tag}"))),
        (Some(repository), None) => Some((REPOSITORY, repository.to_owned())),
        (None, _) => Some((REFERENCE, chart.text(REFERENCE)?.to_owned())),
    }
}

/// `image` or else `default`, in the registry of `global.imageRegistry`. An image without a tag or digest gets the
/// default's tag.
pub(crate) fn resolved(chart: &ChartValues, image: Option<&str>, default: &str) -> String {
    let mut image = image.unwrap_or(default).to_owned();
    if !image.rsplit('/').next().is_some_and(|name| name.contains(':')) {
        image = format!("{image}:{}", default.rsplit(':').next().unwrap_or_default());
    }
    match chart.text("global.imageRegistry") {
        Some(registry) => format!(
            "{registry}/{}",
            image.split_once('/').map_or(image.as_str(), |(_, path)| path)
        ),
        None => image,
    }
}

/// Whether an image is Envoy Gateway's controller, in any registry.
pub(crate) fn is_envoy_gateway_image(image: &str) -> bool {
    let mut segments = image.rsplit('/');
    let name = segments.next().and_then(|name| name.split([':', '@']).next());
    matches!(name, Some("gateway" | "gateway-dev")) && segments.next() == Some("envoyproxy")
}

/// The fields of the configuration `document` that `global` provides defaults for, by dotted path.
pub(crate) fn in_configuration(chart: &ChartValues, document: &Value) -> Vec<(String, Value)> {
    let kubernetes = "envoyProxy.provider.kubernetes";
    let is_daemon_set = find(document, &format!("{kubernetes}.envoyDaemonSet")).is_some_and(Value::is_object);
    let proxies = format!(
        "{kubernetes}.{}",
        if is_daemon_set {
            "envoyDaemonSet"
        } else {
            "envoyDeployment"
        }
    );
    let mut fields = Vec::new();
    for (entry, workload, container, default) in [
        (
            "ratelimit",
            "provider.kubernetes.rateLimitDeployment",
            RATE_LIMIT,
            RATE_LIMIT_IMAGE,
        ),
        ("envoyProxy", proxies.as_str(), "envoy", ENVOY_PROXY_IMAGE),
    ] {
        let key = |name: &str| format!("global.images.{entry}.{name}");
        let image = chart.text(&key("image"));
        // As in Envoy Gateway's chart, the global registry and secrets apply to proxies only if their image is set.
        let is_global = image.is_some() || container == RATE_LIMIT;
        let is_set = image.is_some() || is_global && chart.text("global.imageRegistry").is_some();
        if is_set && find(document, &format!("{workload}.container.imageRepository")).is_none() {
            fields.push((
                format!("{workload}.container.image"),
                json!(resolved(chart, image, default)),
            ));
        }
        let own = key("pullSecrets");
        let secrets = if is_global {
            chart.first_non_empty(&["global.imagePullSecrets", &own])
        } else {
            chart.first_non_empty(&[&own])
        };
        fields.push((format!("{workload}.pod.imagePullSecrets"), secrets));
        // The configuration has no field for the pull policy, which is IfNotPresent.
        if let Some(policy) = chart
            .text(&key("pullPolicy"))
            .filter(|policy| *policy != "IfNotPresent")
        {
            let pod = json!({ "containers": [{ "name": container, "imagePullPolicy": policy }] });
            let patch = json!({ "type": "StrategicMerge", "value": { "spec": { "template": { "spec": pod } } } });
            fields.push((format!("{workload}.patch"), patch));
        }
    }
    fields.retain(|(_, value)| !is_empty(value));
    fields
}
