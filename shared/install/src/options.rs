//! The inputs of an installation.

use gateway_api::diagnostic::{Diagnostic, FieldPath};

use super::chart::is_empty;
use super::configuration::ConfigFile;
use super::images;
use super::values::Values;

/// The instance label of Envoy Gateway's chart when it is installed as documented.
pub const DEFAULT_INSTANCE: &str = "eg";

/// The reason of a fault in a value.
const INVALID: &str = "Invalid";

/// The inputs of an installation.
#[derive(Clone, Debug)]
pub struct InstallOptions {
    /// The namespace of the control plane.
    pub namespace: String,
    /// The instance label, Helm's release name. It can't change once the Deployment exists.
    pub instance: String,
    /// The agent's version, for the version label.
    pub version: String,
    /// The configuration file.
    pub config: ConfigFile,
    /// The user's values.
    pub values: Values,
    /// An autoscaler that isn't part of the installation sets the number of agents.
    pub autoscaled: bool,
}

impl InstallOptions {
    /// Validates the options. Fault paths refer to the values.
    pub fn faults(&self) -> Vec<Diagnostic> {
        let Self {
            namespace,
            instance,
            version: _,
            config,
            values,
            autoscaled,
        } = self;
        let mut faults = config.faults();
        let mut fault = |field: &str, message: String| {
            faults.push(Diagnostic::new(FieldPath::field(field), INVALID, message));
        };
        if (*autoscaled || values.has_autoscaler()) && values.replicas.is_some() {
            fault(
                "replicas",
                "a HorizontalPodAutoscaler controls the agent's replicas: change it instead".to_owned(),
            );
        }
        if values.replicas.is_some_and(|replicas| replicas < 1) {
            fault(
                "replicas",
                format!("{} is not a valid number of replicas: use 1 or more", values.replicas()),
            );
        }
        if values
            .image
            .as_deref()
            .is_some_and(|image| image.is_empty() || image.contains(char::is_whitespace))
        {
            fault(
                "image",
                "is not a valid image reference, such as registry.example/gateway-agent:v1".to_owned(),
            );
        }
        if let Some((key, image)) = images::agent_image(&values.chart).filter(|_| values.image.is_none())
            && images::is_envoy_gateway_image(&image)
        {
            fault(
                key,
                format!("{image} is Envoy Gateway's image, not the agent's: pass --image, or remove the key"),
            );
        }
        let limits = ["podDisruptionBudget.minAvailable", "podDisruptionBudget.maxUnavailable"];
        if limits
            .iter()
            .all(|key| values.chart.get(key).is_some_and(|limit| !is_empty(limit)))
        {
            fault(
                "podDisruptionBudget",
                "has both minAvailable and maxUnavailable: set one of them to 0".to_owned(),
            );
        }
        if let Some(policy) = &values.image_pull_policy
            && !["Always", "IfNotPresent", "Never"].contains(&policy.as_str())
        {
            fault(
                "imagePullPolicy",
                format!("`{policy}` is not a valid pull policy: use Always, IfNotPresent or Never"),
            );
        }
        if !is_dns_label(namespace) {
            fault(
                "namespace",
                format!("`{namespace}` is not a valid namespace name: {LABEL_RULE}"),
            );
        }
        if !is_dns_label(instance) {
            fault("instance", format!("`{instance}` is not a valid name: {LABEL_RULE}"));
        }
        if let Some(class) = values
            .gateway_class
            .as_ref()
            .filter(|class| !class.split('.').all(is_dns_label))
        {
            fault("gatewayClass", format!("`{class}` is not a valid name: {LABEL_RULE}"));
        }
        for watched in config
            .file
            .watched_namespaces()
            .iter()
            .filter(|watched| !is_dns_label(watched))
        {
            fault(
                "watchNamespaces",
                format!("`{watched}` is not a valid namespace name: {LABEL_RULE}"),
            );
        }
        for (list, quantities) in [
            (
                "limits",
                values
                    .resources
                    .as_ref()
                    .and_then(|resources| resources.limits.as_ref()),
            ),
            (
                "requests",
                values
                    .resources
                    .as_ref()
                    .and_then(|resources| resources.requests.as_ref()),
            ),
        ] {
            for (resource, quantity) in quantities.into_iter().flatten() {
                if gateway_api::kubernetes::quantity::Quantity(quantity.0.clone())
                    .value()
                    .is_none()
                {
                    let path = FieldPath::field(resource).within(list).within("resources");
                    let message = format!("`{}` is not a valid quantity, such as 100m, 1 or 256Mi", quantity.0);
                    faults.push(Diagnostic::new(path, INVALID, message));
                }
            }
        }
        faults
    }
}

/// The rule for DNS labels, for messages.
const LABEL_RULE: &str = "use at most 63 characters from a-z, 0-9 and -, with no - at the start or end";

fn is_dns_label(text: &str) -> bool {
    let inside = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    (1..=63).contains(&text.len()) && text.chars().all(inside) && !text.starts_with('-') && !text.ends_with('-')
}
