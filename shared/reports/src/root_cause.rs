//! The cause that the problems of several objects have in common.

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_findings::catalogue;
use gateway_findings::columns::ProblemScope;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use serde::{Deserialize, Serialize};

use crate::facts::ExplainContext;
use crate::facts::provenance::GeneratedResources;

/// How many of an object's Envoy listeners identify a cause. A Gateway has all of its fleet.
const MAX_LISTENERS_IN_CAUSE: usize = 64;

/// The identity of a cause. It doesn't depend on counts, addresses or wording.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct CauseId {
    /// The finding's code.
    pub(crate) code: String,
    /// The object to blame.
    pub(crate) culprit: ReportedObject,
    /// Its field, port or listeners, if the cause is in a part of it.
    pub(crate) part: Option<String>,
}

impl CauseId {
    /// The cause of `problem`.
    pub(crate) fn of(context: &ExplainContext<'_>, problem: &Problem) -> Self {
        let root = problem.caused_by.as_deref().unwrap_or(problem);
        let code = root.code.code();
        match &root.refers_to {
            // Any other fault of a reference may be a mistake in each Route.
            Some(backend) if root.code == catalogue::NO_READY_ENDPOINTS => Self {
                code,
                culprit: context.subject(&backend.kind, &backend.key),
                part: backend.port.map(|port| port.to_string()),
            },
            _ => Self {
                code,
                culprit: root.object.clone(),
                part: root.path.clone(),
            },
        }
    }
}

/// The cause of the status row of `object` at `parent`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RowCause {
    pub(crate) object: ReportedObject,
    pub(crate) parent: String,
    pub(crate) id: CauseId,
    /// The cause in words.
    pub(crate) why: String,
    /// Whether the row is broken only because something is starting.
    #[serde(default)]
    pub(crate) is_starting: bool,
}

/// `problem` as an effect of what `culprit` does. `cause` says that without anything about one Route.
pub(crate) fn with_culprit(mut problem: Problem, culprit: &ReportedObject, cause: impl Into<String>) -> Problem {
    problem.caused_by = Some(Box::new(problem.code.problem(culprit.clone(), cause)));
    problem
}

/// Makes the fleet `ir_key` the cause of those `problems` of `subject` that its other objects have too.
pub(crate) fn blame_fleet<'p>(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    ir_key: &str,
    generated: &GeneratedResources,
    problems: impl IntoIterator<Item = &'p mut Problem>,
) {
    for problem in problems {
        let scope = problem.columns().scope;
        if matches!(scope, ProblemScope::Listener | ProblemScope::Fleet)
            && problem.caused_by.is_none()
            && problem.object == *subject
            && let Some(owner) = fleet_owner(context, ir_key)
        {
            let mut root = problem.code.problem(owner, problem.cause.clone());
            if scope == ProblemScope::Listener {
                let names = generated.listeners.iter().take(MAX_LISTENERS_IN_CAUSE);
                root = root.at(names.map(String::as_str).collect::<Vec<_>>().join(" "));
            }
            problem.caused_by = Some(Box::new(root));
        }
    }
}

/// The only Gateway of a fleet, or else the class that merges its Gateways.
pub(crate) fn fleet_owner(context: &ExplainContext<'_>, ir_key: &str) -> Option<ReportedObject> {
    let fleet = context.outcome.translation.fleets.get(ir_key)?;
    Some(match &*fleet.gateways {
        [only] => context.subject("Gateway", &only.gateway.key()),
        _ => context.subject("GatewayClass", &ObjectKey::cluster(&fleet.class)),
    })
}
