//! Substitutes `${NAME}` as Flux does. A variable without a value gets a placeholder, so that its object is still checked.

mod definitions;
mod expression;
mod placeholders;
mod scalar;
mod substitution;

use gateway_documents::pointer::string_at;
use serde_json::Value;

pub(crate) use self::definitions::{
    ProblemKind, SubstitutionMode, VariableProblem, Variables, VariablesRead, affects_routing,
};
use self::placeholders::rejected_paths;
pub(crate) use self::placeholders::{fit_types, placeholder};
use self::substitution::Substitution;
use super::budget::RenderBudget;
use super::content::{Content, MissingVariable};
use super::document::Document;

/// The annotation or label with which an object turns substitution off.
const SWITCH: &str = "kustomize.toolkit.fluxcd.io~1substitute";

fn may_have_variable(document: &Document) -> bool {
    document.kind != "CustomResourceDefinition" && (document.rendered.is_some() || document.source_text().contains('$'))
}

fn turns_substitution_off(object: &Value) -> bool {
    let is_disabled_in = |field: &str| string_at(object, &format!("/metadata/{field}/{SWITCH}")) == "disabled";
    is_disabled_in("annotations") || is_disabled_in("labels")
}

impl Variables {
    /// `document` with its variables replaced. Those without a value are noted in `content` if they affect the result.
    pub(crate) fn substitute(&self, document: Document, content: &mut Content, budget: &RenderBudget) -> Document {
        let (document, _) = self.substitute_and_check(document, content, budget);
        document
    }

    /// Like [`Self::substitute`], and with the problems that Flux would have.
    pub(crate) fn substitute_and_check(
        &self,
        document: Document,
        content: &mut Content,
        budget: &RenderBudget,
    ) -> (Document, Vec<VariableProblem>) {
        if !may_have_variable(&document) {
            return (document, Vec::new());
        }
        let original = document.read_value();
        if turns_substitution_off(&original) {
            return (document, Vec::new());
        }

        let mut value = Value::clone(&original);
        let mut substitution = Substitution {
            variables: self,
            document: &document,
            budget,
            rejected: Vec::new(),
            unknown: Vec::new(),
            problems: Vec::new(),
        };
        if self.mode != SubstitutionMode::On && document.is_routing_object() && value.to_string().contains("${") {
            substitution.rejected = rejected_paths(&value);
        }
        substitution.substitute_value(&mut value, "");
        if value == *original || budget.is_spent() {
            return (document, Vec::new());
        }
        budget.spend_value(&value);

        let Substitution { unknown, problems, .. } = substitution;
        if document.is_routing_object() && !unknown.is_empty() {
            fit_types(&mut value, &unknown);
        }
        let mut document = document.with_value(value);
        note_missing(&document, &unknown, &problems, content);
        note_doubts(&mut document, &problems, content);
        document.unknown_fields.extend(unknown);
        (document, problems)
    }
}

/// Notes in `content` the variables of those `unknown_fields` of `document` that affect routing.
fn note_missing(
    document: &Document,
    unknown_fields: &[(String, String)],
    problems: &[VariableProblem],
    content: &mut Content,
) {
    for (path, name) in unknown_fields {
        if !affects_routing(document, path) || content.variables.contains_key(name) {
            continue;
        }
        let mut in_field = problems.iter().filter(|problem| problem.path == *path);
        let is_reported = in_field.any(|problem| match &problem.kind {
            ProblemKind::Undefined(other)
            | ProblemKind::NotReplaced { name: other, .. }
            | ProblemKind::NotEvaluated(other) => other == name,
            ProblemKind::Syntax(_) => true,
            ProblemKind::InvalidYaml(_) | ProblemKind::AssumedDefault(_) => false,
        });
        content.variables.insert(name.clone(), MissingVariable { is_reported });
    }
}

/// Notes those `problems` that make the result for `document` uncertain.
fn note_doubts(document: &mut Document, problems: &[VariableProblem], content: &mut Content) {
    for VariableProblem { path, kind } in problems {
        if !affects_routing(document, path) {
            continue;
        }
        match kind {
            ProblemKind::NotEvaluated(name) => content.leave_unchecked(
                format!("{path} of {}", document.reported()),
                format!("the plugin can't tell what Flux makes of this use of the variable {name}"),
            ),
            ProblemKind::AssumedDefault(name) => {
                let why = format!("the variable {name} may have another value than its default");
                document.partial.get_or_insert_with(|| why.into());
            }
            _ => {}
        }
    }
}
