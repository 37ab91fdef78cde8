//! Expands the ApplicationSets whose generators need no cluster: lists, Git directories and files, and matrices of those.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use globset::{GlobBuilder, GlobMatcher};
use serde_json::{Map, Value, json};

use super::source::{Repository, Unfollowed};
use crate::tree::budget::{RenderBudget, VALUE_BYTES};
use crate::tree::content::merge_values;
use crate::tree::document::{field_or_null, items_at, string_at, unquoted, walk};

/// How many copies of a parameter's value exist at one time, after it is filled in.
const COPIES: usize = 4;

/// The parameters of one Application, by their path: `path.basename`.
type Parameters = BTreeMap<String, String>;

/// The Applications of the ApplicationSet `set`.
pub(super) fn applications(set: &Value, repository: &Repository<'_>) -> Vec<Result<Value, Unfollowed>> {
    let budget = &*repository.files.budget;
    let mut applications = Vec::new();
    for generator in items_at(set, "/spec/generators") {
        let template = template_for(set, generator);
        match generate(generator, repository) {
            Ok(generated) => {
                for parameters in &generated {
                    applications.push(Ok(filled(&template, parameters, budget)));
                }
            }
            Err(why) => applications.push(Err(why)),
        }
        // A spent budget refuses the whole tree.
        if budget.is_spent() {
            return Vec::new();
        }
    }
    applications
}

/// The template of `set`, with the fields that the template of `generator` overrides.
fn template_for(set: &Value, generator: &Value) -> Value {
    let mut template = set.pointer("/spec/template").cloned().unwrap_or_default();
    let Value::Object(settings_by_type) = generator else {
        return template;
    };
    for settings in settings_by_type.values() {
        if let Some(overrides @ Value::Object(_)) = settings.get("template") {
            merge_values(&mut template, overrides);
        }
    }
    template
}

/// The parameters of each Application that `generator` makes.
fn generate(generator: &Value, repository: &Repository<'_>) -> Result<Vec<Parameters>, Unfollowed> {
    let budget = &*repository.files.budget;
    if let Some(git) = generator.get("git") {
        check_patterns(git)?;
        return Ok(generate_from_git(git, repository));
    }
    if let [first, second] = items_at(generator, "/matrix/generators") {
        return generate_matrix(first, second, repository);
    }
    if let Some(Value::Array(elements)) = generator.pointer("/list/elements") {
        return Ok(elements.iter().map(|element| flattened(element, budget)).collect());
    }
    if generator.get("clusters").is_some() {
        // The clusters are unknown. That matters only if the template has one in a path.
        return Ok(vec![Parameters::new()]);
    }
    Err(Unfollowed::Unknown(
        "its generator needs a cluster or a remote service".to_owned(),
    ))
}

/// Every combination of the parameters of two generators. The `second` may use the parameters of the `first`.
fn generate_matrix(first: &Value, second: &Value, repository: &Repository<'_>) -> Result<Vec<Parameters>, Unfollowed> {
    let budget = &*repository.files.budget;
    let mut combinations = Vec::new();
    for outer in generate(first, repository)? {
        let outer_bytes: usize = outer
            .iter()
            .map(|(name, value)| VALUE_BYTES + name.len() + value.len())
            .sum();
        for mut combined in generate(&filled(second, &outer, budget), repository)? {
            budget.spend_bytes(outer_bytes);
            if budget.is_spent() {
                return Ok(Vec::new());
            }
            combined.extend(outer.clone());
            combinations.push(combined);
        }
    }
    Ok(combinations)
}

/// One parameter for each value in `value`, named by its field path.
fn flattened(value: &Value, budget: &RenderBudget) -> Parameters {
    budget.spend_objects(1);
    let mut parameters = Parameters::new();
    walk(value, "", &mut |path, value| {
        if !budget.is_spent() {
            let text = unquoted(value);
            budget.spend_bytes(VALUE_BYTES + path.len() + text.len());
            parameters.insert(path.to_owned(), text);
        }
    });
    parameters
}

/// The parameters for each directory that the Git generator `git` selects, and for each entry of the files that it selects.
fn generate_from_git(git: &Value, repository: &Repository<'_>) -> Vec<Parameters> {
    let budget = &*repository.files.budget;
    let mut generated = Vec::new();

    let directories: BTreeSet<&Path> = repository
        .manifests()
        .flat_map(|file| file.ancestors().skip(1))
        .collect();
    for directory in directories {
        if is_selected(git, PathList::Directories, directory, budget) {
            generated.push(path_parameters(git, directory, json!({}), budget));
        }
    }

    for file in repository.manifests() {
        if !is_selected(git, PathList::Files, file, budget) {
            continue;
        }
        let directory = file.parent().unwrap_or(file);
        for document in repository.files.documents(&repository.base.join(file)) {
            let entries = match document.value() {
                Value::Array(entries) => entries.as_slice(),
                entry => std::slice::from_ref(entry),
            };
            for entry in entries {
                generated.push(path_parameters(git, directory, entry.clone(), budget));
            }
        }
    }
    generated
}

/// One of the two lists of patterns in a Git generator.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PathList {
    Directories,
    Files,
}

impl PathList {
    fn entries(self, git: &Value) -> &[Value] {
        match self {
            Self::Directories => items_at(git, "/directories"),
            Self::Files => items_at(git, "/files"),
        }
    }

    /// The pattern of one `entry`. In a pattern for files, `*` also matches `/`.
    fn pattern(self, entry: &Value) -> Result<GlobMatcher, globset::Error> {
        let pattern = string_at(entry, "/path").trim_start_matches("./").trim_end_matches('/');
        let glob = GlobBuilder::new(pattern)
            .literal_separator(self == Self::Directories)
            .build()?;
        Ok(glob.compile_matcher())
    }
}

/// Requires that all patterns of the generator `git` are valid.
fn check_patterns(git: &Value) -> Result<(), globset::Error> {
    for list in [PathList::Directories, PathList::Files] {
        for entry in list.entries(git) {
            list.pattern(entry)?;
        }
    }
    Ok(())
}

/// Whether a pattern in `list` of the generator `git` matches `path`, and none that excludes.
fn is_selected(git: &Value, list: PathList, path: &Path, budget: &RenderBudget) -> bool {
    if budget.is_spent() {
        return false;
    }
    let mut is_included = false;
    for entry in list.entries(git) {
        if list.pattern(entry).is_ok_and(|pattern| pattern.is_match(path)) {
            if entry.get("exclude") == Some(&Value::Bool(true)) {
                return false;
            }
            is_included = true;
        }
    }
    is_included
}

/// The parameters for `directory`: the `fields` from a file in it, its path, and the `values` of the generator `git`.
fn path_parameters(git: &Value, directory: &Path, mut fields: Value, budget: &RenderBudget) -> Parameters {
    let segments: Vec<_> = directory.iter().map(|segment| segment.to_string_lossy()).collect();
    let path = segments.join("/");
    let basename = segments.last().cloned().unwrap_or_default();
    let path_fields = json!({
        "path": path,
        "basename": basename,
        "basenameNormalized": normalized_name(&basename),
        "segments": segments,
    });
    merge_values(&mut fields, &json!({"path": path_fields}));
    let mut parameters = flattened(&fields, budget);

    // Without `goTemplate`, these have other names.
    for (index, segment) in segments.iter().enumerate() {
        parameters.insert(format!("path[{index}]"), segment.to_string());
    }
    parameters.insert("path".to_owned(), path);

    let values = filled(field_or_null(git, "values"), &parameters, budget);
    parameters.extend(flattened(&json!({"values": values}), budget));
    parameters
}

/// `name` as a DNS name, as the function `normalize` of Argo CD makes it.
fn normalized_name(name: &str) -> String {
    const MAX_LENGTH: usize = 253;
    let is_invalid = |character: char| !character.is_ascii_alphanumeric() && character != '.';
    let mut normalized = name.to_lowercase().replace(is_invalid, "-");
    // Only ASCII is left, so this splits no character.
    normalized.truncate(MAX_LENGTH);
    normalized.trim_matches(['-', '.']).to_owned()
}

/// `template` with the actions replaced that name a parameter. Others stay as they are.
fn filled(template: &Value, parameters: &Parameters, budget: &RenderBudget) -> Value {
    budget.spend_bytes(VALUE_BYTES);
    if budget.is_spent() {
        return Value::Null;
    }
    match template {
        Value::String(text) => filled_text(text, parameters, budget),
        Value::Array(items) => items.iter().map(|item| filled(item, parameters, budget)).collect(),
        Value::Object(fields) => {
            let mut result = Map::new();
            for (name, field) in fields {
                budget.spend_bytes(name.len());
                result.insert(name.clone(), filled(field, parameters, budget));
            }
            Value::Object(result)
        }
        other => other.clone(),
    }
}

fn filled_text(text: &str, parameters: &Parameters, budget: &RenderBudget) -> Value {
    budget.spend_bytes(text.len());
    let mut result = String::new();
    let mut rest = text;
    while let Some((before, opened)) = rest.split_once("{{")
        && let Some((action, after)) = opened.split_once("}}")
    {
        let value = evaluated(action, parameters).unwrap_or_else(|| ["{{", action, "}}"].concat());
        budget.spend_bytes(value.len().saturating_mul(COPIES));
        if budget.is_spent() {
            return Value::Null;
        }
        result.push_str(before);
        result.push_str(&value);
        rest = after;
    }
    Value::String(result + rest)
}

/// The value of a parameter, of `index LIST N`, or of a parameter with `lower`, `normalize`, `default` or `or`.
fn evaluated(action: &str, parameters: &Parameters) -> Option<String> {
    let value = |word: &str| match word.strip_prefix('"') {
        Some(literal) => Some(literal.trim_end_matches('"').to_owned()),
        None => parameters.get(word.trim_start_matches('.')).cloned(),
    };
    let words: Vec<&str> = action.split_whitespace().filter(|word| *word != "-").collect();
    match words.as_slice() {
        [name] => value(name),
        [name, "|", "lower"] => Some(value(name)?.to_lowercase()),
        [name, "|", "normalize"] => Some(normalized_name(&value(name)?)),
        ["index", list, index] => value(&format!("{list}[{index}]")),
        [name, "|", "default", default] | ["default", default, name] | ["or", name, default] => {
            value(name).or_else(|| value(default))
        }
        _ => None,
    }
}
