//! Lets a change wait a moment for the external data that it adds. Otherwise its routes would return 500 until that
//! arrives, which neither the old nor the new configuration does.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_pipeline::{Cache, PipelineOutput};
use gateway_resources::{LookupKey, Resources};
use gateway_translate::engine::policy_index::Decider;

/// The other changes of its namespace wait too, so this is short.
const LIMIT: Duration = Duration::from_secs(2);

/// The wait of a translation after the first.
#[derive(Debug, Default)]
pub(super) struct ChangeWait {
    /// When the current wait ends.
    until: Option<Instant>,
    /// The URLs that the published translation lacks too. Nothing waits for them again.
    given_up: BTreeSet<String>,
}

impl ChangeWait {
    /// How much longer a translation that lacks the `missing` URLs waits. `None` if it is to be published.
    pub(super) fn remaining(&mut self, missing: &BTreeSet<&str>, now: Instant) -> Option<Duration> {
        if missing.iter().all(|url| self.given_up.contains(*url)) {
            return None;
        }
        let until = *self.until.get_or_insert(now + LIMIT);
        (now < until).then(|| until - now)
    }

    /// The namespaces of the Routes that make `outcome` wait. `None` if a policy on a Gateway or listener does, which the
    /// Routes of any namespace may rely on.
    pub(super) fn waiting_namespaces(&self, outcome: &PipelineOutput, cache: &Cache) -> Option<BTreeSet<Arc<str>>> {
        let wanted = &outcome.translation.wanted;
        let missing = outcome.resources.externals().missing_urls(wanted);
        let is_awaited = |url: &str| missing.contains(url) && !self.given_up.contains(url);
        let issuers = wanted.issuers.iter().filter(|issuer| is_awaited(&issuer.url));
        let modules = wanted.modules.iter().filter(|module| is_awaited(&module.url));

        let mut namespaces = BTreeSet::new();
        for lookup in issuers.map(LookupKey::issuer).chain(modules.map(LookupKey::module)) {
            for reader in cache.readers_of(lookup) {
                match reader {
                    Decider::Route(route) => namespaces.insert(route.key.namespace),
                    Decider::Fleet(_) => return None,
                };
            }
        }
        Some(namespaces)
    }

    /// Records that a translation is published without the `missing` URLs.
    pub(super) fn end(&mut self, missing: &BTreeSet<&str>) {
        self.until = None;
        self.given_up = missing.iter().map(ToString::to_string).collect();
    }
}

/// The `latest` objects, with those of the `waiting` namespaces as they were `published`. `None` if
/// no other change remains.
pub(super) fn other_changes(
    published: &Resources,
    latest: &Resources,
    waiting: &BTreeSet<Arc<str>>,
) -> Option<Resources> {
    let mut result = latest.clone();
    let mut has_other_changes = false;
    for (kind, key) in published
        .changed_objects(latest)
        .chain(published.changed_policies(latest))
    {
        if !waiting.contains(&key.namespace) {
            has_other_changes = true;
        } else if let Some(object) = published.get(kind.names().kind, key) {
            result.insert(object);
        } else {
            result.remove_key(kind.names().kind, key);
        }
    }
    has_other_changes.then_some(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn services(ports: &[(&str, &str, u16)]) -> Resources {
        let mut resources = Resources::default();
        for (namespace, name, port) in ports {
            let manifest = format!(
                "{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: {namespace}}}, spec: {{ports: [{{port: {port}}}]}}}}"
            );
            resources.insert(
                gateway_resources::decode::manifests("a.yaml", &format!("---\n{manifest}"))
                    .objects
                    .remove(0)
                    .object,
            );
        }
        resources
    }

    #[test]
    fn waiting_namespace_keeps_its_published_objects_while_others_change() {
        let waiting = BTreeSet::from(["team".into()]);
        let published = services(&[("team", "edited", 1), ("team", "deleted", 1), ("shop", "web", 1)]);
        let latest = |port| services(&[("team", "edited", 2), ("team", "added", 1), ("shop", "web", port)]);
        assert_eq!(other_changes(&published, &latest(1), &waiting), None);
        let expected = services(&[("team", "edited", 1), ("team", "deleted", 1), ("shop", "web", 2)]);
        assert_eq!(other_changes(&published, &latest(2), &waiting), Some(expected));
    }

    #[test]
    fn change_waits_once_for_a_url_and_more_urls_do_not_extend_the_wait() {
        let start = Instant::now();
        let mut wait = ChangeWait::default();
        assert_eq!(wait.remaining(&["a"].into(), start), Some(LIMIT));
        assert_eq!(wait.remaining(&["a", "b"].into(), start + LIMIT), None);
        wait.end(&["a", "b"].into());
        assert_eq!(wait.remaining(&["b"].into(), start + LIMIT), None);
        assert_eq!(wait.remaining(&["c"].into(), start + LIMIT), Some(LIMIT));
    }
}
