//! A failed action, and the user's settings behind the fields that the API server refuses.

use gateway_infra::object::InfraKind;
use gateway_ir::infra::ProxyInfra;
use serde_json::Value;

use super::transition::ImmutableChange;
use crate::kube::api_errors;
use crate::kube::kinds::{InfraObjectId, settings_path};

/// Why an action failed.
#[derive(Debug)]
pub(in crate::kube) struct ActionFailure {
    message: String,
    refusal: Option<Box<FieldRefusal>>,
}

/// The fields of an object that can't have their rendered values.
#[derive(Debug)]
struct FieldRefusal {
    id: InfraObjectId,
    /// Their paths in the object.
    fields: Vec<String>,
    /// Whether only a new object can have the values.
    is_immutable: bool,
}

impl From<String> for ActionFailure {
    fn from(message: String) -> Self {
        Self { message, refusal: None }
    }
}

impl ActionFailure {
    /// The failure of a request that writes the object `id`.
    pub(super) fn of_write(id: &InfraObjectId, error: &kube::Error) -> Self {
        if let kube::Error::Api(status) = error
            && let fields = api_errors::invalid_fields(status)
            && !fields.is_empty()
        {
            let is_immutable = api_errors::is_immutable(status);
            return Self::refused(id, &status.message, fields, is_immutable);
        }
        api_errors::request_failed(id, "applied", error).into()
    }

    /// The failure of a `change` that was not sent to the API server.
    pub(super) fn of_immutable(id: &InfraObjectId, change: &ImmutableChange) -> Self {
        Self::refused(id, &change.why, vec![change.field.to_owned()], true)
    }

    fn refused(id: &InfraObjectId, why: &str, fields: Vec<String>, is_immutable: bool) -> Self {
        Self {
            message: format!("{id} can't be applied: {why}"),
            refusal: Some(Box::new(FieldRefusal {
                id: id.clone(),
                fields,
                is_immutable,
            })),
        }
    }

    /// What failed and how to fix it. With the `fleet` that was rendered, it names the settings that are refused.
    pub(in crate::kube) fn describe(&self, fleet: Option<&ProxyInfra>) -> String {
        let message = &self.message;
        let Some(refusal) = &self.refusal else {
            return message.clone();
        };
        let id = &refusal.id;
        let settings = match fleet {
            Some(fleet) => refusal.settings_in(fleet),
            None => Vec::new(),
        };
        let setting = if settings.is_empty() {
            "the setting".to_owned()
        } else {
            settings.join(" and ")
        };

        if !refusal.is_immutable {
            return format!("{message}. Correct {setting}");
        }
        let consequence = if id.kind == InfraKind::Service {
            ", usually with a new address"
        } else {
            ""
        };
        format!(
            "{message}. The field is immutable: undo the change of {setting}, or delete {id}, and the agent recreates \
             it{consequence}"
        )
    }
}

impl FieldRefusal {
    /// The settings of `fleet` that the refused fields come from.
    fn settings_in(&self, fleet: &ProxyInfra) -> Vec<String> {
        // Serializing these types doesn't fail. If it did, the message would only lack the setting.
        let proxy = serde_json::to_value(&fleet.config).unwrap_or_default();
        let origins = FieldOrigins {
            proxy: &proxy,
            section: settings_path(self.id.kind),
            has_addresses: !fleet.addresses.is_empty(),
            is_immutable: self.is_immutable,
        };
        let mut settings = Vec::new();
        for field in &self.fields {
            if let Some(setting) = origins.setting(field)
                && !settings.contains(&setting)
            {
                settings.push(setting);
            }
        }
        settings
    }
}

/// Finds the settings that the fields of one object come from.
struct FieldOrigins<'a> {
    /// The manifest of the fleet's EnvoyProxy.
    proxy: &'a Value,
    /// The path of the object's settings in it.
    section: Option<&'static str>,
    /// Whether a Gateway of the fleet requests addresses.
    has_addresses: bool,
    /// Whether the cause may be a setting that was removed.
    is_immutable: bool,
}

impl FieldOrigins<'_> {
    /// The setting behind `field`, a path in the object. `None` if the user set nothing that explains it.
    fn setting(&self, field: &str) -> Option<String> {
        let section = self.section?;
        let mut steps = steps(field);
        // The API server reports `clusterIP` as the first of `clusterIPs`.
        let is_cluster_ip = matches!(steps.as_slice(), ["spec", "clusterIP" | "clusterIPs"]);
        if is_cluster_ip && !self.is_patched(&steps) {
            steps = vec!["spec", "clusterIP"];
        }
        let in_proxy = |path: &str| Some(format!("{path} of the EnvoyProxy"));
        let patch = format!("{section}.patch");

        if self.is_patched(&steps) {
            return in_proxy(&patch);
        }
        if self.has_addresses && (is_cluster_ip || steps == ["spec", "externalIPs"]) {
            return Some("spec.addresses of the Gateway".to_owned());
        }
        if is_cluster_ip && self.is_immutable {
            return in_proxy(&patch);
        }
        if let Some(path) = own_setting(section, &steps)
            && (self.value_at(&path).is_some() || self.may_have_been_removed(&steps))
        {
            return in_proxy(&path);
        }
        // A field can be missing from an item that the patch adds.
        let (_, parent) = steps.split_last()?;
        if parent.len() > 1 && self.is_patched(parent) {
            return in_proxy(&patch);
        }
        None
    }

    fn may_have_been_removed(&self, steps: &[&str]) -> bool {
        self.is_immutable && matches!(steps, ["spec", "loadBalancerClass" | "ipFamilies"])
    }

    fn value_at(&self, path: &str) -> Option<&Value> {
        let value = path.split('.').try_fold(self.proxy, Value::get)?;
        (!value.is_null()).then_some(value)
    }

    fn is_patched(&self, steps: &[&str]) -> bool {
        let Some(section) = self.section else {
            return false;
        };
        let patch = self.value_at(&format!("{section}.patch.value"));
        patch.is_some_and(|patch| has_path(patch, steps))
    }
}

/// The names in a path such as `spec.ports[0].nodePort`, without the indexes.
fn steps(field: &str) -> Vec<&str> {
    let mut steps = Vec::new();
    for step in field.split('.') {
        steps.push(step.split_once('[').map_or(step, |(name, _)| name));
    }
    steps
}

/// Whether `value` has the path `steps`, in any item of the lists on the way.
fn has_path(value: &Value, steps: &[&str]) -> bool {
    let Some((first, rest)) = steps.split_first() else {
        return true;
    };
    match value {
        Value::Array(items) => items.iter().any(|item| has_path(item, steps)),
        _ => value.get(first).is_some_and(|inner| has_path(inner, rest)),
    }
}

/// The path that an EnvoyProxy's setting for the object's field `steps` would have. Most have the field's own name.
fn own_setting(section: &str, steps: &[&str]) -> Option<String> {
    let setting = match steps {
        ["spec", "ipFamilies" | "ipFamilyPolicy"] => return Some("spec.ipFamily".to_owned()),
        ["spec", "updateStrategy", ..] => "strategy".to_owned(),
        // The API server spells this one with a capital.
        ["spec", "LoadBalancerSourceRanges"] => "loadBalancerSourceRanges".to_owned(),
        ["spec", "template", "spec", "initContainers", ..] => "initContainers".to_owned(),
        ["spec", "template", "spec", "containers", name, ..] => format!("container.{name}"),
        ["spec", "template", "spec" | "metadata", name, ..] | ["spec", "template", name] => format!("pod.{name}"),
        ["spec" | "metadata", name, ..] => (*name).to_owned(),
        _ => return None,
    };
    Some(format!("{section}.{setting}"))
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    fn described(kind: InfraKind, field: &str, is_immutable: bool, kubernetes: Value) -> String {
        let spec = json!({"provider": {"type": "Kubernetes", "kubernetes": kubernetes}});
        let fleet = json!({"name": "n/g", "namespace": "n", "config": {"spec": spec}, "addresses": ["192.0.2.1"]});
        let id = InfraObjectId {
            kind,
            namespace: "n".into(),
            name: "a".into(),
        };
        let failure = ActionFailure::refused(&id, "why", vec![field.to_owned()], is_immutable);
        failure.describe(Some(&reading::read(&fleet).unwrap()))
    }

    #[test]
    fn refused_field_of_a_deployment_names_only_the_setting_that_sets_it() {
        let containers = json!([{"name": "own", "ports": []}]);
        let settings = json!({"envoyDeployment": {
            "name": "A", "container": {"resources": {}}, "pod": {"nodeSelector": {"a": "b"}},
            "patch": {"value": {"spec": {"template": {"spec": {"containers": containers}}}}},
        }});
        for (field, setting) in [
            ("metadata.name", "envoyDeployment.name of"),
            (
                "spec.template.spec.containers[0].resources.requests",
                "container.resources of",
            ),
            ("spec.template.spec.nodeSelector", "pod.nodeSelector of"),
            (
                "spec.template.spec.containers[2].ports[0].name",
                "envoyDeployment.patch of",
            ),
            ("spec.template.spec.containers[2].image", "envoyDeployment.patch of"),
            ("spec.strategy.type", "Correct the setting"),
        ] {
            let message = described(InfraKind::Deployment, field, false, settings.clone());
            assert!(message.contains(setting), "{field}: {message}");
        }
    }

    #[test]
    fn immutable_field_of_a_service_names_its_setting_and_warns_about_the_address() {
        for (field, setting) in [
            (
                "spec.loadBalancerClass",
                "envoyService.loadBalancerClass of the EnvoyProxy",
            ),
            ("spec.clusterIPs[0]", "spec.addresses of the Gateway"),
            ("spec.ipFamilies", "spec.ipFamily of the EnvoyProxy"),
        ] {
            let message = described(InfraKind::Service, field, true, json!({}));
            assert!(
                message.contains(setting) && message.ends_with("new address"),
                "{message}"
            );
        }
    }
}
