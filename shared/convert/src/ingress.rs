//! An Ingress, reduced to what ingress-nginx reads.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use k8s_openapi::api::networking::v1 as networking;

use crate::nginx::url::is_hostname;

/// The prefix of ingress-nginx's annotations.
pub(crate) const PREFIX: &str = "nginx.ingress.kubernetes.io/";

/// The annotation that selected the class before `ingressClassName`.
pub(crate) const CLASS_ANNOTATION: &str = "kubernetes.io/ingress.class";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ingress {
    pub(crate) key: ObjectKey,
    /// When it was created, in seconds. Files usually don't say.
    pub(crate) created: Option<i64>,
    pub(crate) class: Option<String>,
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
    Numbered(ObjectKey, u16),
    Named(ObjectKey, String),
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
            (Some(number @ 1..), _) => Self::Numbered(service, number),
            (_, Some(port_name)) => Self::Named(service, port_name),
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
        let namespace = &*key.namespace;
        Self {
            created: ingress.metadata.creation_timestamp.map(|time| time.0.as_second()),
            class: ingress_class_name.or_else(|| annotations.get(CLASS_ANNOTATION).cloned()),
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
