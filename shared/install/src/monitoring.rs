//! The PodMonitor that makes the Prometheus Operator scrape the agent.

use serde_json::json;

use super::chart::union;
use super::object::{InstallKind, InstallObject, InstallStep};
use super::options::InstallOptions;
use super::{NAME, labels};

/// The PodMonitor, if it is enabled.
pub(super) fn pod_monitor(options: &InstallOptions) -> Option<InstallObject> {
    let values = options.values.resolved();
    if values.get("podMonitor.enabled") != true {
        return None;
    }
    let mut endpoint = json!({ "port": "metrics", "path": "/metrics" });
    values.copy("podMonitor", &["interval"], &mut endpoint);
    let labels_of_monitor = union([values.get("podMonitor.labels"), labels::common(options)]);
    let content = json!({
        "metadata": { "name": NAME, "namespace": options.namespace, "labels": labels_of_monitor },
        "spec": { "selector": { "matchLabels": labels::selector(options) }, "podMetricsEndpoints": [endpoint] },
    });
    Some(InstallObject::new(InstallStep::Agent, InstallKind::PodMonitor, content))
}
