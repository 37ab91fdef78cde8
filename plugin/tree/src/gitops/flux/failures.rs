//! What makes Flux fail on a Kustomization. It is an error only if all inputs of the Kustomization are known.

use std::collections::BTreeSet;
use std::path::Path;

use gateway_findings::catalogue::{BUILD_FAILS, UNDEFINED_VARIABLE};
use gateway_findings::report::{Finding, Severity};
use serde_json::Value;

use super::kustomization::{is_kustomization, place};
use super::place::Place;
use super::post_build::PostBuild;
use crate::content::Content;
use crate::document::Document;
use crate::gitops::flux_sources::installation::UndefinedVariablePolicy;
use crate::gitops::source::{Repository, Source, Target};
use crate::variables::{ProblemKind, SubstitutionMode, VariableProblem, Variables, VariablesRead, affects_routing};

/// The checks of one Kustomization.
pub(crate) struct KustomizationChecks<'r> {
    kustomization: Document,
    repository: &'r Repository<'r>,
    place: Place,
    /// Whether Flux gets the Kustomization and its files as the plugin has them.
    is_settled: bool,
    findings: Vec<Finding>,
    /// The variables and expressions that have a finding.
    reported: BTreeSet<String>,
    /// Whether an object without a namespace has a finding.
    has_namespace_finding: bool,
}

/// Whether a failure of the Kustomization that has `document` matters. That of a release without Routes doesn't.
fn may_route(document: &Document) -> bool {
    document.is_of_gateway() || is_kustomization(document) || document.source_text().contains("parentRefs")
}

/// Whether Flux fails on `document` because it is YAML, but has no kind.
fn is_no_object(document: &Document) -> bool {
    if !document.kind.is_empty() || document.is_of_gateway() || document.source_text().contains("ENC[") {
        return false;
    }
    match &*document.read_value() {
        Value::Null => false,
        Value::Object(fields) => !fields.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
    }
}

impl<'r> KustomizationChecks<'r> {
    /// `None` unless a Kustomization deploys `source`. `is_entry_point` if no other Kustomization is known to deploy that.
    pub(crate) fn new(source: &Source, is_entry_point: bool, repository: &'r Repository<'r>) -> Option<Self> {
        let kustomization = source
            .declaration
            .as_ref()
            .filter(|document| is_kustomization(document))?;
        let place = place(kustomization, repository).ok()?;
        let installation = &repository.flux.installation;
        let may_be_changed =
            installation.has_admission_changes || (is_entry_point && installation.has_kustomization_patches);
        let is_partial = kustomization.partial.is_some() || !source.partial.is_empty();
        Some(Self {
            kustomization: kustomization.clone(),
            repository,
            is_settled: place.is_git && !may_be_changed && !is_partial,
            place,
            findings: Vec::new(),
            reported: BTreeSet::new(),
            has_namespace_finding: false,
        })
    }

    /// Checks the definitions of the variables. If there may be more of them, `post_build` is changed to say so.
    pub(crate) fn check_post_build(&mut self, post_build: &mut PostBuild) {
        let variables = &mut post_build.variables;
        if !self.is_settled {
            variables.completeness = VariablesRead::Incomplete;
            if variables.mode == SubstitutionMode::Off {
                variables.mode = SubstitutionMode::Unknown;
            }
        }

        for (path, why) in post_build.failures.iter().take(1) {
            let finding = self.failure(why, path);
            self.findings
                .push(finding.fix("use letters, digits and `_` in a name, and put the value in quotes"));
        }
        for (path, object) in &post_build.misplaced {
            let namespace = self.kustomization.namespace();
            let why = format!(
                "it reads variables only in namespace {namespace}, and the files have {}",
                object.reported()
            );
            let finding = self.failure(&why, path);
            self.findings.push(Finding {
                severity: Severity::Warning,
                ..finding.fix(format!("create the {} in namespace {namespace}", object.kind))
            });
        }
    }

    /// Checks the files that `target` has, and those that were used for its `content`.
    pub(crate) fn check_files(&mut self, target: &Target, content: &Content) {
        let Target::Directory { resources, .. } = target else {
            return;
        };
        let files = self.repository.files;
        let has_no_object = |path: &Path| path.is_file() && files.documents(path).iter().any(is_no_object);
        if let Some(path) = resources.iter().find(|path| has_no_object(path)) {
            let why = format!("{} is no Kubernetes manifest", files.name(path));
            let fix = "move the file, add it to .sourceignore, or list the manifests in a kustomization.yaml";
            let mut finding = self.failure(&why, "spec.path").fix(fix);
            if self.repository.flux.installation.has_source_patches {
                finding.severity = Severity::Warning;
            }
            self.findings.push(finding);
        }

        let mut used = content.used.iter();
        if let Some(path) = used.find(|path| path.is_file() && self.place.is_ignored(path, self.repository)) {
            let why = format!("a kustomization needs {}, which the source ignores", files.name(path));
            self.findings.push(Finding {
                severity: Severity::Warning,
                ..self
                    .failure(&why, "spec.path")
                    .fix("change .sourceignore, or `spec.ignore` of the source")
            });
        }
    }

    /// Checks one object after substitution, which had these `problems` with `variables`.
    pub(crate) fn check_object(
        &mut self,
        document: &mut Document,
        problems: &[VariableProblem],
        variables: &Variables,
    ) {
        for problem in problems {
            if let Some((subject, mut finding)) = self.variable_finding(document, problem, variables)
                && self
                    .reported
                    .insert(format!("{subject} {}", affects_routing(document, &problem.path)))
            {
                if document.partial.is_some() {
                    finding.severity = Severity::Warning;
                }
                self.findings.push(finding.at(&problem.path));
            }
        }
        document.is_final = self.is_settled && variables.mode != SubstitutionMode::Unknown;
        self.check_namespace(document);
    }

    /// Unlike kubectl, Flux has no default namespace.
    fn check_namespace(&mut self, document: &mut Document) {
        let is_namespaced = document.known_kind().is_some_and(|kind| kind.names().namespaced);
        if !document.is_routing_object()
            || !is_namespaced
            || document.name().is_empty()
            || !document.namespace().is_empty()
        {
            return;
        }
        if self.is_settled && document.partial.is_none() && !self.has_namespace_finding {
            self.has_namespace_finding = true;
            let why = format!(
                "{} {} ({}) has no namespace",
                document.kind,
                document.name(),
                document.location("")
            );
            let fix = "set `metadata.namespace` in the object, or `spec.targetNamespace` in the Kustomization";
            self.findings.push(self.failure(&why, "spec.path").fix(fix));
        }
        document
            .partial
            .get_or_insert_with(|| "its namespace is unknown".into());
    }

    /// The finding for `problem` of `document`, and the variable or expression that it is about.
    fn variable_finding<'p>(
        &self,
        document: &Document,
        problem: &'p VariableProblem,
        variables: &Variables,
    ) -> Option<(&'p str, Finding)> {
        let VariableProblem { path, kind } = problem;
        let kustomization = self.kustomization.reported();
        let object = || document.reported_at(path);
        match kind {
            ProblemKind::Undefined(name) => Some((name, self.undefined(document, path, name, variables)?)),
            ProblemKind::NotReplaced { name, is_rejected } if affects_routing(document, path) => {
                let cause =
                    format!("Flux doesn't replace the variable {name}, because {kustomization} has no variables");
                let fix = format!("define it in `spec.postBuild` of {kustomization}");
                let severity = if *is_rejected {
                    Severity::Error
                } else {
                    Severity::Warning
                };
                let finding = UNDEFINED_VARIABLE.finding(object(), cause).fix(fix);
                Some((name, Finding { severity, ..finding }))
            }
            ProblemKind::Syntax(text) => {
                let cause = format!("Flux fails on {kustomization}, because it can't parse `{text}`");
                let fix = "write a default as `${NAME:=VALUE}`, and literal text as `$${…}`";
                Some((text, BUILD_FAILS.finding(object(), cause).fix(fix)))
            }
            ProblemKind::InvalidYaml(name) => {
                let cause = format!(
                    "Flux fails on {kustomization}, because it inserts the value of {name} without quotes, and YAML \
                     doesn't allow its first character there"
                );
                let fix = "move that character out of the variable, as in `*.${DOMAIN}`";
                Some((name, BUILD_FAILS.finding(object(), cause).fix(fix)))
            }
            ProblemKind::NotReplaced { .. } | ProblemKind::NotEvaluated(_) | ProblemKind::AssumedDefault(_) => None,
        }
    }

    /// The finding for the undefined variable `name`; `None` if it does no harm to routing.
    fn undefined(&self, document: &Document, path: &str, name: &str, variables: &Variables) -> Option<Finding> {
        let strictness = self.repository.flux.installation.strictness(&self.kustomization);
        let is_routing = affects_routing(document, path);
        let is_complete = variables.completeness == VariablesRead::Complete;
        let severity = match strictness {
            _ if !is_routing && (!is_complete || strictness == UndefinedVariablePolicy::Lenient) => return None,
            UndefinedVariablePolicy::Strict if is_complete => Severity::Error,
            UndefinedVariablePolicy::Unstated if is_complete && is_routing => Severity::Error,
            UndefinedVariablePolicy::Strict
            | UndefinedVariablePolicy::Unstated
            | UndefinedVariablePolicy::Unknown
            | UndefinedVariablePolicy::Lenient => Severity::Warning,
        };

        let kustomization = self.kustomization.reported();
        let effect = match strictness {
            UndefinedVariablePolicy::Lenient => "Flux replaces it with nothing".to_owned(),
            UndefinedVariablePolicy::Unknown | UndefinedVariablePolicy::Unstated | UndefinedVariablePolicy::Strict => {
                format!("Flux 2.9 and newer fail on {kustomization}")
            }
        };
        let cause = format!("the variable {name} has no value, so {effect}");
        let fix =
            format!("define it in `spec.postBuild` of {kustomization}, or write `$${{{name}}}` for the literal text");
        let finding = UNDEFINED_VARIABLE.finding(document.reported_at(path), cause).fix(fix);
        Some(Finding { severity, ..finding })
    }

    /// An error at the field `path` of the Kustomization.
    fn failure(&self, why: &str, path: &str) -> Finding {
        let cause = format!("Flux fails on it, because {why}");
        BUILD_FAILS.finding(self.kustomization.reported_at(path), cause)
    }

    /// Adds the findings to `content`, if the Kustomization deploys anything that routes.
    pub(crate) fn finish(self, content: &mut Content) {
        let has_variable_finding = content.variables.values().any(|variable| variable.is_reported);
        if !has_variable_finding && !content.documents.iter().any(may_route) {
            return;
        }
        let is_suspended = self.kustomization.value().pointer("/spec/suspend") == Some(&Value::Bool(true));
        for mut finding in self.findings {
            if !self.is_settled || is_suspended {
                finding.severity = Severity::Warning;
            }
            content.findings.push(finding);
        }
    }
}
