//! Expands the ApplicationSets whose generators need no cluster: lists, Git directories and files, and matrices of those.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use globset::GlobBuilder;
use serde_json::{Value, json};

use super::source::{Repository, Unfollowed};
use crate::tree::budget::{RenderBudget, VALUE_BYTES};
use crate::tree::content::merge_values;
use crate::tree::document::{items, text, walk};

/// How many copies of a parameter's value exist at one time, after it is filled in.
const COPIES: usize = 4;

/// The parameters of one Application, by their path: `path.basename`.
type Parameters = BTreeMap<String, String>;

/// The Applications of the ApplicationSet `set`.
pub(super) fn applications(set: &Value, repository: &Repository<'_>) -> Vec<Result<Value, Unfollowed>> {
    let budget = &*repository.files.budget;
    let mut applications = Vec::new();
    for generator in items(set, "/spec/generators") {
        let mut template = set.pointer("/spec/template").cloned().unwrap_or_default();
        let own = generator
            .as_object()
            .into_iter()
            .flat_map(|it| it.values())
            .filter_map(|it| it.get("template"));
        own.filter(|it| it.is_object())
            .for_each(|own| merge_values(&mut template, own));
        match parameters(generator, repository) {
            Ok(all) => applications.extend(all.iter().map(|parameters| Ok(filled(&template, parameters, budget)))),
            Err(why) => applications.push(Err(why)),
        }
        if budget.is_spent() {
            return Vec::new();
        }
    }
    applications
}

fn parameters(generator: &Value, repository: &Repository<'_>) -> Result<Vec<Parameters>, Unfollowed> {
    let budget = &*repository.files.budget;
    if let Some(git) = generator.get("git") {
        return Ok(of_git(git, repository));
    }
    if let [first, second] = items(generator, "/matrix/generators") {
        let mut all = Vec::new();
        for outer in parameters(first, repository)? {
            for mut combined in parameters(&filled(second, &outer, budget), repository)? {
                budget.spend_bytes(
                    outer
                        .iter()
                        .map(|(name, value)| VALUE_BYTES + name.len() + value.len())
                        .sum(),
                );
                if budget.is_spent() {
                    return Ok(Vec::new());
                }
                combined.extend(outer.clone());
                all.push(combined);
            }
        }
        return Ok(all);
    }
    match generator.pointer("/list/elements").and_then(Value::as_array) {
        Some(elements) => Ok(elements.iter().map(|element| flattened(element, budget)).collect()),
        // The clusters are unknown. That matters only if the template has one in a path.
        None if generator.get("clusters").is_some() => Ok(vec![Parameters::new()]),
        None => Err(Unfollowed::Unknown(
            "its generator needs a cluster or a remote service".to_owned(),
        )),
    }
}

fn flattened(value: &Value, budget: &RenderBudget) -> Parameters {
    budget.spend_objects(1);
    let mut parameters = Parameters::new();
    walk(value, "", &mut |path, value| {
        if !budget.is_spent() {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            budget.spend_bytes(VALUE_BYTES + path.len() + text.len());
            parameters.insert(path.to_owned(), text);
        }
    });
    parameters
}

fn of_git(git: &Value, repository: &Repository<'_>) -> Vec<Parameters> {
    let budget = &*repository.files.budget;
    let is_selected = |list: &str, path: &Path| {
        if budget.is_spent() {
            return false;
        }
        let matches = |it: &&Value| {
            let pattern = GlobBuilder::new(text(it, "/path").trim_start_matches("./").trim_end_matches('/'))
                .literal_separator(list == "/directories")
                .build();
            pattern.is_ok_and(|pattern| pattern.compile_matcher().is_match(path))
        };
        let mut matching = items(git, list).iter().filter(matches).peekable();
        matching.peek().is_some() && matching.all(|it| it.get("exclude") != Some(&Value::Bool(true)))
    };
    let files = repository.manifests();
    let directories: BTreeSet<&Path> = files.clone().flat_map(|file| file.ancestors().skip(1)).collect();
    let of_path = |directory: &Path, mut more: Value| {
        let segments: Vec<_> = directory.iter().map(|it| it.to_string_lossy()).collect();
        let path = segments.join("/");
        let basename = segments.last().cloned().unwrap_or_default();
        let normalized = basename
            .to_lowercase()
            .replace(|it: char| !it.is_ascii_alphanumeric() && it != '.', "-");
        let own = json!({"path": path, "basename": basename, "basenameNormalized": normalized, "segments": segments});
        merge_values(&mut more, &json!({"path": own}));
        let mut parameters = flattened(&more, budget);
        // Without `goTemplate`, these have other names.
        parameters.extend(
            segments
                .iter()
                .enumerate()
                .map(|(at, it)| (format!("path[{at}]"), it.to_string())),
        );
        parameters.insert("path".to_owned(), path);
        let values = filled(git.get("values").unwrap_or(&Value::Null), &parameters, budget);
        let values = flattened(&json!({"values": values}), budget);
        parameters.into_iter().chain(values).collect::<Parameters>()
    };
    let of_directories = directories
        .into_iter()
        .filter(|it| is_selected("/directories", it))
        .map(|it| of_path(it, json!({})));
    let of_files = files.filter(|it| is_selected("/files", it)).flat_map(|file| {
        let documents = repository.files.documents(&repository.base.join(file));
        let all = documents.iter().flat_map(|it| {
            it.value()
                .as_array()
                .cloned()
                .unwrap_or_else(|| vec![it.value().clone()])
        });
        all.map(|content| of_path(file.parent().unwrap_or(file), content))
            .collect::<Vec<_>>()
    });
    of_directories.chain(of_files).collect()
}

/// `template` with the actions replaced that name a parameter. Others stay as they are.
fn filled(template: &Value, parameters: &Parameters, budget: &RenderBudget) -> Value {
    budget.spend_bytes(VALUE_BYTES);
    match template {
        _ if budget.is_spent() => Value::Null,
        Value::String(text) => {
            budget.spend_bytes(text.len());
            let mut result = String::new();
            let mut rest = text.as_str();
            while let Some((before, (action, after))) =
                rest.split_once("{{").and_then(|(a, b)| Some((a, b.split_once("}}")?)))
            {
                let value = evaluated(action, parameters).unwrap_or_else(|| format!("{{{{{action}}}}}"));
                budget.spend_bytes(value.len().saturating_mul(COPIES));
                if budget.is_spent() {
                    return Value::Null;
                }
                result.push_str(before);
                result.push_str(&value);
                rest = after;
            }
            (result + rest).into()
        }
        Value::Array(all) => all.iter().map(|it| filled(it, parameters, budget)).collect(),
        Value::Object(all) => {
            budget.spend_bytes(all.keys().map(String::len).sum());
            all.iter()
                .map(|(name, it)| (name.clone(), filled(it, parameters, budget)))
                .collect()
        }
        other => other.clone(),
    }
}

/// The value of a parameter, of `index LIST N`, or of a parameter with `default` or `or`.
fn evaluated(action: &str, parameters: &Parameters) -> Option<String> {
    let value = |word: &str| match word.strip_prefix('"') {
        Some(literal) => Some(literal.trim_end_matches('"').to_owned()),
        None => parameters.get(word.trim_start_matches('.')).cloned(),
    };
    let words: Vec<&str> = action.split_whitespace().filter(|word| *word != "-").collect();
    match words.as_slice() {
        [name] | [name, "|", "lower" | "normalize"] => value(name),
        ["index", list, index] => value(&format!("{list}[{index}]")),
        [name, "|", "default", default] | ["default", default, name] | ["or", name, default] => {
            value(name).or_else(|| value(default))
        }
        _ => None,
    }
}
