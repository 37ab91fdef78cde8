//! The inputs of an installation.

use std::collections::BTreeMap;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::kubernetes::quantity::Quantity;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as WrittenQuantity;

use super::chart::is_empty;
use super::configuration::ConfigFile;
use super::images;
use super::network::ports::{TUNNEL_PORT, WEBHOOK_PORT};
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
        check_replicas(values, *autoscaled, &mut faults);
        check_image(values, &mut faults);
        check_disruption_budget(values, &mut faults);
        check_pull_policy(values, &mut faults);
        check_pull_secrets(values, &mut faults);
        check_network(values, &mut faults);

        check_namespace("namespace", namespace, &mut faults);
        if !is_dns_label(instance) {
            faults.push(invalid(
                "instance",
                format!("`{instance}` is not a valid name: {LABEL_RULE}"),
            ));
        }
        if let Some(class) = &values.gateway_class
            && !class.split('.').all(is_dns_label)
        {
            faults.push(invalid(
                "gatewayClass",
                format!("`{class}` is not a valid name: {LABEL_RULE}"),
            ));
        }
        for watched in config.file.watched_namespaces() {
            check_namespace("watchNamespaces", watched, &mut faults);
        }

        if let Some(resources) = &values.resources {
            check_quantities("limits", resources.limits.as_ref(), &mut faults);
            check_quantities("requests", resources.requests.as_ref(), &mut faults);
        }
        faults
    }
}

fn invalid(field: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic::new(FieldPath::field(field), INVALID, message)
}

fn check_replicas(values: &Values, autoscaled: bool, faults: &mut Vec<Diagnostic>) {
    let Some(replicas) = values.replicas else { return };
    if autoscaled || values.has_autoscaler() {
        let message = "a HorizontalPodAutoscaler controls the agent's replicas: change it instead";
        faults.push(invalid("replicas", message));
    }
    if replicas < 1 {
        let message = format!("{replicas} is not a valid number of replicas: use 1 or more");
        faults.push(invalid("replicas", message));
    }
}

/// Checks the own key `image`, or else the image that the chart's keys name.
fn check_image(values: &Values, faults: &mut Vec<Diagnostic>) {
    if let Some(image) = &values.image {
        if image.is_empty() || image.contains(char::is_whitespace) {
            let message = "is not a valid image reference, such as registry.example/gateway-agent:v1";
            faults.push(invalid("image", message));
        }
    } else if let Some((key, image)) = images::agent_image(&values.chart)
        && images::is_envoy_gateway_image(&image)
    {
        let message = format!("{image} is Envoy Gateway's image, not the agent's: pass --image, or remove the key");
        faults.push(invalid(key, message));
    }
}

fn check_disruption_budget(values: &Values, faults: &mut Vec<Diagnostic>) {
    let is_set = |key: &str| values.chart.get(key).is_some_and(|limit| !is_empty(limit));
    if is_set("podDisruptionBudget.minAvailable") && is_set("podDisruptionBudget.maxUnavailable") {
        let message = "has both minAvailable and maxUnavailable: set one of them to 0";
        faults.push(invalid("podDisruptionBudget", message));
    }
}

fn check_pull_policy(values: &Values, faults: &mut Vec<Diagnostic>) {
    if let Some(policy) = &values.image_pull_policy
        && !["Always", "IfNotPresent", "Never"].contains(&policy.as_str())
    {
        let message = format!("`{policy}` is not a valid pull policy: use Always, IfNotPresent or Never");
        faults.push(invalid("imagePullPolicy", message));
    }
}

fn check_pull_secrets(values: &Values, faults: &mut Vec<Diagnostic>) {
    for name in values.pull_secret_names() {
        if !name
            .chars()
            .all(|character| matches!(character, 'a'..='z' | '0'..='9' | '-' | '.'))
        {
            let message = format!("`{name}` is not the name of a Secret: use only a-z, 0-9, - and .");
            faults.push(invalid("imagePullSecrets", message));
        }
    }
}

fn check_network(values: &Values, faults: &mut Vec<Diagnostic>) {
    const NAMESPACES: &str = "networkPolicy.proxyNamespaces";
    let port = values.webhook_port();
    if ![WEBHOOK_PORT, TUNNEL_PORT].map(u64::from).contains(&port) {
        let message = format!("the webhook is not served on port {port}: use {WEBHOOK_PORT} or {TUNNEL_PORT}");
        faults.push(invalid("topologyInjector.port", message));
    }
    for name in values.resolved().list(NAMESPACES) {
        check_namespace(NAMESPACES, name.as_str().unwrap_or_default(), faults);
    }
}

fn check_namespace(field: &str, name: &str, faults: &mut Vec<Diagnostic>) {
    if !is_dns_label(name) {
        faults.push(invalid(
            field,
            format!("`{name}` is not a valid namespace name: {LABEL_RULE}"),
        ));
    }
}

/// Checks the `quantities` of the field `list` of `resources`.
fn check_quantities(
    list: &'static str,
    quantities: Option<&BTreeMap<String, WrittenQuantity>>,
    faults: &mut Vec<Diagnostic>,
) {
    let Some(quantities) = quantities else { return };
    for (resource, WrittenQuantity(text)) in quantities {
        if Quantity(text.clone()).value().is_none() {
            let path = FieldPath::field(resource).within(list).within("resources");
            let message = format!("`{text}` is not a valid quantity, such as 100m, 1 or 256Mi");
            faults.push(Diagnostic::new(path, INVALID, message));
        }
    }
}

/// The rule for DNS labels, for messages.
const LABEL_RULE: &str = "use at most 63 characters from a-z, 0-9 and -, with no - at the start or end";

fn is_dns_label(text: &str) -> bool {
    let inside = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    (1..=63).contains(&text.len()) && text.chars().all(inside) && !text.starts_with('-') && !text.ends_with('-')
}
