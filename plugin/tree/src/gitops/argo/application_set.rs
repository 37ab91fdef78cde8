//! Expands an ApplicationSet. What only a running Argo CD knows makes its Applications partial, or leaves them unread.

use std::collections::BTreeSet;

use gateway_api::kubernetes::label_selector::LabelSelector;
use gateway_api::kubernetes::labels::Labels;
use gateway_documents::pointer::{items_at, string_at, strings_at};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::git_generator;
use super::template::{Syntax, Template, UNKNOWN_PARAMETER, flattened, has_placeholder, is_empty};
use crate::budget::RenderBudget;
use crate::content::merge_values;
use crate::document::{field_or_null, parse_within, unused_fields};
use crate::gitops::source::{Repository, Unfollowed};

/// How many Applications one generator may make.
const MAX_APPLICATIONS: usize = 10_000;

/// How deeply generators may be nested, as in Argo CD.
const MAX_DEPTH: usize = 2;

/// The fields of an ApplicationSet that are used, or that don't change the objects.
const SET_FIELDS: [&str; 13] = [
    "apiVersion",
    "kind",
    "metadata",
    "status",
    "spec.applyNestedSelectors",
    "spec.generators",
    "spec.goTemplate",
    "spec.goTemplateOptions",
    "spec.ignoreApplicationDifferences",
    "spec.preservedFields",
    "spec.strategy",
    "spec.syncPolicy",
    "spec.template",
];

/// The same for one generator.
const GENERATOR_FIELDS: [&str; 20] = [
    "selector",
    "clusters.selector",
    "clusters.template",
    "clusters.values",
    "git.directories",
    "git.files",
    "git.pathParamPrefix",
    "git.repoURL",
    "git.requeueAfterSeconds",
    "git.revision",
    "git.template",
    "git.values",
    "list.elements",
    "list.elementsYaml",
    "list.template",
    "matrix.generators",
    "matrix.template",
    "merge.generators",
    "merge.mergeKeys",
    "merge.template",
];

/// Calls `visit` with each Application of the ApplicationSet `set` and the reasons why it is partial, or with the reason
/// why a generator isn't followed.
pub(super) fn for_applications(
    set: &Value,
    repository: &Repository<'_>,
    visit: &mut impl FnMut(Result<(Value, Vec<String>), Unfollowed>),
) {
    let budget = &*repository.files.budget;
    let is_go = set.pointer("/spec/goTemplate") == Some(&Value::Bool(true));
    for generator in items_at(set, "/spec/generators") {
        let mut expansion = Expansion {
            repository,
            budget,
            syntax: if is_go { Syntax::Go } else { Syntax::Plain },
            requires_fields: strings_at(set, "/spec/goTemplateOptions").any(|option| option == "missingkey=error"),
            partial: BTreeSet::new(),
        };
        let generated = match expansion.generate(generator, &json!({}), 0) {
            Ok(generated) => generated,
            Err(why) => {
                visit(Err(why));
                continue;
            }
        };
        expansion.note_unused(unused_fields(set, &SET_FIELDS));

        let template = template_for(set, generator);
        for parameters in &generated {
            // A spent budget refuses the whole tree.
            if budget.is_spent() {
                return;
            }
            let manifest = expansion.template(parameters).fill(&template);
            visit(Ok((manifest, expansion.partial.iter().cloned().collect())));
        }
    }
}

/// The template of `set`, with the fields that the template of `generator` overrides.
fn template_for(set: &Value, generator: &Value) -> Value {
    let mut template = set.pointer("/spec/template").cloned().unwrap_or_default();
    if let Value::Object(settings_by_type) = generator {
        for settings in settings_by_type.values() {
            override_fields(&mut template, field_or_null(settings, "template"));
        }
    }
    template
}

/// Merges those fields of `overrides` into `template` that aren't empty.
fn override_fields(template: &mut Value, overrides: &Value) {
    match (template, overrides) {
        (_, overrides) if is_empty(overrides) => {}
        (Value::Object(fields), Value::Object(more)) => {
            for (name, value) in more {
                override_fields(fields.entry(name).or_insert(Value::Null), value);
            }
        }
        (template, overrides) => overrides.clone_into(template),
    }
}

/// Whether the flattened `parameters` match the label `selector`.
fn is_selected(selector: &Value, parameters: &Value) -> Result<bool, Unfollowed> {
    let invalid = |why: String| Unfollowed::Unknown(format!("the selector of its generator is invalid: {why}"));
    let selector = LabelSelector::deserialize(selector).map_err(|error| invalid(error.to_string()))?;
    if let Some(why) = selector.fault() {
        return Err(invalid(why));
    }
    let fields = parameters.as_object().into_iter().flatten();
    let labels: Labels = fields
        .filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)))
        .collect();
    Ok(selector.matches(&labels))
}

/// Whether the result of `selector` depends on a value that `parameters` don't have, but Argo CD has.
fn selects_by_unknown(selector: &Value, parameters: &Value) -> bool {
    let expressions = items_at(selector, "/matchExpressions").iter();
    let mut keys: Vec<&str> = expressions.map(|expression| string_at(expression, "/key")).collect();
    if let Some(Value::Object(labels)) = selector.get("matchLabels") {
        keys.extend(labels.keys().map(String::as_str));
    }
    let is_unknown = |key: &&str| {
        parameters
            .get(key)
            .map_or_else(|| key.starts_with("metadata."), has_placeholder)
    };
    has_placeholder(selector) || keys.iter().any(is_unknown)
}

/// The expansion of one generator of an ApplicationSet.
struct Expansion<'a> {
    repository: &'a Repository<'a>,
    budget: &'a RenderBudget,
    syntax: Syntax,
    /// Whether it has the option `missingkey=error`.
    requires_fields: bool,
    /// Why Argo CD may make other Applications.
    partial: BTreeSet<String>,
}

impl Expansion<'_> {
    const fn template<'p>(&'p self, parameters: &'p Value) -> Template<'p> {
        Template {
            syntax: self.syntax,
            requires_fields: self.requires_fields,
            parameters,
            budget: self.budget,
        }
    }

    fn note_unused(&mut self, fields: Vec<String>) {
        for field in fields {
            self.partial.insert(format!("the plugin doesn't apply `{field}`"));
        }
    }

    /// The parameters of each Application that `generator` makes. It may use the `outer` parameters of a matrix.
    fn generate(&mut self, generator: &Value, outer: &Value, depth: usize) -> Result<Vec<Value>, Unfollowed> {
        let mut types = generator.as_object().into_iter().flatten();
        let Some((name, settings)) = types.find(|(name, _)| *name != "selector") else {
            return Err(Unfollowed::Unknown("a generator is empty".to_owned()));
        };
        let nested = items_at(settings, "/generators");
        let mut generated = match (name.as_str(), nested) {
            ("list", _) => self.list(&self.with_outer(settings, outer))?,
            ("git", _) => git_generator::generate(&self.with_outer(settings, outer), self.syntax, self.repository)?,
            ("clusters", _) => vec![self.any_cluster(&self.with_outer(settings, outer))],
            ("matrix", [first, second]) if depth < MAX_DEPTH => self.matrix(first, second, outer, depth + 1)?,
            ("merge", [base, ..]) if depth < MAX_DEPTH => {
                let why = "the plugin applies only the first generator of `merge`";
                self.partial.insert(why.to_owned());
                self.generate(base, outer, depth + 1)?
            }
            _ => {
                return Err(Unfollowed::Unknown(format!(
                    "the plugin can't run its generator `{name}`"
                )));
            }
        };
        self.note_unused(unused_fields(generator, &GENERATOR_FIELDS));
        self.budget.spend_objects(generated.len());

        if let Some(values) = settings.get("values") {
            for parameters in &mut generated {
                let values = self.template(&self.combined(parameters, outer)).fill(values);
                merge_values(parameters, &self.as_parameters(json!({"values": values})));
            }
        }
        let selector = field_or_null(generator, "selector");
        if selector.is_null() {
            return Ok(generated);
        }
        let selector = self.with_outer(selector, outer);
        let mut selected = Vec::new();
        for parameters in generated {
            if self.passes(&selector, &parameters)? {
                selected.push(parameters);
            }
        }
        Ok(selected)
    }

    fn with_outer(&self, settings: &Value, outer: &Value) -> Value {
        if is_empty(outer) {
            return settings.clone();
        }
        self.template(outer).fill(settings)
    }

    fn as_parameters(&self, fields: Value) -> Value {
        self.budget.spend_value(&fields);
        match self.syntax {
            Syntax::Go => fields,
            Syntax::Plain => flattened(&fields, self.budget),
        }
    }

    /// The `inner` and the `outer` parameters. The outer ones take precedence.
    fn combined(&self, inner: &Value, outer: &Value) -> Value {
        if self.budget.is_spent() {
            return Value::Null;
        }
        let mut combined = inner.clone();
        merge_values(&mut combined, outer);
        self.budget.spend_value(&combined);
        combined
    }

    /// Whether `selector` may keep the Application with `parameters`.
    fn passes(&mut self, selector: &Value, parameters: &Value) -> Result<bool, Unfollowed> {
        let parameters = flattened(parameters, self.budget);
        if selects_by_unknown(selector, &parameters) {
            let why = "the selector of its generator uses a parameter whose value is unknown";
            self.partial.insert(why.to_owned());
            return Ok(true);
        }
        is_selected(selector, &parameters)
    }

    fn list(&self, list: &Value) -> Result<Vec<Value>, Unfollowed> {
        let mut elements = items_at(list, "/elements").to_vec();
        let text = string_at(list, "/elementsYaml");
        if !text.is_empty() {
            let Some(Value::Array(more)) = parse_within(text, self.budget) else {
                return Err(Unfollowed::Unknown(
                    "the plugin can't evaluate its `elementsYaml`".to_owned(),
                ));
            };
            elements.extend(more);
        }
        Ok(elements
            .into_iter()
            .map(|element| self.as_parameters(element))
            .collect())
    }

    /// The parameters of one cluster that stands for all that the generator `clusters` selects.
    fn any_cluster(&mut self, clusters: &Value) -> Value {
        let selector = field_or_null(clusters, "selector");
        if !is_empty(selector) {
            let why = "only Argo CD knows which clusters its generator selects";
            self.partial.insert(why.to_owned());
        }
        let labels = selector.get("matchLabels").cloned().unwrap_or_else(|| json!({}));
        self.as_parameters(json!({
            "name": UNKNOWN_PARAMETER,
            "nameNormalized": UNKNOWN_PARAMETER,
            "server": UNKNOWN_PARAMETER,
            "project": UNKNOWN_PARAMETER,
            "metadata": {"labels": labels},
        }))
    }

    /// Every combination of the parameters of two generators. The `second` may use the parameters of the `first`.
    fn matrix(&mut self, first: &Value, second: &Value, outer: &Value, depth: usize) -> Result<Vec<Value>, Unfollowed> {
        let mut combinations = Vec::new();
        for row in self.generate(first, outer, depth)? {
            let known = self.combined(&row, outer);
            for column in self.generate(second, &known, depth)? {
                combinations.push(self.combined(&column, &row));
            }
            if self.budget.is_spent() {
                return Ok(Vec::new());
            }
            if combinations.len() > MAX_APPLICATIONS {
                return Err(Unfollowed::Unknown(format!(
                    "its matrix makes more than the limit of {MAX_APPLICATIONS} Applications"
                )));
            }
        }
        Ok(combinations)
    }
}
