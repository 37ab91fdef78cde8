//! The gaps of each source, by the look-up that meets them. An agent has all objects.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::{ATTACHED_TO_NOTHING, NO_ROUTES};
use gateway_findings::columns::{ProblemBasis, RuleSource};
use gateway_findings::problem::{Problem, ProblemLookup};

use crate::facts::ExplainContext;
use crate::facts::sources::{ApproximateRoute, Doubt, Unknowns};

/// Something that a source doesn't show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// What becomes of a problem that rests on it.
    pub response: GapResponse,
    /// Worded to follow "because".
    pub why: String,
}

/// What becomes of a problem that rests on a gap, the strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GapResponse {
    /// The cluster has what couldn't be read, so the stored status decides.
    AskStatus,
    /// Nothing is known, so it isn't reported.
    Withdraw,
    /// It is likely true, and is a warning.
    Warn,
}

impl GapResponse {
    pub(super) fn because(self, why: &str) -> Gap {
        Gap {
            response: self,
            why: why.to_owned(),
        }
    }
}

/// What the user couldn't read of a cluster.
pub(super) fn of_cluster(context: &ExplainContext<'_>, problem: &Problem, lookup: &ProblemLookup) -> Option<Gap> {
    let unread = &context.cluster_read()?.unread;
    let why = match lookup {
        ProblemLookup::OwnField => {
            context.why_unread(ObjectKind::named(&problem.object.kind)?, &problem.object.object_key())
        }
        ProblemLookup::Object(kind, key) | ProblemLookup::Referent(kind, key) => context.why_unread(*kind, key),
        ProblemLookup::List(kind, namespace) => unread.list(*kind, namespace).or_else(|| {
            let (_, why) = unread
                .failed()
                .find(|((other, key), _)| other == kind && *key.namespace == **namespace)?;
            Some(why.clone())
        }),
        ProblemLookup::AllRoutes | ProblemLookup::AllTargets => unread.of_routing(),
        ProblemLookup::Configuration => unread.configuration.clone(),
        ProblemLookup::Matches(..) | ProblemLookup::Hostname(_) => None,
    };
    Some(GapResponse::AskStatus.because(&why?))
}

/// What files don't show of their cluster.
pub(super) fn of_files(unknowns: &Unknowns, problem: &Problem, lookup: &ProblemLookup) -> Option<Gap> {
    let id = |kind: &ObjectKind, key: &ObjectKey| (kind.names().kind.to_owned(), key.clone());
    match lookup {
        ProblemLookup::OwnField => at_own_field(unknowns, problem),
        ProblemLookup::Object(kind, key) => first_doubt(unknowns.doubts.get(&id(kind, key))?, problem, str::is_empty),
        ProblemLookup::Matches(kind, key) => {
            Some(GapResponse::Warn.because(&unknowns.approximate.get(&id(kind, key))?.reason))
        }
        ProblemLookup::Hostname(name) => {
            let has_variable = unknowns
                .placeholders
                .iter()
                .any(|placeholder| name.contains(placeholder));
            has_variable.then(|| GapResponse::Withdraw.because("a hostname has a variable without a value"))
        }
        ProblemLookup::AllRoutes => Some(GapResponse::Withdraw.because(unknowns.routes.as_ref()?)),
        // The reader of files lists these at each field that needs them.
        ProblemLookup::Referent(..)
        | ProblemLookup::List(..)
        | ProblemLookup::AllTargets
        | ProblemLookup::Configuration => None,
    }
}

fn at_own_field(unknowns: &Unknowns, problem: &Problem) -> Option<Gap> {
    let Problem { object, .. } = problem;
    let columns = problem.columns();
    let holds_for_any_value = columns.rule_source == RuleSource::File || columns.rests_on(ProblemBasis::Grant);
    let mut fields = unknowns
        .fields
        .get(&(object.kind.clone(), object.object_key()))
        .into_iter()
        .flatten();
    if !holds_for_any_value && let Some((_, why)) = fields.find(|(field, _)| depends_on_field(problem, field)) {
        return Some(GapResponse::Withdraw.because(why));
    }

    let approximate = unknowns.approximation_of(object);
    if let Some(route) = approximate.filter(|route| is_about_assumption(problem, route)) {
        return Some(GapResponse::Withdraw.because(&route.reason));
    }
    let doubt = first_doubt(unknowns.doubts_of(object), problem, |field| {
        field.is_empty() || depends_on_field(problem, field)
    });
    // A chart copies the parents and hostnames from its values, and may make other rules of them.
    if doubt.is_none() && problem.is_error() && !columns.rests_on(ProblemBasis::Parents) {
        return Some(GapResponse::Warn.because(&approximate?.reason));
    }
    doubt
}

fn first_doubt(doubts: &[Doubt], problem: &Problem, is_meant: impl Fn(&str) -> bool) -> Option<Gap> {
    let mut of_code = doubts
        .iter()
        .filter(|doubt| doubt.types.is_empty() || doubt.types.contains(&problem.code));
    Some(GapResponse::Warn.because(&of_code.find(|doubt| is_meant(&doubt.field))?.why))
}

/// Whether the value of `field` of the problem's object can make the problem untrue.
fn depends_on_field(problem: &Problem, field: &str) -> bool {
    match problem.path.as_deref() {
        // A reference's name or port is wrong whatever its weight is.
        Some(path) if path != "spec" => {
            is_within(path, field) || (is_within(field, path) && !field.ends_with("weight"))
        }
        _ => problem.code == ATTACHED_TO_NOTHING && field.starts_with("spec.target"),
    }
}

/// Whether `problem` is about something that the plugin chose for `route`.
fn is_about_assumption(problem: &Problem, route: &ApproximateRoute) -> bool {
    let path = if problem.columns().rests_on(ProblemBasis::Hostnames) {
        "spec.hostnames"
    } else {
        problem.path.as_deref().unwrap_or_default()
    };
    // That nothing is programmed follows from another problem.
    route.assumed_fields.iter().any(|field| is_within(path, field)) || problem.code == NO_ROUTES
}

/// Whether the field `inner` is `outer`, or in it.
fn is_within(inner: &str, outer: &str) -> bool {
    inner
        .strip_prefix(outer)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}
