//! Lists the names of the proxies' pods in the topology webhook, so that no other pod waits for the agent.
//!
//! A Binding has its pod's name, but not its labels. The installed entry of the webhook matches only the default names
//! in the agent's namespace. The leader adds entries for the others, and leaves the installed one to its owner.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use gateway_errors::error_text;
use gateway_infra::object::InfraKind;
use k8s_openapi::api::admissionregistration::v1::{MatchCondition, MutatingWebhook, MutatingWebhookConfiguration};
use kube::api::PostParams;
use kube::{Api, Client};

/// The condition of the installed entry. An entry without it gets every Binding, and needs no additions.
const INSTALLED_CONDITION: &str = "default-proxy-names";

/// The condition of the entries that the agent adds.
const ADDED_CONDITION: &str = "other-proxy-names";

/// A CEL expression may have 100,000 characters, and a pattern has fewer than 300.
const PATTERNS_PER_ENTRY: usize = 300;

/// How often the entries are restored, since Helm and Argo CD recreate the webhook.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);

/// How often a write is repeated at once after a conflict. The next check tries again.
const MAX_CONFLICTS: u32 = 5;

/// How long proxies wait for an update. A proxy without its zone is better than no proxy.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(2);

/// The length to which Kubernetes cuts a generated name, before it adds five characters.
const MAX_PREFIX_LENGTH: usize = 58;

/// The maximum length of a ReplicaSet's hash, with the hyphen after it.
const MAX_HASH_LENGTH: usize = 11;

/// Keeps the added entries current.
pub(crate) struct WebhookScope {
    api: Api<MutatingWebhookConfiguration>,
    name: String,
    /// The patterns of the last attempt.
    patterns: Option<BTreeSet<String>>,
    recheck_at: Option<Instant>,
    is_failing: bool,
}

impl WebhookScope {
    pub(crate) fn new(client: Client, controller_namespace: &str) -> Self {
        Self {
            api: Api::all(client),
            name: format!("envoy-gateway-topology-injector.{controller_namespace}"),
            patterns: None,
            recheck_at: None,
            is_failing: false,
        }
    }

    /// When [`Self::update`] is due even without a change.
    pub(crate) const fn wake_at(&self) -> Option<Instant> {
        self.recheck_at
    }

    /// Forgets what was written, because another replica may change it.
    pub(crate) fn forget(&mut self) {
        self.patterns = None;
        self.recheck_at = None;
    }

    /// Writes `patterns` if they have changed, or if a check is due.
    pub(crate) async fn update(&mut self, patterns: BTreeSet<String>) {
        let is_due = self.recheck_at.is_some_and(|time| time <= Instant::now());
        if !is_due && self.patterns.as_ref() == Some(&patterns) {
            return;
        }
        let error = match tokio::time::timeout(UPDATE_TIMEOUT, self.write(&patterns)).await {
            Ok(result) => result.err().map(|error| error_text(&error)),
            Err(_elapsed) => Some("the API server did not respond".to_owned()),
        };
        // Without patterns, no proxy depends on the update.
        let is_failing = error.is_some() && !patterns.is_empty();
        if is_failing && !self.is_failing {
            tracing::warn!(
                webhook = self.name,
                error,
                "can't list the proxies in the topology webhook, so new ones may not get their zone"
            );
        }
        self.is_failing = is_failing;
        self.recheck_at = (!patterns.is_empty()).then(|| Instant::now() + RECHECK_INTERVAL);
        self.patterns = Some(patterns);
    }

    async fn write(&self, patterns: &BTreeSet<String>) -> Result<(), kube::Error> {
        let mut conflicts = 0;
        loop {
            let Some(mut configuration) = self.api.get_opt(&self.name).await? else {
                return Ok(());
            };
            let current = configuration.webhooks.take().unwrap_or_default();
            let wanted = entries_for(&current, patterns);
            if wanted == current {
                return Ok(());
            }
            configuration.webhooks = Some(wanted);
            match self
                .api
                .replace(&self.name, &PostParams::default(), &configuration)
                .await
            {
                // The CA bundle was written meanwhile.
                Err(kube::Error::Api(status)) if status.code == 409 && conflicts < MAX_CONFLICTS => conflicts += 1,
                result => return result.map(drop),
            }
        }
    }
}

/// `current`, with the added entries replaced by those for `patterns`.
fn entries_for(current: &[MutatingWebhook], patterns: &BTreeSet<String>) -> Vec<MutatingWebhook> {
    let mut entries = current.to_vec();
    entries.retain(|entry| !has_condition(entry, ADDED_CONDITION));
    let Some(installed) = current.iter().find(|entry| has_condition(entry, INSTALLED_CONDITION)) else {
        return entries;
    };

    let patterns: Vec<&str> = patterns.iter().map(String::as_str).collect();
    for (index, chunk) in patterns.chunks(PATTERNS_PER_ENTRY).enumerate() {
        let condition = MatchCondition {
            name: ADDED_CONDITION.to_owned(),
            expression: format!(
                "(request.namespace + '/' + request.name).matches('^({})$')",
                chunk.join("|")
            ),
        };
        entries.push(MutatingWebhook {
            name: format!("proxies-{index}.{}", installed.name),
            match_conditions: Some(vec![condition]),
            ..installed.clone()
        });
    }
    entries
}

fn has_condition(entry: &MutatingWebhook, name: &str) -> bool {
    entry
        .match_conditions
        .iter()
        .flatten()
        .any(|condition| condition.name == name)
}

/// Whether this is a Deployment named `envoy-NAME-HASH`, whose pods the installed entry matches in the agent's namespace.
pub(crate) fn has_default_name(kind: InfraKind, name: &str) -> bool {
    let Some((start, hash)) = name.rsplit_once('-') else {
        return false;
    };
    kind == InfraKind::Deployment
        && start.starts_with("envoy-")
        && hash.len() == 8
        && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// A regular expression for `NAMESPACE/NAME` of a workload's pods. `None` for another kind, and for an invalid name.
pub(crate) fn pod_name_pattern(kind: InfraKind, namespace: &str, name: &str) -> Option<String> {
    let generated = match kind {
        InfraKind::DaemonSet => "[a-z0-9]{5}",
        // A ReplicaSet's hash has only these characters.
        InfraKind::Deployment if name.len() + MAX_HASH_LENGTH < MAX_PREFIX_LENGTH => "[4-9bcdf]{4,10}-[a-z0-9]{5}",
        InfraKind::Deployment => "[4-9bcdf]*-?[a-z0-9]{5}",
        _ => return None,
    };
    // The name comes from an EnvoyProxy, and must not change the expression's meaning.
    let is_valid = |character: char| matches!(character, 'a'..='z' | '0'..='9' | '-' | '.');
    if !namespace.chars().chain(name.chars()).all(is_valid) {
        return None;
    }
    let prefix: String = name.chars().chain(['-']).take(MAX_PREFIX_LENGTH).collect();
    Some(format!("{namespace}/{}{generated}", prefix.replace('.', "[.]")))
}

#[cfg(test)]
mod tests {
    use gateway_install::{InstallKind, InstallOptions};

    use super::*;

    fn installed_entries() -> Vec<MutatingWebhook> {
        let objects = gateway_install::render(&InstallOptions {
            namespace: "gw".to_owned(),
            instance: "eg".to_owned(),
            version: "v1.0.0".to_owned(),
            config: Default::default(),
            values: Default::default(),
            autoscaled: false,
        });
        let webhook = objects
            .iter()
            .find(|object| object.kind == InstallKind::MutatingWebhookConfiguration);
        serde_json::from_value(webhook.unwrap().content["webhooks"].clone()).unwrap()
    }

    #[test]
    fn entries_are_added_and_removed_beside_the_installed_one() {
        let installed = installed_entries();
        let patterns = (0..=PATTERNS_PER_ENTRY)
            .map(|number| format!("shop/{number}"))
            .collect();
        let entries = entries_for(&installed, &patterns);
        assert_eq!((entries.len(), &entries[0]), (3, &installed[0]));
        assert_eq!(entries_for(&entries, &patterns), entries);
        assert_eq!(entries_for(&entries, &BTreeSet::new()), installed);
    }

    #[test]
    fn webhook_that_gets_every_binding_is_unchanged() {
        let mut entries = installed_entries();
        entries[0].match_conditions = None;
        assert_eq!(entries_for(&entries, &["shop/edge".to_owned()].into()), entries);
    }

    #[test]
    fn pattern_escapes_dots_cuts_long_names_and_skips_invalid_ones() {
        let pattern = |name: &str| pod_name_pattern(InfraKind::DaemonSet, "shop", name);
        assert_eq!(pattern("a.b").unwrap(), "shop/a[.]b-[a-z0-9]{5}");
        assert_eq!(
            pattern(&"a".repeat(70)).unwrap(),
            format!("shop/{}[a-z0-9]{{5}}", "a".repeat(58))
        );
        assert_eq!(pattern("it's"), None);
    }
}
