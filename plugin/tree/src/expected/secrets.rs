//! Secrets and ConfigMaps that a controller will create, or whose contents are encrypted.

use std::collections::BTreeMap;
use std::sync::{LazyLock, Mutex, PoisonError};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::{items_at, string_at, strings_at};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, SanType};
use serde_json::{Map, Value, json};

use super::by_object::{ANY_NAMESPACE, ByObject};
use super::references::Reference;
use crate::content::Content;
use crate::document::{Document, field_name, field_or_null, first_non_empty, walk};

/// Kinds that name Secrets, but create none.
const SECRET_USERS: [&str; 7] = [
    "PushSecret",
    "SecretStore",
    "ClusterSecretStore",
    "HelmRelease",
    "Kustomization",
    "Application",
    "CustomResourceDefinition",
];

/// The object that makes a Secret or ConfigMap exist.
pub(super) struct Creator<'d> {
    pub(super) document: &'d Document,
    /// The names of its certificate, if they are known.
    pub(super) names: Vec<String>,
}

/// Whether an annotation anywhere in `value` has one of `words` in its name.
fn has_annotation(value: &Value, words: &[&str]) -> bool {
    let mut found = false;
    walk(value, "", &mut |path, _| {
        if path.contains("annotations") && words.iter().any(|word| path.contains(word)) {
            found = true;
        }
    });
    found
}

/// Whether `document` is an empty Secret or ConfigMap that a controller fills from another one.
pub(crate) fn is_replica(document: &Document) -> bool {
    let words = ["/reflects", "/replicate-from", "secret-generator.", "/inject-cabundle"];
    has_annotation(field_or_null(&document.read_value(), "metadata"), &words)
}

/// Whether cert-manager creates the certificates of the Gateway or ListenerSet `document`.
fn has_issuer(document: &Document) -> bool {
    let words = ["cert-manager.io/issuer", "cert-manager.io/cluster-issuer"];
    has_annotation(field_or_null(&document.read_value(), "metadata"), &words)
}

/// Whether what `document` creates is in, or is copied to, other namespaces than its own.
fn reaches_other_namespaces(document: &Document) -> bool {
    let words = ["/reflection-auto-enabled", "/replicate-to", "kubed.", "/sync"];
    document.kind.starts_with("Cluster") || document.kind == "Bundle" || has_annotation(&document.read_value(), &words)
}

/// The names of the objects of `kind`, which is Secret or ConfigMap, that `document` creates.
fn created_names<'d>(document: &'d Document, kind: &str) -> Vec<&'d str> {
    let name_at_or_own = |pointer: &str| first_non_empty([document.string_at(pointer), document.name()]);
    match document.kind.as_str() {
        same if same == kind => vec![document.name()],
        "Bundle" => vec![document.name()],
        "ExternalSecret" => vec![name_at_or_own("/spec/target/name")],
        // The kinds below create only Secrets.
        _ if kind == "ConfigMap" => Vec::new(),
        "Certificate" => vec![document.string_at("/spec/secretName")],
        "SealedSecret" => vec![name_at_or_own("/spec/template/metadata/name")],
        "ClusterExternalSecret" => {
            let target = document.string_at("/spec/externalSecretSpec/target/name");
            vec![first_non_empty([target, name_at_or_own("/spec/externalSecretName")])]
        }
        "Gateway" | "ListenerSet" if has_issuer(document) => certificate_ref_names(document),
        _ => names_from_other_operator(document),
    }
}

/// The names in the `certificateRefs` of a Gateway or ListenerSet.
fn certificate_ref_names(document: &Document) -> Vec<&str> {
    let listeners = items_at(document.value(), "/spec/listeners").iter();
    let references = listeners.flat_map(|listener| items_at(listener, "/tls/certificateRefs"));
    references.map(|reference| string_at(reference, "/name")).collect()
}

/// The Secrets that the custom resource of an unknown operator may create, to judge by its kind and its fields.
fn names_from_other_operator(document: &Document) -> Vec<&str> {
    let is_built_in = !document.group().contains('.') || document.group().ends_with("k8s.io");
    if is_built_in || document.is_of_gateway() || SECRET_USERS.contains(&document.kind.as_str()) {
        return Vec::new();
    }

    let is_about_secrets = document.kind.contains("Secret") || document.kind == "OnePasswordItem";
    let mut names = Vec::new();
    if is_about_secrets {
        names.push(document.name());
    }
    walk(field_or_null(document.value(), "spec"), "", &mut |path, value| {
        if let Some(name) = value.as_str()
            && (is_about_secrets || path.to_lowercase().contains("secretname"))
        {
            names.push(name);
        }
    });
    names
}

/// The documents that create each Secret and ConfigMap, with their positions in the files.
pub(super) struct CreatorIndex<'d>(ByObject<(usize, &'d Document)>);

impl<'d> CreatorIndex<'d> {
    pub(super) fn new(content: &'d Content) -> Self {
        let mut creators = ByObject::new();
        for (position, document) in content.documents.iter().chain(&content.unchecked).enumerate() {
            for kind in [ObjectKind::Secret, ObjectKind::ConfigMap] {
                let names = created_names(document, kind.names().kind);
                if names.is_empty() {
                    continue;
                }
                let namespace = if reaches_other_namespaces(document) {
                    ANY_NAMESPACE
                } else {
                    document.namespace()
                };
                for name in names {
                    creators.add(kind, ObjectKey::new(namespace, name), (position, document));
                }
            }
        }
        Self(creators)
    }

    /// The first document that creates the object `key` of `kind`.
    pub(super) fn of(&self, kind: ObjectKind, key: &ObjectKey) -> Option<Creator<'d>> {
        let &(_, document) = self.0.get(kind, key).min_by_key(|(position, _)| *position)?;
        let mut names = Vec::new();
        if document.kind == "Certificate" && document.unknown_fields.is_empty() {
            names.extend(strings_at(document.value(), "/spec/dnsNames").map(str::to_owned));
        }
        Some(Creator { document, names })
    }
}

/// A certificate and its private key, in PEM.
#[derive(Clone, Default)]
struct CertifiedKey {
    certificate: String,
    key: String,
}

/// A self-signed certificate for `names`. Equal names get the same one, so two revisions don't differ.
fn placeholder_certificate(names: &[String]) -> CertifiedKey {
    static GENERATED: LazyLock<Mutex<BTreeMap<Vec<String>, CertifiedKey>>> = LazyLock::new(Mutex::default);
    let mut generated = GENERATED.lock().unwrap_or_else(PoisonError::into_inner);
    // If it can't be generated, translation reports the empty certificate as invalid.
    let entry = generated
        .entry(names.to_vec())
        .or_insert_with(|| generate_certificate(names).unwrap_or_default());
    entry.clone()
}

fn generate_certificate(names: &[String]) -> Result<CertifiedKey, rcgen::Error> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    // With a name that isn't ASCII, it has no hostnames, like a certificate whose names are unknown.
    let mut parameters = CertificateParams::new(names).unwrap_or_default();
    // A listener's certificate needs some name. This one is no hostname.
    let own_name = SanType::URI("urn:placeholder".try_into()?);
    parameters.subject_alt_names.push(own_name);
    parameters.distinguished_name = DistinguishedName::new();
    parameters
        .distinguished_name
        .push(DnType::OrganizationName, "placeholder");
    Ok(CertifiedKey {
        certificate: parameters.self_signed(&key)?.pem(),
        key: key.serialize_pem(),
    })
}

/// The manifest of a Secret with a certificate whose names are unknown, without name and namespace.
pub(super) fn certificate_manifest() -> Value {
    let CertifiedKey { certificate, key } = placeholder_certificate(&[]);
    json!({"type": "kubernetes.io/tls", "stringData": {"tls.crt": certificate, "tls.key": key}})
}

/// Entries that satisfy all of `references` to one Secret or ConfigMap. `names` are those of its certificate.
pub(super) fn entries(references: &[&Reference], names: &[String]) -> Map<String, Value> {
    let mut entries = Map::new();
    for reference in references {
        if matches!(field_name(&reference.path), "certificateRefs" | "clientCertificateRef") {
            let CertifiedKey { certificate, key } = placeholder_certificate(names);
            entries.insert("tls.crt".to_owned(), certificate.into());
            entries.insert("tls.key".to_owned(), key.into());
        } else {
            let (default_key, value) = placeholder_entry(reference);
            let key = first_non_empty([string_at(&reference.value, "/key"), default_key]);
            entries.insert(key.to_owned(), value.into());
        }
    }
    entries
}

/// The key that `reference` reads unless it names one, and a valid value for it.
fn placeholder_entry(reference: &Reference) -> (&str, String) {
    let path = &reference.path;
    match field_name(path) {
        "caCertificateRefs" | "caCertificateRef" => ("ca.crt", placeholder_certificate(&[]).certificate),
        "users" => (".htpasswd", format!("placeholder:{{SHA}}{}=", "A".repeat(27))),
        "clientSecret" => ("client-secret", "placeholder".to_owned()),
        "clientIDRef" => ("client-id", "placeholder".to_owned()),
        "pullSecretRef" => (".dockerconfigjson", json!({"auths": {}}).to_string()),
        _ if path.contains("lua") => ("lua", "function envoy_on_request(handle) end".to_owned()),
        _ if path.contains("credentialInjection") => ("credential", "placeholder".to_owned()),
        _ => (&*reference.key.name, format!("placeholder-{}", reference.key.name)),
    }
}
