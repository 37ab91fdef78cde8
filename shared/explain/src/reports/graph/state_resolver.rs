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

use super::part::{BackendTarget, GraphPart};
use super::selection::ReadableObjects;
use crate::reports::facts::{ExplainContext, value_at};
use crate::reports::layers;
use crate::reports::question::ExplainKind;
use crate::reports::report::{Layer, LayerName, Report, ReportedObject};
use crate::reports::status::{ObjectState, StatusRow, row};
use crate::reports::subjects::rule::RuleBackendRef;
use crate::reports::subjects::{listener, rule};

/// Computes the state of each part.
pub(super) struct StateResolver<'f> {
    context: &'f ExplainContext<'f>,
    readable: &'f ReadableObjects,
    /// Cached reports: a rule's state is derived from its Route's report.
    reports: RefCell<BTreeMap<(ExplainKind, ObjectKey), Rc<Report>>>,
    /// The worst state of each backend across the rules that route to it.
    backends: RefCell<BTreeMap<GraphPart, StatusRow>>,
}

impl<'f> StateResolver<'f> {
    pub(super) const fn new(context: &'f ExplainContext<'f>, readable: &'f ReadableObjects) -> Self {
        Self {
            context,
            readable,
            reports: RefCell::new(BTreeMap::new()),
            backends: RefCell::new(BTreeMap::new()),
        }
    }

    /// The state of a part, as `status` would report it.
    pub(super) fn row(&self, part: &GraphPart) -> StatusRow {
        match part {
            GraphPart::Object(kind, key) if self.readable.has(*kind, key) => row(
                self.context.subject_of(*kind, key),
                String::new(),
                &layers(self.context, *kind, key),
                self.context.live.is_some(),
            ),
            GraphPart::Object(kind, key) => unreadable_row(&self.context.subject_of(*kind, key)),
            GraphPart::Listener(parent, name) => self.listener(parent, name),
            GraphPart::Rule(id, place) => {
                let subject = self.context.subject(id.kind.kind(), &id.key);
                let report = self.report(ExplainKind::Route(id.kind), &id.key);
                let layers = self
                    .fragment(id)
                    .map(|route| rule::layers(self.context, route, &route.parents, &report.layers, *place));
                row(
                    subject,
                    String::new(),
                    &layers.unwrap_or_default(),
                    self.context.live.is_some(),
                )
            }
            GraphPart::Backend(BackendTarget { kind, key, port: _ }) => {
                let known = self.backends.borrow().get(part).cloned();
                known.unwrap_or_else(|| unreadable_row(&self.context.subject(kind, key)))
            }
            GraphPart::More {
                tier: _,
                below: _,
                states,
            } => collapsed_row(states),
        }
    }

    /// A part's display name, and a detail that distinguishes it from others.
    pub(super) fn display_name(&self, part: &GraphPart) -> (String, String) {
        match part {
            GraphPart::Object(kind, key) => {
                let object = self.context.subject_of(*kind, key);
                (object.key(), object.kind)
            }
            GraphPart::Listener(parent, name) => {
                let found = self
                    .listener_context(parent, name)
                    .map(|(_, listener)| describe_listener(&listener.listener));
                (name.clone(), found.unwrap_or_default())
            }
            GraphPart::Rule(id, place) => {
                let manifest = self.context.route_manifest(id.kind, &id.key);
                let rule = value_at(&manifest, &format!("spec.rules[{place}]")).unwrap_or(&Value::Null);
                let name = rule.get("name").and_then(Value::as_str);
                (
                    name.map_or_else(|| format!("rule {place}"), str::to_owned),
                    describe_matches(rule),
                )
            }
            GraphPart::Backend(BackendTarget { kind, key, port }) => {
                let port = port.map(|port| format!(":{port}")).unwrap_or_default();
                (format!("{key}{port}"), kind.clone())
            }
            GraphPart::More {
                tier: _,
                below: _,
                states,
            } => (format!("{} more", states.len()), String::new()),
        }
    }

    /// The rules of an attached Route, each with its backends.
    pub(super) fn rules(&self, route: &GraphPart) -> Vec<(GraphPart, Vec<GraphPart>)> {
        let GraphPart::Object(ExplainKind::Route(kind), key) = route else {
            return Vec::new();
        };
        let id = RouteId {
            kind: *kind,
            key: key.clone(),
        };
        let fragment = self.fragment(&id);
        let attached = fragment.filter(|it| it.parents.iter().any(|parent| parent.attachments().next().is_some()));
        let Some(fragment) = attached else { return Vec::new() };
        let manifest = self.context.route_manifest(*kind, key);
        let rules = value_at(&manifest, "spec.rules")
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .enumerate();
        let report = self.report(ExplainKind::Route(*kind), key);
        let backend = |reference: &RuleBackendRef| {
            let RuleBackendRef { kind, key, port, .. } = reference;
            let backend = GraphPart::Backend(BackendTarget {
                kind: kind.clone(),
                key: key.clone(),
                port: *port,
            });
            let layers = rule::of_backend(self.context, fragment, &report.layers, reference);
            let backend_row = row(
                self.context.subject(kind, key),
                String::new(),
                &layers,
                self.context.live.is_some(),
            );
            let mut known = self.backends.borrow_mut();
            let worst = known.entry(backend.clone()).or_insert_with(|| backend_row.clone());
            if backend_row.state < worst.state {
                *worst = backend_row;
            }
            backend
        };
        rules
            .map(|(place, rule)| {
                let backends = RuleBackendRef::all(rule, place, &key.namespace);
                (
                    GraphPart::Rule(id.clone(), place),
                    backends.iter().map(backend).collect(),
                )
            })
            .collect()
    }

    fn fragment(&self, id: &RouteId) -> Option<&'f RouteFragment> {
        self.context.outcome.translation.routes.get(id).map(|route| &**route)
    }

    fn report(&self, kind: ExplainKind, key: &ObjectKey) -> Rc<Report> {
        let id = (kind, key.clone());
        if let Some(known) = self.reports.borrow().get(&id) {
            return Rc::clone(known);
        }
        let report = Rc::new(Report::new(
            self.context.subject_of(kind, key),
            layers(self.context, kind, key),
            true,
        ));
        self.reports.borrow_mut().insert(id, Rc::clone(&report));
        report
    }

    fn listener(&self, parent: &Parent, name: &str) -> StatusRow {
        let kind = match parent.kind {
            ParentKind::Gateway => ExplainKind::Gateway,
            ParentKind::ListenerSet => ExplainKind::ListenerSet,
        };
        let subject = self.context.subject_of(kind, &parent.key);
        match self.listener_context(parent, name) {
            _ if !self.readable.has(kind, &parent.key)
                || self.context.why_unread(kind.row(), &parent.key).is_some() =>
            {
                unreadable_row(&subject)
            }
            Some((gateway, found)) => row(
                subject,
                String::new(),
                &listener::layers(self.context, gateway, found),
                self.context.live.is_some(),
            ),
            None => {
                let words = format!("there is no listener {name}");
                row(
                    subject,
                    String::new(),
                    &[Layer::no(LayerName::Attachment, words, Vec::new())],
                    true,
                )
            }
        }
    }

    fn listener_context(&self, parent: &Parent, name: &str) -> Option<(&'f GatewayContext, &'f ListenerContext)> {
        let outcome = self.context.outcome;
        let gateway = match parent.kind {
            ParentKind::Gateway => parent.key.clone(),
            ParentKind::ListenerSet => outcome.resources.listener_sets().get(&parent.key)?.gateway()?,
        };
        let gateway_context = outcome.translation.gateway(&gateway)?;
        let found = gateway_context
            .listeners_of(parent)
            .iter()
            .find(|listener| listener.listener.name == name)?;
        Some((gateway_context, found))
    }
}

/// The row for an object that the caller may not read and that is only known from references to it.
fn unreadable_row(subject: &ReportedObject) -> StatusRow {
    let layer = Layer::unknown(LayerName::Attachment, &format!("you may not read {subject}"));
    row(subject.clone(), String::new(), &[layer], false)
}

/// The row for a group of collapsed parts, with the worst of their states.
fn collapsed_row(states: &[ObjectState]) -> StatusRow {
    let words = [
        (ObjectState::Broken, "broken"),
        (ObjectState::Warning, "with a warning"),
        (ObjectState::Unknown, "unknown"),
        (ObjectState::Valid, "valid"),
        (ObjectState::Serving, "serving"),
        (ObjectState::Foreign, "of other controllers"),
    ];
    let counts = words
        .into_iter()
        .map(|(state, word)| (states.iter().filter(|it| **it == state).count(), word));
    let parts: Vec<String> = counts
        .filter(|(number, _)| *number > 0)
        .map(|(number, word)| format!("{number} {word}"))
        .collect();
    let object = ReportedObject {
        kind: String::new(),
        namespace: String::new(),
        name: String::new(),
        generation: None,
        origin: None,
    };
    let state = states.iter().min().copied().unwrap_or(ObjectState::Unknown);
    StatusRow {
        object,
        parent: String::new(),
        state,
        layer: None,
        why: parts.join(", "),
        code: None,
    }
}

/// `HTTPS 443 shop.example.com`.
fn describe_listener(listener: &Listener) -> String {
    let hostname = listener
        .hostname
        .as_ref()
        .map(|name| format!(" {name}"))
        .unwrap_or_default();
    format!("{} {}{hostname}", listener.protocol, listener.port)
}

/// A one-line summary of a rule's matches: `PathPrefix /cart, GET or 2 others`.
fn describe_matches(rule: &Value) -> String {
    let matches = rule
        .get("matches")
        .and_then(Value::as_array)
        .map(Vec::as_slice)
        .unwrap_or_default();
    let Some((first, others)) = matches.split_first() else {
        return "everything".to_owned();
    };
    let text = |pointer: &str| first.pointer(pointer).and_then(Value::as_str);
    let path = text("/path/value").map(|value| format!("{} {value}", text("/path/type").unwrap_or("PathPrefix")));
    // A GRPCRoute matches a method of a service.
    let method = text("/method").map(str::to_owned);
    let call = [text("/method/service"), text("/method/method")]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join("/");
    let count = |field: &str, one: &str| {
        let number = first.get(field).and_then(Value::as_array).map_or(0, Vec::len);
        (number > 0).then(|| crate::reports::words::count(number, one))
    };
    let parts = [
        path,
        method,
        Some(call),
        count("headers", "header"),
        count("queryParams", "parameter"),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect();
    let parts = if parts.is_empty() {
        "everything".to_owned()
    } else {
        parts.join(", ")
    };
    match others.len() {
        0 => parts,
        others => format!("{parts} or {}", crate::reports::words::count(others, "other")),
    }
}
