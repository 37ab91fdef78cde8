//! Lets the statuses that another controller wrote decide the layers of its objects.
//!
//! Our problems explain a condition that reports an error. Beside any other condition they are warnings.

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kinds::ObjectKind;
use gateway_findings::catalogue::{self, CONTROLLER_REFUSES};
use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::report::{Fact, LayerCode, LayerName, ReportedObject, Severity, Verdict};
use serde_json::Value;

use super::owners::Owner;
use super::specification::left_to_owner;
use crate::facts::{ExplainContext, items_at, value_at};

/// The part of an object that a question is about.
#[derive(Clone, Copy)]
pub(super) enum Part<'p> {
    /// The object, with all its listeners.
    Whole,
    /// One parentRef of a Route.
    Parent(&'p ParentReference),
    /// One listener, by name.
    Listener(&'p str),
}

/// A condition that describes the current generation of its object.
struct Condition<'s> {
    /// The listener that it is about.
    listener: Option<&'s str>,
    about: &'s str,
    status: &'s str,
    reason: &'s str,
    message: &'s str,
}

impl Condition<'_> {
    fn reports_error(&self) -> bool {
        match self.about {
            "Accepted" | "ResolvedRefs" | "Programmed" => self.status == "False" && self.reason != "Pending",
            "PartiallyInvalid" | "Conflicted" => self.status == "True",
            _ => false,
        }
    }

    /// Where the condition comes among those of one listener. One mistake makes several of them false.
    fn rank(&self) -> u8 {
        match self.about {
            "Conflicted" => 0,
            "ResolvedRefs" => 1,
            "Accepted" => 2,
            _ => 3,
        }
    }

    fn as_fact(&self) -> Fact {
        let text = format!("{}={} ({})", self.about, self.status, self.reason);
        match self.listener {
            Some(name) => Fact::new("status", format!("{text}, for listener {name}")),
            None => Fact::new("status", text),
        }
    }
}

/// What a controller says about one part of an object.
pub(super) struct StoredConditions<'s> {
    subject: &'s ReportedObject,
    owner: &'s Owner,
    part: Part<'s>,
    /// The names of the listeners in the object's spec, in order.
    listeners: Vec<String>,
    conditions: Vec<Condition<'s>>,
}

impl<'s> StoredConditions<'s> {
    /// The conditions of `part` of `subject`; `None` for files, and for kinds that get no status.
    pub(super) fn read(
        context: &'s ExplainContext<'_>,
        subject: &'s ReportedObject,
        owner: &'s Owner,
        part: Part<'s>,
    ) -> Option<Self> {
        let statuses = context.other_controllers()?.statuses.as_ref()?;
        let kind = ObjectKind::named(&subject.kind).filter(|kind| kind.names().status)?;
        let key = subject.object_key();
        let object = context.outcome.resources.get(&subject.kind, &key)?;
        let manifest = object.manifest().unwrap_or_default();
        let listeners = items_at(&manifest, "spec.listeners").iter();

        let mut stored = Self {
            subject,
            owner,
            part,
            listeners: listeners.map(|listener| text(listener, "name").to_owned()).collect(),
            conditions: Vec::new(),
        };
        if let Some(status) = statuses.get(&(kind, key)) {
            stored.add_status(status, object.metadata().generation);
        }
        Some(stored)
    }

    fn add_status(&mut self, status: &'s Value, generation: i64) {
        if let Part::Parent(parent) = self.part {
            for entry in items_at(status, "parents") {
                if self.is_entry_for(entry, parent) {
                    self.add_conditions(entry, None, generation);
                }
            }
            return;
        }

        if matches!(self.part, Part::Whole) {
            self.add_conditions(status, None, generation);
        }
        for entry in items_at(status, "listeners") {
            let name = text(entry, "name");
            if self.covers_listener(name) {
                self.add_conditions(entry, Some(name), generation);
            }
        }
    }

    fn covers_listener(&self, name: &str) -> bool {
        match self.part {
            Part::Whole => true,
            Part::Listener(wanted) => wanted == name,
            Part::Parent(_) => false,
        }
    }

    /// Whether the owner wrote this `entry` of `status.parents` for `parent`.
    fn is_entry_for(&self, entry: &Value, parent: &ParentReference) -> bool {
        let field = |name: &str| entry.get("parentRef")?.get(name);
        let string = |name: &str| field(name).and_then(Value::as_str);
        let namespace = self.subject.namespace.as_str();
        let controller = self.owner.controller.as_deref();

        controller.is_none_or(|controller| controller == text(entry, "controllerName"))
            && string("name") == Some(parent.name.as_str())
            && string("namespace").unwrap_or(namespace) == parent.namespace.as_deref().unwrap_or(namespace)
            && string("kind").unwrap_or("Gateway") == parent.kind.as_deref().unwrap_or("Gateway")
            && string("sectionName") == parent.section_name.as_deref()
            && field("port").and_then(Value::as_i64) == parent.port.map(i64::from)
    }

    fn add_conditions(&mut self, entry: &'s Value, listener: Option<&'s str>, generation: i64) {
        for condition in items_at(entry, "conditions") {
            if condition.get("observedGeneration").and_then(Value::as_i64) == Some(generation) {
                self.conditions.push(Condition {
                    listener,
                    about: text(condition, "type"),
                    status: text(condition, "status"),
                    reason: text(condition, "reason"),
                    message: text(condition, "message"),
                });
            }
        }
    }

    /// `layer` as the conditions decide it.
    pub(super) fn decide(&self, mut layer: LayerResult) -> LayerResult {
        let errors = self.errors(layer.name);
        let mut problems = std::mem::take(&mut layer.problems);
        for problem in problems.iter_mut().filter(|problem| problem.is_error()) {
            match errors.iter().find(|error| self.explains(problem, error)) {
                Some(error) => problem.evidence.push(error.as_fact()),
                None => self.make_warning(problem),
            }
        }
        for error in &errors {
            let is_explained = problems
                .iter()
                .any(|problem| problem.evidence.contains(&error.as_fact()));
            if !is_explained {
                problems.push(self.refusal(error));
            }
        }
        problems.sort_by_key(|problem| problem.severity);

        let decided = match problems.first().filter(|problem| problem.is_error()) {
            Some(error) => LayerResult {
                code: layer.code.filter(|code| *code == LayerCode::PartlyAttached),
                ..LayerResult::no(layer.name, error.cause.clone(), Vec::new())
            },
            None => self.without_error(layer),
        };
        LayerResult { problems, ..decided }
    }

    /// Makes a warning of an error that no condition confirms. If it is in a Route's parent, the parent's own status
    /// may confirm it, and the warning is only its effect.
    fn make_warning(&self, problem: &mut Problem) {
        if matches!(self.part, Part::Parent(_)) && problem.object.kind != self.subject.kind {
            problem.caused_by = Some(Box::new(problem.clone()));
            problem.cause = format!("in {}, {}", problem.object, problem.cause);
        }
        problem.severity = Severity::Warning;
    }

    /// `layer` if no condition reports an error in it.
    fn without_error(&self, layer: LayerResult) -> LayerResult {
        let label = &self.owner.label;
        match layer.name {
            LayerName::Snapshot | LayerName::Delivery | LayerName::Warming => layer,
            name if !self.is_confirmed(name) => {
                let why = format!("{label} has written no status for its current generation");
                if self.owner.is_named {
                    LayerResult::unknown(name, &why)
                } else {
                    left_to_owner(name, &why)
                }
            }
            LayerName::Attachment if layer.verdict == Verdict::Yes => layer,
            LayerName::Attachment => LayerResult::yes(layer.name, format!("accepted by {label}")),
            LayerName::Ir => LayerResult::yes(layer.name, "the status in the cluster reports no error"),
        }
    }

    /// Whether the controller has answered the question of the attachment or the IR layer.
    fn is_confirmed(&self, layer: LayerName) -> bool {
        let is_answered = |about: &str, listener: Option<&str>| {
            self.conditions.iter().any(|condition| {
                condition.about == about
                    && condition.listener == listener
                    && (condition.status == "True" || condition.reports_error())
            })
        };
        match (self.part, layer) {
            (Part::Listener(name), LayerName::Attachment) => is_answered("Accepted", Some(name)),
            (Part::Listener(name), _) => is_answered("ResolvedRefs", Some(name)),
            (Part::Whole | Part::Parent(_), LayerName::Attachment) => is_answered("Accepted", None),
            (Part::Parent(_), _) => is_answered("ResolvedRefs", None),
            (Part::Whole, _) => {
                let mut listeners = self.listeners.iter();
                is_answered("Accepted", None) && listeners.all(|name| is_answered("ResolvedRefs", Some(name.as_str())))
            }
        }
    }

    /// The conditions that report an error in `layer`, without those that follow from another.
    fn errors(&self, layer: LayerName) -> Vec<&Condition<'s>> {
        let all: Vec<&Condition<'s>> = self
            .conditions
            .iter()
            .filter(|condition| condition.reports_error())
            .collect();
        let follows_from = |error: &Condition<'_>, other: &Condition<'_>| match error.listener {
            Some(_) => other.listener == error.listener && other.rank() < error.rank(),
            None => error.reason == "ListenersNotValid" && other.listener.is_some(),
        };

        let mut errors = all.clone();
        errors.retain(|error| self.layer_of(error) == layer && !all.iter().any(|other| follows_from(error, other)));
        errors
    }

    fn layer_of(&self, condition: &Condition<'_>) -> LayerName {
        let is_route = matches!(self.part, Part::Parent(_));
        match (condition.about, condition.listener) {
            ("Conflicted", _) => LayerName::Attachment,
            (_, Some(_)) => LayerName::Ir,
            ("Accepted", None) if condition.reason != "ListenersNotValid" => LayerName::Attachment,
            ("ResolvedRefs", None) if is_route && condition.reason == "RefNotPermitted" => LayerName::Attachment,
            ("Programmed", None) => LayerName::Delivery,
            (_, None) => LayerName::Ir,
        }
    }

    /// Whether `problem` can be the cause of `error`, which is in the same layer.
    fn explains(&self, problem: &Problem, error: &Condition<'_>) -> bool {
        // No condition of Gateway API reports these.
        if [catalogue::NO_READY_ENDPOINTS, catalogue::SHADOWED].contains(&problem.code) {
            return false;
        }
        let is_on_subject = problem.object.kind == self.subject.kind;
        if matches!(self.part, Part::Parent(_)) {
            let lacks_grant = problem.code == catalogue::REFERENCE_NOT_PERMITTED;
            // The field that keeps a Route out can be the Gateway's.
            return (is_on_subject || error.about == "Accepted") && lacks_grant == (error.reason == "RefNotPermitted");
        }

        let Some(name) = error.listener else {
            return true;
        };
        let Some(index) = self.listeners.iter().position(|listener| listener == name) else {
            return false;
        };
        match &problem.path {
            // The problem on a conflict is at the last of its listeners.
            Some(path) if is_on_subject && error.about != "Conflicted" => {
                path.starts_with(&format!("spec.listeners[{index}]"))
            }
            _ => true,
        }
    }

    /// The problem for an `error` that none of ours explains.
    fn refusal(&self, error: &Condition<'_>) -> Problem {
        let message = if error.message.is_empty() {
            error.reason
        } else {
            error.message
        };
        let label = &self.owner.label;
        let cause = match error.listener {
            Some(name) => format!(
                "{label} reports an error for listener {name} of {}: {message}",
                self.subject.key()
            ),
            None => format!("{label} reports an error: {message}"),
        };
        let mut problem = CONTROLLER_REFUSES.problem(self.subject.clone(), cause);
        if let Some(index) = self
            .listeners
            .iter()
            .position(|name| Some(name.as_str()) == error.listener)
        {
            problem = problem.at(format!("spec.listeners[{index}]"));
        }
        problem.evidence.push(error.as_fact());
        problem.fix(CONTROLLER_REFUSES.fix)
    }
}

/// The string in `field` of `object`; empty if there is none.
fn text<'v>(object: &'v Value, field: &str) -> &'v str {
    value_at(object, field).and_then(Value::as_str).unwrap_or_default()
}
