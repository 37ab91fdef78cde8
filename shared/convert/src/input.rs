//! The objects that a conversion reads, and the choice of the Ingresses that belong to ingress-nginx.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::reading::read;
use gateway_documents::yaml::Budget;
use gateway_resources::decode;
use k8s_openapi::api::core::v1::{ConfigMap, Secret, Service};
use k8s_openapi::api::networking::v1::IngressClass;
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
        let text = |pointer| text_at(&object, pointer).to_owned();
        let version = text("/apiVersion");
        let kind = text("/kind");
        let own_namespace = text("/metadata/namespace");
        let key = ObjectKey::new(
            if own_namespace.is_empty() {
                namespace
            } else {
                &own_namespace
            },
            &text("/metadata/name"),
        );
        if let (Some(item_kind), Some(Value::Array(items))) = (kind.strip_suffix("List"), object.get_mut("items")) {
            for mut item in std::mem::take(items) {
                if let Some(fields) = item.as_object_mut() {
                    fields.entry("kind").or_insert_with(|| item_kind.into());
                    fields.entry("apiVersion").or_insert_with(|| version.as_str().into());
                }
                self.add(item, namespace)?;
            }
            return Ok(());
        }
        quote_scalars(object.pointer_mut("/metadata/annotations"));
        quote_scalars(object.pointer_mut("/metadata/labels"));
        match (version.as_str(), kind.as_str()) {
            (_, "Ingress") if key.name.is_empty() => return Err("an Ingress has no metadata.name".to_owned()),
            ("networking.k8s.io/v1", "Ingress") => {
                let ingress = Ingress::new(key.clone(), typed(&object, &kind, &key)?);
                if self
                    .ingresses
                    .insert(key.clone(), ingress.clone())
                    .is_some_and(|earlier| earlier != ingress)
                {
                    return Err(duplicate(&kind, &key));
                }
            }
            ("networking.k8s.io/v1beta1" | "extensions/v1beta1" | "", "Ingress") => {
                return Err(format!(
                    "Ingress {key}: apiVersion must be networking.k8s.io/v1; `kubectl convert` updates it"
                ));
            }
            ("networking.k8s.io/v1", "IngressClass") => {
                self.classes.insert(key.name.to_string(), typed(&object, &kind, &key)?);
            }
            // A Service or Secret that can't be read, such as an encrypted one, counts as unknown.
            ("v1", "Service") => self.services.extend(read(&object).ok().map(|service| (key, service))),
            ("v1", "Secret") => self
                .secrets
                .extend(read(&object).ok().map(|secret| (key, secret_data(secret)))),
            ("v1", "ConfigMap") => {
                quote_scalars(object.get_mut("data"));
                let mut map: ConfigMap = typed(&object, &kind, &key)?;
                if let Some(earlier) = self.config_maps.remove(&key).filter(|earlier| earlier.data != map.data) {
                    if is_controller_config(&key.name, earlier.metadata.labels.as_ref()) {
                        return Err(duplicate(&kind, &key));
                    }
                    map.data = Some(earlier.data.into_iter().chain(map.data).flatten().collect());
                }
                self.config_maps.insert(key, map);
            }
            _ => {}
        }
        Ok(())
    }

    /// The Secrets whose content decides how an Ingress is converted.
    pub fn referenced_secrets(&self) -> BTreeSet<ObjectKey> {
        let of = |ingress: &Ingress| {
            let named = |name| ingress.annotation(name).and_then(|text| ingress.reference(text));
            let users = named("auth-secret");
            [
                users.as_ref().map(converted_secret),
                users,
                named("auth-tls-secret"),
                named("proxy-ssl-secret"),
            ]
        };
        self.ingresses.values().flat_map(of).flatten().collect()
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
        let name = spec
            .external_name
            .as_ref()
            .filter(|_| spec.type_.as_deref() == Some("ExternalName"))?;
        Some(name.trim_end_matches('.').to_owned())
    }

    /// The Ingresses to convert by class, in the order in which ingress-nginx merges them.
    pub(crate) fn select(
        &self,
        options: &Options,
        summary: &mut Summary,
    ) -> Result<BTreeMap<&str, Vec<&Ingress>>, SelectionError> {
        let mut classes: BTreeMap<&str, Vec<&Ingress>> = BTreeMap::new();
        for ingress in self.ingresses.values() {
            classes
                .entry(ingress.class.as_deref().unwrap_or_else(|| self.default_class()))
                .or_default()
                .push(ingress);
        }
        classes.retain(|class, ingresses| {
            let is_wanted = match &options.ingress_class {
                Some(wanted) => wanted == class,
                None => self.is_of_nginx(class, ingresses),
            };
            let why = format!("its class is {class}; to convert it, pass --ingress-class {class}");
            summary.skipped.extend(
                ingresses
                    .iter()
                    .filter(|_| !is_wanted)
                    .map(|it| (it.key.to_string(), why.clone())),
            );
            is_wanted
        });
        for ingresses in classes.values_mut() {
            ingresses.sort_by_key(|it| (it.created.unwrap_or(i64::MAX), Reverse(it.key.to_string())));
        }
        let is_converted = |key: &ObjectKey| classes.values().flatten().any(|it| it.key == *key);
        if classes.is_empty() {
            return Err(SelectionError::NoIngresses(summary.skipped.len()));
        }
        if let Some(unknown) = options.allow_unprotected.iter().find(|key| !is_converted(key)) {
            return Err(SelectionError::UnknownIngress(unknown.clone()));
        }
        Ok(classes)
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

    fn is_of_nginx(&self, class: &str, ingresses: &[&Ingress]) -> bool {
        let is_annotated = || {
            ingresses
                .iter()
                .flat_map(|it| it.annotations.keys())
                .any(|it| it.starts_with(PREFIX))
        };
        match self
            .classes
            .get(class)
            .and_then(|class| class.spec.as_ref()?.controller.as_ref())
        {
            Some(controller) => controller.starts_with("k8s.io/") && (controller.contains("nginx") || is_annotated()),
            None => class.contains("nginx") || is_annotated(),
        }
    }

    /// The data of the ConfigMap of the controller that serves `class`.
    pub(crate) fn controller_config(
        &self,
        class: &str,
        options: &Options,
    ) -> Result<Option<BTreeMap<String, String>>, SelectionError> {
        let data = |map: &ConfigMap| map.data.clone().unwrap_or_default();
        if let Some(key) = &options.controller_config {
            let named = self
                .config_maps
                .get(key)
                .ok_or_else(|| SelectionError::MissingConfig(key.clone()))?;
            return Ok(Some(data(named)));
        }
        let label = |map: &ConfigMap, name| map.metadata.labels.as_ref()?.get(name).cloned();
        let mut found: Vec<_> = self
            .config_maps
            .iter()
            .filter(|(key, map)| is_controller_config(&key.name, map.metadata.labels.as_ref()))
            .collect();
        let release = self
            .classes
            .get(class)
            .and_then(|class| class.metadata.labels.as_ref()?.get(RELEASE_LABEL));
        let is_of_release = |map: &ConfigMap| release.is_some() && label(map, RELEASE_LABEL).as_ref() == release;
        if found.iter().any(|(_, map)| is_of_release(map)) {
            found.retain(|(_, map)| is_of_release(map));
        }
        if found.len() > 1 {
            let keys = found.into_iter().map(|(key, _)| key.clone()).collect();
            return Err(SelectionError::SeveralConfigs(class.to_owned(), keys));
        }
        Ok(found.first().map(|(_, map)| data(map)))
    }
}

/// The Secret that has the users of `original` in Envoy's format.
pub(crate) fn converted_secret(original: &ObjectKey) -> ObjectKey {
    ObjectKey::new(&original.namespace, &format!("{}-htpasswd", original.name))
}

/// Whether a ConfigMap with this name and these labels can be that of the controller.
pub fn is_controller_config(name: &str, labels: Option<&BTreeMap<String, String>>) -> bool {
    let application = labels.and_then(|labels| labels.get("app.kubernetes.io/name"));
    let is_of_controller = |text: &str| text.contains("nginx") && text.contains("ingress");
    let is_named = is_of_controller(name) || application.is_some_and(|it| is_of_controller(it));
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
    let encoded = secret.data.into_iter().flatten().map(|(key, value)| (key, value.0));
    encoded
        .chain(
            secret
                .string_data
                .into_iter()
                .flatten()
                .map(|(key, value)| (key, value.into_bytes())),
        )
        .collect()
}

/// Turns the numbers, booleans and nulls of a map into strings, as the templates that leave them unquoted intend.
fn quote_scalars(map: Option<&mut Value>) {
    for value in map
        .and_then(Value::as_object_mut)
        .into_iter()
        .flat_map(|map| map.values_mut())
    {
        match value {
            Value::Bool(_) | Value::Number(_) => *value = value.to_string().into(),
            Value::Null => *value = "".into(),
            Value::String(_) | Value::Array(_) | Value::Object(_) => {}
        }
    }
}
