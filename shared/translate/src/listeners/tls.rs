//! Listener TLS: which protocols require or forbid it, and the certificates used to terminate it.

use std::collections::BTreeSet;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::gateway_api::gateway::tls::{ListenerTlsConfig, TlsModeType};
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::kubernetes::secret::{Secret, TLS_SECRET_TYPE};
use gateway_ir::tls::{ExtensionCertificate, TlsCertificate};

use super::faults::{
    INVALID_CERTIFICATE_REF, ListenerCondition, ListenerFault, PARTIALLY_INVALID_CERTIFICATE_REF, REF_NOT_PERMITTED,
};
use crate::engine::view::TrackedResources;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};
use crate::secrets::certificates::{self, CERTIFICATE, PRIVATE_KEY};
use crate::secrets::sds::{self, SDS_SECRET_TYPE};

/// The certificates a listener terminates TLS with.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Termination {
    /// Its certificates, in the order they are referred to.
    pub(super) certificates: Vec<TlsCertificate>,
    /// The DNS names of the certificates that can be inspected.
    pub(super) dns_names: Vec<String>,
    /// Whether a certificate comes from an SDS server or an extension server, so that its names are unknown.
    pub(super) has_sds_certificate: bool,
    /// When (Unix seconds) this result may become stale.
    pub(super) expires_at: Option<i64>,
}

/// Checks the TLS of a listener against its protocol and reads its certificates. `referrer` is the Gateway or ListenerSet.
pub(super) fn check(
    view: &TrackedResources<'_>,
    referrer: ReferenceFrom<'_>,
    listener: &Listener,
    faults: &mut Vec<ListenerFault>,
) -> Termination {
    let tls = FieldPath::field("tls");
    match (&listener.protocol, &listener.tls) {
        (ProtocolType::Http | ProtocolType::Udp | ProtocolType::Tcp, Some(_)) => {
            let message = format!(
                "a listener of protocol {} does not support TLS; remove tls, or use HTTPS or TLS",
                listener.protocol
            );
            faults.push(ListenerFault::invalid(tls, message));
        }
        (ProtocolType::Https | ProtocolType::Tls, None) => {
            let message = format!("must be set on a listener of protocol {}", listener.protocol);
            faults.push(ListenerFault::invalid(tls, message));
        }
        (ProtocolType::Https, Some(config)) => match &config.mode {
            None | Some(TlsModeType::Terminate) => return terminate(view, referrer, config, faults),
            Some(mode) => faults.push(ListenerFault::new(
                ListenerCondition::Programmed,
                FieldPath::field("mode").within("tls"),
                "UnsupportedTLSMode",
                format!("{mode} is not supported on an HTTPS listener; use Terminate, or the protocol TLS"),
            )),
        },
        (ProtocolType::Tls, Some(config)) => match &config.mode {
            Some(TlsModeType::Terminate) => return terminate(view, referrer, config, faults),
            Some(TlsModeType::Passthrough) if !config.certificate_refs.is_empty() => {
                let path = FieldPath::field("certificateRefs").within("tls");
                let message = "are not used in mode Passthrough, where the backend terminates TLS; remove them";
                faults.push(ListenerFault::invalid(path, message));
            }
            _ => {}
        },
        (ProtocolType::Http | ProtocolType::Udp | ProtocolType::Tcp | ProtocolType::Other(_), _) => {}
    }
    Termination::default()
}

/// A resolved certificateRef.
enum ResolvedCertificate<'a> {
    Certificate(ObjectKey, &'a Secret),
    /// A certificate that the agent never sees.
    External(Box<TlsCertificate>),
}

/// Reads the certificates a listener refers to. It serves with the valid ones.
fn terminate(
    view: &TrackedResources<'_>,
    referrer: ReferenceFrom<'_>,
    config: &ListenerTlsConfig,
    faults: &mut Vec<ListenerFault>,
) -> Termination {
    if config.certificate_refs.is_empty() {
        let path = FieldPath::field("certificateRefs").within("tls");
        faults.push(ListenerFault::invalid(
            path,
            "must name at least one Secret with a certificate",
        ));
        return Termination::default();
    }
    let mut termination = Termination::default();
    let mut refused: Vec<Diagnostic> = Vec::new();
    let mut served = BTreeSet::new();
    let mut sds_names = BTreeSet::new();
    for (index, reference) in config.certificate_refs.iter().enumerate() {
        let fault = match secret(view, referrer, reference) {
            Ok(ResolvedCertificate::External(certificate)) => {
                termination.has_sds_certificate = true;
                if sds_names.insert(certificate.name.clone()) {
                    termination.certificates.push(*certificate);
                }
                continue;
            }
            Ok(ResolvedCertificate::Certificate(key, secret)) => {
                match certificates::serving(secret, &key.to_string(), view.now()) {
                    Ok(serving) => {
                        termination.expires_at = earliest(termination.expires_at, serving.expires_at);
                        match certificates::duplicate_domain(&serving, &mut served) {
                            None => {
                                termination.dns_names.extend(serving.dns_names);
                                termination.certificates.push(serving.certificate);
                                continue;
                            }
                            Some(domain) => invalid_certificate_ref(format!(
                                "Secret {key} is for {domain}, and an earlier certificate has the same domain and key \
                             type ({}); remove one of them",
                                serving.algorithm
                            )),
                        }
                    }
                    Err(refusal) => {
                        termination.expires_at = earliest(termination.expires_at, refusal.valid_from);
                        let fault = invalid_certificate_ref(format!("Secret {key}: {}", refusal.message));
                        fault.with_origin(Secret::KIND, &key, FieldPath::root())
                    }
                }
            }
            Err(fault) => fault,
        };
        refused.push(fault.within_item("certificateRefs", index).within("tls"));
    }
    faults.extend(refs_fault(refused, termination.certificates.is_empty()));
    termination
}

/// Combines the rejected certificateRefs into one listener fault, with the path of the first.
fn refs_fault(refused: Vec<Diagnostic>, none_is_left: bool) -> Option<ListenerFault> {
    let Diagnostic {
        path,
        reason: _,
        message: _,
        origin,
        remedy,
    } = refused.first()?.clone();
    let details: Vec<&str> = refused.iter().map(|fault| fault.message.as_str()).collect();
    let details = details.join("; ");
    let (reason, message) = if !none_is_left {
        (
            PARTIALLY_INVALID_CERTIFICATE_REF,
            format!("the listener uses its other certificates: {details}"),
        )
    } else if refused.iter().all(|fault| fault.reason == REF_NOT_PERMITTED) {
        (REF_NOT_PERMITTED, details)
    } else {
        (INVALID_CERTIFICATE_REF, details)
    };
    let diagnostic = Diagnostic {
        path,
        reason,
        message,
        origin,
        remedy,
    };
    Some(ListenerFault {
        condition: ListenerCondition::ResolvedRefs,
        diagnostic,
    })
}

/// The earlier of two times.
pub(super) fn earliest(one: Option<i64>, other: Option<i64>) -> Option<i64> {
    one.into_iter().chain(other).min()
}

fn invalid_certificate_ref(message: String) -> Diagnostic {
    Diagnostic::new(FieldPath::root(), INVALID_CERTIFICATE_REF, message)
}

/// Resolves a certificateRef to its Secret.
fn secret<'a>(
    view: &TrackedResources<'a>,
    referrer: ReferenceFrom<'_>,
    reference: &SecretObjectReference,
) -> Result<ResolvedCertificate<'a>, Diagnostic> {
    let SecretObjectReference {
        group,
        kind,
        name,
        namespace,
    } = reference;
    let group = group.as_deref().unwrap_or_default();
    let kind = kind.as_deref().unwrap_or("Secret");
    let is_secret = group.is_empty() && kind == "Secret";
    if !is_secret
        && !view
            .config()
            .extension_servers
            .iter()
            .any(|server| server.handles_certificate(group, kind))
    {
        return Err(invalid_certificate_ref(format!(
            "{group}/{kind} is not supported as a certificate reference; refer to a Secret of the core group, or to a \
             kind in secretResources of an extension server with the Secret hook"
        )));
    }
    let ReferenceFrom {
        group: _,
        kind: holders,
        namespace: own,
    } = referrer;
    let namespace = namespace
        .as_deref()
        .filter(|namespace| !namespace.is_empty())
        .unwrap_or(own);
    if !permitted(
        view,
        referrer,
        ReferenceTo {
            group,
            kind,
            namespace,
            name,
        },
    ) {
        return Err(Diagnostic::new(
            FieldPath::root(),
            REF_NOT_PERMITTED,
            format!(
                "{kind} {namespace}/{name} is in another namespace; a ReferenceGrant in {namespace} must allow \
                 {holders}s in {own} to refer to it"
            ),
        ));
    }
    let key = ObjectKey::new(namespace, name);
    let missing = || invalid_certificate_ref(format!("there is no {kind} {key}; create it or correct the reference"));
    if !is_secret {
        let extension = ExtensionCertificate {
            group: group.to_owned(),
            kind: kind.to_owned(),
            key: key.to_string(),
            object: view.extension_object(group, kind, &key).ok_or_else(missing)?.into(),
            ..ExtensionCertificate::default()
        };
        let name = format!("{group}/{kind}/{key}");
        let extension = Some(extension);
        return Ok(ResolvedCertificate::External(Box::new(TlsCertificate {
            name,
            extension,
            ..TlsCertificate::default()
        })));
    }
    let secret = view.secret(&key).ok_or_else(missing)?;
    let wrong = |message, path| invalid_certificate_ref(message).with_origin(Secret::KIND, &key, path);
    match secret.r#type.as_deref() {
        Some(SDS_SECRET_TYPE) if !view.config().sds_secret_ref_enabled => Err(invalid_certificate_ref(format!(
            "Secret {key} is an SDS reference, and SDS references are disabled; set extensionApis.enableSDSSecretRef \
             in the EnvoyGateway configuration"
        ))),
        Some(SDS_SECRET_TYPE) => match sds::config(secret) {
            Ok(config) => Ok(ResolvedCertificate::External(Box::new(TlsCertificate {
                name: key.to_string(),
                sds: Some(config),
                ..TlsCertificate::default()
            }))),
            Err(fault) => Err(wrong(format!("Secret {key} {fault}"), FieldPath::root())),
        },
        Some(TLS_SECRET_TYPE) => {
            let missing = [CERTIFICATE, PRIVATE_KEY]
                .into_iter()
                .find(|name| secret.value(name).is_none_or(<[u8]>::is_empty));
            match missing {
                Some(missing) => Err(wrong(format!("Secret {key} has no {missing}"), FieldPath::root())),
                None => Ok(ResolvedCertificate::Certificate(key, secret)),
            }
        }
        other => {
            let other = other.unwrap_or("Opaque");
            let message = format!("Secret {key} is of type {other}; it must be of type {TLS_SECRET_TYPE}");
            Err(wrong(message, FieldPath::field("type")))
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::config::Config;
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::reference_grant::ReferenceGrant;
    use gateway_resources::Resources;

    use super::*;
    use crate::engine::view::Attachments;
    use crate::secrets::certificates::tests::secret as certificate;

    fn check_listener(listener: &str, objects: Vec<AnyObject>) -> (Termination, Vec<String>) {
        let resources: Resources = objects.into_iter().collect();
        let attachments = Attachments::default();
        let config = Config::default();
        let view = TrackedResources::new(&resources, &attachments, &config);
        let referrer = ReferenceFrom {
            group: Gateway::GROUP,
            kind: Gateway::KIND,
            namespace: "infra",
        };
        let listener = format!(r#"{{"name":"l","port":443,{listener}}}"#);
        let mut faults = Vec::new();
        let termination = check(&view, referrer, &serde_json::from_str(&listener).unwrap(), &mut faults);
        let faults = faults
            .iter()
            .map(|fault| {
                format!(
                    "{:?} {} {}",
                    fault.condition, fault.diagnostic.reason, fault.diagnostic.path
                )
            })
            .collect();
        (termination, faults)
    }

    fn https(refs: &str) -> String {
        format!(r#""protocol":"HTTPS","tls":{{"certificateRefs":[{refs}]}}"#)
    }

    #[test]
    fn listener_tls_that_contradicts_its_protocol_is_rejected() {
        assert_eq!(
            check_listener(r#""protocol":"HTTP","tls":{}"#, vec![]).1,
            ["Programmed Invalid tls"]
        );
        assert_eq!(
            check_listener(r#""protocol":"HTTPS""#, vec![]).1,
            ["Programmed Invalid tls"]
        );
        assert_eq!(
            check_listener(r#""protocol":"TLS""#, vec![]).1,
            ["Programmed Invalid tls"]
        );
        assert_eq!(
            check_listener(&https(""), vec![]).1,
            ["Programmed Invalid tls.certificateRefs"]
        );
        let passthrough = r#""protocol":"HTTPS","tls":{"mode":"Passthrough"}"#;
        assert_eq!(
            check_listener(passthrough, vec![]).1,
            ["Programmed UnsupportedTLSMode tls.mode"]
        );
        let refs = r#""protocol":"TLS","tls":{"mode":"Passthrough","certificateRefs":[{"name":"a"}]}"#;
        assert_eq!(
            check_listener(refs, vec![]).1,
            ["Programmed Invalid tls.certificateRefs"]
        );
        assert!(
            check_listener(r#""protocol":"TLS","tls":{"mode":"Passthrough"}"#, vec![])
                .1
                .is_empty()
        );
    }

    #[test]
    fn missing_secret_and_missing_reference_grant_have_different_reasons() {
        let missing = check_listener(&https(r#"{"name":"a"}"#), vec![]).1;
        assert_eq!(missing, ["ResolvedRefs InvalidCertificateRef tls.certificateRefs[0]"]);
        let elsewhere = r#"{"name":"tls","namespace":"certs"}"#;
        let mut secret = certificate("tls", &["a.example.com"]);
        secret.metadata.namespace = Some("certs".to_owned());
        let refused = check_listener(&https(elsewhere), vec![secret.clone().into()]).1;
        assert_eq!(refused, ["ResolvedRefs RefNotPermitted tls.certificateRefs[0]"]);
        let grant: ReferenceGrant = serde_json::from_str(
            r#"{"metadata":{"name":"g","namespace":"certs"},"spec":{
                "from":[{"group":"gateway.networking.k8s.io","kind":"Gateway","namespace":"infra"}],
                "to":[{"group":"","kind":"Secret"}]}}"#,
        )
        .unwrap();
        let (termination, faults) = check_listener(&https(elsewhere), vec![secret.into(), grant.into()]);
        assert!(faults.is_empty(), "{faults:?}");
        assert_eq!(termination.certificates[0].name, "certs/tls");
    }

    #[test]
    fn listener_with_one_invalid_certificate_ref_keeps_the_valid_one() {
        let objects = vec![certificate("good", &["a.example.com"]).into()];
        let (termination, faults) = check_listener(&https(r#"{"name":"bad"},{"name":"good"}"#), objects);
        assert_eq!(
            faults,
            ["ResolvedRefs PartiallyInvalidCertificateRef tls.certificateRefs[0]"]
        );
        assert_eq!(termination.certificates.len(), 1);
        assert_eq!(termination.dns_names, ["a.example.com"]);
    }

    #[test]
    fn opaque_secret_is_rejected_as_listener_certificate() {
        let mut opaque = certificate("tls", &["a.example.com"]);
        opaque.r#type = None;
        let faults = check_listener(&https(r#"{"name":"tls"}"#), vec![opaque.into()]).1;
        assert_eq!(faults, ["ResolvedRefs InvalidCertificateRef tls.certificateRefs[0]"]);
    }

    #[test]
    fn sds_certificate_ref_is_rejected_unless_enabled() {
        let mut sds = Secret::default();
        sds.metadata.name = "tls".to_owned();
        sds.metadata.namespace = Some("infra".to_owned());
        sds.r#type = Some(SDS_SECRET_TYPE.to_owned());
        let (termination, faults) = check_listener(&https(r#"{"name":"tls"}"#), vec![sds.into()]);
        assert_eq!(faults, ["ResolvedRefs InvalidCertificateRef tls.certificateRefs[0]"]);
        assert!(termination.certificates.is_empty());
    }
}
