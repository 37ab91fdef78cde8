//! Adds to findings about a certificate's Secret what cert-manager reports, and which other Secret may be meant. The
//! agent reads neither cert-manager's objects nor unused Secrets, so the plugin does, with the user's permissions.

mod issuance;
mod similar_secrets;

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::{NO_SUCH_CERTIFICATE, has_code};
use gateway_findings::columns::{FindingTraits, ProblemBasis};
use gateway_findings::fix::Action;
use gateway_findings::problem::EvidenceKind;
use gateway_findings::report::{Fact, Finding};
use gateway_findings::shell::ShellCommand;
use gateway_plugin_input::exit::Failure;

use serde_json::Value;

use self::issuance::{ISSUANCE, Issuance, SecretIssuer};
use self::similar_secrets::SimilarSecrets;
use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster};
use crate::cluster_objects::concurrently;
use crate::installation::live;

/// How a finding names a Secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SecretSite {
    /// The finding is about the Secret itself.
    Secret(ObjectKey),
    /// The finding is about the reference at a path of an object.
    Reference(ObjectKind, ObjectKey, String),
}

/// What the cluster has on a Secret that a finding names.
#[derive(Debug)]
struct SecretFacts {
    key: ObjectKey,
    /// The name of the listener that refers to it, if the Secret isn't known to exist.
    missing_for: Option<String>,
    /// Who issues it, or why that is unknown.
    issuer: Result<SecretIssuer, String>,
    similar: SimilarSecrets,
}

/// The facts for each site, or why its Secret is unknown.
#[derive(Debug, Default)]
pub(super) struct SecretsOfFindings(BTreeMap<SecretSite, Result<SecretFacts, String>>);

impl SecretsOfFindings {
    pub(super) fn read(connection: &ConnectionFlags, distinct_sites: &BTreeSet<SecretSite>) -> Self {
        let sites: Vec<SecretSite> = distinct_sites.iter().cloned().collect();

        let read = cluster::block_on(async {
            let cluster = Cluster::connect(connection).await?;
            let mut secrets = BTreeMap::new();
            for (site, answer) in concurrently(&sites, |site| secret_facts(&cluster, site)).await {
                if let Some(facts) = answer.map_err(|failure| failure.short_reason()).transpose() {
                    secrets.insert(site.clone(), facts);
                }
            }
            Ok(Self(secrets))
        });
        match read {
            Ok(secrets) => secrets,
            Err(failure) => {
                let unknown = sites.into_iter().map(|site| (site, Err(failure.short_reason())));
                Self(unknown.collect())
            }
        }
    }

    pub(super) fn add_to(&self, finding: &mut Finding) {
        match site(finding).and_then(|site| self.0.get(&site)) {
            Some(Ok(facts)) => facts.add_to(finding),
            Some(Err(why)) => finding.evidence.push(not_read(why)),
            None => {}
        }
    }
}

impl SecretFacts {
    fn add_to(&self, finding: &mut Finding) {
        let is_annotated = EvidenceKind::IssuerAnnotation.is_in(finding);
        match &self.issuer {
            Ok(SecretIssuer::CertManager(issuance)) => self.add_issuance(finding, issuance),
            Ok(SecretIssuer::NotInstalled) if is_annotated => {
                finding.cause.push_str(": the cluster has no CRDs of cert-manager");
                finding.fix = vec!["install cert-manager, with its Gateway API support enabled".into()];
            }
            Ok(SecretIssuer::NoCertificate) if is_annotated => {
                finding.cause.push_str(": no Certificate has this secretName");
                let events = ShellCommand::new("kubectl describe")
                    .object(&finding.object.kind, &finding.object.name)
                    .namespace(&finding.object.namespace);
                let kind = &finding.object.kind;
                finding.fix = vec![
                    format!("check that cert-manager runs with its support for {kind}s enabled").into(),
                    format!("look for its Events: {events}").into(),
                ];
            }
            Ok(SecretIssuer::NotInstalled | SecretIssuer::NoCertificate) => self.similar.add_to(finding),
            Err(why) => {
                finding.evidence.push(not_read(why));
                if !is_annotated && has_code(finding, &[NO_SUCH_CERTIFICATE]) {
                    let ask = format!(
                        "if a cert-manager Certificate has `secretName: {}`, ask its owner why it isn't ready",
                        self.key.name
                    );
                    finding.fix.insert(0, ask.into());
                    self.similar.add_to(finding);
                }
            }
        }
    }

    /// cert-manager owns the Secret, so advice to write it or to use another one is dropped.
    fn add_issuance(&self, finding: &mut Finding, issuance: &Issuance) {
        let key = &self.key;
        finding.evidence.extend(issuance.evidence.iter().cloned());
        if has_code(finding, &[NO_SUCH_CERTIFICATE])
            && let Some(listener) = &self.missing_for
        {
            let why = issuance.problem.as_deref().unwrap_or("its Certificate is still Ready");
            finding.cause = format!("listener {listener}: cert-manager hasn't issued Secret {key}: {why}");
            finding.fix.clone_from(&issuance.fixes);
            return;
        }

        let is_about_content =
            is_about_certificate(finding) && finding.path.is_none() && !EvidenceKind::ValidFrom.is_in(finding);
        if let Some(problem) = &issuance.problem {
            finding.evidence.push(Fact::new("not issued", problem));
        } else if !is_about_content {
            return;
        }
        // A missing ReferenceGrant is a second fault.
        finding.fix.retain(|fix| matches!(fix.action, Some(Action::Create(_))));
        finding.fix.extend(issuance.fixes.iter().cloned());
    }
}

fn is_about_certificate(finding: &Finding) -> bool {
    FindingTraits::of_code(&finding.code).rests_on(ProblemBasis::Certificate)
}

fn not_read(why: &str) -> Fact {
    Fact::new(ISSUANCE, format!("cert-manager not checked: {why}"))
}

/// Where `finding` names a Secret with a certificate, if it does.
pub(super) fn site(finding: &Finding) -> Option<SecretSite> {
    let kind = ObjectKind::named(&finding.object.kind)?;
    let key = finding.object.object_key();
    if kind == ObjectKind::Secret && is_about_certificate(finding) {
        return Some(SecretSite::Secret(key));
    }

    let path = finding.path.as_ref()?;
    let path = path.strip_suffix(".name").unwrap_or(path);
    let (_, field) = path.rsplit_once('.')?;
    let is_certificate_reference = ["certificateRefs[", "caCertificateRefs[", "clientCertificateRef"]
        .iter()
        .any(|name| field.starts_with(name));
    is_certificate_reference.then(|| SecretSite::Reference(kind, key, path.to_owned()))
}

/// The facts on the Secret at `site`; `None` if the reference is gone, or names another kind.
async fn secret_facts(cluster: &Cluster, site: &SecretSite) -> Result<Option<SecretFacts>, Failure> {
    let (kind, owner, path) = match site {
        SecretSite::Secret(key) => return Ok(Some(with_issuer(cluster, key.clone()).await)),
        SecretSite::Reference(kind, owner, path) => (*kind, owner, path),
    };
    let Some(manifest) = live::object(cluster, kind, owner).await? else {
        return Ok(None);
    };
    let Some(key) = value_at(&manifest, path).and_then(|reference| referred_secret(reference, owner)) else {
        return Ok(None);
    };
    let mut facts = with_issuer(cluster, key).await;

    let Some((listener_path, _)) = path.split_once(".tls.certificateRefs[") else {
        return Ok(Some(facts));
    };
    // If the user may not get the Secret, the finding decides that it is missing.
    if let Ok(Some(_)) = live::object(cluster, ObjectKind::Secret, &facts.key).await {
        return Ok(Some(facts));
    }
    let listener = value_at(&manifest, listener_path).unwrap_or(&Value::Null);
    facts.missing_for = listener.get("name").and_then(Value::as_str).map(str::to_owned);
    let is_issued = matches!(facts.issuer, Ok(SecretIssuer::CertManager(_)));
    if !is_issued && let Some(hostname) = listener.get("hostname").and_then(Value::as_str) {
        facts.similar = SimilarSecrets::read(cluster, &facts.key, hostname).await;
    }
    Ok(Some(facts))
}

async fn with_issuer(cluster: &Cluster, key: ObjectKey) -> SecretFacts {
    let issuer = issuance::issuer_of(cluster, &key).await;
    SecretFacts {
        key,
        missing_for: None,
        issuer: issuer.map_err(|failure| failure.short_reason()),
        similar: SimilarSecrets::default(),
    }
}

fn value_at<'m>(manifest: &'m Value, path: &str) -> Option<&'m Value> {
    manifest.pointer(&format!("/{}", path.replace(['.', '['], "/").replace(']', "")))
}

/// The Secret that a `reference` of the object `owner` names.
fn referred_secret(reference: &Value, owner: &ObjectKey) -> Option<ObjectKey> {
    let string = |field: &str| reference.get(field).and_then(Value::as_str);
    if string("kind").is_some_and(|kind| kind != "Secret") {
        return None;
    }
    let namespace = string("namespace").unwrap_or(&owner.namespace);
    Some(ObjectKey::new(namespace, string("name")?))
}
