//! The objects that define a fleet's listeners: its Gateways and their ListenerSets.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::gateway::listener::Listener;
use gateway_api::kubernetes::metadata::{Object, ObjectMeta};
use gateway_api::raw_object::RawObject;
use gateway_ir::protection::TargetRequirement;

use super::allowed_routes;
use super::candidate::GatewayInput;
use crate::attachment::namespaces;
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::AllowedNamespaces;
use crate::parent::Parent;
use crate::policies::attachment::attached::{AttachedPolicy, TargetObject, attached};
use crate::policies::placement;

/// A Gateway or ListenerSet, as its listeners and their policies see it.
#[derive(Debug)]
pub(crate) struct ListenerParent<'a> {
    /// Which object it is.
    pub(crate) name: Parent,
    /// The index in the fleet of this Gateway, or of the ListenerSet's Gateway.
    pub(crate) gateway_index: usize,
    /// Its metadata.
    pub(crate) metadata: &'a ObjectMeta,
    /// Its listeners.
    pub(crate) listeners: &'a [Listener],
    /// Whether its listeners are used: always for a Gateway, and for a ListenerSet if its Gateway allows it.
    pub(crate) is_allowed: bool,
    /// Whether it is a Gateway to which ListenerSets may add listeners.
    pub(crate) allows_listener_sets: bool,
    /// The policies on it.
    pub(crate) attached: Vec<AttachedPolicy<'a>>,
}

impl<'a> ListenerParent<'a> {
    /// Looks up the policies on the object `name`.
    fn new(
        view: &TrackedResources<'a>,
        name: Parent,
        gateway_index: usize,
        metadata: &'a ObjectMeta,
        listeners: &'a [Listener],
        is_allowed: bool,
    ) -> Self {
        let target = TargetObject {
            kind: name.kind.target(),
            key: &name.key,
            labels: &metadata.labels,
        };
        let attached = attached(view, target);
        Self {
            name,
            gateway_index,
            metadata,
            listeners,
            is_allowed,
            allows_listener_sets: false,
            attached,
        }
    }

    /// Whether it has a listener of this name.
    pub(crate) fn has_listener(&self, name: &str) -> bool {
        self.listeners.iter().any(|listener| listener.name == name)
    }

    /// The fault of a protection of `policy` that nothing can enforce at its listener `section`, or at any of its listeners.
    /// The listeners of ListenerSets make no difference, so a tenant can't close the Gateway by removing one.
    pub(crate) fn unenforceable(&self, policy: &RawObject, section: Option<&str>) -> Option<Diagnostic> {
        let Some(section) = section else {
            let is_met = |need: TargetRequirement| {
                self.allows_listener_sets || self.listeners.iter().any(|listener| need.is_met_by(listener))
            };
            return placement::unenforceable(policy, is_met, || format!("{}, which has none", self.name));
        };
        let listener = self.listeners.iter().find(|listener| listener.name == section)?;
        placement::unenforceable(
            policy,
            |need| need.is_met_by(listener),
            || format!("listener {section}"),
        )
    }
}

/// The Gateway with this index and then its ListenerSets, among the `parents` of a fleet.
pub(crate) fn of_gateway<'p, 'a>(parents: &'p [ListenerParent<'a>], gateway_index: usize) -> &'p [ListenerParent<'a>] {
    let start = parents.partition_point(|parent| parent.gateway_index < gateway_index);
    let end = parents.partition_point(|parent| parent.gateway_index <= gateway_index);
    parents.get(start..end).unwrap_or_default()
}

/// Each Gateway followed by its ListenerSets, oldest first. Earlier ones win port and hostname conflicts.
pub(super) fn find<'a>(view: &TrackedResources<'a>, gateways: &[GatewayInput<'a>]) -> Vec<ListenerParent<'a>> {
    let mut parents = Vec::with_capacity(gateways.len());
    for (gateway_index, GatewayInput { gateway, .. }) in gateways.iter().enumerate() {
        let gateway_key = gateway.key();
        let allowed = allowed_routes::listener_set_namespaces(gateway);
        let name = Parent::gateway(gateway_key.clone());
        parents.push(ListenerParent {
            allows_listener_sets: allowed != AllowedNamespaces::None,
            ..ListenerParent::new(
                view,
                name,
                gateway_index,
                &gateway.metadata,
                &gateway.spec.listeners,
                true,
            )
        });

        for set in view.listener_sets_of(&gateway_key) {
            let set_key = set.key();
            let is_allowed = namespaces::allows_namespace(view, &allowed, &gateway_key.namespace, &set_key.namespace);
            parents.push(ListenerParent::new(
                view,
                Parent::listener_set(set_key),
                gateway_index,
                &set.metadata,
                &set.spec.listeners,
                is_allowed,
            ));
        }
    }
    parents
}
