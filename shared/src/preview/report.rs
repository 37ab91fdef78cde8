//! What would come of applying manifests, as data: what `-o json` prints, and what the tables are drawn from.

use crate::explain::report::{API_VERSION, Finding, Severity, Subject};
use crate::trace::request::Request;

/// What would come of applying manifests.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Preview {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `Preview`.
    pub kind: String,
    /// The objects of the manifests.
    pub objects: Vec<Applied>,
    /// What is wrong, before or after; what is new comes first, and the worst of it.
    pub findings: Vec<Judged>,
    /// Conditions that would be others, of any object.
    pub statuses: Vec<StatusChange>,
    /// What proxies would be sent otherwise.
    pub resources: Vec<ResourceChange>,
    /// Requests that would get another answer. Those are tried that the Routes concerned match.
    pub requests: Vec<RequestChange>,
    /// How many such requests weren't tried: there are too many, or only a regular expression says what they are.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub untried: usize,
    /// What was taken for granted, since only time can tell: a sentence each.
    pub assumed: Vec<String>,
    /// What is left out, since who asks may not read it: a sentence each.
    pub hidden: Vec<String>,
}

const fn is_zero(number: &usize) -> bool {
    *number == 0
}

/// What becomes of something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum Change {
    /// It is new.
    Created,
    /// It is different.
    Changed,
    /// It goes.
    Removed,
    /// It stays as it is.
    Unchanged,
}

/// One object of the manifests.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Applied {
    /// The object.
    pub object: Subject,
    /// What becomes of it.
    pub change: Change,
    /// Its fields that differ.
    pub fields: Vec<Field>,
}

/// One field that differs.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Field {
    /// Where it is.
    pub path: String,
    /// What is there; absent for a new field.
    pub before: Option<String>,
    /// What comes; absent for one that goes.
    pub after: Option<String>,
}

/// A finding, and whether it is there already.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Judged {
    /// Whether the manifests bring it.
    pub state: FindingState,
    /// Who said that it doesn't count; absent where it does.
    pub suppressed: Option<Suppression>,
    /// What is wrong.
    #[serde(flatten)]
    pub finding: Finding,
}

/// Whether a finding is there before and after.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum FindingState {
    /// Only after.
    New,
    /// Before and after.
    Unchanged,
    /// Only before.
    Fixed,
}

/// Who said that a finding doesn't count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum Suppression {
    /// Who asks.
    Flag,
    /// The object's annotation [`SUPPRESS`].
    Annotation,
}

/// The annotation that says which findings on its object don't count: their codes, with commas between them.
pub const SUPPRESS: &str = "explain.kubectl-gateway.io/suppress";

/// One condition that would be another.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct StatusChange {
    /// The object.
    pub object: Subject,
    /// What of it, or at which parent: `listener https`, `infra/edge:https`; empty for the object as a whole.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub place: String,
    /// The condition's type.
    pub condition: String,
    /// Its status and reason, `False (BackendNotFound)`; absent where it isn't there.
    pub before: Option<String>,
    /// The same afterwards.
    pub after: Option<String>,
    /// What it says then.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

/// One resource that a fleet would be sent otherwise.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ResourceChange {
    /// The fleet's IR key.
    pub fleet: String,
    /// What it is: `cluster`, `route configuration`.
    pub r#type: String,
    /// Its name.
    pub name: String,
    /// What becomes of it.
    pub change: Change,
    /// Its fields that differ, but for those that hold secrets.
    pub fields: Vec<Field>,
}

/// One request that would get another answer.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RequestChange {
    /// The request.
    pub request: Request,
    /// The Route whose match it is made from; absent where who asks may not get that, and isn't told the request.
    pub made_from: Option<Subject>,
    /// The Gateway it is sent to.
    pub gateway: Subject,
    /// What comes of it now.
    pub before: Ending,
    /// What would.
    pub after: Ending,
}

/// What comes of a request.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Ending {
    /// The Route that takes it.
    pub route: Option<Subject>,
    /// The rule of that Route, from 0.
    pub rule: Option<usize>,
    /// The answer.
    pub answer: String,
    /// Whether that is one the authors of the Routes mean.
    pub good: bool,
    /// What happens on the way and doesn't happen otherwise.
    pub differs: Vec<String>,
}

/// Puts what is new first, and the worst of it.
pub(super) fn sort(findings: &mut [Judged]) {
    findings.sort_by(|a, b| {
        let rank = |it: &Judged| (it.state, it.finding.severity);
        rank(a).cmp(&rank(b)).then_with(|| a.finding.object.cmp(&b.finding.object))
    });
}

impl Preview {
    /// One of which nothing is known yet.
    #[must_use]
    pub fn new() -> Self {
        Self {
            api_version: API_VERSION.to_owned(),
            kind: "Preview".to_owned(),
            objects: Vec::new(),
            findings: Vec::new(),
            statuses: Vec::new(),
            resources: Vec::new(),
            requests: Vec::new(),
            untried: 0,
            assumed: Vec::new(),
            hidden: Vec::new(),
        }
    }

    /// Adds what is wrong with the manifests themselves.
    pub fn add(&mut self, findings: Vec<Finding>) {
        let judged = findings.into_iter().map(|finding| Judged { state: FindingState::New, suppressed: None, finding });
        self.findings.extend(judged);
        sort(&mut self.findings);
    }

    /// Has findings with one of `codes` not count. They stay in the list.
    pub fn suppress(&mut self, codes: &[String]) {
        let is_meant = |finding: &Finding| codes.iter().any(|code| code.eq_ignore_ascii_case(&finding.code));
        for judged in self.findings.iter_mut().filter(|judged| is_meant(&judged.finding)) {
            judged.suppressed.get_or_insert(Suppression::Flag);
        }
    }

    /// Whether the manifests bring something that is wrong: an error, or a bad answer where there was a good one.
    #[must_use]
    pub fn is_worse(&self) -> bool {
        let is_new = |judged: &Judged| {
            judged.state == FindingState::New
                && judged.suppressed.is_none()
                && judged.finding.severity == Severity::Error
        };
        self.findings.iter().any(is_new) || self.requests.iter().any(|it| it.before.good && !it.after.good)
    }
}

impl Default for Preview {
    fn default() -> Self {
        Self::new()
    }
}
