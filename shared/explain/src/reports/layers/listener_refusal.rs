//! Why no listener of a Gateway accepts a Route, and which one would.

use std::collections::BTreeSet;

use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::gateway_api::gateway::tls::TlsModeType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::kubernetes::namespace::Namespace;
use gateway_documents::similar::similar;
use gateway_ir::infra::PORTS_OF_THE_PROXY;
use gateway_translate::attachment::{hostnames, kinds};
use gateway_translate::decision::{
    ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment, RouteKind,
};
use gateway_translate::fleets::fleet::{AllowedNamespaces, ListenerContext, MergedGatewayListener};
use gateway_translate::parent::Parent;
use serde_json::{Value, json};

use super::reference_fault;
use crate::reports::facts::ExplainContext;
use crate::reports::findings as catalogue;
use crate::reports::fix::{self, Fix};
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

/// Why no listener accepts the Route. Listeners that failed a later check come first, since they are closest to
/// accepting it. `place` is the parentRef's target and its Gateway.
pub(super) fn no_listener(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    place: (&Parent, &ObjectKey),
    decisions: &[ListenerDecision],
    subject: &ReportedObject,
) -> AttachmentRefusal {
    let attachment = AttachmentContext::new(context, route, parent, place, subject);
    let mut found: Vec<(u8, String, Finding)> = Vec::new();
    for (index, decision) in decisions.iter().enumerate() {
        let (rank, (summary, finding)) = match &decision.outcome {
            ListenerOutcome::Attached { .. } | ListenerOutcome::OtherSection | ListenerOutcome::OtherPort => continue,
            ListenerOutcome::NotOneRule { rules } => {
                let summary = format!("a {} must have exactly one rule, but has {rules}", route.kind.kind());
                let finding = catalogue::RULE_NOT_USED
                    .found(subject.clone(), summary.clone())
                    .at("spec.rules")
                    .fix("create one Route for each rule, and attach each to its own listener");
                // The fault is in the Route, so it is the same for every listener.
                return AttachmentRefusal { summary, findings: vec![finding] };
            }
            ListenerOutcome::NoUsableRule => {
                let summary = "none of its rules can be used".to_owned();
                return AttachmentRefusal { summary, findings: reference_fault::others(context, route, parent) };
            }
            ListenerOutcome::NoHostname { listener: _, left_to: Some(closer) } => {
                (0, attachment.hostname_taken_by(closer))
            }
            ListenerOutcome::NoHostname { listener, left_to: None } => {
                (0, attachment.no_hostname(index, decision, listener.as_deref()))
            }
            ListenerOutcome::NamespaceNotAllowed { allowed } => {
                (1, attachment.namespace_not_allowed(index, decision, allowed))
            }
            ListenerOutcome::KindNotAllowed { allowed } => (2, attachment.kind_not_allowed(index, decision, allowed)),
        };
        found.push((rank, summary, finding));
    }
    if found.is_empty() {
        return attachment.no_such_listener(decisions);
    }
    found.sort_by_key(|(rank, _, _)| *rank);
    let summary = found.first().map(|(_, summary, _)| summary.clone()).unwrap_or_default();
    AttachmentRefusal { summary, findings: found.into_iter().map(|(_, _, finding)| finding).collect() }
}

/// For a Route that some of the parentRef's listeners accept: the others that reject it only for its namespace. These
/// aren't findings, since such a listener is usually closed on purpose, like one that only redirects to HTTPS.
pub(super) fn refused_elsewhere(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    subject: &ReportedObject,
) -> Vec<Fact> {
    let ParentOutcome::Ours { parent: named, gateway, ir_key: _, listeners } = &parent.outcome else {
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
            format!("listener {listener} ({port}) of {} is closed to namespace {namespace}", named.key),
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
        let listeners = gateway_context.map(|gateway_context| gateway_context.listeners_of(target)).unwrap_or_default();
        let gateway_listeners =
            gateway_context.map(|gateway_context| gateway_context.listeners.as_slice()).unwrap_or_default();
        let neighbours =
            gateway_context.map(|gateway_context| gateway_context.neighbours.as_slice()).unwrap_or_default();
        let path = format!("spec.parentRefs[{}]", parent.index);
        Self { context, route, parent, target, listeners, gateway_listeners, neighbours, subject, path }
    }

    /// Whether the Route's hostnames intersect those of the listener at `index`.
    fn has_common_hostnames(&self, index: usize) -> bool {
        let own = self.listeners.get(index).map(|listener| &listener.ir_name);
        let index = self.gateway_listeners.iter().position(|listener| Some(&listener.ir_name) == own);
        index.is_some_and(|index| {
            !hostnames::intersect(self.hostnames(), self.gateway_listeners, index, self.neighbours).names.is_empty()
        })
    }

    /// The parentRef's target, as reports name it.
    fn named_subject(&self) -> ReportedObject {
        self.context.subject(self.target.kind.kind(), &self.target.key)
    }

    /// Whether the listener at `index` would accept the Route if the parentRef named it.
    fn would_accept(&self, index: usize) -> bool {
        let Some(listener) = self.listeners.get(index) else { return false };
        let namespace = &self.route.key.namespace;
        let labels = self.context.outcome.resources.namespaces().get(&ObjectKey::new("", namespace));
        let labels = labels.map(|namespace| namespace.labels());
        listener.ready
            && kinds::allows_kind(listener, self.route.kind)
            && listener.namespaces.allow(&self.target.key.namespace, namespace, labels.as_deref())
            && self.has_common_hostnames(index)
    }

    /// A fix that points the parentRef at another listener that accepts the Route.
    fn other_listener(&self) -> Option<Fix> {
        // Without a `sectionName`, every listener was already tried.
        let name = self.parent.parent.section_name.as_ref()?;
        let named = self.listeners.iter().find(|it| it.listener.name == *name);
        let index = (0..self.listeners.len()).find(|index| {
            let other = self.listeners.get(*index);
            // A TLS listener may only be replaced by one with the same TLS mode.
            let is_as_safe = named
                .zip(other)
                .is_none_or(|(named, other)| tls_mode(named).is_none_or(|wanted| Some(wanted) == tls_mode(other)));
            is_as_safe && self.would_accept(*index)
        })?;
        Some(self.attach_to(self.listeners.get(index)?))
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
            RouteKind::Http => resources.http_routes().get(key).map(|object| object.spec.hostnames.as_slice()),
            RouteKind::Grpc => resources.grpc_routes().get(key).map(|object| object.spec.hostnames.as_slice()),
            RouteKind::Tls => resources.tls_routes().get(key).map(|object| object.spec.hostnames.as_slice()),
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
            .fixes(self.other_listener());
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
            .fixes(self.other_listener());
        let finding = match hostname {
            Some(hostname) => {
                let names: Vec<Value> =
                    self.hostnames().iter().map(|name| closest_hostname_within(name, hostname).into()).collect();
                finding.fix(Fix::set(subject, "spec.hostnames", names)).fix(
                    Fix::remove(&self.named_subject(), &format!("{place}.hostname")).with("to accept every hostname"),
                )
            }
            None => finding,
        };
        (summary, finding)
    }

    fn namespace_not_allowed(&self, index: usize, decision: &ListenerDecision, allowed: &str) -> (String, Finding) {
        let Self { context, route, .. } = self;
        let gateway = &self.target.key;
        let (name, namespace) = (&decision.listener, &route.key.namespace);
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
            .fixes(self.other_listener());
        let finding = match self.listeners.get(index).map(|listener| &listener.namespaces) {
            // The API server owns the name label, so relabeling the namespace can't help.
            Some(AllowedNamespaces::Selector(selector))
                if selector.match_labels.contains_key(Namespace::NAME_LABEL)
                    || selector.match_expressions.iter().any(|expression| expression.key == Namespace::NAME_LABEL) =>
            {
                finding.fix(format!("move the Route to an allowed namespace, or change `{path}` in {}", self.target))
            }
            Some(AllowedNamespaces::Selector(selector)) => {
                let labels = selector.match_labels.iter().map(|(name, value)| fix::label(name, value)).collect();
                let labels = Fix::patch(&context.subject("Namespace", &ObjectKey::cluster(namespace)), labels);
                if selector.match_expressions.is_empty() {
                    finding.fix(labels)
                } else {
                    finding.fix(format!("label namespace {namespace} so that it matches {allowed}"))
                }
            }
            _ => {
                let every = Fix::set(&self.named_subject(), &path, json!({"from": "All"}));
                let every = every.with("to allow every namespace");
                let keeps = if allowed == "Same" { vec![&*gateway.namespace, namespace] } else { vec![&**namespace] };
                finding.fixes(self.allow_only(&path, &keeps)).fix(every)
            }
        };
        (summary, finding)
    }

    /// A fix that allows Routes from `namespaces` only; `None` if one of them is unknown.
    fn allow_only(&self, path: &str, namespaces: &[&str]) -> Option<Fix> {
        let known = self.context.outcome.resources.namespaces();
        let is_named = |name: &&str| known.get(&ObjectKey::cluster(name)).is_some();
        let expression = json!([{"key": Namespace::NAME_LABEL, "operator": "In", "values": namespaces}]);
        let only = json!({"from": "Selector", "selector": {"matchExpressions": expression}});
        namespaces.iter().all(is_named).then(|| Fix::set(&self.named_subject(), path, only))
    }

    fn kind_not_allowed(&self, index: usize, decision: &ListenerDecision, allowed: &[String]) -> (String, Finding) {
        let (name, kind) = (&decision.listener, self.route.kind.kind());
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
            let finding = match similar(word, PROTOCOLS).first() {
                Some(protocol) => finding.fix(Fix::set(&on_gateway, &path, *protocol).did_you_mean(protocol)),
                None => finding.fix(Fix::set(&on_gateway, &path, protocol_for(self.route.kind))),
            };
            return (summary, finding);
        }
        let allows = if allowed.is_empty() { "no kind".to_owned() } else { list(allowed, "and") };
        let summary = format!("listener {name} of {} doesn't allow the kind {kind}", self.target.key);
        let (allows, asked) = (Fact::new("allowed", allows), Fact::new("asked", kind));
        if let Some(other) = self.other_listener() {
            // Another listener accepts this kind, so the Route names the wrong one.
            let finding = catalogue::KIND_NOT_ALLOWED
                .found(self.subject.clone(), summary.clone())
                .at(format!("{}.sectionName", self.path))
                .fix(other);
            return (summary, Finding { evidence: vec![allows, asked], ..finding });
        }
        let finding = catalogue::KIND_NOT_ALLOWED.found(on_gateway.clone(), summary.clone());
        let finding = Finding { evidence: vec![allows, asked], ..finding };
        let lists =
            |listener: &Listener| listener.allowed_routes.as_ref().is_some_and(|routes| !routes.kinds.is_empty());
        let serves =
            |listener: &Listener| kinds::supported_route_kinds(listener).is_some_and(|served| served.contains(&kind));
        let finding = if listener.is_some_and(|listener| lists(listener) && serves(listener)) {
            let path = format!("{place}.allowedRoutes.kinds");
            let change = fix::append(&path, json!({"kind": kind}));
            finding.at(path).fix(Fix::patch(&on_gateway, vec![change]))
        } else {
            // Listing the kind there would only detach the listener's existing Routes.
            finding.at(format!("{place}.protocol")).fixes(self.new_listener())
        };
        (summary, finding)
    }

    /// A fix that adds a listener for the Route's kind to the Gateway or ListenerSet.
    fn new_listener(&self) -> Option<Fix> {
        let protocol = protocol_for(self.route.kind);
        let port = match self.route.kind {
            kind if kind.is_http() => 80,
            kind => {
                let manifest = self.context.route_manifest(kind, &self.route.key);
                let port = manifest.pointer("/spec/rules/0/backendRefs/0/port").and_then(Value::as_i64);
                port.and_then(|port| i32::try_from(port).ok())?
            }
        };
        let free = self.gateway_listeners.iter().all(|listener| listener.listener.port != port);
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
            fields.insert("allowedRoutes".to_owned(), json!({"namespaces": {"from": "All"}}));
        }
        Some(Fix::patch(&self.named_subject(), vec![fix::append("spec.listeners", listener)]))
    }

    /// No listener has the name and port that the parentRef gives.
    fn no_such_listener(&self, decisions: &[ListenerDecision]) -> AttachmentRefusal {
        let Self { target, parent, subject, path, .. } = self;
        let gateway = &target.key;
        let all = list(decisions.iter().map(|listener| format!("{} ({})", listener.listener, listener.port)), "and");
        let seen = if decisions.is_empty() { "no listener at all".to_owned() } else { format!("listener {all}") };
        let of_section: Vec<&ListenerDecision> =
            decisions.iter().filter(|listener| listener.outcome != ListenerOutcome::OtherSection).collect();
        let (summary, finding) = match (&parent.parent.section_name, parent.parent.port, of_section.as_slice()) {
            (Some(section), _, []) => {
                let summary = format!("{target} has no listener {section}");
                let path = format!("{path}.sectionName");
                let finding = catalogue::NO_SUCH_SECTION
                    .found((*subject).clone(), format!("{summary}, which the parentRef names"))
                    .at(path.clone());
                let near = similar(section, decisions.iter().map(|listener| listener.listener.as_str()));
                let finding = match near.first() {
                    Some(name) => finding.fix(Fix::set(subject, &path, *name).did_you_mean(name)),
                    None => finding.fixes(self.other_listener()),
                };
                (summary, finding.fix(Fix::remove(subject, &path).with("to attach to every listener")))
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
                    .fixes(of_section.iter().take(3).map(|listener| Fix::set(subject, &path, listener.port)))
                    .fix(Fix::remove(subject, &path).with("to attach on every port"));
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
        AttachmentRefusal { summary, findings: vec![finding.fact("seen", seen)] }
    }
}

/// The protocols a listener can have.
const PROTOCOLS: [&str; 5] = ["HTTP", "HTTPS", "TLS", "TCP", "UDP"];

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
    let of_gateways = resources.gateways().iter().flat_map(|gateway| &gateway.spec.listeners).map(|it| it.port);
    let of_sets = resources.listener_sets().iter().flat_map(|set| &set.spec.listeners).map(|it| it.port);
    let taken: BTreeSet<i32> = of_gateways.chain(of_sets).collect();
    let near = if port < 1024 { port + 8000 } else { port + 1 };
    (near..=65_535).find(|free| !taken.contains(free) && !PORTS_OF_THE_PROXY.contains(free))
}

/// The listener's TLS mode; `None` if it doesn't use TLS.
fn tls_mode(listener: &ListenerContext) -> Option<TlsModeType> {
    let Listener { protocol, tls, .. } = &listener.listener;
    let is_encrypted = matches!(protocol, ProtocolType::Https | ProtocolType::Tls);
    is_encrypted.then(|| tls.as_ref().and_then(|tls| tls.mode.clone()).unwrap_or(TlsModeType::Terminate))
}
