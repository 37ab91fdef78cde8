//! The objects that a conversion reads, and the choice of the Ingresses that belong to ingress-nginx.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::reading::read;
use gateway_documents::yaml::Budget;
use gateway_resources::decode;
use k8s_openapi::api::core::v1::{ConfigMap, Secret, Service};
use k8s_openapi::api::networking::v1::IngressClass;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::ingress::{Backend, Ingress, PREFIX};
use crate::options::Options;
use crate::summary::Summary;
use crate::syntax::text_at;

/// The class of Ingresses that name none, unless an IngressClass is the default.
const DEFAULT_CLASS: &str = "nginx";

/// The label with the name of the Helm release, which connects an IngressClass with its ConfigMap.
const RELEASE_LABEL: &str = "app.kubernetes.io/instance";

/// Ingresses, and the objects that they depend on.
#[derive(Debug, Default)]
pub struct Input {
    pub(crate) ingresses: BTreeMap<ObjectKey, Ingress>,
    pub(crate) services: BTreeMap<ObjectKey, Service>,
    /// The data of Secrets.
    pub(crate) secrets: BTreeMap<ObjectKey, BTreeMap<String, Vec<u8>>>,
    config_maps: BTreeMap<ObjectKey, ConfigMap>,
    classes: BTreeMap<String, IngressClass>,
}

/// Why the options don't fit the input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SelectionError {
    /// No Ingress is left to convert. This many belong to other classes.
    NoIngresses(usize),
    /// `allow_unprotected` names an Ingress that isn't converted.
    UnknownIngress(ObjectKey),
    /// The named ConfigMap isn't in the input.
    MissingConfig(ObjectKey),
    /// Several ConfigMaps could belong to the controller of this class.
    SeveralConfigs(String, Vec<ObjectKey>),
}

impl Input {
    /// Adds the objects of a file. Those without a namespace get `namespace`.
    ///
    /// # Errors
    /// The file, line and field of a fault. A conversion without a broken Ingress could open the paths that it protects.
    pub fn add_file(&mut self, name: &str, text: &str, namespace: &str) -> Result<(), String> {
        let documents = decode::documents(text);
        let texts: Vec<&str> = documents.iter().map(|document| document.text).collect();
        Budget::of_files()
            .admit(&texts)
            .map_err(|(_, limit)| format!("{name}: {limit}"))?;
        for document in documents {
            let object: Value = decode::plain(name, document.text).map_err(|mut finding| {
                finding.line += document.line.saturating_sub(1);
                finding.to_string()
            })?;
            self.add(object, namespace)
                .map_err(|fault| format!("{name}:{}: {fault}", document.line))?;
        }
        Ok(())
    }

    /// Adds an object or a list. Kinds that a conversion doesn't read are ignored.
    ///
    /// # Errors
    /// The object and the field that is invalid.
    pub fn add(&mut self, mut object: Value, namespace: &str) -> Result<(), String> {
        let version = text_at(&object, "/apiVersion").to_owned();
        let kind = text_at(&object, "/kind").to_owned();
        if let Some(item_kind) = kind.strip_suffix("List")
            && let Some(Value::Array(items)) = object.get_mut("items")
        {
            return self.add_list(std::mem::take(items), &version, item_kind, namespace);
        }

        let key = object_key(&object, namespace);
        quote_scalars(object.pointer_mut("/metadata/annotations"));
        quote_scalars(object.pointer_mut("/metadata/labels"));
        match (version.as_str(), kind.as_str()) {
            (_, "Ingress") if key.name.is_empty() => return Err("an Ingress has no metadata.name".to_owned()),
            ("networking.k8s.io/v1", "Ingress") => self.add_ingress(&key, &object)?,
            ("networking.k8s.io/v1beta1" | "extensions/v1beta1" | "", "Ingress") => {
                return Err(format!(
                    "Ingress {key}: apiVersion must be networking.k8s.io/v1; `kubectl convert` updates it"
                ));
            }
            ("networking.k8s.io/v1", "IngressClass") => {
                self.classes.insert(key.name.to_string(), typed(&object, &kind, &key)?);
            }
            ("v1", "Service") => self.add_service(key, &object),
            ("v1", "Secret") => self.add_secret(key, &object),
            ("v1", "ConfigMap") => self.add_config_map(key, object)?,
            _ => {}
        }
        Ok(())
    }

    /// Adds the items of a list. An API server leaves out their kind and version.
    fn add_list(&mut self, items: Vec<Value>, version: &str, kind: &str, namespace: &str) -> Result<(), String> {
        for mut item in items {
            if let Some(fields) = item.as_object_mut() {
                fields.entry("kind").or_insert_with(|| kind.into());
                fields.entry("apiVersion").or_insert_with(|| version.into());
            }
            self.add(item, namespace)?;
        }
        Ok(())
    }

    fn add_ingress(&mut self, key: &ObjectKey, object: &Value) -> Result<(), String> {
        let ingress = Ingress::new(key.clone(), typed(object, "Ingress", key)?);
        match self.ingresses.insert(key.clone(), ingress.clone()) {
            Some(earlier) if earlier != ingress => Err(duplicate("Ingress", key)),
            _ => Ok(()),
        }
    }

    /// A Service that can't be read is treated as unknown.
    fn add_service(&mut self, key: ObjectKey, object: &Value) {
        if let Ok(service) = read(object) {
            self.services.insert(key, service);
        }
    }

    /// A Secret that can't be read, such as an encrypted one, is treated as unknown.
    fn add_secret(&mut self, key: ObjectKey, object: &Value) {
        if let Ok(secret) = read(object) {
            self.secrets.insert(key, secret_data(secret));
        }
    }

    /// Two different definitions are merged, unless they can be the controller's.
    fn add_config_map(&mut self, key: ObjectKey, mut object: Value) -> Result<(), String> {
        quote_scalars(object.get_mut("data"));
        let mut map: ConfigMap = typed(&object, "ConfigMap", &key)?;
        if let Some(earlier) = self.config_maps.remove(&key)
            && earlier.data != map.data
        {
            if is_controller_config(&key.name, earlier.metadata.labels.as_ref()) {
                return Err(duplicate("ConfigMap", &key));
            }
            let mut merged = earlier.data.unwrap_or_default();
            merged.extend(map.data.unwrap_or_default());
            map.data = Some(merged);
        }
        self.config_maps.insert(key, map);
        Ok(())
    }

    /// The Secrets whose content decides how an Ingress is converted.
    pub fn referenced_secrets(&self) -> BTreeSet<ObjectKey> {
        let mut secrets = BTreeSet::new();
        for ingress in self.ingresses.values() {
            let secret_in = |annotation| ingress.reference(ingress.annotation(annotation)?);
            if let Some(users) = secret_in("auth-secret") {
                secrets.insert(converted_secret(&users));
                secrets.insert(users);
            }
            secrets.extend(secret_in("auth-tls-secret"));
            secrets.extend(secret_in("proxy-ssl-secret"));
        }
        secrets
    }

    /// The Service and port number of `backend`; `None` if they are unknown.
    pub(crate) fn resolve(&self, backend: &Backend) -> Option<(ObjectKey, u16)> {
        match backend {
            Backend::Numbered(service, port) => Some((service.clone(), *port)),
            Backend::Named(service, name) => {
                let mut ports = self.services.get(service)?.spec.as_ref()?.ports.iter().flatten();
                let port = ports.find(|port| port.name.as_ref() == Some(name))?.port;
                Some((service.clone(), u16::try_from(port).ok()?))
            }
            Backend::Unsupported => None,
        }
    }

    /// The name that a Service of type ExternalName points to.
    pub(crate) fn external_name(&self, service: &ObjectKey) -> Option<String> {
        let spec = self.services.get(service)?.spec.as_ref()?;
        if spec.type_.as_deref() != Some("ExternalName") {
            return None;
        }
        Some(spec.external_name.as_ref()?.trim_end_matches('.').to_owned())
    }

    /// The Ingresses to convert by class, in the order in which ingress-nginx merges them.
    pub(crate) fn select(
        &self,
        options: &Options,
        summary: &mut Summary,
    ) -> Result<BTreeMap<&str, Vec<&Ingress>>, SelectionError> {
        let mut selected = BTreeMap::new();
        for (class, mut ingresses) in self.ingresses_by_class() {
            let is_wanted = match &options.ingress_class {
                Some(wanted) => wanted == class,
                None => self.is_nginx_class(class, &ingresses),
            };
            if is_wanted {
                ingresses
                    .sort_by_key(|ingress| (ingress.created.unwrap_or(i64::MAX), Reverse(ingress.key.to_string())));
                selected.insert(class, ingresses);
            } else {
                for ingress in ingresses {
                    let why = format!("its class is {class}; to convert it, pass --ingress-class {class}");
                    summary.skipped.insert(ingress.key.to_string(), why);
                }
            }
        }

        if selected.is_empty() {
            return Err(SelectionError::NoIngresses(summary.skipped.len()));
        }
        for key in &options.allow_unprotected {
            if !selected.values().flatten().any(|ingress| ingress.key == *key) {
                return Err(SelectionError::UnknownIngress(key.clone()));
            }
        }
        Ok(selected)
    }

    fn ingresses_by_class(&self) -> BTreeMap<&str, Vec<&Ingress>> {
        let mut classes: BTreeMap<&str, Vec<&Ingress>> = BTreeMap::new();
        for ingress in self.ingresses.values() {
            let class = ingress.class.as_deref().unwrap_or_else(|| self.default_class());
            classes.entry(class).or_default().push(ingress);
        }
        classes
    }

    fn default_class(&self) -> &str {
        let is_default = |class: &IngressClass| {
            let mut annotations = class.metadata.annotations.iter().flatten();
            annotations.any(|(name, value)| name == "ingressclass.kubernetes.io/is-default-class" && value == "true")
        };
        self.classes
            .iter()
            .find(|(_, class)| is_default(class))
            .map_or(DEFAULT_CLASS, |(name, _)| name)
    }

    /// Whether ingress-nginx serves `class`, judging by its controller, its name and the annotations of `ingresses`.
    fn is_nginx_class(&self, class: &str, ingresses: &[&Ingress]) -> bool {
        let is_annotated = ingresses
            .iter()
            .flat_map(|ingress| ingress.annotations.keys())
            .any(|name| name.starts_with(PREFIX));
        let controller = self
            .classes
            .get(class)
            .and_then(|class| class.spec.as_ref()?.controller.as_ref());
        match controller {
            Some(controller) => controller.starts_with("k8s.io/") && (controller.contains("nginx") || is_annotated),
            None => class.contains("nginx") || is_annotated,
        }
    }

    /// The data of the ConfigMap of the controller that serves `class`.
    pub(crate) fn controller_config(
        &self,
        class: &str,
        options: &Options,
    ) -> Result<Option<BTreeMap<String, String>>, SelectionError> {
        let map = match &options.controller_config {
            Some(key) => match self.config_maps.get(key) {
                Some(map) => Some(map),
                None => return Err(SelectionError::MissingConfig(key.clone())),
            },
            None => self.find_controller_config(class)?,
        };
        Ok(map.map(|map| map.data.clone().unwrap_or_default()))
    }

    /// The only ConfigMap that looks like a controller's. One from the Helm release of `class` takes precedence.
    fn find_controller_config(&self, class: &str) -> Result<Option<&ConfigMap>, SelectionError> {
        let mut candidates: Vec<_> = self
            .config_maps
            .iter()
            .filter(|(key, map)| is_controller_config(&key.name, map.metadata.labels.as_ref()))
            .collect();

        if let Some(class) = self.classes.get(class)
            && let Some(release) = helm_release(&class.metadata)
        {
            let is_in_release = |map: &ConfigMap| helm_release(&map.metadata) == Some(release);
            if candidates.iter().any(|(_, map)| is_in_release(map)) {
                candidates.retain(|(_, map)| is_in_release(map));
            }
        }

        if candidates.len() > 1 {
            let keys = candidates.into_iter().map(|(key, _)| key.clone()).collect();
            return Err(SelectionError::SeveralConfigs(class.to_owned(), keys));
        }
        Ok(candidates.first().map(|(_, map)| *map))
    }
}

fn helm_release(metadata: &ObjectMeta) -> Option<&String> {
    metadata.labels.as_ref()?.get(RELEASE_LABEL)
}

fn object_key(object: &Value, default_namespace: &str) -> ObjectKey {
    let namespace = match text_at(object, "/metadata/namespace") {
        "" => default_namespace,
        namespace => namespace,
    };
    ObjectKey::new(namespace, text_at(object, "/metadata/name"))
}

/// The Secret that has the users of `original` in Envoy's format.
pub(crate) fn converted_secret(original: &ObjectKey) -> ObjectKey {
    ObjectKey::new(&original.namespace, &format!("{}-htpasswd", original.name))
}

/// Whether a ConfigMap with this name and these labels can be that of the controller.
pub fn is_controller_config(name: &str, labels: Option<&BTreeMap<String, String>>) -> bool {
    let application = labels.and_then(|labels| labels.get("app.kubernetes.io/name"));
    let is_of_controller = |text: &str| text.contains("nginx") && text.contains("ingress");
    let is_named = is_of_controller(name) || application.is_some_and(|label| is_of_controller(label));
    name == "nginx-configuration" || name == "ingress-nginx" || (is_named && name.ends_with("controller"))
}

/// Only one of two definitions may have a protection, so neither is chosen.
fn duplicate(kind: &str, key: &ObjectKey) -> String {
    format!(
        "{kind} {key} has another definition in the input; pass the files of one cluster, or a kustomization with -k"
    )
}

fn typed<T: DeserializeOwned>(object: &Value, kind: &str, key: &ObjectKey) -> Result<T, String> {
    read(object).map_err(|error| format!("{kind} {key}: {error}"))
}

fn secret_data(secret: Secret) -> BTreeMap<String, Vec<u8>> {
    let mut data = BTreeMap::new();
    for (key, value) in secret.data.unwrap_or_default() {
        data.insert(key, value.0);
    }
    for (key, value) in secret.string_data.unwrap_or_default() {
        data.insert(key, value.into_bytes());
    }
    data
}

/// Turns the numbers, booleans and nulls of a map into strings, as the templates that leave them unquoted intend.
fn quote_scalars(map: Option<&mut Value>) {
    let Some(Value::Object(map)) = map else { return };
    for value in map.values_mut() {
        match value {
            Value::Bool(_) | Value::Number(_) => *value = value.to_string().into(),
            Value::Null => *value = "".into(),
            Value::String(_) | Value::Array(_) | Value::Object(_) => {}
        }
    }
}
