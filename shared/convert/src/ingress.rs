//! An Ingress, reduced to what ingress-nginx reads.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use k8s_openapi::api::networking::v1 as networking;

use crate::nginx::url::is_hostname;

/// The prefix of ingress-nginx's annotations.
pub(crate) const PREFIX: &str = "nginx.ingress.kubernetes.io/";

/// The annotation that selected the class before `ingressClassName`.
pub(crate) const CLASS_ANNOTATION: &str = "kubernetes.io/ingress.class";

/// The labels that name an application, the most specific first.
const APPLICATION_LABELS: [&str; 3] = ["app.kubernetes.io/instance", "app.kubernetes.io/name", "app"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ingress {
    pub(crate) key: ObjectKey,
    /// When it was created, in seconds. Files usually don't say.
    pub(crate) created: Option<i64>,
    /// `spec.ingressClassName`.
    pub(crate) class_name: Option<String>,
    /// The name of the application that it belongs to, by its labels or else its own.
    pub(crate) application: String,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) default_backend: Option<Backend>,
    pub(crate) tls: Vec<Tls>,
    pub(crate) rules: Vec<Rule>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tls {
    pub(crate) hosts: Vec<String>,
    pub(crate) secret: Option<ObjectKey>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    /// Empty for all hosts.
    pub(crate) host: String,
    pub(crate) paths: Vec<Path>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Path {
    pub(crate) path: String,
    /// Every type other than Exact is a prefix.
    pub(crate) is_exact: bool,
    pub(crate) backend: Backend,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Backend {
    /// A Service, and the number or name of its port.
    Service(ObjectKey, String),
    /// A `resource`, or a Service without a valid port.
    Unsupported,
}

impl Tls {
    fn new(tls: networking::IngressTLS, namespace: &str) -> Self {
        let secret_name = tls.secret_name.filter(|name| !name.is_empty());
        Self {
            hosts: tls
                .hosts
                .iter()
                .flatten()
                .map(|host| host.to_ascii_lowercase())
                .collect(),
            secret: secret_name.map(|name| ObjectKey::new(namespace, &name)),
        }
    }
}

impl Rule {
    fn new(rule: networking::IngressRule, namespace: &str) -> Self {
        let paths = rule.http.map(|http| http.paths).unwrap_or_default();
        Self {
            host: rule.host.unwrap_or_default().to_ascii_lowercase(),
            paths: paths.into_iter().map(|path| Path::new(path, namespace)).collect(),
        }
    }
}

impl Path {
    fn new(path: networking::HTTPIngressPath, namespace: &str) -> Self {
        Self {
            path: path
                .path
                .filter(|text| !text.is_empty())
                .unwrap_or_else(|| "/".to_owned()),
            is_exact: path.path_type == "Exact",
            backend: Backend::new(path.backend, namespace),
        }
    }
}

impl Backend {
    fn new(backend: networking::IngressBackend, namespace: &str) -> Self {
        let Some(networking::IngressServiceBackend { name, port: Some(port) }) = backend.service else {
            return Self::Unsupported;
        };
        if name.is_empty() {
            return Self::Unsupported;
        }

        let service = ObjectKey::new(namespace, &name);
        let number = port.number.and_then(|number| u16::try_from(number).ok());
        match (number, port.name) {
            (Some(number @ 1..), _) => Self::Service(service, number.to_string()),
            (_, Some(port_name)) => Self::Service(service, port_name),
            (_, None) => Self::Unsupported,
        }
    }
}

impl Ingress {
    pub(crate) fn new(key: ObjectKey, ingress: networking::Ingress) -> Self {
        let networking::IngressSpec {
            default_backend,
            ingress_class_name,
            rules,
            tls,
        } = ingress.spec.unwrap_or_default();
        let annotations = ingress.metadata.annotations.unwrap_or_default();
        let labels = ingress.metadata.labels.unwrap_or_default();
        let application = APPLICATION_LABELS
            .iter()
            .find_map(|name| labels.get(*name))
            .filter(|name| !name.is_empty())
            .cloned();
        let namespace = &*key.namespace;
        Self {
            created: ingress.metadata.creation_timestamp.map(|time| time.0.as_second()),
            class_name: ingress_class_name,
            application: application.unwrap_or_else(|| key.name.to_string()),
            annotations,
            default_backend: default_backend.map(|backend| Backend::new(backend, namespace)),
            tls: tls
                .into_iter()
                .flatten()
                .map(|entry| Tls::new(entry, namespace))
                .collect(),
            rules: rules
                .into_iter()
                .flatten()
                .map(|rule| Rule::new(rule, namespace))
                .collect(),
            key,
        }
    }

    /// The class that it names, in either way.
    pub(crate) fn class(&self) -> Option<&str> {
        let annotation = self.annotations.get(CLASS_ANNOTATION);
        self.class_name.as_ref().or(annotation).map(String::as_str)
    }

    /// The Ingress as a controller with this `--annotations-prefix` reads it.
    pub(crate) fn with_annotation_prefix(mut self, prefix: &str) -> Self {
        let prefix = format!("{prefix}/");
        if prefix == PREFIX {
            return self;
        }
        let mut annotations = BTreeMap::new();
        for (name, value) in self.annotations {
            if let Some(bare) = name.strip_prefix(&prefix) {
                annotations.insert(format!("{PREFIX}{bare}"), value);
            } else if let Some(bare) = name.strip_prefix(PREFIX) {
                annotations.insert(format!("unread.{PREFIX}{bare}"), value);
            } else {
                annotations.insert(name, value);
            }
        }
        self.annotations = annotations;
        self
    }

    /// The value of an annotation of ingress-nginx.
    pub(crate) fn annotation(&self, name: &str) -> Option<&str> {
        self.annotations.get(&format!("{PREFIX}{name}")).map(String::as_str)
    }

    /// Parses a reference of the form `name` or `namespace/name`.
    pub(crate) fn reference(&self, text: &str) -> Option<ObjectKey> {
        let (namespace, name) = text.split_once('/').unwrap_or((&self.key.namespace, text));
        let is_name = |text: &str| is_hostname(text) && !text.starts_with('*');
        (is_name(namespace) && !namespace.contains('.') && is_name(name)).then(|| ObjectKey::new(namespace, name))
    }
}
