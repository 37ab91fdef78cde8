//! The objects that a conversion reads.

pub(crate) mod chart_ingresses;
pub(crate) mod crds;
mod releases;
pub(crate) mod services;
pub(crate) mod workloads;

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::config::Config;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::string_at;
use gateway_documents::reading::read;
use gateway_documents::yaml::Budget;
use gateway_resources::decode;
use k8s_openapi::api::core::v1::{ConfigMap, Secret, Service};
use k8s_openapi::api::networking::v1::IngressClass;
use serde::de::DeserializeOwned;
use serde_json::Value;

use self::crds::TargetCrds;
pub use self::releases::ChartRelease;
use self::services::ResolvedPort;
use self::workloads::ControllerWorkload;
use crate::ingress::{Backend, Ingress};
use crate::summary::Notes;
use crate::syntax::texts_by_name;

/// The keys of a controller's ConfigMap that name one with headers: for requests, and for responses.
pub(crate) const HEADER_MAP_KEYS: [&str; 2] = ["proxy-set-headers", "add-headers"];

/// The type of Secret that a listener accepts.
const TLS_SECRET: &str = "kubernetes.io/tls";

/// Ingresses, and the objects that they depend on.
#[derive(Debug, Default)]
pub struct Input {
    pub(crate) ingresses: BTreeMap<ObjectKey, Ingress>,
    pub(crate) services: BTreeMap<ObjectKey, Service>,
    /// The data of Secrets.
    pub(crate) secrets: BTreeMap<ObjectKey, BTreeMap<String, Vec<u8>>>,
    pub(crate) config_maps: BTreeMap<ObjectKey, ConfigMap>,
    /// The ConfigMaps with several definitions, which were merged.
    pub(crate) redefined_config_maps: BTreeSet<ObjectKey>,
    pub(crate) classes: BTreeMap<String, IngressClass>,
    pub(crate) namespace_labels: BTreeMap<String, BTreeMap<String, String>>,
    pub(crate) workloads: Vec<ControllerWorkload>,
    pub(crate) releases: Vec<ChartRelease>,
    /// What could not be read, and may hold an Ingress or a setting.
    pub(crate) unread: Vec<String>,
    /// The Secrets of type [`TLS_SECRET`].
    tls_secrets: BTreeSet<ObjectKey>,
    /// Whether no other Secret of that type exists.
    has_all_tls_secrets: bool,
    pub(crate) crds: TargetCrds,
    /// The configuration of the agent that serves the output, as written and as translation reads it.
    pub(crate) agent: Option<(EnvoyGateway, Config)>,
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
        let version = string_at(&object, "/apiVersion").to_owned();
        let kind = string_at(&object, "/kind").to_owned();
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
            ("v1", "Namespace") => {
                self.namespace_labels
                    .insert(key.name.to_string(), texts_by_name(&object, "/metadata/labels"));
            }
            ("apps/v1", "Deployment" | "DaemonSet" | "StatefulSet") => {
                self.workloads.extend(ControllerWorkload::read(key, &object));
            }
            _ => {}
        }
        Ok(())
    }

    /// Adds a Helm release that was not rendered. Its values may configure ingress-nginx, or turn on Ingresses.
    pub fn add_release(&mut self, release: ChartRelease) {
        if !self.releases.contains(&release) {
            self.releases.push(release);
        }
    }

    /// Records something that could not be read, and may hold an Ingress or a setting. It needs a decision.
    pub fn add_unread(&mut self, what: String) {
        self.unread.push(what);
    }

    /// Sets the names of all Secrets of type `kubernetes.io/tls` that exist.
    pub fn set_tls_secrets(&mut self, secrets: BTreeSet<ObjectKey>) {
        self.tls_secrets = secrets;
        self.has_all_tls_secrets = true;
    }

    /// Sets the configuration of the agent. Without one, it has the defaults.
    pub fn set_agent_configuration(&mut self, file: &EnvoyGateway, settings: &Config) {
        self.agent = Some((file.clone(), settings.clone()));
    }

    /// Adds the OpenAPI v3 document that an API server publishes for one version of an API group. The output has to
    /// fit the schemas of these documents.
    pub fn add_openapi(&mut self, document: &Value) {
        self.crds.add_openapi(document);
    }

    /// Makes the output fit the standard channel of Gateway API `1.minor`.
    pub const fn set_gateway_api_minor(&mut self, minor: u32) {
        self.crds.named_minor = Some(minor);
    }

    /// The `controllerName` of the agent.
    pub(crate) fn controller_name(&self) -> String {
        match &self.agent {
            Some((_, settings)) => settings.controller_name.clone(),
            None => Config::default().controller_name,
        }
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
        if let Ok(secret) = read::<Secret>(object) {
            if secret.type_.as_deref() == Some(TLS_SECRET) {
                self.tls_secrets.insert(key.clone());
            }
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
            self.redefined_config_maps.insert(key.clone());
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
            let secret_in = |annotation| ingress.reference(ingress.annotation(annotation)?.trim());
            if let Some(users) = secret_in("auth-secret") {
                secrets.insert(converted_secret(&users));
                secrets.insert(users);
            }
            secrets.extend(secret_in("auth-tls-secret"));
            secrets.extend(secret_in("proxy-ssl-secret"));
        }
        secrets
    }

    /// The ConfigMaps that the flags and ConfigMaps of controllers, and the annotations of Ingresses, name.
    pub fn referenced_config_maps(&self) -> BTreeSet<ObjectKey> {
        let mut keys = BTreeSet::new();
        for workload in &self.workloads {
            keys.extend(workload.flags.config_maps());
        }
        for data in self.config_maps.values().filter_map(|map| map.data.as_ref()) {
            keys.extend(HEADER_MAP_KEYS.iter().filter_map(|name| object_named(data.get(*name)?)));
        }
        for ingress in self.ingresses.values() {
            for name in ["auth-proxy-set-headers", "custom-headers"] {
                keys.extend(ingress.annotation(name).and_then(|text| ingress.reference(text.trim())));
            }
        }
        keys
    }

    /// The labels of a Namespace, with the one that an API server adds.
    pub(crate) fn labels_of_namespace(&self, name: &str) -> Option<BTreeMap<String, String>> {
        let mut labels = self.namespace_labels.get(name)?.clone();
        labels.insert("kubernetes.io/metadata.name".to_owned(), name.to_owned());
        Some(labels)
    }

    pub(crate) fn config_data(&self, key: &ObjectKey) -> Option<BTreeMap<String, String>> {
        Some(self.config_maps.get(key)?.data.clone().unwrap_or_default())
    }

    /// Why a listener can't use `secret`. If that is unknown, `unknowns` gets a note.
    pub(crate) fn check_tls_secret(&self, secret: &ObjectKey, unknowns: &mut Notes) -> Option<String> {
        if self.tls_secrets.contains(secret) {
            return None;
        }
        if self.has_all_tls_secrets || self.secrets.contains_key(secret) {
            return Some(format!(
                "Secret {secret} is missing or lacks the type {TLS_SECRET}, so its listener is invalid; create it"
            ));
        }
        let unknown = "a listener needs its Secret, of the type kubernetes.io/tls, while ingress-nginx also works without; the \
                       input lacks some, so check the result with `kubectl gateway diff`";
        unknowns.approximated("TLS Secrets", unknown);
        None
    }

    /// The port of the Service that `backend` names.
    ///
    /// # Errors
    /// Why it is unknown.
    pub(crate) fn resolve(&self, backend: &Backend) -> Result<ResolvedPort, String> {
        let Backend::Service(service, port) = backend else {
            return Err("only a Service with a port is supported".to_owned());
        };
        let spec = self.services.get(service).and_then(|service| service.spec.as_ref());
        services::endpoint(service, spec, port)
    }
}

/// The object that `text` names as `NAMESPACE/NAME`.
pub(crate) fn object_named(text: &str) -> Option<ObjectKey> {
    let (namespace, name) = text.trim().split_once('/')?;
    Some(ObjectKey::new(namespace, name))
}

fn object_key(object: &Value, default_namespace: &str) -> ObjectKey {
    let namespace = match string_at(object, "/metadata/namespace") {
        "" => default_namespace,
        namespace => namespace,
    };
    ObjectKey::new(namespace, string_at(object, "/metadata/name"))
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
