//! Derives each part's state from its `explain` layers, and gives it a display name.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use gateway_api::gateway_api::gateway::listener::Listener;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::decision::RouteFragment;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::parent::{Parent, ParentKind};
use serde_json::Value;

use super::part::{Backend, Part};
use super::selection::Readable;
use crate::reports::facts::{Facts, value_at};
use crate::reports::layers;
use crate::reports::question::Kind;
use crate::reports::report::{Layer, LayerName, Report, Subject};
use crate::reports::status::{Row, State, row};
use crate::reports::subjects::rule::Reference;
use crate::reports::subjects::{listener, rule};

/// Computes the state of each part.
pub(super) struct StateResolver<'f> {
    facts: &'f Facts<'f>,
    readable: &'f Readable,
    /// Cached reports: a rule's state is derived from its Route's report.
    reports: RefCell<BTreeMap<(Kind, ObjectKey), Rc<Report>>>,
    /// The worst state of each backend across the rules that route to it.
    backends: RefCell<BTreeMap<Part, Row>>,
}

impl<'f> StateResolver<'f> {
    pub(super) const fn new(facts: &'f Facts<'f>, readable: &'f Readable) -> Self {
        Self { facts, readable, reports: RefCell::new(BTreeMap::new()), backends: RefCell::new(BTreeMap::new()) }
    }

    /// The state of a part, as `status` would report it.
    pub(super) fn row(&self, part: &Part) -> Row {
        match part {
            Part::Object(kind, key) if self.readable.has(*kind, key) => row(
                self.facts.subject_of(*kind, key),
                String::new(),
                &layers(self.facts, *kind, key),
                self.facts.live.is_some(),
            ),
            Part::Object(kind, key) => unread(&self.facts.subject_of(*kind, key)),
            Part::Listener(parent, name) => self.listener(parent, name),
            Part::Rule(id, place) => {
                let subject = self.facts.subject(id.kind.kind(), &id.key);
                let report = self.report(Kind::Route(id.kind), &id.key);
                let layers = self.fragment(id).map(|route| rule::layers(self.facts, route, &report.layers, *place));
                row(subject, String::new(), &layers.unwrap_or_default(), self.facts.live.is_some())
            }
            Part::Backend(Backend { kind, key, port: _ }) => {
                let known = self.backends.borrow().get(part).cloned();
                known.unwrap_or_else(|| unread(&self.facts.subject(kind, key)))
            }
            Part::More { tier: _, below: _, states } => counted(states),
        }
    }

    /// A part's display name, and a detail that distinguishes it from others.
    pub(super) fn called(&self, part: &Part) -> (String, String) {
        match part {
            Part::Object(kind, key) => {
                let object = self.facts.subject_of(*kind, key);
                (object.key(), object.kind)
            }
            Part::Listener(parent, name) => {
                let found = self.context(parent, name).map(|(_, listener)| in_words(&listener.listener));
                (name.clone(), found.unwrap_or_default())
            }
            Part::Rule(id, place) => {
                let manifest = self.facts.route_manifest(id.kind, &id.key);
                let rule = value_at(&manifest, &format!("spec.rules[{place}]")).unwrap_or(&Value::Null);
                let name = rule.get("name").and_then(Value::as_str);
                (name.map_or_else(|| format!("rule {place}"), str::to_owned), matches_in_words(rule))
            }
            Part::Backend(Backend { kind, key, port }) => {
                let port = port.map(|port| format!(":{port}")).unwrap_or_default();
                (format!("{key}{port}"), kind.clone())
            }
            Part::More { tier: _, below: _, states } => (format!("{} more", states.len()), String::new()),
        }
    }

    /// The rules of an attached Route, each with its backends.
    pub(super) fn rules(&self, route: &Part) -> Vec<(Part, Vec<Part>)> {
        let Part::Object(Kind::Route(kind), key) = route else { return Vec::new() };
        let id = RouteId { kind: *kind, key: key.clone() };
        let fragment = self.fragment(&id);
        let attached = fragment.filter(|it| it.parents.iter().any(|parent| parent.attachments().next().is_some()));
        let Some(fragment) = attached else { return Vec::new() };
        let manifest = self.facts.route_manifest(*kind, key);
        let rules = value_at(&manifest, "spec.rules").and_then(Value::as_array).into_iter().flatten().enumerate();
        let report = self.report(Kind::Route(*kind), key);
        let backend = |reference: &Reference| {
            let Reference { kind, key, port, .. } = reference;
            let backend = Part::Backend(Backend { kind: kind.clone(), key: key.clone(), port: *port });
            let layers = rule::of_backend(self.facts, fragment, &report.layers, reference);
            let said = row(self.facts.subject(kind, key), String::new(), &layers, self.facts.live.is_some());
            let mut known = self.backends.borrow_mut();
            let worst = known.entry(backend.clone()).or_insert_with(|| said.clone());
            if said.state < worst.state {
                *worst = said;
            }
            backend
        };
        rules
            .map(|(place, rule)| {
                let backends = Reference::all(rule, place, &key.namespace);
                (Part::Rule(id.clone(), place), backends.iter().map(backend).collect())
            })
            .collect()
    }

    fn fragment(&self, id: &RouteId) -> Option<&'f RouteFragment> {
        self.facts.outcome.translation.routes.get(id).map(|route| &**route)
    }

    fn report(&self, kind: Kind, key: &ObjectKey) -> Rc<Report> {
        let id = (kind, key.clone());
        if let Some(known) = self.reports.borrow().get(&id) {
            return Rc::clone(known);
        }
        let report = Rc::new(Report::new(self.facts.subject_of(kind, key), layers(self.facts, kind, key), true));
        self.reports.borrow_mut().insert(id, Rc::clone(&report));
        report
    }

    fn listener(&self, parent: &Parent, name: &str) -> Row {
        let kind = match parent.kind {
            ParentKind::Gateway => Kind::Gateway,
            ParentKind::ListenerSet => Kind::ListenerSet,
        };
        let subject = self.facts.subject_of(kind, &parent.key);
        match self.context(parent, name) {
            _ if !self.readable.has(kind, &parent.key) || self.facts.unread(kind.row(), &parent.key).is_some() => {
                unread(&subject)
            }
            Some((gateway, found)) => {
                row(subject, String::new(), &listener::layers(self.facts, gateway, found), self.facts.live.is_some())
            }
            None => {
                let words = format!("there is no listener {name}");
                row(subject, String::new(), &[Layer::no(LayerName::Attachment, words, Vec::new())], true)
            }
        }
    }

    fn context(&self, parent: &Parent, name: &str) -> Option<(&'f GatewayContext, &'f ListenerContext)> {
        let outcome = self.facts.outcome;
        let gateway = match parent.kind {
            ParentKind::Gateway => parent.key.clone(),
            ParentKind::ListenerSet => outcome.resources.listener_sets().get(&parent.key)?.gateway()?,
        };
        let context = outcome.translation.gateway(&gateway)?;
        let found = context.listeners_of(parent).iter().find(|listener| listener.listener.name == name)?;
        Some((context, found))
    }
}

/// The row for an object that the caller may not read and that is only known from references to it.
fn unread(subject: &Subject) -> Row {
    let layer = Layer::unknown(LayerName::Attachment, &format!("you may not read {subject}"));
    row(subject.clone(), String::new(), &[layer], false)
}

/// The row for a group of collapsed parts, with the worst of their states.
fn counted(states: &[State]) -> Row {
    let words = [
        (State::Broken, "broken"),
        (State::Warning, "with a warning"),
        (State::Unknown, "unknown"),
        (State::Valid, "valid"),
        (State::Serving, "serving"),
        (State::Foreign, "of other controllers"),
    ];
    let counts = words.into_iter().map(|(state, word)| (states.iter().filter(|it| **it == state).count(), word));
    let parts: Vec<String> =
        counts.filter(|(number, _)| *number > 0).map(|(number, word)| format!("{number} {word}")).collect();
    let object =
        Subject { kind: String::new(), namespace: String::new(), name: String::new(), generation: None, origin: None };
    let state = states.iter().min().copied().unwrap_or(State::Unknown);
    Row { object, parent: String::new(), state, layer: None, why: parts.join(", "), code: None }
}

/// `HTTPS 443 shop.example.com`.
fn in_words(listener: &Listener) -> String {
    let hostname = listener.hostname.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
    format!("{} {}{hostname}", listener.protocol, listener.port)
}

/// A one-line summary of a rule's matches: `PathPrefix /cart, GET or 2 others`.
fn matches_in_words(rule: &Value) -> String {
    let matches = rule.get("matches").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    let Some((first, others)) = matches.split_first() else { return "everything".to_owned() };
    let text = |pointer: &str| first.pointer(pointer).and_then(Value::as_str);
    let path = text("/path/value").map(|value| format!("{} {value}", text("/path/type").unwrap_or("PathPrefix")));
    // A GRPCRoute matches a method of a service.
    let method = text("/method").map(str::to_owned);
    let call = [text("/method/service"), text("/method/method")].into_iter().flatten().collect::<Vec<_>>().join("/");
    let count = |field: &str, one: &str| {
        let number = first.get(field).and_then(Value::as_array).map_or(0, Vec::len);
        (number > 0).then(|| crate::reports::words::count(number, one))
    };
    let parts = [path, method, Some(call), count("headers", "header"), count("queryParams", "parameter")];
    let parts: Vec<String> = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect();
    let parts = if parts.is_empty() { "everything".to_owned() } else { parts.join(", ") };
    match others.len() {
        0 => parts,
        others => format!("{parts} or {}", crate::reports::words::count(others, "other")),
    }
}
