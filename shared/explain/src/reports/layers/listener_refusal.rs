//! Why no listener of a Gateway accepts a Route, and which one would.

use std::collections::BTreeSet;

use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::gateway_api::gateway::tls::TlsModeType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind};
use gateway_ir::infra::PORTS_OF_THE_PROXY;
use gateway_translate::attachment::{hostnames, kinds};
use gateway_translate::decision::{
    ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment, RouteKind,
};
use gateway_translate::fleets::fleet::{AllowedNamespaces, ListenerContext, MergedGatewayListener};
use gateway_translate::parent::Parent;
use serde_json::{Value, json};

use super::parent_fault::{allow_only, select_namespace};
use super::reference_fault;
use crate::reports::facts::ExplainContext;
use crate::reports::findings as catalogue;
use crate::reports::fix::{self, Fix, candidates, namespaces};
use crate::reports::report::{Fact, Finding, ReportedObject};
use crate::reports::words::list;

/// Why a parent doesn't accept a Route.
pub(super) struct AttachmentRefusal {
    pub(in crate::reports) summary: String,
    pub(in crate::reports) findings: Vec<Finding>,
}

/// A Route, and the Gateway or ListenerSet that one of its parentRefs names.
struct AttachmentContext<'a> {
    context: &'a ExplainContext<'a>,
    route: &'a RouteFragment,
    parent: &'a ParentDecision,
    /// What the parentRef names.
    target: &'a Parent,
    /// The listeners that this parent declares.
    listeners: &'a [ListenerContext],
    /// All listeners of the Gateway, which share its ports.
    gateway_listeners: &'a [ListenerContext],
    /// Listeners of other Gateways on the same ports.
    neighbours: &'a [MergedGatewayListener],
    /// The Route, as reports name it.
    subject: &'a ReportedObject,
    /// The field path of the parentRef.
    path: String,
}

/// What keeps a listener from accepting a Route, the smallest obstacle first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Obstacle {
    /// It has the Route's protocol and hostname, and uses TLS.
    AllowedRoutes,
    /// The same without TLS. Such a listener is often closed on purpose.
    AllowedRoutesWithoutTls,
    Hostname,
    AllowedRoutesAndHostname,
    Protocol,
}

/// Why no listener accepts the Route: one finding, for the listener that is closest to accepting it. `place` is the
/// parentRef's target and its Gateway.
pub(super) fn no_listener(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    place: (&Parent, &ObjectKey),
    decisions: &[ListenerDecision],
    subject: &ReportedObject,
) -> AttachmentRefusal {
    let attachment = AttachmentContext::new(context, route, parent, place, subject);
    let mut found: Vec<(Obstacle, String, Finding)> = Vec::new();
    for (index, decision) in decisions.iter().enumerate() {
        let (summary, finding) = match &decision.outcome {
            ListenerOutcome::Attached { .. } | ListenerOutcome::OtherSection | ListenerOutcome::OtherPort => continue,
            ListenerOutcome::NotOneRule { rules } => {
                let summary = format!("a {} must have exactly one rule, but has {rules}", route.kind.kind());
                let finding = catalogue::RULE_NOT_USED
                    .found(subject.clone(), summary.clone())
                    .at("spec.rules")
                    .fix("create one Route for each rule, and attach each to its own listener");
                // The fault is in the Route, so it is the same for every listener.
                return AttachmentRefusal {
                    summary,
                    findings: vec![finding],
                };
            }
            ListenerOutcome::NoUsableRule => {
                let summary = "none of its rules can be used".to_owned();
                return AttachmentRefusal {
                    summary,
                    findings: reference_fault::others(context, route, parent),
                };
            }
            ListenerOutcome::NoHostname {
                listener: _,
                left_to: Some(closer),
            } => attachment.hostname_taken_by(closer),
            ListenerOutcome::NoHostname {
                listener,
                left_to: None,
            } => attachment.no_hostname(index, decision, listener.as_deref()),
            ListenerOutcome::NamespaceNotAllowed { allowed } => {
                attachment.namespace_not_allowed(index, decision, allowed)
            }
            ListenerOutcome::KindNotAllowed { allowed } => attachment.kind_not_allowed(index, decision, allowed),
        };
        found.push((attachment.obstacle(index, decision), summary, finding));
    }
    found.sort_by_key(|(obstacle, _, _)| *obstacle);
    let mut found = found.into_iter();
    let Some((smallest, summary, mut finding)) = found.next() else {
        return attachment.no_such_listener(decisions);
    };
    // Listeners that are equally close are candidates, unless one change serves them all.
    let rivals = found
        .filter(|(obstacle, _, _)| *obstacle == smallest)
        .filter_map(|(_, _, it)| it.fix.into_iter().next());
    let rivals: Vec<Fix> = rivals.filter(|fix| finding.fix.first() != Some(fix)).collect();
    if !rivals.is_empty() || smallest == Obstacle::AllowedRoutesAndHostname {
        let mut own = std::mem::take(&mut finding.fix).into_iter().map(Fix::by_hand);
        let first: Vec<Fix> = own
            .next()
            .into_iter()
            .chain(rivals.into_iter().map(Fix::by_hand))
            .collect();
        finding.fix = candidates::one_of(first.into_iter().chain(own));
    }
    AttachmentRefusal {
        summary,
        findings: vec![finding],
    }
}

/// For a Route that some of the parentRef's listeners accept: the others that reject it only for its namespace. These
/// aren't findings, since such a listener is usually closed on purpose, like one that only redirects to HTTPS.
pub(super) fn refused_elsewhere(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    subject: &ReportedObject,
) -> Vec<Fact> {
    let ParentOutcome::Ours {
        parent: named,
        gateway,
        ir_key: _,
        listeners,
    } = &parent.outcome
    else {
        return Vec::new();
    };
    let attachment = AttachmentContext::new(context, route, parent, (named, gateway), subject);
    let refusing = listeners.iter().enumerate().filter(|(index, decision)| {
        matches!(decision.outcome, ListenerOutcome::NamespaceNotAllowed { .. })
            && attachment.has_common_hostnames(*index)
    });
    let fact = |(_, ListenerDecision { listener, port, .. }): (usize, &ListenerDecision)| {
        let namespace = &route.key.namespace;
        Fact::new(
            "skipped",
            format!(
                "listener {listener} ({port}) of {} is closed to namespace {namespace}",
                named.key
            ),
        )
    };
    refusing.map(fact).collect()
}

impl<'a> AttachmentContext<'a> {
    fn new(
        context: &'a ExplainContext<'a>,
        route: &'a RouteFragment,
        parent: &'a ParentDecision,
        (target, gateway): (&'a Parent, &ObjectKey),
        subject: &'a ReportedObject,
    ) -> Self {
        let gateway_context = context.outcome.translation.gateway(gateway);
        let listeners = gateway_context
            .map(|gateway_context| gateway_context.listeners_of(target))
            .unwrap_or_default();
        let gateway_listeners = gateway_context
            .map(|gateway_context| gateway_context.listeners.as_slice())
            .unwrap_or_default();
        let neighbours = gateway_context
            .map(|gateway_context| gateway_context.neighbours.as_slice())
            .unwrap_or_default();
        let path = format!("spec.parentRefs[{}]", parent.index);
        Self {
            context,
            route,
            parent,
            target,
            listeners,
            gateway_listeners,
            neighbours,
            subject,
            path,
        }
    }

    /// Whether the Route's hostnames intersect those of the listener at `index`.
    fn has_common_hostnames(&self, index: usize) -> bool {
        let own = self.listeners.get(index).map(|listener| &listener.ir_name);
        let index = self
            .gateway_listeners
            .iter()
            .position(|listener| Some(&listener.ir_name) == own);
        index.is_some_and(|index| {
            !hostnames::intersect(self.hostnames(), self.gateway_listeners, index, self.neighbours)
                .names
                .is_empty()
        })
    }

    fn obstacle(&self, index: usize, decision: &ListenerDecision) -> Obstacle {
        let Some(listener) = self.listeners.get(index) else {
            return Obstacle::Protocol;
        };
        let has_protocol = match &listener.listener.protocol {
            ProtocolType::Other(word) => !candidates::similar_names(word, PROTOCOLS).is_empty(),
            _ => {
                kinds::supported_route_kinds(&listener.listener).is_some_and(|it| it.contains(&self.route.kind.kind()))
            }
        };
        if !has_protocol {
            Obstacle::Protocol
        } else if matches!(decision.outcome, ListenerOutcome::NoHostname { .. }) {
            Obstacle::Hostname
        } else if !self.has_common_hostnames(index) {
            Obstacle::AllowedRoutesAndHostname
        } else if tls_mode(listener).is_some() {
            Obstacle::AllowedRoutes
        } else {
            Obstacle::AllowedRoutesWithoutTls
        }
    }

    /// The parentRef's target, as reports name it.
    fn named_subject(&self) -> ReportedObject {
        self.context.subject(self.target.kind.kind(), &self.target.key)
    }

    /// Whether the listener at `index` would accept the Route if the parentRef named it.
    fn would_accept(&self, index: usize) -> bool {
        let Some(listener) = self.listeners.get(index) else {
            return false;
        };
        let namespace = &self.route.key.namespace;
        let labels = self
            .context
            .outcome
            .resources
            .namespaces()
            .get(&ObjectKey::new("", namespace));
        let labels = labels.map(|namespace| namespace.labels());
        listener.ready
            && kinds::allows_kind(listener, self.route.kind)
            && listener
                .namespaces
                .allow(&self.target.key.namespace, namespace, labels.as_deref())
            && self.has_common_hostnames(index)
    }

    /// The listeners that accept the Route and can replace the one that the parentRef names, the nearest name first.
    fn replacements(&self) -> Vec<&'a ListenerContext> {
        // Without a `sectionName`, every listener was already tried.
        let Some(name) = &self.parent.parent.section_name else {
            return Vec::new();
        };
        let named = self
            .listeners
            .iter()
            .chain(self.gateway_listeners)
            .find(|it| it.listener.name == *name);
        let mut others = Vec::new();
        for (index, other) in self.listeners.iter().enumerate() {
            if self.would_accept(index) && named.is_none_or(|named| is_as_protected(self.context, other, named)) {
                others.push(other);
            }
        }
        let has_protocol =
            |other: &&ListenerContext| named.is_some_and(|it| it.listener.protocol == other.listener.protocol);
        if others.iter().any(has_protocol) {
            others.retain(has_protocol);
        }
        others.sort_by_key(|other| candidates::distance(name, &other.listener.name));
        others
    }

    /// Fixes that point the parentRef at another listener that accepts the Route.
    fn other_listeners(&self) -> Vec<Fix> {
        candidates::one_of(self.replacements().into_iter().map(|listener| self.attach_to(listener)))
    }

    /// The fixes for a `sectionName` that no listener has.
    fn section_fixes(&self, section: &str) -> Vec<Fix> {
        let names = self.listeners.iter().map(|it| it.listener.name.as_str());
        let asks_for_tls = ["https", "tls", "ssl", "secure", "443"]
            .iter()
            .any(|word| section.contains(word));
        let is_downgrade = |it: &ListenerContext| asks_for_tls && tls_mode(it).is_none();
        let near = candidates::similar_names(section, names);
        if let [name] = near.as_slice()
            && candidates::is_typo(section, name)
            && !self
                .listeners
                .iter()
                .any(|it| it.listener.name == *name && is_downgrade(it))
        {
            return vec![Fix::set(self.subject, &format!("{}.sectionName", self.path), *name).did_you_mean(name)];
        }
        let mut others = self.replacements();
        // The listener that was meant may have a similar name, and be closed to the Route.
        let is_open = |name: &&str| others.iter().any(|it| it.listener.name == *name);
        let closed: Vec<&str> = near.iter().copied().filter(|name| !is_open(name)).collect();
        others.extend(
            self.listeners
                .iter()
                .filter(|it| closed.contains(&it.listener.name.as_str())),
        );
        others.sort_by_key(|it| (is_downgrade(it), candidates::distance(section, &it.listener.name)));
        // Another listener may be reachable for other clients, so even the only one is a guess.
        candidates::one_of(others.into_iter().map(|listener| self.attach_to(listener).by_hand()))
    }

    /// A fix that points the parentRef at `listener`, also changing its port if that differs.
    fn attach_to(&self, listener: &ListenerContext) -> Fix {
        let listener = &listener.listener;
        let mut changes = vec![fix::set(&format!("{}.sectionName", self.path), listener.name.as_str())];
        if self.parent.parent.port.is_some_and(|port| port != listener.port) {
            changes.push(fix::set(&format!("{}.port", self.path), listener.port));
        }
        Fix::patch(self.subject, changes)
    }

    /// The hostnames the Route asks for.
    fn hostnames(&self) -> &[String] {
        let resources = &self.context.outcome.resources;
        let key = &self.route.key;
        let hostnames = match self.route.kind {
            RouteKind::Http => resources
                .http_routes()
                .get(key)
                .map(|object| object.spec.hostnames.as_slice()),
            RouteKind::Grpc => resources
                .grpc_routes()
                .get(key)
                .map(|object| object.spec.hostnames.as_slice()),
            RouteKind::Tls => resources
                .tls_routes()
                .get(key)
                .map(|object| object.spec.hostnames.as_slice()),
            RouteKind::Tcp | RouteKind::Udp => None,
        };
        hostnames.unwrap_or_default()
    }

    /// The summary and finding for when the more specific listener `closer` takes the hostnames that the Route shares
    /// with this one.
    fn hostname_taken_by(&self, closer: &str) -> (String, Finding) {
        let wanted = list(self.hostnames(), "and");
        let finding = catalogue::NO_COMMON_HOSTNAME
            .found(
                self.subject.clone(),
                format!("{wanted} belongs to listener {closer}, whose hostname is more specific"),
            )
            .at("spec.hostnames")
            .fact("asked", wanted)
            .fixes(self.other_listeners());
        (format!("listener {closer} takes precedence for its hostnames"), finding)
    }

    fn no_hostname(&self, index: usize, decision: &ListenerDecision, hostname: Option<&str>) -> (String, Finding) {
        let Self { target, subject, .. } = self;
        let gateway = &target.key;
        let name = &decision.listener;
        let place = format!("spec.listeners[{index}]");
        let wanted = match self.hostnames() {
            [] => "every hostname".to_owned(),
            hostnames => list(hostnames, "and"),
        };
        let summary = match hostname {
            Some(hostname) => format!("no hostname in common with {hostname}"),
            None => "another listener takes precedence for all its hostnames".to_owned(),
        };
        let asked = hostname.unwrap_or("every hostname that no other listener claims");
        let finding = catalogue::NO_COMMON_HOSTNAME
            .found(
                (*subject).clone(),
                format!("the Route is for {wanted}, but listener {name} of {gateway} is for {asked}"),
            )
            .at("spec.hostnames")
            .fact("allowed", format!("{asked} ({place}.hostname of {target})"))
            .fact("asked", wanted)
            .fixes(self.other_listeners());
        let finding = match hostname {
            Some(hostname) => {
                let mut names = Vec::new();
                let mut is_guess = false;
                for written in self.hostnames() {
                    let closest = closest_hostname_within(written, hostname);
                    is_guess |= !is_hostname_slip(written, &closest);
                    names.push(closest);
                }
                let rename = Fix::set(subject, "spec.hostnames", names);
                let every = Fix::remove(&self.named_subject(), &format!("{place}.hostname"));
                with_alternatives(finding, [if is_guess { rename.by_hand() } else { rename }])
                    .fix(every.with("to accept every hostname").by_hand())
            }
            None => finding,
        };
        (summary, finding)
    }

    fn namespace_not_allowed(&self, index: usize, decision: &ListenerDecision, allowed: &str) -> (String, Finding) {
        let Self { context, route, .. } = self;
        let gateway = &self.target.key;
        let name = &decision.listener;
        let namespace = &route.key.namespace;
        let path = format!("spec.listeners[{index}].allowedRoutes.namespaces");
        let allows = match allowed {
            "Same" => format!("only its own namespace, {}", gateway.namespace),
            "None" => "none".to_owned(),
            selector => format!("only namespaces with {selector}"),
        };
        let summary = format!("listener {name} of {gateway} doesn't allow Routes from namespace {namespace}");
        let finding = catalogue::NAMESPACE_NOT_ALLOWED
            .found(self.named_subject(), summary.clone())
            .at(path.clone())
            .fact("allowed", allows)
            .fact("asked", format!("namespace {namespace}"))
            .fixes(self.other_listeners());
        let owner = self.named_subject();
        let fixes = match self.listeners.get(index).map(|listener| &listener.namespaces) {
            Some(AllowedNamespaces::Selector(selector)) => {
                select_namespace(context, (&owner, &path), selector, namespace, "Route")
            }
            others => {
                let keeps_own = matches!(others, Some(AllowedNamespaces::Same));
                let names = if keeps_own {
                    vec![&*gateway.namespace, namespace]
                } else {
                    vec![&**namespace]
                };
                let every = Fix::set(&owner, &path, json!({"from": "All"})).with("to allow every namespace");
                vec![
                    allow_only(context, &names, |value| Fix::set(&owner, &path, value)),
                    every.by_hand(),
                ]
            }
        };
        (summary, with_alternatives(finding, fixes))
    }

    fn kind_not_allowed(&self, index: usize, decision: &ListenerDecision, allowed: &[String]) -> (String, Finding) {
        let name = &decision.listener;
        let kind = self.route.kind.kind();
        let on_gateway = self.named_subject();
        let place = format!("spec.listeners[{index}]");
        let listener = self.listeners.get(index).map(|listener| &listener.listener);
        if let Some(ProtocolType::Other(word)) = listener.map(|listener| &listener.protocol) {
            let summary = format!("listener {name} of {} has the unknown protocol {word}", self.target.key);
            let path = format!("{place}.protocol");
            let finding = catalogue::LISTENER_INVALID
                .found(on_gateway.clone(), summary.clone())
                .at(path.clone())
                .fact("allowed", PROTOCOLS.join(", "));
            let set = |protocol: &str| Fix::set(&on_gateway, &path, protocol);
            let mut near = candidates::similar_names(word, PROTOCOLS);
            // A listener with certificates is meant for TLS, and one without can't terminate it.
            let has_tls = listener.is_some_and(|listener| listener.tls.is_some());
            if !has_tls && let Some(protocol) = encrypted_protocol_like(word) {
                return (
                    summary,
                    finding.fix(set(protocol).with("and add `tls` to the listener").by_hand()),
                );
            }
            near.retain(|protocol| matches!(*protocol, "HTTPS" | "TLS") == has_tls);
            if near.iter().any(|protocol| candidates::is_typo(word, protocol)) {
                near.retain(|protocol| candidates::is_typo(word, protocol));
            }
            let mut fixes = candidates::for_misspelled(word, near, |protocol| set(protocol).did_you_mean(protocol));
            if fixes.is_empty() {
                fixes.push(
                    set(if has_tls && self.route.kind.is_http() {
                        "HTTPS"
                    } else {
                        protocol_for(self.route.kind)
                    })
                    .by_hand(),
                );
            }
            let finding = finding.fixes(fixes);
            return (summary, finding);
        }
        let allows = if allowed.is_empty() {
            "no kind".to_owned()
        } else {
            list(allowed, "and")
        };
        let summary = format!("listener {name} of {} doesn't allow the kind {kind}", self.target.key);
        let allows = Fact::new("allowed", allows);
        let asked = Fact::new("asked", kind);
        let others = self.other_listeners();
        if !others.is_empty() {
            // Another listener accepts this kind, so the Route names the wrong one. Which one was meant is a guess.
            let finding = catalogue::KIND_NOT_ALLOWED
                .found(self.subject.clone(), summary.clone())
                .at(format!("{}.sectionName", self.path))
                .fixes(others.into_iter().map(Fix::by_hand));
            return (
                summary,
                Finding {
                    evidence: vec![allows, asked],
                    ..finding
                },
            );
        }
        let finding = catalogue::KIND_NOT_ALLOWED.found(on_gateway.clone(), summary.clone());
        let finding = Finding {
            evidence: vec![allows, asked],
            ..finding
        };
        let lists = |listener: &Listener| {
            listener
                .allowed_routes
                .as_ref()
                .is_some_and(|routes| !routes.kinds.is_empty())
        };
        let serves =
            |listener: &Listener| kinds::supported_route_kinds(listener).is_some_and(|served| served.contains(&kind));
        let finding = if listener.is_some_and(|listener| lists(listener) && serves(listener)) {
            let path = format!("{place}.allowedRoutes.kinds");
            let change = fix::append(&path, json!({"kind": kind}));
            finding.at(path).fix(Fix::patch(&on_gateway, vec![change]))
        } else {
            // Listing the kind there would only detach the listener's existing Routes.
            let fitting = self.listeners.iter().filter(|it| serves(&it.listener));
            let mut fixes: Vec<Fix> = fitting.map(|it| self.attach_to(it).by_hand()).collect();
            if fixes.is_empty() {
                fixes.extend(self.new_listener());
            }
            finding.at(format!("{place}.protocol")).fixes(fixes)
        };
        (summary, finding)
    }

    /// A fix that adds a listener for the Route's kind to the Gateway or ListenerSet. It opens a port, so the user has
    /// to make it.
    fn new_listener(&self) -> Option<Fix> {
        let protocol = protocol_for(self.route.kind);
        let port = match self.route.kind {
            kind if kind.is_http() => 80,
            kind => {
                let manifest = self.context.route_manifest(kind, &self.route.key);
                let port = manifest
                    .pointer("/spec/rules/0/backendRefs/0/port")
                    .and_then(Value::as_i64);
                port.and_then(|port| i32::try_from(port).ok())?
            }
        };
        let free = self
            .gateway_listeners
            .iter()
            .all(|listener| listener.listener.port != port);
        let port = if free { port } else { free_port(self.context, port)? };
        let name = (0..).map(|number| match number {
            0 => protocol.to_lowercase(),
            number => format!("{}-{number}", protocol.to_lowercase()),
        });
        let taken = |name: &String| self.listeners.iter().any(|listener| listener.listener.name == *name);
        let mut listener =
            json!({"name": name.take(100).find(|name| !taken(name))?, "port": port, "protocol": protocol});
        let fields = listener.as_object_mut()?;
        if protocol == "TLS" {
            fields.insert("tls".to_owned(), json!({"mode": "Passthrough"}));
        }
        if self.route.key.namespace != self.target.key.namespace {
            let only = json!({"from": "Selector", "selector": namespaces::by_name(&[&self.route.key.namespace])});
            fields.insert("allowedRoutes".to_owned(), json!({"namespaces": only}));
        }
        Some(Fix::patch(&self.named_subject(), vec![fix::append("spec.listeners", listener)]).by_hand())
    }

    /// The fixes for the port `wanted` at `path`, which none of `listeners` has.
    fn port_fixes(&self, path: &str, wanted: i32, listeners: &[&ListenerDecision]) -> Vec<Fix> {
        let is_listed = |it: &&ListenerContext| listeners.iter().any(|decision| decision.ir_name == it.ir_name);
        let mut others: Vec<&ListenerContext> = self.listeners.iter().filter(is_listed).collect();
        others.retain(|it| kinds::allows_kind(it, self.route.kind));
        others.sort_by_key(|it| it.listener.port.abs_diff(wanted));
        candidates::one_of(others.into_iter().map(|listener| {
            let fix = Fix::set(self.subject, path, listener.listener.port);
            let is_downgrade = matches!(wanted, 443 | 8443) && tls_mode(listener).is_none();
            // Only a `sectionName` shows which listener was meant.
            let is_guess = self.parent.parent.section_name.is_none();
            if is_downgrade || is_guess { fix.by_hand() } else { fix }
        }))
    }

    /// No listener has the name and port that the parentRef gives.
    fn no_such_listener(&self, decisions: &[ListenerDecision]) -> AttachmentRefusal {
        let Self {
            target,
            parent,
            subject,
            path,
            ..
        } = self;
        let gateway = &target.key;
        let all = list(
            decisions
                .iter()
                .map(|listener| format!("{} ({})", listener.listener, listener.port)),
            "and",
        );
        let seen = if decisions.is_empty() {
            "no listener at all".to_owned()
        } else {
            format!("listener {all}")
        };
        let of_section: Vec<&ListenerDecision> = decisions
            .iter()
            .filter(|listener| listener.outcome != ListenerOutcome::OtherSection)
            .collect();
        let (summary, finding) = match (&parent.parent.section_name, parent.parent.port, of_section.as_slice()) {
            (Some(section), _, []) => {
                let summary = format!("{target} has no listener {section}");
                let path = format!("{path}.sectionName");
                let finding = catalogue::NO_SUCH_SECTION
                    .found((*subject).clone(), format!("{summary}, which the parentRef names"))
                    .at(path.clone());
                let every = Fix::remove(subject, &path)
                    .with("to attach to every listener")
                    .by_hand();
                (summary, finding.fixes(self.section_fixes(section)).fix(every))
            }
            (section, Some(port), _) => {
                let summary = match section {
                    Some(section) => format!("listener {section} of {gateway} doesn't have port {port}"),
                    None => format!("no listener of {gateway} has port {port}"),
                };
                let path = format!("{path}.port");
                let finding = catalogue::NO_SUCH_PORT
                    .found((*subject).clone(), format!("{summary}, which the parentRef specifies"))
                    .at(path.clone())
                    .fixes(self.port_fixes(&path, port, &of_section))
                    .fix(Fix::remove(subject, &path).with("to attach on every port").by_hand());
                (summary, finding)
            }
            (_, None, _) => {
                let summary = format!("{target} has no listener");
                let finding = catalogue::NO_SUCH_SECTION
                    .found((*subject).clone(), format!("{summary} the Route could attach to"))
                    .at(path.clone())
                    .fixes(self.new_listener());
                (summary, finding)
            }
        };
        AttachmentRefusal {
            summary,
            findings: vec![finding.fact("seen", seen)],
        }
    }
}

/// Adds `fixes` to `finding`. If it has a fix that moves the Route, the user has to choose, so none can be applied.
fn with_alternatives(mut finding: Finding, fixes: impl IntoIterator<Item = Fix>) -> Finding {
    let has_choice = !finding.fix.is_empty();
    finding.fix.extend(fixes);
    if has_choice {
        finding.fix = finding.fix.into_iter().map(Fix::by_hand).collect();
    }
    finding
}

/// Whether `other` has the TLS mode of `named`, its client certificate validation, and all its policies that can restrict clients.
fn is_as_protected(context: &ExplainContext<'_>, other: &ListenerContext, named: &ListenerContext) -> bool {
    let policies = |listener: &ListenerContext| -> Vec<RawId> {
        let all = listener.above.iter().map(|it| it.policy.id.clone());
        all.filter(|id| id.kind != RawKind::BackendTrafficPolicy).collect()
    };
    let requires_certificate = |listener: &ListenerContext| {
        let mut served = context.outcome.translation.xds.values().flat_map(|xds| &xds.http);
        let served = served.find(|it| *it.core.name == *listener.ir_name);
        served
            .and_then(|it| it.tls.as_ref())
            .is_some_and(|tls| tls.require_client_certificate)
    };
    let of_other = policies(other);
    tls_mode(named).is_none_or(|wanted| Some(wanted) == tls_mode(other))
        && (requires_certificate(other) || !requires_certificate(named))
        && policies(named).iter().all(|policy| of_other.contains(policy))
}

/// The protocols a listener can have.
const PROTOCOLS: [&str; 5] = ["HTTP", "HTTPS", "TLS", "TCP", "UDP"];

/// HTTPS or TLS, if the unknown protocol `word` is a typo for it and no other protocol is nearer.
fn encrypted_protocol_like(word: &str) -> Option<&'static str> {
    if PROTOCOLS
        .iter()
        .any(|it| it.eq_ignore_ascii_case(word) && !matches!(*it, "HTTPS" | "TLS"))
    {
        return None;
    }
    ["HTTPS", "TLS"]
        .into_iter()
        .find(|protocol| candidates::is_typo(word, protocol))
}

/// Whether the hostname `written` is a typo for `meant`, or confuses `.com` and `.org`. Any other may be private.
fn is_hostname_slip(written: &str, meant: &str) -> bool {
    fn stem(name: &str) -> Option<&str> {
        name.strip_suffix(".com").or_else(|| name.strip_suffix(".org"))
    }
    candidates::is_typo(written, meant) || (stem(written).is_some() && stem(written) == stem(meant))
}

/// The protocol that carries Routes of this kind and needs no further configuration.
const fn protocol_for(kind: RouteKind) -> &'static str {
    match kind {
        RouteKind::Http | RouteKind::Grpc => "HTTP",
        RouteKind::Tls => "TLS",
        RouteKind::Tcp => "TCP",
        RouteKind::Udp => "UDP",
    }
}

/// The hostname inside `wide` that is closest to `name`.
fn closest_hostname_within(name: &str, wide: &str) -> String {
    match (wide.strip_prefix("*."), name.split('.').next()) {
        // A wildcard doesn't match the bare domain, so suggest the wildcard itself.
        (Some(domain), _) if domain == name => wide.to_owned(),
        (Some(domain), Some(first)) => format!("{first}.{domain}"),
        _ => wide.to_owned(),
    }
}

/// A port near `port` that isn't used by the proxy itself or by any Gateway's listener, since those would collide on
/// one host. Prefers the familiar 8080 for 80 and 8443 for 443.
pub(super) fn free_port(context: &ExplainContext<'_>, port: i32) -> Option<i32> {
    let resources = &context.outcome.resources;
    let of_gateways = resources
        .gateways()
        .iter()
        .flat_map(|gateway| &gateway.spec.listeners)
        .map(|it| it.port);
    let of_sets = resources
        .listener_sets()
        .iter()
        .flat_map(|set| &set.spec.listeners)
        .map(|it| it.port);
    let taken: BTreeSet<i32> = of_gateways.chain(of_sets).collect();
    let near = if port < 1024 { port + 8000 } else { port + 1 };
    (near..=65_535).find(|free| !taken.contains(free) && !PORTS_OF_THE_PROXY.contains(free))
}

/// The listener's TLS mode; `None` if it doesn't use TLS.
fn tls_mode(listener: &ListenerContext) -> Option<TlsModeType> {
    let Listener { protocol, tls, .. } = &listener.listener;
    let is_encrypted = matches!(protocol, ProtocolType::Https | ProtocolType::Tls);
    is_encrypted.then(|| {
        tls.as_ref()
            .and_then(|tls| tls.mode.clone())
            .unwrap_or(TlsModeType::Terminate)
    })
}
