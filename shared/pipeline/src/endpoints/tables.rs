//! The tables of one fleet, with the endpoints of the followed slices.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::envoy_gateway::extension::XdsTranslatorHook;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_xds::UsualName;
use gateway_xds::served_endpoints::{self, Assignment, LocalityBackend};
use gateway_xds::table::{ResourceType, ResourcesOfType, XdsResourceChange, XdsResources};

use super::slices::{FollowedSlices, SliceOwner};
use crate::PipelineOutput;

/// What one fleet is served of a translation.
#[derive(Debug)]
pub struct ServedTables {
    table: Arc<XdsResources>,
    wire: Arc<XdsResources>,
    /// The load assignments of both as they were translated.
    translated_table: ResourcesOfType,
    translated_wire: ResourcesOfType,
    /// The names of the load assignments that a patch targets.
    patched: BTreeSet<String>,
    index: AssignmentIndex,
}

impl ServedTables {
    /// The tables of the fleet `ir_key`, if `output` has it. Passing its `previous` ones only saves work.
    pub fn new(output: &PipelineOutput, ir_key: &str, previous: Option<Self>) -> Option<Self> {
        let snapshot = output.snapshots.get(ir_key)?;
        let mut patched = BTreeSet::new();
        for policy in &output.translation.xds.get(ir_key)?.envoy_patch_policies {
            for patch in &policy.json_patches {
                if patch.r#type == ResourceType::Endpoints.type_url() {
                    patched.insert(patch.name.clone());
                }
            }
        }
        Some(Self {
            table: Arc::clone(&snapshot.table),
            wire: Arc::clone(&snapshot.wire),
            translated_table: snapshot.table.of(ResourceType::Endpoints).clone(),
            translated_wire: snapshot.wire.of(ResourceType::Endpoints).clone(),
            patched,
            index: previous.map(|previous| previous.index).unwrap_or_default(),
        })
    }

    /// The resources with their usual names and their metadata.
    pub const fn table(&self) -> &Arc<XdsResources> {
        &self.table
    }

    /// The resources as proxies get them.
    pub const fn wire(&self) -> &Arc<XdsResources> {
        &self.wire
    }

    /// Gives the clusters of `owners` the endpoints in `slices`. Returns whether any has changed. Endpoints that a patch
    /// or an extension server may change stay as they are.
    pub fn follow(&mut self, owners: &BTreeSet<SliceOwner>, slices: &FollowedSlices, config: &Config) -> bool {
        let mut servers = config.extension_servers.iter();
        if owners.is_empty() || servers.any(|server| server.hooks.contains(&XdsTranslatorHook::Endpoints)) {
            return false;
        }

        self.index.update(&self.translated_table);
        let mut names = BTreeSet::new();
        for backend in slices.backends_of(owners) {
            names.extend(self.index.assignments_of(&backend).cloned());
        }

        let changes_of = |backend: &LocalityBackend<'_>| slices.changes_of(backend, config);
        let mut has_changed = false;
        for name in names {
            if !self.patched.contains(&*name)
                && let Some(translated) = self.translated_assignment(&name)
                && let Some(Assignment { in_table, on_wire }) =
                    served_endpoints::with_endpoints(&translated, changes_of)
                && self.table.of(ResourceType::Endpoints).get(&name) != Some(&in_table)
            {
                for (resources, assignment) in [(&mut self.table, in_table), (&mut self.wire, on_wire)] {
                    Arc::make_mut(resources)
                        .of_mut(ResourceType::Endpoints)
                        .insert(assignment);
                }
                has_changed = true;
            }
        }
        has_changed
    }

    fn translated_assignment(&self, name: &str) -> Option<Assignment> {
        Some(Assignment {
            in_table: Arc::clone(self.translated_table.get(name)?),
            on_wire: Arc::clone(self.translated_wire.with_usual_name(UsualName::of(name)).next()?),
        })
    }
}

/// Finds load assignments by their backends. It is only brought up to date when it is needed.
#[derive(Debug, Default)]
struct AssignmentIndex {
    indexed: ResourcesOfType,
    /// The key of a backend of any kind, and the name of an assignment.
    entries: BTreeSet<(ObjectKey, Arc<str>)>,
}

impl AssignmentIndex {
    /// Takes time in proportion to what has changed since the last call.
    fn update(&mut self, assignments: &ResourcesOfType) {
        let previous = std::mem::replace(&mut self.indexed, assignments.clone());
        for change in previous.changes(assignments) {
            let name = match change {
                XdsResourceChange::Updated(resource) => &resource.name,
                XdsResourceChange::Removed(name) => name,
            };
            if let Some(old) = previous.get(name) {
                for backend in served_endpoints::backends(old) {
                    self.entries.remove(&(backend.key, Arc::clone(name)));
                }
            }
            if let Some(new) = assignments.get(name) {
                for backend in served_endpoints::backends(new) {
                    self.entries.insert((backend.key, Arc::clone(name)));
                }
            }
        }
    }

    fn assignments_of<'a>(&'a self, backend: &'a ObjectKey) -> impl Iterator<Item = &'a Arc<str>> {
        let first = (backend.clone(), Arc::<str>::default());
        let from_first = self.entries.range(first..);
        from_first.map_while(move |(key, name)| (key == backend).then_some(name))
    }
}
