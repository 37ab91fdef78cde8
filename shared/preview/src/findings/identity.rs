//! What makes a problem the same one in two versions of the objects. Its words and the positions in lists don't count.

use gateway_findings::problem::{Problem, Referent};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_reports::facts::{ExplainContext, list_items, value_at};
use gateway_reports::rule_identity::{follow, identities};
use gateway_translate::engine::assembly::RouteId;
use serde_json::Value;

/// The identity of a problem. Several of one version can share it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ProblemIdentity {
    code: u16,
    reason: &'static str,
    object: String,
    section: Section,
    /// The names of the fields in its path.
    fields: Vec<String>,
    /// What its field says, unless that has fields of its own.
    value: Option<String>,
    refers_to: Option<Referent>,
}

/// The part of its object that a problem is in.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    Whole,
    /// By its index in the proposed version, if that has it.
    Rule(Option<usize>),
    Listener(Option<String>),
}

impl ProblemIdentity {
    /// The identity of a `problem` that was found in `context`, which is the current or the `proposed` version.
    pub(super) fn of(problem: &Problem, context: &ExplainContext<'_>, proposed: &ExplainContext<'_>) -> Self {
        let Problem { object, .. } = problem;
        let path = problem.path.as_deref().unwrap_or_default();
        let stored = context.outcome.resources.get(&object.kind, &object.object_key());
        let manifest = stored.and_then(|stored| stored.manifest().ok()).unwrap_or_default();

        let section = if let Some(index) = index_after(path, "spec.rules[") {
            Section::Rule(proposed_rule(object, index, context, proposed))
        } else if let Some(index) = index_after(path, "spec.listeners[") {
            Section::Listener(value_at(&manifest, &format!("spec.listeners[{index}].name")).map(Value::to_string))
        } else {
            Section::Whole
        };
        let is_plain = |value: &&Value| !value.is_object() && !list_items(value).iter().any(Value::is_object);
        Self {
            code: problem.code.number,
            reason: problem.reason,
            object: object.to_string(),
            section,
            fields: path.split(['[', ']']).step_by(2).map(str::to_owned).collect(),
            value: value_at(&manifest, path).filter(is_plain).map(Value::to_string),
            refers_to: problem.refers_to.clone(),
        }
    }
}

fn index_after(path: &str, list: &str) -> Option<usize> {
    path.strip_prefix(list)?.split(']').next()?.parse().ok()
}

/// The index in `proposed` of the rule that `route` has at `index` in `context`.
fn proposed_rule(
    route: &ReportedObject,
    index: usize,
    context: &ExplainContext<'_>,
    proposed: &ExplainContext<'_>,
) -> Option<usize> {
    let id = RouteId {
        kind: ExplainKind::parse(&route.kind)?.route()?,
        key: route.object_key(),
    };
    let rules = |version: &ExplainContext<'_>| {
        Some(identities(
            version.outcome.translation.routes.get(&id)?,
            &version.outcome.resources,
        ))
    };
    let own: Vec<_> = (0..).map(Some).zip(rules(context)?).collect();
    *follow(&own, &rules(proposed)?).get(index)?
}
