//! Merges the events of all watches into one set of objects: a synchronous state machine.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::label_selector::LabelSelector;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey, ObjectMeta};
use gateway_api::kubernetes::secret::Secret;
use gateway_api::names::{OIDC_HMAC_SECRET, PROXY_SECRET};
use gateway_resources::Resources;
use gateway_resources::decode::{ManifestFinding, ObjectDecodeError};

use super::decode::WatchedObject;
use super::ordering::state::{Change, Condition, ListRequest, Listing, Ordering};
use super::secrets::{ResourceVersion, SecretTracker};
use super::selection::NamespaceSelection;
use super::source::WatchScope;
use super::status_cache::StatusCache;
use crate::{LoadedObjects, ObjectIdentity};

/// Stands for a kind where the agent itself needs a Secret. No object has this kind, so no deletion ends the need.
const AGENT: &str = "the agent";

/// The origin of the objects, as named in messages.
const CLUSTER: &str = "the cluster";

/// The most field managers that are kept.
const MAX_MANAGERS: usize = 10_000;

/// An input to the store.
#[derive(Debug)]
pub(super) enum StoreEvent {
    /// The full set of watches from now on, and findings about missing CRDs.
    Planned(BTreeSet<WatchScope>, Vec<ManifestFinding>),
    /// A watch starts to list or relist.
    Restarted(WatchScope),
    /// An object is in that list.
    Listed(WatchScope, WatchedObject),
    /// The list is complete.
    ListedAll(WatchScope),
    /// There will be no list: stop waiting for this watch.
    GaveUp(WatchScope),
    /// An object is new or has changed.
    Changed(WatchScope, WatchedObject),
    /// An object is gone.
    Deleted(WatchScope, ObjectKey),
    /// The result of fetching a Secret last seen at this version; `None` if the fetch failed.
    Read(ObjectKey, ResourceVersion, Option<WatchedObject>),
    /// The lists that held changes wait for; `None` if a request failed.
    Compared(Condition, Option<Listing>),
}

/// The objects of all watches. An object that arrives unchanged keeps its allocation, so that translation can compare
/// it by pointer, and nothing is published.
#[derive(Debug)]
pub(super) struct ObjectStore {
    resources: Resources,
    selection: Option<NamespaceSelection>,
    /// Objects of namespaces that aren't selected.
    unselected: BTreeMap<ObjectIdentity, AnyObject>,
    /// The running watches; `None` until discovery has finished.
    planned: Option<BTreeSet<WatchScope>>,
    /// The watches that have finished their initial list.
    complete: BTreeSet<WatchScope>,
    /// The keys received so far by each list in progress.
    listing: BTreeMap<WatchScope, HashSet<ObjectKey>>,
    faults: BTreeMap<ObjectIdentity, ManifestFinding>,
    errors: Arc<[ManifestFinding]>,
    warnings: Arc<[ManifestFinding]>,
    status_cache: StatusCache,
    secrets: SecretTracker,
    /// Objects that refer to an existing Secret that isn't fetched yet. Their previous version is used until it is.
    waiting: BTreeMap<ObjectIdentity, WaitingObject>,
    /// Each Secret that one of those refers to, with that object.
    awaited: BTreeSet<(ObjectKey, ObjectIdentity)>,
    ordering: Ordering<WatchedObject>,
    managers: imbl::OrdMap<ObjectIdentity, Arc<str>>,
}

/// An object that waits for Secrets.
#[derive(Debug)]
struct WaitingObject {
    object: AnyObject,
    secrets: BTreeSet<ObjectKey>,
}

impl ObjectStore {
    /// An empty store. Without a selector, objects of every namespace are included.
    pub(super) fn new(selector: Option<LabelSelector>, controller_namespace: &str, status_cache: StatusCache) -> Self {
        let selection = selector.map(|selector| NamespaceSelection::new(selector, controller_namespace));
        let mut store = Self {
            resources: Resources::default(),
            selection,
            unselected: BTreeMap::new(),
            planned: None,
            complete: BTreeSet::new(),
            listing: BTreeMap::new(),
            faults: BTreeMap::new(),
            errors: Arc::from([]),
            warnings: Arc::from([]),
            status_cache,
            secrets: SecretTracker::default(),
            waiting: BTreeMap::new(),
            awaited: BTreeSet::new(),
            ordering: Ordering::new(),
            managers: imbl::OrdMap::new(),
        };
        // Every OIDC login needs the first, and every call to one of our services the second.
        store.require_secrets(
            [OIDC_HMAC_SECRET, PROXY_SECRET]
                .map(|name| ObjectKey::new(controller_namespace, name))
                .into(),
        );
        store
    }

    /// Requests these Secrets even though no object refers to them.
    pub(super) fn require_secrets(&mut self, secrets: BTreeSet<ObjectKey>) {
        for key in secrets {
            self.secrets.refer((AGENT, key.clone()), BTreeSet::from([key]));
        }
    }

    /// Whether every served kind has been listed once. Nothing may be published before that, since objects not yet
    /// listed would look deleted.
    pub(super) fn is_complete(&self) -> bool {
        self.planned
            .as_ref()
            .is_some_and(|planned| planned.is_subset(&self.complete))
            && !self.secrets.any_unread()
    }

    /// Whether discovery has finished.
    pub(super) const fn is_planned(&self) -> bool {
        self.planned.is_some()
    }

    /// The watches that haven't finished their initial list.
    pub(super) fn missing(&self) -> impl Iterator<Item = &WatchScope> {
        self.planned
            .iter()
            .flatten()
            .filter(|source| !self.complete.contains(*source))
    }

    /// The Secrets to be read now, with the version that is known of each.
    pub(super) fn secrets_to_read(&mut self) -> Vec<(ObjectKey, ResourceVersion)> {
        self.secrets.start_due_reads()
    }

    /// The lists to be read now, each with the scopes that it consists of.
    pub(super) fn lists_to_read(&mut self) -> Vec<(ListRequest, Vec<WatchScope>)> {
        let mut lists = Vec::new();
        for request in self.ordering.start_due_lists() {
            let mut scopes = Vec::new();
            for source in self.planned.iter().flatten() {
                if request.kinds.contains(&source.kind)
                    && let Some(scope) = request.condition.narrow(source)
                {
                    scopes.push(scope);
                }
            }
            lists.push((request, scopes));
        }
        lists
    }

    /// The current objects, errors and warnings.
    pub(super) fn loaded(&self) -> LoadedObjects {
        LoadedObjects {
            resources: Arc::new(self.resources.clone()),
            origins: imbl::OrdMap::new(),
            managers: self.managers.clone(),
            errors: Arc::clone(&self.errors),
            warnings: Arc::clone(&self.warnings),
            earlier: None,
            complete: true,
        }
    }

    /// Applies an event. Returns whether [`ObjectStore::loaded`] or [`ObjectStore::is_complete`] may have changed.
    pub(super) fn apply(&mut self, event: StoreEvent) -> bool {
        if !self.ordering.is_started() && self.is_complete() {
            self.ordering.start();
        }
        match event {
            StoreEvent::Planned(sources, missing) => self.plan(sources, missing),
            StoreEvent::Restarted(source) => {
                self.listing.insert(source, HashSet::new());
                false
            }
            StoreEvent::Listed(source, decoded) => {
                if let Some(listing) = self.listing.get_mut(&source) {
                    listing.insert(decoded.key.clone());
                }
                self.put_in_order(source.kind, decoded)
            }
            StoreEvent::ListedAll(source) => self.finish_list(source),
            StoreEvent::GaveUp(source) => self.complete.insert(source),
            StoreEvent::Changed(source, decoded) => self.put_in_order(source.kind, decoded),
            StoreEvent::Deleted(source, key) => self.remove_in_order(source.kind, &key),
            StoreEvent::Compared(condition, listing) => self.release_held(&condition, listing.as_ref()),
            StoreEvent::Read(key, requested, decoded) => self.finish_secret_read(&key, &requested, decoded),
        }
    }

    /// Stores a fetched Secret, and the objects that waited for it. `decoded` is `None` if the fetch failed.
    fn finish_secret_read(
        &mut self,
        key: &ObjectKey,
        requested: &ResourceVersion,
        decoded: Option<WatchedObject>,
    ) -> bool {
        let Some(secret) = decoded else {
            self.secrets.finish_read(key, requested, None);
            return false;
        };
        if !self.secrets.finish_read(key, requested, Some(secret.version)) {
            return false;
        }

        self.note_manager((Secret::KIND, secret.key.clone()), secret.manager);
        let mut changed = self.place(Secret::KIND, secret.key, secret.result);
        changed |= self.release_waiting(key);
        // Fetching the last outstanding Secret is a change, too.
        changed || !self.secrets.any_unread()
    }

    /// Sets the running watches, and drops the objects of watches that stopped because their kind is gone.
    fn plan(&mut self, planned: BTreeSet<WatchScope>, missing: Vec<ManifestFinding>) -> bool {
        let before = self.planned.replace(planned.clone()).unwrap_or_default();
        self.ordering.plan(planned.iter().map(|source| source.kind));
        let mut changed = before != planned;
        for gone in before.difference(&planned) {
            self.complete.remove(gone);
            self.listing.remove(gone);
            for key in self.keys_of(gone) {
                changed |= self.remove(gone.kind, &key);
            }
        }
        if *self.warnings != *missing {
            self.warnings = missing.into();
            changed = true;
        }
        changed
    }

    /// Finishes a list. Cached objects that it didn't contain were deleted while the watch was down, and are removed.
    fn finish_list(&mut self, source: WatchScope) -> bool {
        let Some(listed) = self.listing.remove(&source) else {
            return false;
        };
        let mut changed = false;
        for key in self.keys_of(&source) {
            if !listed.contains(&key) {
                changed |= self.remove_in_order(source.kind, &key);
            }
        }
        let is_initial_list = self.complete.insert(source);
        changed || is_initial_list
    }

    /// The keys of all objects from a watch, including those that are unselected, invalid, waiting or held.
    fn keys_of(&self, source: &WatchScope) -> BTreeSet<ObjectKey> {
        let kind = source.kind;
        let mut keys: BTreeSet<ObjectKey> = self.resources.keys(kind).into_iter().collect();
        keys.extend(self.ordering.held_keys(kind));
        keys.extend(keys_of_kind(&self.unselected, kind));
        keys.extend(keys_of_kind(&self.faults, kind));
        keys.extend(keys_of_kind(&self.waiting, kind));
        if kind == Secret::KIND {
            keys.extend(self.secrets.keys().cloned());
        }
        keys.retain(|key| source.covers(key));
        keys
    }

    /// Adds or updates an object, unless the change is held.
    fn put_in_order(&mut self, kind: &'static str, mut decoded: WatchedObject) -> bool {
        let Some(attachment) = decoded.attachment.take() else {
            return self.put(kind, decoded);
        };
        if let Some(status) = decoded.status.take() {
            self.status_cache.put(kind, decoded.key.clone(), status);
        }
        match self.ordering.put((kind, decoded.key.clone()), attachment, decoded) {
            Some(admitted) => self.put(kind, admitted),
            None => false,
        }
    }

    /// Removes an object, unless the change is held.
    fn remove_in_order(&mut self, kind: &'static str, key: &ObjectKey) -> bool {
        self.status_cache.remove(kind, key);
        self.ordering.delete(&(kind, key.clone())) && self.remove(kind, key)
    }

    /// Applies the held changes that `listing` releases.
    fn release_held(&mut self, condition: &Condition, listing: Option<&Listing>) -> bool {
        let released = self
            .ordering
            .finish_lists(condition, listing, |policy| self.waiting.contains_key(policy));
        let mut changed = false;
        for ((kind, key), change) in released {
            changed |= match change {
                Change::Put(decoded) => self.put(kind, decoded),
                Change::Delete => self.remove(kind, &key),
            };
        }
        changed
    }

    /// Adds or updates an object. If it can't be decoded, its previous version stays.
    fn put(&mut self, kind: &'static str, decoded: WatchedObject) -> bool {
        let WatchedObject {
            key,
            status,
            version,
            secrets,
            attachment: _,
            manager,
            result,
        } = decoded;
        if let Some(status) = status {
            self.status_cache.put(kind, key.clone(), status);
        }
        // Only a Secret's metadata is watched. A referenced Secret is added once it is fetched, and stays unchanged
        // until the next fetch.
        if kind == Secret::KIND && self.secrets.exists(&key, version) {
            return false;
        }
        let Ok(object) = result else {
            return self.place(kind, key, result);
        };
        let identity = (kind, key);
        self.note_manager(identity.clone(), manager);
        self.stop_waiting(&identity);
        if !self.secrets.are_read(&secrets) {
            // Its previous version still needs the Secrets it referred to.
            self.secrets.refer_also(&identity, &secrets);
            for secret in &secrets {
                self.awaited.insert((secret.clone(), identity.clone()));
            }
            self.waiting.insert(identity, WaitingObject { object, secrets });
            return false;
        }
        self.place_with_secrets(identity, object, secrets)
    }

    /// Keeps who wrote the version of an object that is about to be stored. Only the next translation needs that.
    fn note_manager(&mut self, identity: ObjectIdentity, manager: Option<Arc<str>>) {
        if let Some(manager) = manager {
            if self.managers.len() >= MAX_MANAGERS {
                self.managers.clear();
            }
            self.managers.insert(identity, manager);
        } else if self.managers.contains_key(&identity) {
            self.managers.remove(&identity);
        }
    }

    /// Stores the objects that waited for `secret`, and whose Secrets are no longer outstanding.
    fn release_waiting(&mut self, secret: &ObjectKey) -> bool {
        let first: (ObjectKey, ObjectIdentity) = (secret.clone(), ("", ObjectKey::new("", "")));
        let mut ready = Vec::new();
        for (_, identity) in self.awaited.range(first..).take_while(|(key, _)| key == secret) {
            if let Some(waiting) = self.waiting.get(identity)
                && self.secrets.are_read(&waiting.secrets)
            {
                ready.push(identity.clone());
            }
        }

        let mut changed = false;
        for identity in ready {
            if let Some(WaitingObject { object, secrets }) = self.stop_waiting(&identity) {
                changed |= self.place_with_secrets(identity, object, secrets);
            }
        }
        changed
    }

    /// Takes an object out of those that wait.
    fn stop_waiting(&mut self, identity: &ObjectIdentity) -> Option<WaitingObject> {
        let waiting = self.waiting.remove(identity)?;
        for secret in &waiting.secrets {
            self.awaited.remove(&(secret.clone(), identity.clone()));
        }
        Some(waiting)
    }

    /// Stores an object whose `secrets` have been fetched, and makes them its only references.
    fn place_with_secrets(
        &mut self,
        identity: ObjectIdentity,
        object: AnyObject,
        secrets: BTreeSet<ObjectKey>,
    ) -> bool {
        let mut changed = self.refer(identity.clone(), secrets);
        let (kind, key) = identity;
        changed |= self.place(kind, key, Ok(object));
        changed
    }

    /// Sets the Secrets an object refers to, and drops the data of Secrets that are no longer referenced.
    fn refer(&mut self, object: ObjectIdentity, secrets: BTreeSet<ObjectKey>) -> bool {
        let mut changed = false;
        for key in self.secrets.refer(object, secrets) {
            let without_data = name_only_secret(&key);
            changed |= self.place(Secret::KIND, key, Ok(without_data));
        }
        changed
    }

    /// Stores an object, setting it aside if its namespace isn't selected, or records its fault.
    fn place(&mut self, kind: &'static str, key: ObjectKey, result: Result<AnyObject, ObjectDecodeError>) -> bool {
        let object = match result {
            Ok(object) => object,
            Err(fault) => return self.put_fault(kind, key, fault),
        };
        let mut changed = self.clear_fault(&(kind, key.clone()));
        let is_selected = match &self.selection {
            Some(selection) => selection.selects(kind, &key.namespace),
            None => true,
        };
        if !is_selected {
            self.unselected.insert((kind, key.clone()), object);
        } else if self.resources.get(kind, &key).as_ref() != Some(&object) {
            self.resources.insert(object);
            changed = true;
        }

        changed |= self.update_selection(kind, &key);
        changed
    }

    /// Removes an object.
    fn remove(&mut self, kind: &'static str, key: &ObjectKey) -> bool {
        self.status_cache.remove(kind, key);
        let identity = (kind, key.clone());
        let mut changed = false;
        // Keep a deleted EnvoyProxy's Secrets: fleets keep using it while Gateways refer to it.
        if kind != EnvoyProxy::KIND {
            changed |= self.refer(identity.clone(), BTreeSet::new());
        }

        self.ordering.forget(&identity);
        self.stop_waiting(&identity);
        self.unselected.remove(&identity);
        self.managers.remove(&identity);
        changed |= self.clear_fault(&identity);
        changed |= self.resources.remove_key(kind, key);

        if kind == Secret::KIND {
            self.secrets.remove(key);
            changed |= self.release_waiting(key);
            // The initial sync may have been waiting for this Secret.
            changed |= !self.secrets.any_unread();
        }
        changed |= self.update_selection(kind, key);
        changed
    }

    /// Notes that an object can't be read.
    fn put_fault(&mut self, kind: &'static str, key: ObjectKey, fault: ObjectDecodeError) -> bool {
        let ObjectDecodeError { path, message } = fault;
        let identity = (kind, key);
        let earlier = self.unselected.contains_key(&identity) || self.resources.get(kind, &identity.1).is_some();
        let consequence = if earlier {
            "its previous version stays in effect"
        } else {
            "the object is ignored until it is fixed"
        };
        let finding = ManifestFinding {
            file: CLUSTER.to_owned(),
            line: 0,
            document: 0,
            object: Some(format!("{kind} {}", identity.1)),
            path,
            message: format!("{message}; {consequence}"),
            instead: None,
        };
        if self.faults.get(&identity) == Some(&finding) {
            return false;
        }
        self.faults.insert(identity, finding);
        self.errors = self.faults.values().cloned().collect();
        true
    }

    fn clear_fault(&mut self, identity: &ObjectIdentity) -> bool {
        if self.faults.remove(identity).is_none() {
            return false;
        }
        self.errors = self.faults.values().cloned().collect();
        true
    }

    /// Includes or excludes the objects of the namespaces whose selection the changed object `key` has changed.
    fn update_selection(&mut self, kind: &str, key: &ObjectKey) -> bool {
        let Some(selection) = &mut self.selection else {
            return false;
        };
        let mut changed = false;
        for namespace in selection.update(kind, key, &self.resources) {
            for kind in ObjectKind::ALL.iter().chain([&ObjectKind::Extension]) {
                let kind = kind.names().kind;
                changed |= if selection.selects(kind, &namespace) {
                    include(kind, &namespace, &mut self.unselected, &mut self.resources)
                } else {
                    exclude(kind, &namespace, &mut self.unselected, &mut self.resources)
                };
            }
        }
        changed
    }
}

/// Moves the objects of `kind` in `namespace` from `unselected` to `resources`. Returns whether there were any.
fn include(
    kind: &'static str,
    namespace: &str,
    unselected: &mut BTreeMap<ObjectIdentity, AnyObject>,
    resources: &mut Resources,
) -> bool {
    let first = (kind, ObjectKey::new(namespace, ""));
    let keys: Vec<ObjectIdentity> = unselected
        .range(first..)
        .map(|(identity, _)| identity)
        .take_while(|(found, key)| *found == kind && *key.namespace == *namespace)
        .cloned()
        .collect();
    for identity in &keys {
        if let Some(object) = unselected.remove(identity) {
            resources.insert(object);
        }
    }
    !keys.is_empty()
}

/// Moves the objects of `kind` in `namespace` from `resources` to `unselected`. Returns whether there were any.
fn exclude(
    kind: &'static str,
    namespace: &str,
    unselected: &mut BTreeMap<ObjectIdentity, AnyObject>,
    resources: &mut Resources,
) -> bool {
    let mut changed = false;
    for key in resources.keys_in(kind, namespace) {
        if let Some(object) = resources.get(kind, &key) {
            resources.remove_key(kind, &key);
            unselected.insert((kind, key), object);
            changed = true;
        }
    }
    changed
}

/// The keys of the entries of one kind.
fn keys_of_kind<'a, T>(
    map: &'a BTreeMap<ObjectIdentity, T>,
    kind: &'static str,
) -> impl Iterator<Item = ObjectKey> + use<'a, T> {
    map.range((kind, ObjectKey::new("", ""))..)
        .take_while(move |((found, _), _)| *found == kind)
        .map(|((_, key), _)| key.clone())
}

/// A Secret of which nothing but the name is known.
fn name_only_secret(key: &ObjectKey) -> AnyObject {
    let metadata = ObjectMeta {
        name: key.name.to_string(),
        namespace: Some(key.namespace.to_string()),
        ..ObjectMeta::default()
    };
    Secret {
        metadata,
        ..Secret::default()
    }
    .into()
}
