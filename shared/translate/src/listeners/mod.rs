//! Translates the listeners of one fleet: validates each, detects conflicts, then builds conditions and IR.

mod allowed_routes;
pub(super) mod candidate;
mod conflicts;
mod faults;
pub(super) mod grpc;
mod hostnames;
pub(super) mod ir_listener;
mod overlaps;
pub(super) mod parents;
mod ports;
mod tls;
mod unknown_fields;
mod unready;

use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::gateway::listener::Listener;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::status;
use gateway_ir::infra::ProxyListener;
use gateway_ir::xds::Xds;

pub(super) use self::candidate::GatewayInput;
use self::candidate::{ListenerCandidate, ValidatedListener};
use self::faults::ListenerFault;
use self::overlaps::Overlap;
use self::parents::ListenerParent;
use super::engine::view::TrackedResources;
use super::fleets::fleet::ListenerContext;
use super::parent::{Parent, ParentKind};
use super::policies::client_traffic::{ClientTraffic, PortNeighbour};
use super::policies::enforcement::FailClosedCause;
use super::policies::extension_server;
use super::policies::security::geo_ip::Databases;
use crate::policies::attachment::applied::InheritedPolicy;
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::of_listener::ListenerPolicies;

/// The translated listeners of a fleet.
#[derive(Clone, Debug, Default)]
pub(super) struct Listeners {
    /// As routes and statuses see them, by Gateway.
    pub(super) gateways: Vec<GatewayListeners>,
    /// The XdsIR, with nothing but listeners.
    pub(super) xds: Xds,
    /// The ports of the fleet.
    pub(super) infra: Vec<ProxyListener>,
    /// The decisions about the policies on the listeners.
    pub(super) policies: Vec<PolicyDecision>,
    /// When (Unix seconds) this result may become stale.
    pub(super) holds_until: Option<i64>,
}

/// The listeners of one Gateway.
#[derive(Clone, Debug, Default)]
pub(super) struct GatewayListeners {
    /// Its own, then those of its ListenerSets.
    pub(super) listeners: Vec<ListenerContext>,
    /// The attached ListenerSets.
    pub(super) listener_sets: Vec<ObjectKey>,
    /// The BackendTrafficPolicy on it as a whole.
    pub(super) traffic: Option<InheritedPolicy>,
}

/// Translates the listeners of a fleet's Gateways; `merged` says whether they share their ports.
pub(super) fn translate(view: &TrackedResources<'_>, gateways: &[GatewayInput<'_>], merged: bool) -> Listeners {
    let parents = parents::find(view, gateways);
    let policies: Vec<ListenerPolicies<'_, '_>> = parents
        .iter()
        .filter_map(|parent| Some(ListenerPolicies::new(view, parent, gateways.get(parent.gateway_index)?)))
        .collect();
    let mut client_traffic = ClientTraffic::new(&parents);
    let candidates = candidates(view, gateways, &parents, &policies);
    let conflicts = conflicts::find(&candidates, merged);
    let validity: Vec<ListenerValidity> = candidates
        .iter()
        .zip(conflicts)
        .map(|(candidate, conflicts)| listener_validity(candidate, conflicts))
        .collect();
    let ready: Vec<bool> = validity.iter().map(|validity| validity.ready).collect();
    let overlaps = overlaps::find(&candidates, &ready, merged);

    let mut listeners = Listeners {
        gateways: attached_listener_sets(gateways, &parents),
        ..Listeners::default()
    };
    let mut ports = ports::Ports::default();
    for ((candidate, validity), overlap) in candidates.iter().zip(validity).zip(overlaps) {
        listeners.holds_until = tls::earliest(listeners.holds_until, candidate.spec.tls.expires_at);
        let Some(input) = gateways.get(candidate.gateway_index) else {
            continue;
        };
        let mut fail_closed_cause = None;
        let mut http1 = None;
        let mut geo_ip = Err("the listener isn't ready");
        let port = validity
            .ready
            .then(|| ports.container(candidate.listener.port, input.envoy_proxy, view.config()));
        if let Some(port) = port
            && let Some(mut frame) = ir_listener::ir_listener(candidate, input, port, overlap.as_ref(), view.config())
        {
            let neighbours = if client_traffic.is_empty() {
                Vec::new()
            } else {
                listeners_on_same_port(candidate, &candidates, &ready)
            };
            fail_closed_cause = client_traffic.apply_to(
                view,
                input,
                candidate.parent,
                candidate.listener,
                &neighbours,
                &mut frame,
            );
            geo_ip = frame.resolve_geo_ip_databases(input.envoy_proxy);
            let opened = ports.open(candidate.listener, candidate.ir_name(), port);
            listeners.infra.extend(opened);
            if let Some(http3) = frame.http3() {
                ports::add_http3(&mut listeners.infra, candidate.listener.port, http3);
            }
            if let ir_listener::IrListener::Http(http_listener) = &mut frame {
                http_listener.protecting_policies = candidate.protecting_policies();
                http_listener.http1_for_clients_only = view.config().http1_for_clients_only;
                http1 = http_listener
                    .http1
                    .clone()
                    .filter(|_| !http_listener.http1_for_clients_only);
            }
            frame.add_to(&mut listeners.xds);
        }
        if !validity.ready {
            listeners
                .xds
                .unready_listeners
                .extend(unready::ir_listener(candidate, input, &parents));
        }
        if let Some(of_gateway) = listeners.gateways.get_mut(candidate.gateway_index) {
            of_gateway.listeners.push(ListenerContext {
                http1,
                ..context(candidate, validity, overlap, fail_closed_cause, geo_ip)
            });
        }
    }
    listeners.policies = client_traffic.decisions().collect();
    let (mut extension_policies, decisions) = extension_server::on_gateways(view, &parents);
    extension_server::extend(
        &mut extension_policies,
        gateways.iter().flat_map(|it| it.class_policies).cloned(),
    );
    listeners.xds.extension_server_policies = extension_policies;
    listeners.policies.extend(decisions);
    for policies in &policies {
        let Some(of_gateway) = listeners.gateways.get_mut(policies.parent.gateway_index) else {
            continue;
        };
        listeners.policies.extend(policies.decisions(&of_gateway.listeners));
        if policies.parent.name.kind == ParentKind::Gateway {
            of_gateway.traffic = policies.traffic();
        }
    }
    listeners
}

/// For each Gateway, an entry with its attached ListenerSets and no listeners yet.
fn attached_listener_sets(gateways: &[GatewayInput<'_>], parents: &[ListenerParent<'_>]) -> Vec<GatewayListeners> {
    let mut found = vec![GatewayListeners::default(); gateways.len()];
    for parent in parents
        .iter()
        .filter(|parent| parent.is_allowed && parent.name.kind == ParentKind::ListenerSet)
    {
        if let Some(of_gateway) = found.get_mut(parent.gateway_index) {
            of_gateway.listener_sets.push(parent.name.key.clone());
        }
    }
    found
}

/// The other ready listeners with the port number of `own`.
fn listeners_on_same_port<'c>(
    own: &ListenerCandidate<'_>,
    candidates: &'c [ListenerCandidate<'_>],
    ready: &[bool],
) -> Vec<PortNeighbour<'c>> {
    let others = candidates
        .iter()
        .zip(ready)
        .filter(|(it, ready)| **ready && it.listener.port == own.listener.port && !std::ptr::eq(*it, own));
    let neighbour = |(it, _): (&'c ListenerCandidate<'_>, _)| PortNeighbour {
        name: it.ir_name(),
        parent: it.parent,
        listener: it.listener,
        same_gateway: it.gateway_index == own.gateway_index,
        is_tenant: it.parent.kind == ParentKind::ListenerSet && it.parent.key.namespace != it.gateway.key().namespace,
    };
    others.map(neighbour).collect()
}

/// Every listener of the Gateways and their attached ListenerSets, validated in isolation.
fn candidates<'p>(
    view: &TrackedResources<'_>,
    gateways: &[GatewayInput<'p>],
    parents: &'p [ListenerParent<'_>],
    policies: &[ListenerPolicies<'_, '_>],
) -> Vec<ListenerCandidate<'p>> {
    let mut candidates = Vec::new();
    // A Gateway comes before its ListenerSets.
    let mut of_gateway = None;
    for (parent, policies) in parents.iter().zip(policies) {
        let Some(input) = gateways.get(parent.gateway_index) else {
            continue;
        };
        if parent.name.kind == ParentKind::Gateway {
            of_gateway = Some(policies);
        }
        for (index, listener) in parent.listeners.iter().enumerate().filter(|_| parent.is_allowed) {
            candidates.push(ListenerCandidate {
                gateway: input.gateway,
                gateway_index: parent.gateway_index,
                parent: &parent.name,
                index,
                generation: parent.metadata.generation,
                listener,
                spec: ValidatedListener {
                    inherited_policies: policies.inherited(&listener.name, of_gateway),
                    shapes_clusters: policies.has_cluster_settings_for(&listener.name, view.config()),
                    extension_policies: of_gateway
                        .map(|of| {
                            extension_server::on_listener(view, input.class_policies, of.parent, parent, &listener.name)
                        })
                        .unwrap_or_default(),
                    unknown_field: unknown_fields::fail_closed_cause(input.gateway, parent, index),
                    ..check(view, input, &parent.name, listener)
                },
            });
        }
    }
    candidates
}

fn check(
    view: &TrackedResources<'_>,
    input: &GatewayInput<'_>,
    parent: &Parent,
    listener: &Listener,
) -> ValidatedListener {
    let mut faults = Vec::new();
    let namespaces = allowed_routes::namespaces(listener, &mut faults);
    let kinds = allowed_routes::kinds(listener, &mut faults);
    let tls = tls::check(view, parent.into(), listener, &mut faults);
    faults.extend(ir_listener::frontend_fault(listener, input.frontend));
    faults.extend(hostnames::check(listener));
    faults.extend(ports::fault(listener, input.envoy_proxy, view.config()));
    ValidatedListener {
        namespaces,
        kinds,
        tls,
        faults,
        ..ValidatedListener::default()
    }
}

/// A listener's status after conflict detection.
struct ListenerValidity {
    conditions: Vec<Condition>,
    ready: bool,
    faults: Vec<Diagnostic>,
}

fn listener_validity(candidate: &ListenerCandidate<'_>, conflicts: Vec<ListenerFault>) -> ListenerValidity {
    let mut faults = candidate.spec.faults.clone();
    faults.extend(conflicts);
    let (conditions, ready) = faults::conditions(&faults, candidate.parent.kind, candidate.generation);
    let faults = faults
        .into_iter()
        .map(|fault| {
            fault
                .diagnostic
                .within_item("listeners", candidate.index)
                .within("spec")
        })
        .collect();
    ListenerValidity {
        conditions,
        ready,
        faults,
    }
}

fn context(
    candidate: &ListenerCandidate<'_>,
    validity: ListenerValidity,
    overlap: Option<Overlap>,
    fail_closed_cause: Option<FailClosedCause>,
    geo_ip: Databases,
) -> ListenerContext {
    let ListenerValidity {
        mut conditions,
        ready,
        faults,
    } = validity;
    if let Some(Overlap {
        reason,
        message,
        of_certificates: _,
    }) = overlap
    {
        status::set(
            &mut conditions,
            status::true_condition("OverlappingTLSConfig", reason, message, candidate.generation),
        );
    }
    if let Some(fail_closed_cause) = &candidate.spec.unknown_field {
        unknown_fields::report(fail_closed_cause, &mut conditions, candidate.generation);
    }
    ListenerContext {
        listener: candidate.listener.clone(),
        parent: candidate.parent.clone(),
        ir_name: Arc::from(candidate.ir_name()),
        supported_kinds: candidate.spec.kinds.clone(),
        namespaces: candidate.spec.namespaces.clone(),
        ready,
        conditions,
        faults,
        closing_routes: fail_closed_cause
            .into_iter()
            .chain(candidate.spec.unknown_field.clone())
            .collect(),
        above: candidate.spec.inherited_policies.clone(),
        geo_ip,
        shapes_clusters: candidate.spec.shapes_clusters,
        http1: None,
    }
}
