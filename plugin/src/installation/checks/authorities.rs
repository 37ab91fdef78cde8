//! Whether the plugin, the API server and the proxies trust the CA in the agent's Secret.

use gateway_api::names::{PROXY_SECRET, RATE_LIMIT_SECRET};
use gateway_findings::shell::ShellCommand;
use gateway_install::{AUTHORITY_CONFIG_MAP, InstallKind, NAME};

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::facts::authorities::{CaBundle, InstalledAuthorities, webhook_name};
use crate::installation::facts::health::InstallationHealth;

/// Compares the CA in the agent's Secret with its copies, and names those that are stale.
pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(authorities) = facts.running.as_ref().and_then(|running| running.authorities.as_ref()) else {
        return Vec::new();
    };
    let kind = InstallKind::MutatingWebhookConfiguration;
    let has_webhook = plan.objects.iter().any(|object| object.kind == kind);
    let namespace = &plan.options.namespace;
    let logs = ShellCommand::new("kubectl logs deployment/envoy-gateway")
        .namespace(namespace)
        .words("--all-pods");
    let fix = format!(
        "the leader updates it within 30 s. If it doesn't, check its log ({logs}), or run certgen again: {}",
        super::managers::reapply(facts, plan)
    );
    compare(authorities, namespace, has_webhook, &fix)
}

/// The fix for an expiring certificate in `secret`, if cert-manager issues it.
pub(super) fn renewal_fix(running: &InstallationHealth, namespace: &str, secret: &str) -> Option<String> {
    let Ok(Some(bundle)) = running.authorities.as_ref()?.secrets.get(secret)? else {
        return None;
    };
    let describe = ShellCommand::new("kubectl describe certificate")
        .argument(bundle.cert_manager_source.as_ref()?)
        .namespace(namespace);
    Some(format!("check that cert-manager renews it: {describe}"))
}

/// `fix` is the advice for a copy that the leader publishes.
fn compare(authorities: &InstalledAuthorities, namespace: &str, has_webhook: bool, fix: &str) -> Vec<InstallCheck> {
    let own = match authorities.secrets.get(NAME) {
        Some(Ok(Some(own))) => own,
        Some(Err(why)) => return vec![InstallCheck::unknown("whether the published CA is current", why)],
        // The check of the certificates reports a missing Secret.
        Some(Ok(None)) | None => return Vec::new(),
    };
    if own.fingerprints.is_empty() {
        return vec![InstallCheck::failed(
            format!("Secret {NAME} has no CA certificate in ca.crt, so no client can verify the agent"),
            "use an issuer that provides its CA, such as a CA issuer of cert-manager",
        )];
    }

    let mut checks = Vec::from_iter(check_config_map(authorities, own, fix));
    if has_webhook {
        checks.extend(check_webhook(authorities, own, namespace, fix));
    }
    for (secret, users) in [(PROXY_SECRET, "proxies"), (RATE_LIMIT_SECRET, "rate limit pods")] {
        // The check of the certificates reports a Secret that is missing or can't be read.
        if let Some(Ok(Some(bundle))) = authorities.secrets.get(secret)
            && !has_any(bundle, own)
        {
            checks.push(InstallCheck::failed(
                format!("Secret {secret} lacks the CA of Secret {NAME}, so {users} can't connect to the agent"),
                "issue both certificates from the same CA",
            ));
        }
    }

    if checks.is_empty() {
        checks.push(InstallCheck::passed(format!("the CA of Secret {NAME} is published")));
    }
    checks
}

fn check_config_map(authorities: &InstalledAuthorities, own: &CaBundle, fix: &str) -> Option<InstallCheck> {
    let name = format!("ConfigMap {AUTHORITY_CONFIG_MAP}");
    let effect = "the plugin can't verify the agent";
    Some(match &authorities.config_map {
        Ok(Some(bundle)) if has_all(bundle, own) => return None,
        Ok(Some(bundle)) if has_any(bundle, own) => InstallCheck::warning(
            format!("{name} is stale: it lacks one of the CAs of Secret {NAME}"),
            fix,
        ),
        Ok(Some(_)) => InstallCheck::failed(
            format!("{name} is stale: it lacks the CA of Secret {NAME}, so {effect}"),
            fix,
        ),
        Ok(None) => InstallCheck::failed(format!("{name} doesn't exist, so {effect}"), fix),
        Err(why) => InstallCheck::unknown(format!("whether {name} is current"), why),
    })
}

fn check_webhook(
    authorities: &InstalledAuthorities,
    own: &CaBundle,
    namespace: &str,
    fix: &str,
) -> Option<InstallCheck> {
    let bundle = match &authorities.webhook {
        Ok(Some(bundle)) if !has_all(bundle, own) => bundle,
        // The check of the webhook reports one that is missing.
        Ok(_) => return None,
        Err(why) => return Some(InstallCheck::unknown("whether the webhook's CA bundle is current", why)),
    };
    let fix = match &bundle.cert_manager_source {
        Some(source) => format!(
            "cert-manager's cainjector sets it from {source}: check that it runs, and that this is the agent's \
             certificate"
        ),
        None => fix.to_owned(),
    };
    let text = format!(
        "the CA bundle of the webhook {} is stale: it lacks a CA of Secret {NAME}, so new proxies may not get their \
         topology zone",
        webhook_name(namespace)
    );
    Some(InstallCheck::warning(text, fix))
}

fn has_all(bundle: &CaBundle, wanted: &CaBundle) -> bool {
    wanted.fingerprints.iter().all(|ca| bundle.fingerprints.contains(ca))
}

fn has_any(bundle: &CaBundle, wanted: &CaBundle) -> bool {
    wanted.fingerprints.iter().any(|ca| bundle.fingerprints.contains(ca))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::style::Mark;

    fn bundle(fingerprints: &[&str]) -> CaBundle {
        CaBundle {
            fingerprints: fingerprints.iter().map(|&text| text.to_owned()).collect(),
            cert_manager_source: None,
        }
    }

    /// An installation whose published bundles still have the previous CA too.
    fn current() -> InstalledAuthorities {
        InstalledAuthorities {
            secrets: [NAME, PROXY_SECRET]
                .map(|name| (name, Ok(Some(bundle(&["new"])))))
                .into(),
            config_map: Ok(Some(bundle(&["new", "old"]))),
            webhook: Ok(Some(bundle(&["new", "old"]))),
        }
    }

    #[track_caller]
    fn assert_only_check(authorities: &InstalledAuthorities, mark: Mark, text: &str) {
        let checks = compare(authorities, "gw", true, "wait");
        assert_eq!(checks.len(), 1, "{checks:#?}");
        assert!(checks[0].mark == mark && checks[0].text.contains(text), "{checks:#?}");
    }

    #[test]
    fn bundle_without_the_agents_ca_is_named() {
        assert_only_check(&current(), Mark::Yes, "is published");

        let mut stale = current();
        stale.config_map = Ok(Some(bundle(&["old"])));
        assert_only_check(&stale, Mark::No, "ConfigMap envoy-gateway-ca is stale");

        let mut stale = current();
        stale.webhook = Ok(Some(bundle(&["old"])));
        assert_only_check(&stale, Mark::Warning, "envoy-gateway-topology-injector.gw is stale");

        let mut stale = current();
        stale.secrets.insert(PROXY_SECRET, Ok(Some(bundle(&["old"]))));
        assert_only_check(&stale, Mark::No, "Secret envoy lacks the CA");
    }

    #[test]
    fn bundle_that_may_not_be_read_is_unknown() {
        let mut hidden = current();
        hidden.webhook = Err("you may not get it".to_owned());
        assert_only_check(&hidden, Mark::Unknown, "the webhook's CA bundle");
        hidden.secrets.insert(NAME, Err("you may not get it".to_owned()));
        assert_only_check(&hidden, Mark::Unknown, "the published CA");
    }
}
