//! Statuses of GatewayClasses, Gateways and EnvoyProxies, derived from their decisions.
//!
//! A Gateway's `Programmed` condition and its addresses come from its live fleet: `programmed` adds them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::{EnvoyProxy, EnvoyProxyAncestorStatus, EnvoyProxyStatus};
use gateway_api::gateway_api::gateway::listener::{self, ListenerStatus};
use gateway_api::gateway_api::gateway::{Gateway, GatewayStatus};
use gateway_api::gateway_api::gateway_class::{GatewayClass, GatewayClassStatus};
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::status;

use crate::engine::assembly::ListenerSummary;
use crate::fleets::classes::ClassDecision;
use crate::fleets::envoy_proxy::INVALID_PARAMETERS;
use crate::fleets::fleet::{GatewayContext, ListenerContext, RouteGroupKind};
use crate::parent::Parent;

const ACCEPTED: &str = "Accepted";
const LISTENERS_NOT_VALID: &str = "ListenersNotValid";

/// The status of a GatewayClass.
pub fn gateway_class_status(class: &ClassDecision) -> GatewayClassStatus {
    let generation = class.class.metadata.generation;
    let accepted = match class.refusal() {
        Some(fault) => status::false_condition(ACCEPTED, fault.reason, fault.to_string(), generation),
        None => status::true_condition(
            ACCEPTED,
            ACCEPTED,
            "the GatewayClass is managed by this controller and its parameters are valid",
            generation,
        ),
    };
    GatewayClassStatus {
        conditions: vec![accepted],
        supported_features: Vec::new(),
    }
}

/// The status of a Gateway. `found` has the listener summaries from assembly, by IR name.
pub fn gateway_status(context: &GatewayContext, found: &BTreeMap<Arc<str>, ListenerSummary>) -> GatewayStatus {
    let mut conditions = vec![accepted(context)];
    conditions.extend(context.conditions.iter().cloned());
    // Nothing is programmed from a Gateway's listeners while its EnvoyProxy is missing.
    let own = if context.misses_its_envoy_proxy {
        &[]
    } else {
        context.listeners_of(&context.parent())
    };
    let listeners = listener_statuses(own, found);
    let is_accepted = |set: &&ObjectKey| {
        let listeners = context.listeners_of(&Parent::listener_set((*set).clone()));
        listeners
            .iter()
            .any(|listener| status::is_true(&listener.conditions, ACCEPTED))
    };
    let sets = context.listener_sets.iter().filter(is_accepted).count();
    let attached_listener_sets = i32::try_from(sets).ok().filter(|number| *number > 0);
    GatewayStatus {
        addresses: Vec::new(),
        conditions,
        listeners,
        attached_listener_sets,
    }
}

/// A Gateway is accepted when at least one of its listeners is.
fn accepted(context: &GatewayContext) -> Condition {
    let generation = context.gateway.metadata.generation;
    if let Some(fault) = context.failed.as_ref().or(context.rejected.as_ref()) {
        return status::false_condition(ACCEPTED, fault.reason, fault.to_string(), generation);
    }
    let own = context.listeners_of(&context.parent());
    let invalid: BTreeSet<&str> = own
        .iter()
        .filter(|listener| !status::is_true(&listener.conditions, ACCEPTED))
        .map(|listener| listener.listener.name.as_str())
        .collect();
    let names = invalid.iter().copied().collect::<Vec<_>>().join(", ");
    if invalid.is_empty() {
        status::true_condition(
            ACCEPTED,
            ACCEPTED,
            "the Gateway is managed by this controller and its listeners are valid",
            generation,
        )
    } else if own
        .iter()
        .any(|listener| status::is_true(&listener.conditions, ACCEPTED))
    {
        let message = format!("some listeners are invalid; see their conditions: {names}");
        status::true_condition(ACCEPTED, LISTENERS_NOT_VALID, message, generation)
    } else {
        let message = format!("no listener is valid; see their conditions: {names}");
        status::false_condition(ACCEPTED, LISTENERS_NOT_VALID, message, generation)
    }
}

/// The statuses of listeners, with how many routes each has.
pub(super) fn listener_statuses(
    listeners: &[ListenerContext],
    found: &BTreeMap<Arc<str>, ListenerSummary>,
) -> Vec<ListenerStatus> {
    let attached = |listener: &ListenerContext| found.get(&listener.ir_name).map_or(0, |summary| summary.attached);
    listeners
        .iter()
        .map(|listener| listener_status(listener, attached(listener)))
        .collect()
}

fn listener_status(listener: &ListenerContext, attached_routes: i32) -> ListenerStatus {
    let kind = |RouteGroupKind { group, kind }: &RouteGroupKind| listener::RouteGroupKind {
        group: (!group.is_empty()).then(|| group.clone()),
        kind: kind.clone(),
    };
    ListenerStatus {
        name: listener.listener.name.clone(),
        supported_kinds: listener.supported_kinds.iter().map(kind).collect(),
        attached_routes,
        conditions: listener.conditions.clone(),
    }
}

/// The EnvoyProxies that our classes and Gateways reference and resolve, once per reference.
pub fn named_envoy_proxies<'c>(
    classes: impl Iterator<Item = &'c ClassDecision>,
    gateways: impl Iterator<Item = &'c Arc<GatewayContext>>,
) -> impl Iterator<Item = ObjectKey> {
    let of_classes = classes.filter_map(|class| class.envoy_proxy.as_ref().map(|proxy| proxy.key()));
    of_classes.chain(gateways.filter_map(|context| context.own_envoy_proxy.clone()))
}

/// The status of an EnvoyProxy, with one entry for each of our classes and Gateways that references it; `None` if none
/// does. `found` is the EnvoyProxy object.
pub fn envoy_proxy_status<'c>(
    key: &ObjectKey,
    found: Option<&Arc<EnvoyProxy>>,
    classes: impl Iterator<Item = &'c ClassDecision>,
    gateways: impl Iterator<Item = &'c Arc<GatewayContext>>,
) -> Option<EnvoyProxyStatus> {
    let mut ancestors = Vec::new();
    let gateways: Vec<&Arc<GatewayContext>> = gateways.collect();
    for class in classes {
        if let Some(proxy) = class.envoy_proxy.as_ref().filter(|proxy| proxy.key() == *key) {
            let faults: Vec<Diagnostic> = class
                .envoy_proxy_faults
                .iter()
                .chain(&class.part_fault)
                .cloned()
                .collect();
            let mut warnings = class.envoy_proxy_warnings.clone();
            let users = gateways
                .iter()
                .filter(|it| it.own_envoy_proxy.is_none() && *it.gateway.spec.gateway_class_name == *class.name);
            for warning in users.flat_map(|it| &it.envoy_proxy_warnings) {
                if !warnings.contains(warning) {
                    warnings.push(warning.clone());
                }
            }
            ancestors.push(ancestor(proxy, &faults, &warnings, class_reference(&class.name)));
        }
    }
    for context in gateways
        .iter()
        .filter(|context| context.own_envoy_proxy.as_ref() == Some(key))
    {
        let faults = &context.own_envoy_proxy_faults;
        let warnings = &context.envoy_proxy_warnings;
        ancestors.extend(found.map(|it| for_gateway(it, faults, warnings, &context.gateway.key())));
    }
    (!ancestors.is_empty()).then_some(EnvoyProxyStatus { ancestors })
}

/// An EnvoyProxy's ancestor status for a Gateway that references it.
pub(crate) fn for_gateway(
    proxy: &EnvoyProxy,
    faults: &[Diagnostic],
    warnings: &[Diagnostic],
    gateway: &ObjectKey,
) -> EnvoyProxyAncestorStatus {
    let reference = ParentReference {
        group: Some(Gateway::GROUP.to_owned()),
        kind: Some(Gateway::KIND.to_owned()),
        namespace: Some(gateway.namespace.to_string()),
        name: gateway.name.to_string(),
        ..ParentReference::default()
    };
    ancestor(proxy, faults, warnings, reference)
}

fn class_reference(name: &str) -> ParentReference {
    ParentReference {
        group: Some(GatewayClass::GROUP.to_owned()),
        kind: Some(GatewayClass::KIND.to_owned()),
        name: name.to_owned(),
        ..ParentReference::default()
    }
}

fn ancestor(
    proxy: &EnvoyProxy,
    faults: &[Diagnostic],
    warnings: &[Diagnostic],
    ancestor_ref: ParentReference,
) -> EnvoyProxyAncestorStatus {
    let generation = proxy.metadata.generation;
    let join_messages = |all: &[Diagnostic]| all.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    let condition = if faults.is_empty() {
        status::true_condition(ACCEPTED, ACCEPTED, "EnvoyProxy has been accepted.", generation)
    } else {
        status::false_condition(ACCEPTED, INVALID_PARAMETERS, join_messages(faults), generation)
    };
    let warning = warnings.first().map(|first| {
        let alike = warnings.iter().all(|warning| warning.reason == first.reason);
        status::true_condition(
            "Warning",
            if alike { first.reason } else { "Warnings" },
            join_messages(warnings),
            generation,
        )
    });
    EnvoyProxyAncestorStatus {
        conditions: [condition].into_iter().chain(warning).collect(),
        ancestor_ref,
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::diagnostic::FieldPath;

    use super::*;
    use crate::fleets::fleet::AllowedNamespaces;

    fn listener(name: &str, accepted: bool) -> ListenerContext {
        let json = format!(r#"{{"name":"{name}","port":80,"protocol":"HTTP"}}"#);
        let condition = if accepted {
            status::true_condition(ACCEPTED, ACCEPTED, "", 4)
        } else {
            status::false_condition(ACCEPTED, "No", "", 4)
        };
        ListenerContext {
            listener: serde_json::from_str(&json).unwrap(),
            parent: Parent::gateway(ObjectKey::new("infra", "edge")),
            ir_name: Arc::from(format!("infra/edge/{name}")),
            supported_kinds: vec![RouteGroupKind {
                group: String::new(),
                kind: "HTTPRoute".to_owned(),
            }],
            namespaces: AllowedNamespaces::All,
            ready: accepted,
            conditions: vec![condition],
            faults: Vec::new(),
            closing_routes: Vec::new(),
            above: Vec::new(),
            geo_ip: Err("not asked"),
            shapes_clusters: false,
            http1: None,
        }
    }

    fn context(listeners: Vec<ListenerContext>) -> GatewayContext {
        let gateway: Gateway = serde_json::from_str(
            r#"{"metadata":{"name":"edge","namespace":"infra","generation":4},"spec":{"gatewayClassName":"eg"}}"#,
        )
        .unwrap();
        GatewayContext {
            gateway: Arc::new(gateway),
            ir_key: Arc::from("infra/edge"),
            envoy_proxy: None,
            failed: None,
            rejected: None,
            misses_its_envoy_proxy: false,
            conditions: Vec::new(),
            listeners,
            listener_sets: Vec::new(),
            neighbours: Vec::new(),
            own_envoy_proxy: None,
            own_envoy_proxy_faults: Vec::new(),
            envoy_proxy_warnings: Vec::new(),
            traffic: None,
            merge_backends: None,
        }
    }

    fn accepted_condition(context: &GatewayContext) -> String {
        let status = gateway_status(context, &BTreeMap::new());
        let condition = &status.conditions[0];
        format!(
            "{}/{} {:?}",
            condition.status, condition.reason, condition.observed_generation
        )
    }

    #[test]
    fn gateway_is_accepted_if_at_least_one_listener_is_valid() {
        assert_eq!(
            accepted_condition(&context(vec![listener("a", true)])),
            "True/Accepted Some(4)"
        );
        assert_eq!(
            accepted_condition(&context(vec![listener("a", true), listener("b", false)])),
            "True/ListenersNotValid Some(4)"
        );
        assert_eq!(
            accepted_condition(&context(vec![listener("b", false)])),
            "False/ListenersNotValid Some(4)"
        );
    }

    #[test]
    fn failed_gateway_reports_its_fault_as_accepted_reason() {
        let failed = GatewayContext {
            failed: Some(Diagnostic::new(FieldPath::field("spec"), "UnsupportedAddress", "no")),
            ..context(Vec::new())
        };
        assert_eq!(accepted_condition(&failed), "False/UnsupportedAddress Some(4)");
    }

    #[test]
    fn listener_status_has_its_own_attached_routes_count() {
        let mut summary = ListenerSummary::default();
        summary.attached = 2;
        let found = [(Arc::from("infra/edge/b"), summary)].into();
        let status = gateway_status(&context(vec![listener("a", true), listener("b", true)]), &found);
        let counts: Vec<_> = status
            .listeners
            .iter()
            .map(|it| (it.name.as_str(), it.attached_routes))
            .collect();
        assert_eq!(counts, [("a", 0), ("b", 2)]);
        assert_eq!(status.listeners[0].supported_kinds[0].group, None);
    }
}
