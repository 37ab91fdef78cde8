//! Finds the look-ups whose results differ between two versions of the objects.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::OWNING_GATEWAY_NAMESPACE;
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject};
use gateway_resources::{LookupKey, LookupKind, OWNER_LABELS, Resources};
use rustc_hash::FxHashSet;

use super::dependency::{self, Dependency, Fingerprint};
use super::view::all_extension_policies;

/// What changed since the last translation.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pub(crate) lookups: FxHashSet<LookupKey>,
    pub(crate) dependencies: FxHashSet<Fingerprint>,
}

impl Changes {
    pub(crate) fn between(old: &Resources, new: &Resources) -> Self {
        let mut changes = Self {
            lookups: old.changed_lookups(new),
            dependencies: FxHashSet::default(),
        };
        // Nothing was read from no objects.
        if old.is_empty() {
            return changes;
        }

        // Each of these has the readers of a whole namespace. The steps below find the few that are affected.
        changes.lookups.retain(|lookup| {
            !matches!(
                lookup.kind,
                LookupKind::Selecting(_) | LookupKind::Grants | LookupKind::ServicesOfOwner
            )
        });
        changes.add_policies(old, new);
        changes.add_grants(old, new);
        changes.add_proxy_services(old, new);
        changes
    }

    pub(crate) fn extend(&mut self, other: Self) {
        let Self { lookups, dependencies } = other;
        self.lookups.extend(lookups);
        self.dependencies.extend(dependencies);
    }

    /// Records that routes see the Gateway `key` differently, at all of its listeners.
    pub(crate) fn add_gateway(&mut self, key: ObjectKey) {
        self.lookups.insert(LookupKey::new(LookupKind::Attachment, key));
    }

    /// Whether an object of one of these `kinds` changed.
    pub(crate) fn has_object_of(&self, kinds: &[ObjectKind]) -> bool {
        let mut lookups = self.lookups.iter();
        lookups.any(|lookup| matches!(&lookup.kind, LookupKind::Object(kind) if kinds.contains(kind)))
    }

    pub(crate) fn fingerprints(&self) -> impl Iterator<Item = Fingerprint> {
        let of_lookups = self.lookups.iter().map(Fingerprint::new);
        of_lookups.chain(self.dependencies.iter().copied())
    }

    fn add_policies(&mut self, old: &Resources, new: &Resources) {
        for id in old.raw_objects().changed(new.raw_objects()) {
            if id.kind == RawKind::EnvoyExtensionPolicy {
                self.lookups.insert(all_extension_policies());
            }
            for version in [old, new] {
                if let Some(policy) = version.raw_objects().with_id(id) {
                    self.add_selected_objects(policy, new);
                }
            }
        }
    }

    /// Treats each object with the labels that `policy` selects like a target by name. An object whose labels changed
    /// is translated again for that reason.
    fn add_selected_objects(&mut self, policy: &RawObject, resources: &Resources) {
        for target in &policy.targets {
            if let PolicyTarget::Selected { kind, .. } = target {
                for key in resources.keys_selected_by(policy, target) {
                    self.lookups.insert(LookupKey::new(LookupKind::AttachedTo(*kind), key));
                }
            }
        }
    }

    fn add_grants(&mut self, old: &Resources, new: &Resources) {
        for change in old.reference_grants().changes(new.reference_grants()) {
            for grant in change.old.into_iter().chain(change.new) {
                self.dependencies.extend(dependency::of_grant(grant));
            }
        }
    }

    fn add_proxy_services(&mut self, old: &Resources, new: &Resources) {
        for change in old.services().changes(new.services()) {
            for service in change.old.into_iter().chain(change.new) {
                let labels = &service.metadata.labels;
                for owner in OWNER_LABELS.into_iter().filter_map(|label| labels.get(label)) {
                    for owner_namespace in [None, labels.get(OWNING_GATEWAY_NAMESPACE)] {
                        self.add(Dependency::ProxyServices {
                            namespace: &change.key.namespace,
                            owner,
                            owner_namespace,
                        });
                    }
                }
            }
        }
    }

    fn add(&mut self, dependency: Dependency<'_>) {
        self.dependencies.insert(dependency.fingerprint());
    }
}
