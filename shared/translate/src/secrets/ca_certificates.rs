//! Resolves `caCertificateRefs` to CA certificates.

use gateway_api::any_object::AnyObject;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::references::ObjectReference;
use gateway_api::kubernetes::config_map::ConfigMap;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey, ObjectMeta};
use gateway_api::kubernetes::secret::Secret;
use gateway_ir::tls::SdsConfig;

use crate::engine::view::TrackedResources;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};
use crate::secrets::certificates::check_certificate_block;
use crate::secrets::pem_blocks;
use crate::secrets::sds::{self, SDS_SECRET_TYPE};

/// The only key of a ConfigMap that the Gateway API allows.
const STANDARD_KEY: &str = "ca.crt";
/// The data keys that hold the certificates, in order of preference.
const KEYS: [&str; 2] = [STANDARD_KEY, "tls.crt"];
const INVALID_REF: &str = "InvalidCACertificateRef";
const INVALID_KIND: &str = "InvalidCACertificateKind";

/// The CAs to trust.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum CaCertificates {
    /// Certificates in PEM form, one after the other.
    Pem(String),
    /// A secret of an SDS server.
    Sds(SdsConfig),
}

/// What the valid references of a list resolve to. Omitting a CA admits no additional peer.
pub(crate) struct Trusted<T> {
    pub(crate) ca: T,
    /// The fault that names the invalid references.
    pub(crate) unresolved: Option<Diagnostic>,
}

/// Resolves `references`, made by `from`. The path of a fault starts at the list.
///
/// # Errors
/// No reference is valid, or the valid ones can't be combined.
pub(crate) fn read(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    references: &[ObjectReference],
) -> Result<Trusted<CaCertificates>, Diagnostic> {
    let mut faults = Vec::new();
    let mut bundles: Vec<String> = Vec::new();
    let mut sds: Option<SdsConfig> = None;
    for (index, reference) in references.iter().enumerate() {
        let in_item = |fault: Diagnostic| fault.within_item("caCertificateRefs", index);
        let found = permitted_target(view, from, reference).and_then(|key| read_object(view, from, reference, &key));
        match found {
            Err(fault) => faults.push(in_item(fault)),
            Ok(CaCertificates::Pem(bundle)) => bundles.push(bundle),
            Ok(CaCertificates::Sds(_)) if sds.is_some() => {
                let key = ObjectKey::new(
                    reference.namespace.as_deref().unwrap_or(from.namespace),
                    &reference.name,
                );
                let message = format!("Secret {key} is a second SDS reference; only one is allowed");
                return Err(in_item(invalid_ref(message)));
            }
            Ok(CaCertificates::Sds(config)) => sds = Some(config),
        }
    }

    let unresolved = combined_fault(faults);
    let ca = match sds {
        Some(sds) if bundles.is_empty() => CaCertificates::Sds(sds),
        Some(_) => {
            let message = "must not mix an SDS reference with other CA certificate references";
            return Err(list_fault(INVALID_REF, message));
        }
        None if bundles.is_empty() => {
            let message = "must refer to ConfigMaps, Secrets or ClusterTrustBundles";
            return Err(unresolved.unwrap_or_else(|| list_fault(INVALID_KIND, message)));
        }
        None => CaCertificates::Pem(bundles.join("\n")),
    };
    Ok(Trusted { ca, unresolved })
}

/// The first of `faults`, with the others added to its message.
pub(crate) fn combined_fault(faults: Vec<Diagnostic>) -> Option<Diagnostic> {
    faults.into_iter().reduce(|first, next| Diagnostic {
        message: format!("{}; {next}", first.message),
        ..first
    })
}

/// The fault of invalid references beside a valid one, with its effect.
pub(crate) fn ignored(fault: Diagnostic) -> Diagnostic {
    Diagnostic {
        message: format!("only the other CAs are trusted: {}", fault.message),
        ..fault
    }
}

/// The key of the object that `reference` names, if its kind can hold CAs and `from` may refer to it.
fn permitted_target(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    reference: &ObjectReference,
) -> Result<ObjectKey, Diagnostic> {
    let ObjectReference {
        group,
        kind,
        name,
        namespace,
    } = reference;
    check_kind(group, kind)?;

    let namespace = namespace.as_deref().unwrap_or(from.namespace);
    let to = ReferenceTo {
        group,
        kind,
        namespace,
        name,
    };
    if !permitted(view, from, to) {
        let message = format!(
            "{kind} {namespace}/{name} is in another namespace; a ReferenceGrant in {namespace} must allow {}s \
             in {} to refer to it",
            from.kind, from.namespace
        );
        return Err(Diagnostic::new(FieldPath::root(), "RefNotPermitted", message));
    }
    Ok(ObjectKey::new(namespace, name))
}

/// The CAs in the object `key`, which `reference` names.
fn read_object(
    view: &TrackedResources<'_>,
    from: ReferenceFrom<'_>,
    reference: &ObjectReference,
    key: &ObjectKey,
) -> Result<CaCertificates, Diagnostic> {
    let ObjectReference { kind, name, .. } = reference;
    let bundle = match kind.as_str() {
        "ClusterTrustBundle" => trust_bundle(view, name)?,
        "ConfigMap" => config_map(view, from, key)?,
        _ => {
            let Some(secret) = view.secret(key) else {
                let message = format!("there is no Secret {key}; create it or correct the reference");
                return Err(invalid_ref(message));
            };
            if secret.r#type.as_deref() == Some(SDS_SECRET_TYPE) {
                return sds_reference(view, key, secret).map(CaCertificates::Sds);
            }
            bundle_in_secret(key, secret)?
        }
    };

    check(&bundle).map_err(|fault| invalid_ref(format!("{kind} {name}: {fault}")))?;
    Ok(CaCertificates::Pem(bundle))
}

/// Checks that a reference to CAs or CRLs names a kind that can hold them. A ClusterTrustBundle may omit its group.
///
/// # Errors
/// The kind or the group is unknown; the path starts at the reference.
pub(crate) fn check_kind(group: &str, kind: &str) -> Result<(), Diagnostic> {
    let wanted = match kind {
        "ConfigMap" | "Secret" => "",
        "ClusterTrustBundle" => "certificates.k8s.io",
        _ => {
            let message =
                format!("kind {kind} is not supported; refer to a ConfigMap, a Secret or a ClusterTrustBundle");
            return Err(Diagnostic::new(FieldPath::field("kind"), INVALID_KIND, message));
        }
    };
    if group.is_empty() || group == wanted {
        return Ok(());
    }
    let message = format!("group {group:?} is not supported for kind {kind}; use {wanted:?}");
    Err(Diagnostic::new(FieldPath::field("group"), INVALID_KIND, message))
}

/// Checks that Envoy can load the bundle: one unparsable certificate makes it reject all of them, along with the
/// backend or listener.
fn check(bundle: &str) -> Result<(), String> {
    let blocks = pem_blocks::strict_blocks(bundle.as_bytes())?;
    if blocks.is_empty() {
        return Err("it contains no PEM certificate".to_owned());
    }
    for block in &blocks {
        check_certificate_block("a CA certificate", block.contents(), None).map_err(|error| error.message)?;
    }
    Ok(())
}

fn list_fault(reason: &'static str, message: &str) -> Diagnostic {
    Diagnostic::new(FieldPath::field("caCertificateRefs"), reason, message)
}

fn invalid_ref(message: String) -> Diagnostic {
    Diagnostic::new(FieldPath::root(), INVALID_REF, message)
}

fn config_map(view: &TrackedResources<'_>, from: ReferenceFrom<'_>, key: &ObjectKey) -> Result<String, Diagnostic> {
    let Some(object) = view.config_map(key) else {
        return Err(invalid_ref(format!(
            "there is no ConfigMap {key}; create it or correct the reference"
        )));
    };
    check_not_rejected("ConfigMap", &object.metadata)?;
    let bundle = if view.follows_gateway_api() && from.group == Gateway::GROUP {
        object.data.get(STANDARD_KEY)
    } else {
        config_map_bundle(object)
    };
    match bundle {
        Some(bundle) => Ok(bundle.clone()),
        None => Err(invalid_ref(format!("ConfigMap {key} has no ca.crt"))),
    }
}

/// The value under one of [`KEYS`], or else the ConfigMap's only value.
fn config_map_bundle(config_map: &ConfigMap) -> Option<&String> {
    let data = &config_map.data;
    let only_value = if data.len() == 1 { data.values().next() } else { None };
    KEYS.iter().find_map(|name| data.get(*name)).or(only_value)
}

/// The value under one of [`KEYS`], or else the Secret's only value.
fn secret_bundle(secret: &Secret) -> Option<&[u8]> {
    let preferred = KEYS.iter().find_map(|name| secret.value(name));
    preferred.or_else(|| only_value(secret))
}

/// The CA certificates that a reference to `object` finds, if they are valid.
#[doc(hidden)]
pub fn ca_bundle(object: &AnyObject) -> Option<String> {
    let bundle = match object {
        AnyObject::ConfigMap(config_map) => config_map_bundle(config_map)?.clone(),
        AnyObject::Secret(secret) => String::from_utf8_lossy(secret_bundle(secret)?).into_owned(),
        AnyObject::ClusterTrustBundle(bundle) => bundle.spec.trust_bundle.clone(),
        _ => return None,
    };
    check(&bundle).is_ok().then_some(bundle)
}

fn trust_bundle(view: &TrackedResources<'_>, name: &str) -> Result<String, Diagnostic> {
    if view.follows_gateway_api() && view.lacks_trust_bundles() {
        let message = "the cluster doesn't serve ClusterTrustBundles; refer to a ConfigMap or a Secret";
        return Err(Diagnostic::new(FieldPath::field("kind"), INVALID_KIND, message));
    }
    let Some(bundle) = view.cluster_trust_bundle(name) else {
        let message = format!("there is no ClusterTrustBundle {name}; create it or correct the reference");
        return Err(invalid_ref(message));
    };
    check_not_rejected("ClusterTrustBundle", &bundle.metadata)?;
    Ok(bundle.spec.trust_bundle.clone())
}

/// Fails for a quarantined object.
fn check_not_rejected(kind: &str, metadata: &ObjectMeta) -> Result<(), Diagnostic> {
    match &metadata.refused {
        Some(rejection) => Err(invalid_ref(format!(
            "{kind} {} was {}",
            metadata.name, rejection.message
        ))),
        None => Ok(()),
    }
}

fn bundle_in_secret(key: &ObjectKey, secret: &Secret) -> Result<String, Diagnostic> {
    check_not_rejected("Secret", &secret.metadata)?;
    match secret_bundle(secret) {
        Some(bundle) => Ok(String::from_utf8_lossy(bundle).into_owned()),
        None => Err(invalid_ref(format!("Secret {key} has no ca.crt"))),
    }
}

/// The value of a Secret that has exactly one.
fn only_value(secret: &Secret) -> Option<&[u8]> {
    let mut names = secret.data.keys().chain(secret.string_data.keys());
    match (names.next(), names.next()) {
        (Some(name), None) => secret.value(name),
        _ => None,
    }
}

fn sds_reference(view: &TrackedResources<'_>, key: &ObjectKey, secret: &Secret) -> Result<SdsConfig, Diagnostic> {
    if !view.config().sds_secret_ref_enabled {
        return Err(invalid_ref(format!(
            "Secret {key} is an SDS reference, and SDS references are disabled; set extensionApis.enableSDSSecretRef \
             in the EnvoyGateway configuration"
        )));
    }
    sds::config(secret).map_err(|fault| invalid_ref(format!("Secret {key} {fault}")))
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::config::Config;
    use gateway_api::kubernetes::cluster_trust_bundle::ClusterTrustBundle;
    use gateway_documents::reading;
    use gateway_resources::Resources;
    use serde_json::json;

    use super::*;
    use crate::engine::view::Attachments;
    use crate::secrets::certificates::tests::pem;
    use crate::test_json::read_json;

    fn read_refs(refs: &str, objects: Vec<AnyObject>) -> Result<CaCertificates, &'static str> {
        read_in(refs, &objects.into_iter().collect())
    }

    fn read_in(refs: &str, resources: &Resources) -> Result<CaCertificates, &'static str> {
        let attachments = Attachments::default();
        let config = Config::default();
        let view = TrackedResources::new(resources, &attachments, &config);
        let from = ReferenceFrom {
            group: "gateway.networking.k8s.io",
            kind: "Gateway",
            namespace: "infra",
        };
        read(&view, from, &read_json::<Vec<ObjectReference>>(refs).unwrap())
            .map(|trusted| trusted.ca)
            .map_err(|fault| fault.reason)
    }

    fn config_map(name: &str, key: &str, pem: &str) -> AnyObject {
        let json = json!({"metadata": {"name": name, "namespace": "infra"}, "data": {key: pem}});
        reading::read::<ConfigMap>(&json).unwrap().into()
    }

    #[test]
    fn several_ca_certificate_refs_are_concatenated() {
        let refs = r#"[{"group":"","kind":"ConfigMap","name":"a"},{"group":"","kind":"ConfigMap","name":"b"}]"#;
        let a = pem("a.example.com");
        let b = pem("b.example.com");
        let read = read_refs(
            refs,
            vec![config_map("a", "ca.crt", a.trim_end()), config_map("b", "any", &b)],
        );
        assert_eq!(read, Ok(CaCertificates::Pem(format!("{}\n{b}", a.trim_end()))));
    }

    #[test]
    fn cluster_trust_bundle_is_resolved_without_namespace() {
        let all = pem("all.example.com");
        let bundle = json!({"metadata": {"name": "all"}, "spec": {"trustBundle": all}});
        let bundle: ClusterTrustBundle = reading::read(&bundle).unwrap();
        let refs = r#"[{"group":"certificates.k8s.io","kind":"ClusterTrustBundle","name":"all"}]"#;
        assert_eq!(read_refs(refs, vec![bundle.into()]), Ok(CaCertificates::Pem(all)));
        assert_eq!(read_refs(refs, vec![]), Err(INVALID_REF));
    }

    #[test]
    fn trust_bundle_has_an_invalid_kind_if_the_cluster_lacks_it_and_the_gateway_api_is_followed() {
        let refs = r#"[{"group":"certificates.k8s.io","kind":"ClusterTrustBundle","name":"all"}]"#;
        let mut resources = Resources::default();
        resources.set_runtime_flags(std::sync::Arc::new(
            read_json(r#"{"enabled":["FollowGatewayAPI"]}"#).unwrap(),
        ));
        assert_eq!(read_in(refs, &resources), Err(INVALID_REF));
        resources.cluster_apis_mut().lacks_trust_bundles = true;
        assert_eq!(read_in(refs, &resources), Err(INVALID_KIND));
    }

    #[test]
    fn missing_unsupported_and_forbidden_ca_refs_have_distinct_reasons() {
        let one = |kind: &str, rest: &str| format!(r#"[{{"group":"","kind":"{kind}","name":"a"{rest}}}]"#);
        assert_eq!(read_refs(&one("ConfigMap", ""), vec![]), Err(INVALID_REF));
        assert_eq!(read_refs(&one("Service", ""), vec![]), Err("InvalidCACertificateKind"));
        assert_eq!(
            read_refs(&one("Secret", r#","namespace":"other""#), vec![]),
            Err("RefNotPermitted")
        );
    }

    #[test]
    fn ca_bundle_with_one_unparsable_certificate_is_rejected() {
        let params = rcgen::CertificateParams::new(vec!["ca.example.com".to_owned()]).unwrap();
        let good = params
            .self_signed(&rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
            .unwrap()
            .pem();
        let broken = "-----BEGIN CERTIFICATE-----\nAQID\n-----END CERTIFICATE-----\n";
        assert_eq!(check(&format!("# ours\n{good}{good}")), Ok(()));
        assert!(check("host").unwrap_err().contains("no PEM certificate"));
        assert!(check(&format!("{good}{broken}")).unwrap_err().contains("can't be read"));
    }
}
