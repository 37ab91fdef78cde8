//! Plans what `certgen` writes and in which order, before anything is written.
//!
//! During a rotation, clients and servers must trust each other whichever side has the new files first: the kubelet
//! updates them pod by pod, within minutes. So a rotation has three steps with pauses between them: add the new CA to
//! every trust bundle, replace the certificates, remove the old CA. Existing connections are never affected.

use std::collections::BTreeMap;
use std::time::SystemTime;

use gateway_agent_support::tls::generate::{CertificateOwner, CertificatePair, GeneratedCertificates};
use gateway_agent_support::tls::server_config::TlsFiles;

use super::inspect::{EXPIRY_WARNING, ValidCertificate, days, inspect};

/// The certificates and secret that already exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExistingCertificates {
    /// The certificates, by holder.
    pub certificates: BTreeMap<CertificateOwner, TlsFiles>,
    /// Whether there is a secret for OIDC.
    pub oidc: bool,
}

/// What to do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CertgenPlan {
    /// The steps. All pods must have loaded one step's files before the next step starts.
    pub steps: Vec<CertgenStep>,
    /// Whether the secret for OIDC has to be made, in the first step.
    pub make_oidc: bool,
    /// Findings about the existing certificates.
    pub findings: Vec<CertificateFinding>,
}

/// The writes of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertgenStep {
    /// Its progress message.
    pub message: &'static str,
    /// The certificates to write, by holder.
    pub writes: BTreeMap<CertificateOwner, TlsFiles>,
}

/// A finding about an existing certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFinding {
    /// Whose certificate it is about.
    pub holder: CertificateOwner,
    /// How bad it is.
    pub state: CertificateState,
    /// The message.
    pub text: String,
}

/// The state of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateState {
    /// Valid, or being replaced.
    Good,
    /// It expires soon.
    ExpiresSoon,
    /// Unusable, and left in place.
    Unusable,
}

/// Plans the writes. With `overwrite`, valid certificates are replaced too.
pub fn plan(
    existing: &ExistingCertificates,
    fresh: &GeneratedCertificates,
    overwrite: bool,
    now: SystemTime,
) -> CertgenPlan {
    let mut valid: BTreeMap<CertificateOwner, ValidCertificate> = BTreeMap::new();
    let mut create = Vec::new();
    let mut findings = Vec::new();
    for holder in CertificateOwner::ALL {
        let Some(files) = existing.certificates.get(&holder) else {
            create.push(holder);
            continue;
        };
        match inspect(files, holder, now) {
            Ok(found) => {
                findings.push(expiry_finding(holder, &found, overwrite, now));
                valid.insert(holder, found);
            }
            Err(text) if overwrite => {
                findings.push(CertificateFinding {
                    holder,
                    state: CertificateState::Good,
                    text: format!("{text}; replacing it"),
                });
                create.push(holder);
            }
            Err(text) => findings.push(CertificateFinding {
                holder,
                state: CertificateState::Unusable,
                text: format!("{text}; not changed: replace it with --overwrite"),
            }),
        }
    }
    CertgenPlan {
        steps: steps(existing, fresh, &valid, &create, overwrite),
        make_oidc: !existing.oidc,
        findings,
    }
}

fn expiry_finding(
    holder: CertificateOwner,
    found: &ValidCertificate,
    overwrite: bool,
    now: SystemTime,
) -> CertificateFinding {
    let remaining = days(found.expires_at, now);
    let (state, text) = if overwrite {
        (CertificateState::Good, format!("valid for {remaining}; replacing it"))
    } else if found.expires_at <= now + EXPIRY_WARNING {
        (
            CertificateState::ExpiresSoon,
            format!("kept, but expires in {remaining}: replace it with --overwrite"),
        )
    } else {
        (CertificateState::Good, format!("kept, valid for {remaining}"))
    };
    CertificateFinding { holder, state, text }
}

/// The steps that give each holder in `create` a certificate and, with `overwrite`, rotate the `valid` ones.
fn steps(
    existing: &ExistingCertificates,
    fresh: &GeneratedCertificates,
    valid: &BTreeMap<CertificateOwner, ValidCertificate>,
    create: &[CertificateOwner],
    overwrite: bool,
) -> Vec<CertgenStep> {
    let is_rotation = overwrite && !valid.is_empty();
    if create.is_empty() && !is_rotation {
        return Vec::new();
    }
    let old_and_new_cas = bundle(fresh, valid);

    // First, all holders trust both CAs. Those with a valid certificate keep it.
    let mut writes = signed_for_each(fresh, create, &old_and_new_cas);
    for (holder, files) in &existing.certificates {
        if valid.contains_key(holder) {
            let authorities = old_and_new_cas.clone().into_bytes();
            writes.insert(
                *holder,
                TlsFiles {
                    authorities,
                    ..files.clone()
                },
            );
        }
    }
    let message = if valid.is_empty() {
        "certificates created"
    } else {
        "new CA trusted alongside the old CA"
    };
    let mut steps = vec![CertgenStep { message, writes }];

    if is_rotation {
        let rotated: Vec<CertificateOwner> = valid.keys().copied().collect();
        steps.push(CertgenStep {
            message: "certificates replaced",
            writes: signed_for_each(fresh, &rotated, &old_and_new_cas),
        });
        steps.push(CertgenStep {
            message: "old CA removed",
            writes: signed_for_each(fresh, &[create, rotated.as_slice()].concat(), &fresh.ca_certificate),
        });
    }
    steps
}

/// The new certificate of each of the `holders`, with `authorities` as its trust bundle.
fn signed_for_each(
    fresh: &GeneratedCertificates,
    holders: &[CertificateOwner],
    authorities: &str,
) -> BTreeMap<CertificateOwner, TlsFiles> {
    holders
        .iter()
        .map(|&holder| (holder, signed_by(fresh, holder, authorities)))
        .collect()
}

/// A bundle of the new CA and the CAs that signed the certificates in use.
fn bundle(fresh: &GeneratedCertificates, valid: &BTreeMap<CertificateOwner, ValidCertificate>) -> String {
    let mut authorities = vec![fresh.ca_certificate.as_str()];
    for issuer in valid.values().flat_map(|valid| &valid.issuers) {
        if !authorities.contains(&issuer.as_str()) {
            authorities.push(issuer);
        }
    }
    authorities.concat()
}

fn signed_by(fresh: &GeneratedCertificates, holder: CertificateOwner, authorities: &str) -> TlsFiles {
    let CertificatePair { certificate, key } = fresh.pair(holder);
    TlsFiles {
        certificate: certificate.clone().into_bytes(),
        key: key.clone().into_bytes(),
        authorities: authorities.as_bytes().to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use gateway_agent_support::tls::generate::ControlPlaneLocation;

    use super::*;

    /// The current time in whole seconds, the resolution of certificates.
    fn now() -> SystemTime {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
        SystemTime::UNIX_EPOCH + Duration::from_secs(now.as_secs())
    }

    fn fresh(now: SystemTime) -> GeneratedCertificates {
        let place = ControlPlaneLocation {
            namespace: "envoy-gateway-system".into(),
            dns_domain: "cluster.local".into(),
            local: false,
        };
        GeneratedCertificates::generate(&place, now).unwrap()
    }

    fn apply(existing: &mut ExistingCertificates, step: &CertgenStep) {
        existing.certificates.extend(step.writes.clone());
    }

    /// Whether a CA in the bundle of `who` signed the certificate of `whom`.
    fn trusts(who: &TlsFiles, whom: &TlsFiles, now: SystemTime) -> bool {
        let crossed = TlsFiles {
            authorities: who.authorities.clone(),
            ..whom.clone()
        };
        inspect(&crossed, CertificateOwner::Proxy, now).is_ok()
    }

    #[test]
    fn first_run_creates_all_in_one_step_and_second_run_keeps_them() {
        let now = now();
        let made = fresh(now);
        let mut existing = ExistingCertificates::default();
        let first = plan(&existing, &made, false, now);
        assert_eq!((first.steps.len(), first.make_oidc), (1, true));
        apply(&mut existing, &first.steps[0]);
        existing.oidc = true;
        let again = plan(&existing, &fresh(now), false, now);
        assert_eq!((again.steps.len(), again.make_oidc), (0, false));
        assert_eq!(again.findings.len(), CertificateOwner::ALL.len());
        assert!(again.findings.iter().all(
            |finding| finding.state == CertificateState::Good && finding.text.contains("kept, valid for 1825 days")
        ));
    }

    #[test]
    fn certificate_that_starts_later_is_kept_only_within_the_clock_skew() {
        let now = now();
        let mut existing = ExistingCertificates::default();
        let step = plan(&existing, &fresh(now), false, now).steps.remove(0);
        apply(&mut existing, &step);
        let start = now - Duration::from_hours(24);
        let finding = |seconds_early| {
            let time = start - Duration::from_secs(seconds_early);
            plan(&existing, &fresh(now), false, time).findings.remove(0)
        };
        assert_eq!(finding(15).state, CertificateState::Good);
        assert_eq!(finding(600).state, CertificateState::Unusable);
        assert!(finding(600).text.contains("check the clocks"));
    }

    #[test]
    fn rotation_keeps_mutual_trust_between_consecutive_steps() {
        let now = now();
        let old = fresh(now);
        let new = fresh(now);
        let mut existing = ExistingCertificates::default();
        let step = plan(&existing, &old, false, now).steps.remove(0);
        apply(&mut existing, &step);
        let rotation = plan(&existing, &new, true, now);
        assert_eq!(rotation.steps.len(), 3);
        for step in &rotation.steps {
            let before = existing.clone();
            apply(&mut existing, step);
            // The kubelet may have updated any of the pods first.
            for (holder, ahead) in &existing.certificates {
                for (other, behind) in before.certificates.iter().filter(|(other, _)| *other != holder) {
                    assert!(
                        trusts(ahead, behind, now),
                        "{}: {holder:?} refuses {other:?}",
                        step.message
                    );
                    assert!(
                        trusts(behind, ahead, now),
                        "{}: {other:?} refuses {holder:?}",
                        step.message
                    );
                }
            }
        }
        let proxy = &existing.certificates[&CertificateOwner::Proxy];
        assert_eq!(
            proxy.authorities,
            new.ca_certificate.as_bytes(),
            "the old authority is forgotten"
        );
        assert_eq!(proxy.certificate, new.proxy.certificate.as_bytes());
    }

    #[test]
    fn rotation_after_interrupted_one_drops_the_unused_ca() {
        let now = now();
        let old = fresh(now);
        let broken_off = fresh(now);
        let new = fresh(now);
        let mut existing = ExistingCertificates::default();
        let step = plan(&existing, &old, false, now).steps.remove(0);
        apply(&mut existing, &step);
        let step = plan(&existing, &broken_off, true, now).steps.remove(0);
        apply(&mut existing, &step);
        let again = plan(&existing, &new, true, now);
        let bundle = String::from_utf8(again.steps[0].writes[&CertificateOwner::Server].authorities.clone()).unwrap();
        assert!(bundle.contains(&new.ca_certificate) && bundle.contains(&old.ca_certificate));
        assert!(
            !bundle.contains(&broken_off.ca_certificate),
            "nothing it signed is in use"
        );
    }

    #[test]
    fn missing_certificate_is_created_and_trusted_by_the_others() {
        let now = now();
        let mut existing = ExistingCertificates::default();
        let step = plan(&existing, &fresh(now), false, now).steps.remove(0);
        apply(&mut existing, &step);
        existing.certificates.remove(&CertificateOwner::RateLimit);
        let server = existing.certificates[&CertificateOwner::Server].certificate.clone();
        let repaired = plan(&existing, &fresh(now), false, now);
        assert_eq!(repaired.steps.len(), 1);
        apply(&mut existing, &repaired.steps[0]);
        let limit = &existing.certificates[&CertificateOwner::RateLimit];
        let kept = &existing.certificates[&CertificateOwner::Server];
        assert!(trusts(limit, kept, now) && trusts(kept, limit, now));
        assert_eq!(kept.certificate, server);
    }

    #[test]
    fn invalid_or_expiring_certificate_is_reported_and_kept_without_overwrite() {
        let now = now();
        let mut existing = ExistingCertificates {
            oidc: true,
            ..ExistingCertificates::default()
        };
        let step = plan(&existing, &fresh(now), false, now).steps.remove(0);
        apply(&mut existing, &step);
        let soon = now + Duration::from_hours(24 * (365 * 5 - 10));
        let near = plan(&existing, &fresh(now), false, soon);
        assert!(
            near.steps.is_empty()
                && near
                    .findings
                    .iter()
                    .all(|finding| finding.state == CertificateState::ExpiresSoon
                        && finding.text.contains("expires in 10 days"))
        );
        let other = existing.certificates[&CertificateOwner::RateLimit].key.clone();
        existing.certificates.get_mut(&CertificateOwner::Proxy).unwrap().key = other;
        let wrong = plan(&existing, &fresh(now), false, now);
        let finding = wrong
            .findings
            .iter()
            .find(|finding| finding.holder == CertificateOwner::Proxy)
            .unwrap();
        assert!(
            finding.state == CertificateState::Unusable && finding.text.contains("tls.key does not match tls.crt"),
            "{finding:?}"
        );
        assert!(wrong.steps.is_empty());
        let overwritten = plan(&existing, &fresh(now), true, now);
        assert!(
            overwritten.steps[0].writes[&CertificateOwner::Proxy].certificate
                != existing.certificates[&CertificateOwner::Proxy].certificate
        );
        let expired = plan(&existing, &fresh(now), false, now + Duration::from_hours(24 * 365 * 6));
        assert!(
            expired
                .findings
                .iter()
                .all(|finding| finding.state == CertificateState::Unusable
                    && finding.text.contains("tls.crt expired 36")),
            "{expired:?}"
        );
    }
}
