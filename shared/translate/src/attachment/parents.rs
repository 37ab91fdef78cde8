//! Resolves a parentRef to its Gateway or ListenerSet, and decides attachment for each of its listeners.

use std::sync::Arc;

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::ObjectKey;

use crate::attachment::hostnames::HostnameIntersection;
use crate::attachment::{kinds, namespaces};
use crate::decision::{ListenerDecision, ListenerOutcome, ParentOutcome, RouteKind};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::{GatewayContext, ListenerContext};
use crate::parent::{Parent, ParentKind};

/// The route that wants to attach.
#[derive(Clone, Copy, Debug)]
pub struct AttachingRoute<'r> {
    /// Its kind.
    pub kind: RouteKind,
    /// Its namespace.
    pub namespace: &'r str,
    /// Its hostnames; if empty, the listener's hostname applies.
    pub hostnames: &'r [String],
    /// How many rules it has.
    pub rules: usize,
}

impl AttachingRoute<'_> {
    /// Whether the number of rules is valid for the kind. TCP and UDP routes have no matches, so they need exactly one
    /// rule.
    pub const fn has_valid_rule_count(&self) -> bool {
        match self.kind {
            RouteKind::Http | RouteKind::Grpc | RouteKind::Tls => true,
            RouteKind::Tcp | RouteKind::Udp => self.rules == 1,
        }
    }
}

/// Resolves a parentRef. Attached listeners have no IR routes or policies yet: the rules are translated afterwards.
pub fn parent_outcome(
    view: &TrackedResources<'_>,
    route: AttachingRoute<'_>,
    reference: &ParentReference,
) -> ParentOutcome {
    let Some(parent) = Parent::from_reference(reference, route.namespace) else {
        return ParentOutcome::ForeignKind;
    };
    let gateway = match parent.kind {
        ParentKind::Gateway => parent.key.clone(),
        ParentKind::ListenerSet => match view.listener_set(&parent.key).and_then(|set| set.gateway()) {
            Some(gateway) => gateway,
            None => return ParentOutcome::UnattachedSet { set: parent.key },
        },
    };

    let Some(context) = view.attachment(&gateway) else {
        return untranslated_gateway_outcome(view, parent, gateway);
    };
    if context.failed.is_some() {
        return ParentOutcome::FailedGateway { gateway };
    }
    let Some(context) = view.parent_context(&gateway, &parent) else {
        return ParentOutcome::UnattachedSet { set: parent.key };
    };

    ParentOutcome::Ours {
        ir_key: Arc::clone(&context.ir_key),
        listeners: listener_decisions(view, route, reference, &parent, context),
        parent,
        gateway,
    }
}

/// The outcome for a parent whose Gateway is in no fleet, because it has another controller's class or doesn't exist.
fn untranslated_gateway_outcome(view: &TrackedResources<'_>, parent: Parent, gateway: ObjectKey) -> ParentOutcome {
    match view.gateway(&gateway) {
        Some(found) => ParentOutcome::ForeignClass {
            gateway,
            class: found.spec.gateway_class_name.clone(),
        },
        None if parent.kind == ParentKind::ListenerSet => ParentOutcome::UnattachedSet { set: parent.key },
        None => ParentOutcome::NoSuchGateway { gateway },
    }
}

/// One decision for each listener of `parent`, in order.
fn listener_decisions(
    view: &TrackedResources<'_>,
    route: AttachingRoute<'_>,
    reference: &ParentReference,
    parent: &Parent,
    context: &GatewayContext,
) -> Vec<ListenerDecision> {
    let mut decisions = Vec::new();
    for (index, listener) in context.listeners.iter().enumerate() {
        if listener.parent != *parent {
            continue;
        }
        decisions.push(ListenerDecision {
            listener: listener.listener.name.clone(),
            port: listener.listener.port,
            ir_name: Arc::clone(&listener.ir_name),
            outcome: listener_outcome(view, route, reference, context, index, listener),
            closed: Vec::new(),
            policies: Vec::new(),
            clusters: Vec::new(),
            has_unserved_protection: false,
        });
    }

    // The decisions are cached for the lifetime of the route.
    decisions.shrink_to_fit();
    decisions
}

/// The first check that fails, or attachment. `listener` is the one at `index` of the Gateway's listeners.
fn listener_outcome(
    view: &TrackedResources<'_>,
    route: AttachingRoute<'_>,
    reference: &ParentReference,
    context: &GatewayContext,
    index: usize,
    listener: &ListenerContext,
) -> ListenerOutcome {
    if !route.has_valid_rule_count() {
        return ListenerOutcome::NotOneRule { rules: route.rules };
    }

    if let Some(section) = &reference.section_name
        && *section != listener.listener.name
    {
        return ListenerOutcome::OtherSection;
    }
    if reference.port.is_some_and(|port| port != listener.listener.port) {
        return ListenerOutcome::OtherPort;
    }

    if !kinds::allows_kind(listener, route.kind) {
        return ListenerOutcome::KindNotAllowed {
            allowed: kinds::names(listener),
        };
    }
    let parent_namespace = &listener.parent.key.namespace;
    if !namespaces::allows_namespace(view, &listener.namespaces, parent_namespace, route.namespace) {
        return ListenerOutcome::NamespaceNotAllowed {
            allowed: namespaces::describe(&listener.namespaces),
        };
    }

    let HostnameIntersection { names, left_to } = view.served_hostnames(route.hostnames, context, index);
    if names.is_empty() {
        return ListenerOutcome::NoHostname {
            listener: listener.listener.hostname.clone(),
            left_to,
        };
    }

    ListenerOutcome::Attached {
        hostnames: names,
        listener_ready: listener.ready,
        routes: Vec::new(),
        layer4: None,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use gateway_api::config::Config;
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
    use gateway_api::kubernetes::label_selector::LabelSelector;
    use gateway_api::kubernetes::metadata::ObjectMeta;
    use gateway_resources::Resources;

    use super::*;
    use crate::engine::view::Attachments;
    use crate::fleets::fleet::{AllowedNamespaces, RouteGroupKind};

    /// A listener that takes HTTPRoutes of every namespace.
    pub(in crate::attachment) fn listener(name: &str, port: i32, hostname: Option<&str>) -> ListenerContext {
        ListenerContext {
            listener: Listener {
                name: name.to_owned(),
                hostname: hostname.map(str::to_owned),
                port,
                protocol: ProtocolType::Http,
                tls: None,
                allowed_routes: None,
            },
            parent: Parent::gateway(ObjectKey::new("infra", "edge")),
            ir_name: Arc::from(format!("infra/edge/{name}")),
            supported_kinds: vec![RouteGroupKind {
                group: String::new(),
                kind: "HTTPRoute".to_owned(),
            }],
            namespaces: AllowedNamespaces::All,
            ready: true,
            conditions: Vec::new(),
            faults: Vec::new(),
            closing_routes: Vec::new(),
            above: Vec::new(),
            geo_ip: Err("not asked"),
            shapes_clusters: false,
            http1: None,
        }
    }

    fn outcomes(listeners: Vec<ListenerContext>, parent: &ParentReference) -> Vec<ListenerOutcome> {
        let context = Arc::new(GatewayContext {
            gateway: Arc::new(Gateway {
                metadata: ObjectMeta {
                    name: "edge".to_owned(),
                    namespace: Some("infra".to_owned()),
                    ..ObjectMeta::default()
                },
                ..Gateway::default()
            }),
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
            lean_sharing: None,
        });
        let mut attachments = Attachments::default();
        attachments.insert(ObjectKey::new("infra", "edge"), context);
        let resources = Resources::default();
        let config = Config::default();
        let view = TrackedResources::new(&resources, &attachments, &config);
        let hostnames = ["shop.example.com".to_owned()];
        let route = AttachingRoute {
            kind: RouteKind::Http,
            namespace: "shop",
            hostnames: &hostnames,
            rules: 1,
        };
        match parent_outcome(&view, route, parent) {
            ParentOutcome::Ours { listeners, .. } => listeners.into_iter().map(|decision| decision.outcome).collect(),
            other => panic!("not ours: {other:?}"),
        }
    }

    fn edge_parent_ref() -> ParentReference {
        ParentReference {
            name: "edge".to_owned(),
            namespace: Some("infra".to_owned()),
            ..ParentReference::default()
        }
    }

    #[test]
    fn listener_outcome_is_the_first_failed_attachment_check() {
        let mut no_kind = listener("no-kind", 80, None);
        no_kind.supported_kinds = vec![RouteGroupKind {
            group: String::new(),
            kind: "GRPCRoute".to_owned(),
        }];
        let mut same = listener("same", 80, None);
        same.namespaces = AllowedNamespaces::Same;
        let mut selected = listener("selected", 80, None);
        selected.namespaces = AllowedNamespaces::Selector(LabelSelector {
            match_labels: [("team".to_owned(), "a".to_owned())].into(),
            match_expressions: Vec::new(),
        });
        let other_name = listener("other-name", 80, Some("x.org"));
        let listeners = vec![no_kind, same, selected, other_name, listener("open", 8080, None)];
        assert_eq!(
            outcomes(listeners.clone(), &edge_parent_ref()),
            [
                ListenerOutcome::KindNotAllowed {
                    allowed: vec!["GRPCRoute".to_owned()]
                },
                ListenerOutcome::NamespaceNotAllowed {
                    allowed: "Same".to_owned()
                },
                ListenerOutcome::NamespaceNotAllowed {
                    allowed: "team=a".to_owned()
                },
                ListenerOutcome::NoHostname {
                    listener: Some("x.org".to_owned()),
                    left_to: None
                },
                ListenerOutcome::Attached {
                    hostnames: vec!["shop.example.com".to_owned()],
                    listener_ready: true,
                    routes: Vec::new(),
                    layer4: None,
                },
            ]
        );
        let by_port = outcomes(
            listeners.clone(),
            &ParentReference {
                port: Some(8080),
                ..edge_parent_ref()
            },
        );
        assert_eq!(by_port[..4], [const { ListenerOutcome::OtherPort }; 4]);
        let by_section = outcomes(
            listeners,
            &ParentReference {
                section_name: Some("same".to_owned()),
                ..edge_parent_ref()
            },
        );
        assert_eq!(by_section[0], ListenerOutcome::OtherSection);
        assert!(matches!(by_section[1], ListenerOutcome::NamespaceNotAllowed { .. }));
    }

    #[test]
    fn service_parent_is_foreign_kind_and_missing_gateway_is_reported() {
        let resources = Resources::default();
        let attachments = Attachments::default();
        let config = Config::default();
        let view = TrackedResources::new(&resources, &attachments, &config);
        let route = AttachingRoute {
            kind: RouteKind::Http,
            namespace: "shop",
            hostnames: &[],
            rules: 1,
        };
        let mesh = ParentReference {
            kind: Some("Service".to_owned()),
            group: Some(String::new()),
            ..edge_parent_ref()
        };
        assert_eq!(parent_outcome(&view, route, &mesh), ParentOutcome::ForeignKind);
        let gateway = ObjectKey::new("infra", "edge");
        assert_eq!(
            parent_outcome(&view, route, &edge_parent_ref()),
            ParentOutcome::NoSuchGateway { gateway }
        );
    }
}
