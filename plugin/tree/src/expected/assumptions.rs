//! What the plugin used in place of what the files don't show, by cause.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_findings::words::list;

use crate::variables::placeholder;

/// Why something is assumed. Each cause is one line of the output.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// A sentence about the whole cluster, which has no subjects.
    General(String),
    /// Routes are made from the values of a chart. It has the step that would render the chart.
    Approximate(&'static str),
    /// Objects have no namespace, and get this one.
    Namespace(String),
    /// The values of variables can't be read.
    Variable,
    /// A tool fills in expressions.
    Template,
    /// Sources may be rendered differently, for this reason.
    Partial(String),
    /// Objects of this kind are expected, from this origin.
    Expected(ObjectKind, String),
}

impl Cause {
    fn sentence(&self, subjects: &BTreeSet<&str>) -> String {
        let names = list(subjects, "and");
        match self {
            Self::General(sentence) => sentence.clone(),
            Self::Approximate(step) => format!("{names}: approximate, from the values of a chart; {step}"),
            Self::Namespace(namespace) => format!("namespace {namespace} for {names}, since the files don't set one"),
            Self::Variable if subjects.len() == 1 => format!(
                "the variable {names} is `{}`, since its value can't be read; set it with --var",
                placeholder(&names)
            ),
            Self::Variable => {
                format!("placeholders for the variables {names}, since their values can't be read; set them with --var")
            }
            Self::Template => format!("a placeholder for {names}, since a tool fills that in"),
            Self::Partial(why) => {
                format!("the objects of {names} as they were rendered; they may differ, because {why}")
            }
            Self::Expected(kind, origin) => format!("{} {names}: {origin}", kind.names().kind),
        }
    }
}

/// The assumptions about one cluster.
#[derive(Clone, Debug, Default)]
pub struct Assumptions {
    /// The subjects of each cause, each with whether a checked Gateway, Route or policy rests on it.
    by_cause: BTreeMap<Cause, BTreeMap<String, bool>>,
}

impl Assumptions {
    pub(crate) fn add(&mut self, cause: Cause, subject: String, is_relevant: bool) {
        *self.by_cause.entry(cause).or_default().entry(subject).or_default() |= is_relevant;
    }

    fn relevant_subjects(&self, cause: &Cause) -> BTreeSet<&str> {
        let subjects = self.by_cause.get(cause).into_iter().flatten();
        subjects
            .filter(|(_, is_relevant)| **is_relevant)
            .map(|(subject, _)| subject.as_str())
            .collect()
    }

    /// One sentence for each cause that a checked object rests on. It also names the subjects in `other_clusters`, so
    /// that all clusters have the same sentence for one cause.
    pub fn relevant(&self, other_clusters: &[&Self]) -> Vec<String> {
        let mut sentences = Vec::new();
        for cause in self.by_cause.keys() {
            let mut subjects = self.relevant_subjects(cause);
            if !subjects.is_empty() {
                subjects.extend(other_clusters.iter().flat_map(|other| other.relevant_subjects(cause)));
                sentences.push(cause.sentence(&subjects));
            }
        }
        sentences
    }

    /// The sentences for all causes, with one for each variable.
    pub fn all(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        for (cause, subjects) in &self.by_cause {
            let names = subjects.keys().map(String::as_str);
            if *cause == Cause::Variable {
                sentences.extend(names.map(|name| cause.sentence(&BTreeSet::from([name]))));
            } else {
                sentences.push(cause.sentence(&names.collect()));
            }
        }
        sentences
    }

    /// Those about variables and partial results, which a running cluster doesn't replace.
    #[must_use]
    pub fn about_rendering(&self) -> Self {
        let mut by_cause = self.by_cause.clone();
        by_cause.retain(|cause, _| matches!(cause, Cause::Variable | Cause::Template | Cause::Partial(_)));
        Self { by_cause }
    }
}
