//! The Deployment or DaemonSet of a controller, and its flags.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::{items_at, string_at};
use serde_json::Value;

use crate::syntax::{boolean, texts_by_name};

/// The major and minor version of ingress-nginx.
pub(crate) type ControllerVersion = (u32, u32);

/// The flags that name a ConfigMap.
const CONFIG_MAP_FLAGS: [&str; 3] = ["configmap", "tcp-services-configmap", "udp-services-configmap"];

/// The flags of a controller, without their dashes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ControllerFlags(pub(crate) BTreeMap<String, String>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ControllerWorkload {
    pub(crate) key: ObjectKey,
    pub(crate) flags: ControllerFlags,
    pub(crate) version: Option<ControllerVersion>,
    pub(crate) pod_labels: BTreeMap<String, String>,
    /// Whether clients reach it on the addresses of its nodes.
    pub(crate) listens_on_nodes: bool,
}

impl ControllerFlags {
    /// Reads `--name=value`, `--name value` and `--name`.
    fn parse(words: &[String]) -> Self {
        let mut flags = BTreeMap::new();
        let mut words = words.iter().peekable();
        while let Some(word) = words.next() {
            let Some(flag) = word.strip_prefix("--") else { continue };
            if let Some((name, value)) = flag.split_once('=') {
                flags.insert(name.to_owned(), value.to_owned());
            } else {
                let value = words.next_if(|next| !next.starts_with('-'));
                flags.insert(flag.to_owned(), value.map_or("true", String::as_str).to_owned());
            }
        }
        Self(flags)
    }

    /// The value of a flag, unless it is empty.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub(crate) fn is_on(&self, name: &str) -> Option<bool> {
        boolean(self.text(name)?)
    }

    /// The object that a flag names as `NAMESPACE/NAME`.
    pub(crate) fn object(&self, name: &str) -> Option<ObjectKey> {
        let text = self.text(name)?;
        let (namespace, name) = text.split_once('/').unwrap_or(("", text));
        Some(ObjectKey::new(namespace, name))
    }

    pub(crate) fn config_maps(&self) -> impl Iterator<Item = ObjectKey> {
        CONFIG_MAP_FLAGS.into_iter().filter_map(|name| self.object(name))
    }

    /// The value that `spec.controller` of its IngressClasses has.
    pub(crate) fn controller_class(&self) -> &str {
        self.text("controller-class").unwrap_or("k8s.io/ingress-nginx")
    }

    /// The value that the class annotation of its Ingresses has.
    pub(crate) fn annotation_class(&self) -> &str {
        self.text("ingress-class").unwrap_or("nginx")
    }
}

impl ControllerWorkload {
    /// `None` unless `object` runs ingress-nginx.
    pub(super) fn read(key: ObjectKey, object: &Value) -> Option<Self> {
        let template = object.pointer("/spec/template")?;
        let container = items_at(template, "/spec/containers")
            .iter()
            .find(|container| is_controller(container))?;

        let mut words = Vec::new();
        for word in command_line(container) {
            words.push(with_variables(word, container, &key.namespace));
        }
        let has_host_port = items_at(container, "/ports")
            .iter()
            .any(|port| port.get("hostPort").is_some());
        Some(Self {
            key,
            flags: ControllerFlags::parse(&words),
            version: image_version(string_at(container, "/image")),
            pod_labels: texts_by_name(template, "/metadata/labels"),
            listens_on_nodes: has_host_port || template.pointer("/spec/hostNetwork") == Some(&Value::Bool(true)),
        })
    }
}

fn command_line(container: &Value) -> impl Iterator<Item = &str> {
    let words = items_at(container, "/command")
        .iter()
        .chain(items_at(container, "/args"));
    words.filter_map(Value::as_str)
}

fn is_controller(container: &Value) -> bool {
    let image = string_at(container, "/image");
    image.contains("ingress-nginx/controller")
        || image.contains("nginx-ingress-controller")
        || command_line(container).any(|word| word.ends_with("/nginx-ingress-controller"))
}

/// `word` with the value of each `$(NAME)` that the container defines, as the kubelet passes it.
fn with_variables(word: &str, container: &Value, namespace: &str) -> String {
    let mut word = word.to_owned();
    for variable in items_at(container, "/env") {
        let reference = format!("$({})", string_at(variable, "/name"));
        if string_at(variable, "/valueFrom/fieldRef/fieldPath") == "metadata.namespace" {
            word = word.replace(&reference, namespace);
        } else if let Some(value) = variable.get("value").and_then(Value::as_str) {
            word = word.replace(&reference, value);
        }
    }
    // The controller doesn't start without this variable.
    word.replace("$(POD_NAMESPACE)", namespace)
}

fn image_version(image: &str) -> Option<ControllerVersion> {
    let without_digest = image.split('@').next()?;
    let (_, tag) = without_digest.rsplit_once(':')?;
    tag_version(tag)
}

/// The version in a tag such as `v1.15.1`.
pub(crate) fn tag_version(tag: &str) -> Option<ControllerVersion> {
    let mut numbers = tag.trim_start_matches('v').split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}
