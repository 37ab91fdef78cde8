//! Secrets and ConfigMaps that a controller will create, or whose contents are encrypted.

use std::collections::BTreeMap;
use std::sync::{LazyLock, Mutex, PoisonError};

use gateway_shared::api::kubernetes::metadata::ObjectKey;
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};
use serde_json::{Map, Value, json};

use super::references::Reference;
use crate::tree::document::{Document, field_name, first_set, items, text, walk};

/// The object that makes a Secret or ConfigMap exist.
pub(super) struct Creator<'d> {
    pub(super) document: &'d Document,
    /// The names of its certificate, if they are known.
    pub(super) names: Vec<String>,
}

fn has_annotation(value: &Value, words: &[&str]) -> bool {
    let mut found = false;
    walk(value, "", &mut |path, _| {
        found |= path.contains("annotations") && words.iter().any(|word| path.contains(word))
    });
    found
}

/// Whether `document` is an empty Secret or ConfigMap that a controller fills from another one.
pub(crate) fn is_replica(document: &Document) -> bool {
    let metadata = document.value().get("metadata").unwrap_or(&Value::Null);
    has_annotation(
        metadata,
        &["/reflects", "/replicate-from", "secret-generator.", "/inject-cabundle"],
    )
}

/// The names of the objects of `kind` that `document` creates.
fn created<'d>(document: &'d Document, kind: &str) -> Vec<&'d str> {
    let own = |pointer| vec![first_set([document.text(pointer), document.name()])];
    match (document.kind.as_str(), kind) {
        (same, _) if same == kind => vec![document.name()],
        ("Bundle", _) => vec![document.name()],
        ("ExternalSecret", _) => own("/spec/target/name"),
        (_, "ConfigMap") => Vec::new(),
        ("Certificate", _) => vec![document.text("/spec/secretName")],
        ("SealedSecret", _) => own("/spec/template/metadata/name"),
        ("ClusterExternalSecret", _) => {
            vec![first_set([
                document.text("/spec/externalSecretSpec/target/name"),
                document.text("/spec/externalSecretName"),
                document.name(),
            ])]
        }
        ("Gateway" | "ListenerSet", _)
            if has_annotation(
                document.value().get("metadata").unwrap_or(&Value::Null),
                &["cert-manager.io/issuer", "cert-manager.io/cluster-issuer"],
            ) =>
        {
            let references = items(document.value(), "/spec/listeners")
                .iter()
                .flat_map(|it| items(it, "/tls/certificateRefs"));
            references.map(|it| text(it, "/name")).collect()
        }
        (
            "PushSecret"
            | "SecretStore"
            | "ClusterSecretStore"
            | "HelmRelease"
            | "Kustomization"
            | "Application"
            | "CustomResourceDefinition",
            _,
        ) => Vec::new(),
        _ if !document.group().contains('.') || document.group().ends_with("k8s.io") || document.is_of_gateway() => {
            Vec::new()
        }
        // Other operators have a kind or a field that says so.
        (other, _) => {
            let is_about_secrets = other.contains("Secret") || other == "OnePasswordItem";
            let mut names = Vec::from_iter(is_about_secrets.then(|| document.name()));
            walk(
                document.value().get("spec").unwrap_or(&Value::Null),
                "",
                &mut |path, value| {
                    names.extend(
                        value
                            .as_str()
                            .filter(|_| is_about_secrets || path.to_lowercase().contains("secretname")),
                    );
                },
            );
            names
        }
    }
}

/// The one of `documents` that creates the object `key` of `kind`.
pub(super) fn creator<'d>(
    mut documents: impl Iterator<Item = &'d Document>,
    kind: &str,
    key: &ObjectKey,
) -> Option<Creator<'d>> {
    let is_copied = |it: &Document| {
        it.kind.starts_with("Cluster")
            || it.kind == "Bundle"
            || has_annotation(
                it.value(),
                &["/reflection-auto-enabled", "/replicate-to", "kubed.", "/sync"],
            )
    };
    let is_in_namespace =
        |it: &Document| it.namespace().is_empty() || *it.namespace() == *key.namespace || is_copied(it);
    let document = documents.find(|it| created(it, kind).contains(&&*key.name) && is_in_namespace(it))?;
    let is_known = document.kind == "Certificate" && document.unknown_fields.is_empty();
    let names = items(document.value(), "/spec/dnsNames")
        .iter()
        .filter_map(Value::as_str)
        .filter(|_| is_known);
    Some(Creator {
        document,
        names: names.map(str::to_owned).collect(),
    })
}

/// A self-signed certificate for `names`, and its key. Equal names get the same one, so two revisions don't differ.
fn certificate(names: &[String]) -> [String; 2] {
    static MADE: LazyLock<Mutex<BTreeMap<Vec<String>, [String; 2]>>> = LazyLock::new(Mutex::default);
    let make = || {
        let key = KeyPair::generate().ok()?;
        let mut parameters = CertificateParams::new(names).unwrap_or_default();
        parameters.distinguished_name = DistinguishedName::new();
        parameters
            .distinguished_name
            .push(DnType::OrganizationName, "placeholder");
        Some([parameters.self_signed(&key).ok()?.pem(), key.serialize_pem()])
    };
    MADE.lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry(names.to_vec())
        .or_insert_with(|| make().unwrap_or_default())
        .clone()
}

/// Entries that satisfy all of `references` to one Secret or ConfigMap.
pub(super) fn entries(references: &[&Reference], names: &[String]) -> Map<String, Value> {
    let mut entries = Map::new();
    for Reference {
        from: _,
        path,
        kind: _,
        key,
        value,
    } in references
    {
        let named = |default: &str| first_set([text(value, "/key"), default]).to_owned();
        let more: Vec<(String, String)> = match field_name(path) {
            "certificateRefs" | "clientCertificateRef" => ["tls.crt", "tls.key"]
                .map(str::to_owned)
                .into_iter()
                .zip(certificate(names))
                .collect(),
            "caCertificateRefs" | "caCertificateRef" => [named("ca.crt")].into_iter().zip(certificate(&[])).collect(),
            "users" => vec![(named(".htpasswd"), format!("placeholder:{{SHA}}{}=", "A".repeat(27)))],
            "clientSecret" => vec![(named("client-secret"), "placeholder".to_owned())],
            "clientIDRef" => vec![(named("client-id"), "placeholder".to_owned())],
            "pullSecretRef" => vec![(named(".dockerconfigjson"), json!({"auths": {}}).to_string())],
            _ if path.contains("lua") => vec![(named("lua"), "function envoy_on_request(handle) end".to_owned())],
            _ if path.contains("credentialInjection") => vec![(named("credential"), "placeholder".to_owned())],
            _ => vec![(named(&key.name), format!("placeholder-{}", key.name))],
        };
        entries.extend(more.into_iter().map(|(name, value)| (name, value.into())));
    }
    entries
}
