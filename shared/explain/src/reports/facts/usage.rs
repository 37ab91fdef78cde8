//! Usage of objects that serve no traffic by themselves: which objects refer to each, and which clusters route to it.
//! Computed for a whole kind at once, since it needs a full scan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::backend::Backend;
use gateway_api::gateway_api::reference_grant::ReferenceGrant;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::PolicyTarget;
use gateway_resources::Resources;
use gateway_resources::references::referenced_by_object;
use gateway_xds::table::{ResourceType, XdsResources};

use super::localities::{Locality, localities};

/// Objects that refer to another one.
pub(in crate::reports) type Users = BTreeSet<(ObjectKind, ObjectKey)>;

/// What one object is used for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::reports) struct Usage {
    /// The objects that refer to it.
    pub(in crate::reports) users: Users,
    /// The clusters that route to it, by the fleet's IR key.
    pub(in crate::reports) clusters: BTreeMap<Arc<str>, BTreeSet<String>>,
    /// Whether any of these clusters also routes to another object.
    pub(in crate::reports) is_shared: bool,
    /// How many endpoints it has in the cluster with most of them.
    pub(in crate::reports) endpoints: usize,
}

/// The usage of each used object of `kind`, given the tables served to the fleets.
pub(super) fn of_all<'t>(
    kind: ObjectKind,
    resources: &Resources,
    tables: impl Iterator<Item = (&'t Arc<str>, &'t XdsResources)>,
) -> BTreeMap<ObjectKey, Usage> {
    let mut all: BTreeMap<ObjectKey, Usage> = BTreeMap::new();
    if kind == ObjectKind::ReferenceGrant {
        let usage = |grant| Usage {
            users: permitted_referrers(grant, resources),
            ..Usage::default()
        };
        return resources
            .reference_grants()
            .iter()
            .map(|grant| (grant.key(), usage(grant)))
            .collect();
    }
    // Objects in other API groups have no relevant references.
    for row in ObjectKind::ALL
        .iter()
        .filter(|row| row.names().group.starts_with("gateway."))
    {
        for key in resources.keys(row.names().kind) {
            let Some(object) = resources.get(row.names().kind, &key) else {
                continue;
            };
            for named in referenced_by_object(&object, kind) {
                all.entry(named).or_default().users.insert((*row, key.clone()));
            }
        }
    }
    for (ir_key, table) in tables.filter(|_| kind.has(Capability::Backend)) {
        for cluster in table.of(ResourceType::Cluster).iter() {
            let mut endpoints: BTreeMap<(String, ObjectKey), usize> = BTreeMap::new();
            for Locality {
                object,
                endpoints: more,
                ..
            } in localities(table, &cluster.name)
            {
                let key = object.object_key();
                // A Backend of type KubernetesService stands for its Service.
                let backend = resources.backends().get(&key).filter(|_| object.kind == Backend::KIND);
                let service = backend.and_then(|it| it.spec.kubernetes_service.as_ref());
                let named = match service.filter(|_| kind == ObjectKind::Service) {
                    Some(service) => (
                        kind.names().kind.to_owned(),
                        ObjectKey::new(&key.namespace, &service.name),
                    ),
                    None => (object.kind, key),
                };
                *endpoints.entry(named).or_default() += more;
            }
            let is_shared = endpoints.len() > 1;
            for ((_, key), count) in endpoints.into_iter().filter(|((of, _), _)| of == kind.names().kind) {
                let usage = all.entry(key).or_default();
                usage
                    .clusters
                    .entry(Arc::clone(ir_key))
                    .or_default()
                    .insert(cluster.name.to_string());
                usage.is_shared |= is_shared;
                usage.endpoints = usage.endpoints.max(count);
            }
        }
    }
    all
}

/// The objects with a reference that `grant` permits. A policy with a label selector may target any object of a kind.
fn permitted_referrers(grant: &ReferenceGrant, resources: &Resources) -> Users {
    let namespace = grant.key().namespace;
    let known = |group: &str, kind: &str| ObjectKind::named(kind).filter(|kind| kind.names().group == group);
    let needs_it = |object: &AnyObject| {
        let targets = if let AnyObject::Raw(policy) = object {
            policy.targets.as_slice()
        } else {
            &[]
        };
        grant.spec.to.iter().any(|to| {
            let is_granted = |key: &ObjectKey| {
                key.namespace == namespace && to.name.as_deref().is_none_or(|name| *name == *key.name)
            };
            known(&to.group, &to.kind).is_some_and(|kind| referenced_by_object(object, kind).iter().any(is_granted))
                || targets
                    .iter()
                    .any(|target| matches!(target, PolicyTarget::Selected { kind, .. } if kind.names().1 == to.kind))
        })
    };
    let referrers = grant
        .spec
        .from
        .iter()
        .filter(|from| known(&from.group, &from.kind).is_some())
        .flat_map(|from| {
            resources
                .keys_in(&from.kind, &from.namespace)
                .into_iter()
                .filter_map(|key| resources.get(&from.kind, &key))
        });
    referrers
        .filter(needs_it)
        .map(|object| (object.row(), object.key()))
        .collect()
}
