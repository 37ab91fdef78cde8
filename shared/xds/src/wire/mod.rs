//! The step from a fleet's table to what its proxies are sent. It comes after patches and extension servers.
//!
//! 1. [`survey`] finds what reads names and metadata.
//! 2. [`names`] gives each cluster and secret a name that never changes its meaning.
//! 3. [`rewrite`] copies the resources with these names. It leaves out the `envoy-gateway` metadata unless something can
//!    read that, because it is most of Envoy's work on a route configuration.
//! 4. [`filter_slots`](crate::filter_slots) takes the filters of routes out of the listeners.
//!
//! At rest, nothing but what `docs/operating/wire.md` lists may tell the result from the table.
//! Each step only looks at what has changed since the previous table.

mod drains;
mod items;
pub mod kept_names;
mod names;
pub(crate) mod owners;
pub(crate) mod reader;
mod rewrite;
mod search;
mod shapes;
mod survey;
mod uses;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::xds::Xds;
use names::{WireNames, cluster_naming, secret_hash};
use owners::INJECTED_CREDENTIAL;
use reader::MetadataReader;
use rewrite::{EarlierMessage, RenamedResources, WireRewriter};
use shapes::socket;
use survey::UseChanges;
use uses::{ALL_DESTINATIONS, ResourceUse, ResourceUses};

use crate::filter_hash::with_plain_names;
use crate::filter_slots::listeners::SlotCache;
use crate::table::hashed_name::{NameHash, PlainName};
use crate::table::metadata_scope::MetadataScope;
use crate::table::slot_plan::SlotInputs;
use crate::table::{CredentialRecipients, Resource, ResourceType, ResourcesOfType, XdsResourceChange, XdsResources};

/// What the proxies of one fleet get.
#[derive(Clone, Debug, Default)]
pub struct WireXds {
    /// The resources with their names on the wire. They have the metadata only if there is a reader.
    pub resources: Arc<XdsResources>,
    /// A reader in each resource that has one, up to a limit.
    pub readers: Arc<[MetadataReader]>,
}

/// What is kept from one table of a fleet to the next. An empty one gives the same result, only slower.
#[derive(Clone, Debug, Default)]
pub struct WireCache {
    /// The previous input, and the result for it.
    input: Option<(Arc<XdsResources>, MetadataScope)>,
    bootstrap: String,
    result: WireXds,
    slot_inputs: Option<Arc<SlotInputs>>,
    slots: SlotCache,
    /// The last input of [`Self::follow`], and its result, which has no slots.
    table: Arc<XdsResources>,
    listed: Arc<XdsResources>,
    uses: ResourceUses,
    names: WireNames,
    metadata_scope: MetadataScope,
    /// The hashes that listeners have added to the names of route configurations.
    route_config_hashes: BTreeMap<Arc<str>, Option<NameHash>>,
    /// The route configurations as they are sent, by plain name.
    route_config_bodies: BTreeMap<String, Resource>,
}

/// The usual names of resources that have to be written again.
type Outdated = BTreeSet<Arc<str>>;

impl WireCache {
    /// Says which Backends have the endpoints of a Service, which a table doesn't show. The addresses of any other are part
    /// of what its cluster means.
    pub fn set_service_backends(&mut self, backends: &BTreeSet<ObjectKey>) {
        if self.names.service_backends != *backends {
            *self = Self {
                slot_inputs: self.slot_inputs.take(),
                ..Self::default()
            };
            self.names.service_backends.clone_from(backends);
        }
    }

    /// Says which backends get each injected credential. A table only shows those that have endpoints.
    #[doc(hidden)]
    pub fn set_credential_recipients(&mut self, recipients: &Arc<CredentialRecipients>) {
        if self.names.credential_recipients != *recipients {
            self.names.credential_recipients = Arc::clone(recipients);
            self.input = None;
        }
    }

    /// Gives no cluster or secret a hash, and lets no proxy keep a name. Without slots, proxies then get the table as it is
    /// displayed.
    #[doc(hidden)]
    pub const fn keep_usual_names(&mut self) {
        self.names.keeps_all = true;
    }

    /// Gives the listeners filter slots, or takes them away.
    #[doc(hidden)]
    pub fn set_slot_inputs(&mut self, inputs: Option<Arc<SlotInputs>>) {
        if self.slot_inputs != inputs {
            self.slot_inputs = inputs;
            self.input = None;
        }
    }

    /// What proxies get of `table`, if nothing outside it can read the metadata. The result doesn't depend on the IR.
    pub fn update(&mut self, table: &Arc<XdsResources>, _ir: &Xds) -> WireXds {
        self.update_with(table, MetadataScope::None, "")
    }

    /// What proxies get of `table`, with all metadata. Clusters keep their usual names if these are in `bootstrap`, the
    /// text of the user's changes to Envoy's bootstrap.
    pub fn update_with_metadata(&mut self, table: &Arc<XdsResources>, bootstrap: &str) -> Arc<XdsResources> {
        self.update_with(table, MetadataScope::Everything, bootstrap).resources
    }

    /// What proxies get of `table`, with at least this `scope` of metadata.
    #[doc(hidden)]
    pub fn update_with(&mut self, table: &Arc<XdsResources>, scope: MetadataScope, bootstrap: &str) -> WireXds {
        if let Some((old_table, old_scope)) = self.input.replace((Arc::clone(table), scope))
            && Arc::ptr_eq(&old_table, table)
            && old_scope == scope
            && self.bootstrap == bootstrap
        {
            return self.result.clone();
        }
        if let Some(inputs) = self.slot_inputs.clone() {
            self.follow(table, scope, bootstrap);
            self.result.resources = Arc::new(self.slots.with_slots(&self.listed, &inputs));
        } else if self.names.keeps_all {
            let mut plain = with_plain_names(table);
            plain.metadata_scope = MetadataScope::Everything;
            plain.must_have_usual_names = true;
            self.result.resources = Arc::new(plain);
        } else {
            self.follow(table, scope, bootstrap);
            self.result.resources = Arc::clone(&self.listed);
        }
        self.result.clone()
    }

    /// Brings the readers and the resources without slots up to date.
    fn follow(&mut self, table: &Arc<XdsResources>, least_scope: MetadataScope, bootstrap: &str) {
        let previous = std::mem::replace(&mut self.table, Arc::clone(table));
        let changed_uses = self.survey(&previous, bootstrap);
        self.result.readers = self.uses.metadata_readers();

        let mut renamed = RenamedResources::default();
        let scope = self.uses.metadata_scope().max(least_scope);
        if std::mem::replace(&mut self.metadata_scope, scope) != scope {
            renamed.add_everything();
        }

        // Each type only refers to those before it, except that listeners name their route configurations.
        let mut wire = XdsResources::clone(&self.listed);
        wire.metadata_scope = scope;
        wire.must_have_usual_names = self.names.keeps_all;
        wire.credential_recipients = Arc::clone(&self.names.credential_recipients);
        let nothing = RenamedResources::default();
        let mut secrets = self.outdated(ResourceType::Secret, &previous, &changed_uses, &nothing);
        if self.listed.credential_recipients != self.names.credential_recipients {
            let credentials = table
                .of(ResourceType::Secret)
                .starting_with(INJECTED_CREDENTIAL.to_owned());
            secrets.extend(credentials.map(|secret| Arc::clone(&secret.name)));
        }
        for name in secrets {
            self.write_secret(name, &mut wire, &mut renamed);
        }
        let mut clusters = self.outdated(ResourceType::Cluster, &previous, &changed_uses, &renamed);
        clusters.extend(changed_names(ResourceType::Endpoints, &previous, table).cloned());
        for name in clusters {
            self.write_cluster(name, &mut wire, &mut renamed);
        }
        let listeners = self.outdated(ResourceType::Listener, &previous, &[], &renamed);
        for name in &listeners {
            self.write_listener(name, &mut wire);
        }
        let has_other_routes = changed_names(ResourceType::Route, &previous, table).next().is_some();
        if has_other_routes || !listeners.is_empty() || !renamed.is_empty() {
            *wire.of_mut(ResourceType::Route) = self.route_configs(&previous, &renamed);
        }
        *wire.of_mut(ResourceType::Runtime) = table.of(ResourceType::Runtime).clone();

        self.listed = Arc::new(wire);
    }

    /// Updates the uses, and returns those that have appeared or gone since the `previous` table.
    fn survey(&mut self, previous: &XdsResources, bootstrap: &str) -> Vec<ResourceUse> {
        let mut survey = UseChanges::default();
        let old_bootstrap = std::mem::replace(&mut self.bootstrap, bootstrap.to_owned());
        survey.compare_bootstraps(&old_bootstrap, bootstrap);

        for name in changed_names(ResourceType::Cluster, previous, &self.table) {
            let old = body(previous.of(ResourceType::Cluster).get(name));
            survey.compare_clusters(name, old, body(self.table.of(ResourceType::Cluster).get(name)));
        }

        for (old, new) in changed_listeners(previous, &self.table) {
            if let (Some(old), Some(new)) = (old, new) {
                self.uses.rename_listener(&old.name, &new.name);
            }
            survey.compare_listeners(old, new);
        }

        let changed_routes = changed_names(ResourceType::Route, previous, &self.table);
        let plain_names: BTreeSet<PlainName<'_>> = changed_routes.map(|name| PlainName::of(name)).collect();
        for name in plain_names {
            let old = any_route_config(previous, name);
            let new = any_route_config(&self.table, name);
            if old.map(|old| old.version) != new.map(|new| new.version) {
                survey.compare_routes(&name.as_str().into(), body(old), body(new));
            }
        }
        self.uses.update(survey.added, survey.removed)
    }

    /// The resources of `kind` that have changed, are used differently, or refer to something `renamed`.
    fn outdated(
        &self,
        kind: ResourceType,
        previous: &XdsResources,
        changed_uses: &[ResourceUse],
        renamed: &RenamedResources,
    ) -> Outdated {
        let resources = self.table.of(kind);
        let mut concerned = Vec::new();
        let mut prefixes = BTreeSet::new();
        for changed in changed_uses {
            match changed {
                ResourceUse::Name(name, _) if name != ALL_DESTINATIONS => concerned.extend(resources.get(name)),
                ResourceUse::Name(..) | ResourceUse::ReadingFilter(..) | ResourceUse::Tracing => prefixes.extend([""]),
                ResourceUse::Prefix(prefix) => prefixes.extend([prefix.as_str()]),
                ResourceUse::Metadata(..) => {}
            }
        }
        for prefix in prefixes {
            concerned.extend(resources.starting_with(prefix.to_owned()));
        }
        if !renamed.is_empty() {
            concerned.extend(resources.iter().filter(|resource| renamed.may_be_in(&resource.body)));
        }

        let concerned = concerned.into_iter().map(|resource| &resource.name);
        changed_names(kind, previous, &self.table)
            .chain(concerned)
            .cloned()
            .collect()
    }

    fn write_secret(&mut self, name: Arc<str>, wire: &mut XdsResources, renamed: &mut RenamedResources) {
        let secret = self.table.of(ResourceType::Secret).get(&name);
        let hash = secret.and_then(|secret| secret_hash(secret, &self.uses, &self.names));
        let old_hash = self.names.secrets.remove(&name);
        if hash != old_hash {
            renamed.add(&name);
        }

        let sent = secret.map(|secret| {
            let body = self.rewriter().secret(&secret.body, hash);
            sent_resource(secret, wire_name(&name, hash), &body)
        });
        replace(wire.of_mut(ResourceType::Secret), &wire_name(&name, old_hash), sent);
        if let Some(hash) = hash {
            self.names.secrets.insert(name, hash);
        }
    }

    /// Writes the cluster `name` and its endpoints.
    fn write_cluster(&mut self, name: Arc<str>, wire: &mut XdsResources, renamed: &mut RenamedResources) {
        let cluster = self.table.of(ResourceType::Cluster).get(&name);
        let endpoints = self.table.of(ResourceType::Endpoints).get(&name);
        let old = self.names.clusters.remove(&name).unwrap_or_default();
        let new = cluster.map(|cluster| cluster_naming(cluster, endpoints.map(Arc::as_ref), &self.uses, &self.names));
        let new = new.unwrap_or_default();
        if new != old {
            renamed.add(&name);
        }

        // Whatever cluster it refers to keeps its name, though `names` may not say so yet.
        let clusters = std::mem::take(&mut self.names.clusters);
        let keeps_metadata = new.keeps_metadata || self.metadata_scope == MetadataScope::Everything;
        let rewriter = || WireRewriter::new(&self.names, keeps_metadata);
        let sent_cluster = cluster.map(|cluster| {
            let body = rewriter().cluster(&cluster.body, new);
            sent_resource(cluster, wire_name(&name, new.cluster), &body)
        });
        let sent_endpoints = endpoints.map(|endpoints| {
            let body = rewriter().endpoints(&endpoints.body, new);
            sent_resource(endpoints, wire_name(&name, new.endpoints), &body)
        });
        self.names.clusters = clusters;

        for (kind, old_hash, sent) in [
            (ResourceType::Cluster, old.cluster, sent_cluster),
            (ResourceType::Endpoints, old.endpoints, sent_endpoints),
        ] {
            replace(wire.of_mut(kind), &wire_name(&name, old_hash), sent);
        }
        if cluster.is_some() {
            self.names.clusters.insert(name, new);
        }
    }

    fn write_listener(&mut self, name: &Arc<str>, wire: &mut XdsResources) {
        let mut sent = None;
        if let Some(listener) = self.table.of(ResourceType::Listener).get(name) {
            let (body, hashes) = self.rewriter().listener(&listener.body);
            self.route_config_hashes.extend(hashes);
            sent = Some(sent_resource(listener, Arc::clone(name), &body));
        }
        replace(wire.of_mut(ResourceType::Listener), name, sent);
    }

    /// The route configurations as they are sent.
    fn route_configs(&mut self, previous: &XdsResources, renamed: &RenamedResources) -> ResourcesOfType {
        let configs = self.table.of(ResourceType::Route);
        self.route_config_hashes.retain(|name, _| configs.get(name).is_some());

        let old_sources = distinct_route_configs(previous);
        let mut bodies = BTreeMap::new();
        let mut sent = ResourcesOfType::default();
        for config in configs.iter() {
            let name = PlainName::of(&config.name).as_str();
            let shared = bodies.entry(name.to_owned()).or_insert_with(|| {
                self.route_config(
                    config,
                    old_sources.get(name).copied(),
                    self.route_config_bodies.get(name),
                    renamed,
                )
            });
            let hash = self.route_config_hashes.get(&config.name).copied().flatten();
            sent.insert(Arc::new(Resource {
                name: wire_name(&config.name, hash),
                version: shared.version ^ hash.map_or(0, |NameHash(hash)| hash),
                body: shared.body.clone(),
            }));
        }
        self.route_config_bodies = bodies;
        sent
    }

    fn route_config(
        &self,
        config: &Resource,
        old_source: Option<&Arc<Resource>>,
        old_result: Option<&Resource>,
        renamed: &RenamedResources,
    ) -> Resource {
        let earlier = EarlierMessage {
            source: body(old_source),
            sent: old_result.map_or(&[], |old| &old.body),
        };
        let is_unchanged = old_source.is_some_and(|old| old.version == config.version);
        if let Some(old_result) = old_result
            && is_unchanged
            && !renamed.may_be_in(earlier.sent)
        {
            return Resource::clone(old_result);
        }
        let body = self.rewriter().route_config(&config.body, earlier, renamed);
        Resource::new(Arc::clone(&config.name), body.into_boxed_slice())
    }

    fn rewriter(&self) -> WireRewriter<'_> {
        WireRewriter::new(&self.names, self.metadata_scope >= MetadataScope::Routes)
    }
}

fn changed_names<'t>(
    kind: ResourceType,
    old: &'t XdsResources,
    new: &'t XdsResources,
) -> impl Iterator<Item = &'t Arc<str>> {
    old.of(kind).changes(new.of(kind)).map(|change| match change {
        XdsResourceChange::Updated(resource) => &resource.name,
        XdsResourceChange::Removed(name) => name,
    })
}

/// The old and the new version of each changed listener. One that takes the socket of a removed one is its new version.
fn changed_listeners<'t>(
    old: &'t XdsResources,
    new: &'t XdsResources,
) -> Vec<(Option<&'t Resource>, Option<&'t Resource>)> {
    let version_in = |table: &'t XdsResources, name: &str| table.of(ResourceType::Listener).get(name).map(Arc::as_ref);
    let mut changed = Vec::new();
    let mut added = Vec::new();
    let mut removed: BTreeMap<Option<u64>, Vec<&Resource>> = BTreeMap::new();
    for name in changed_names(ResourceType::Listener, old, new) {
        match (version_in(old, name), version_in(new, name)) {
            (None, Some(listener)) => added.push(listener),
            (Some(listener), None) => removed.entry(socket(&listener.body)).or_default().push(listener),
            versions => changed.push(versions),
        }
    }
    for listener in added {
        let predecessor = removed.get_mut(&socket(&listener.body)).and_then(Vec::pop);
        changed.push((predecessor, Some(listener)));
    }
    changed.extend(removed.into_values().flatten().map(|listener| (Some(listener), None)));
    changed
}

/// The route configurations by plain name: those that differ only in their hashes share a body.
fn distinct_route_configs(table: &XdsResources) -> BTreeMap<&str, &Arc<Resource>> {
    let configs = table.of(ResourceType::Route).iter();
    configs
        .map(|config| (PlainName::of(&config.name).as_str(), config))
        .collect()
}

/// One of the route configurations with this `plain` name.
fn any_route_config<'t>(table: &'t XdsResources, plain: PlainName<'_>) -> Option<&'t Arc<Resource>> {
    let configs = table.of(ResourceType::Route);
    configs
        .starting_with(format!("{plain}~"))
        .last()
        .or(configs.get(plain.as_str()))
}

fn body(resource: Option<&Arc<Resource>>) -> &[u8] {
    resource.map_or(&[], |resource| &resource.body)
}

fn wire_name(usual: &Arc<str>, hash: Option<NameHash>) -> Arc<str> {
    match hash {
        Some(hash) => format!("{usual}{hash}").into(),
        None => Arc::clone(usual),
    }
}

/// The resource that is sent for `source`. The two share their memory if they are equal.
fn sent_resource(source: &Arc<Resource>, name: Arc<str>, body: &[u8]) -> Arc<Resource> {
    if source.body == body {
        return Arc::clone(source);
    }
    // A copy, because shrinking a small allocation rarely frees anything.
    Arc::new(Resource::new(name, Bytes::copy_from_slice(body)))
}

/// Puts `new` in the place of the resource `old_name`.
fn replace(resources: &mut ResourcesOfType, old_name: &str, new: Option<Arc<Resource>>) {
    if new.as_ref().is_none_or(|new| *new.name != *old_name) {
        resources.remove(old_name);
    }
    if let Some(new) = new {
        resources.insert(new);
    }
}
