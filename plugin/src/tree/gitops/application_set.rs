//! Expands the ApplicationSets whose generators need no cluster: lists, Git directories and files, and matrices of those.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use globset::GlobBuilder;
use serde_json::{Value, json};

use super::source::{Repository, Unfollowed};
use crate::tree::content::merge_values;
use crate::tree::document::{items, text, walk};

/// The most Applications of one generator.
const MAX_APPLICATIONS: usize = 10_000;

/// The parameters of one Application, by their path: `path.basename`.
type Parameters = BTreeMap<String, String>;

/// The Applications of the ApplicationSet `set`.
pub(super) fn applications(set: &Value, repository: &Repository<'_>) -> Vec<Result<Value, Unfollowed>> {
    let template = set.pointer("/spec/template").unwrap_or(&Value::Null);
    let each = items(set, "/spec/generators").iter().flat_map(|generator| {
        let mut template = template.clone();
        let own = generator.as_object().into_iter().flat_map(|it| it.values()).filter_map(|it| it.get("template"));
        own.filter(|it| it.is_object()).for_each(|own| merge_values(&mut template, own));
        match parameters(generator, repository) {
            Ok(all) => all.iter().map(|parameters| Ok(filled(&template, parameters))).collect(),
            Err(why) => vec![Err(why)],
        }
    });
    each.collect()
}

fn parameters(generator: &Value, repository: &Repository<'_>) -> Result<Vec<Parameters>, Unfollowed> {
    if let Some(git) = generator.get("git") {
        return Ok(of_git(git, repository));
    }
    if let [first, second] = items(generator, "/matrix/generators") {
        let mut all = Vec::new();
        for outer in parameters(first, repository)? {
            let inner = parameters(&filled(second, &outer), repository)?.into_iter();
            all.extend(
                inner
                    .take(MAX_APPLICATIONS.saturating_sub(all.len()))
                    .map(|it| it.into_iter().chain(outer.clone()).collect()),
            );
        }
        return Ok(all);
    }
    match generator.pointer("/list/elements").and_then(Value::as_array) {
        Some(elements) => Ok(elements.iter().map(flattened).collect()),
        // The clusters are unknown. That matters only if the template has one in a path.
        None if generator.get("clusters").is_some() => Ok(vec![Parameters::new()]),
        None => Err(Unfollowed::Unknown("its generator needs a cluster or a remote service".to_owned())),
    }
}

fn flattened(value: &Value) -> Parameters {
    let mut parameters = Parameters::new();
    walk(value, "", &mut |path, value| {
        parameters.insert(path.to_owned(), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    });
    parameters
}

fn of_git(git: &Value, repository: &Repository<'_>) -> Vec<Parameters> {
    let is_selected = |list: &str, path: &Path| {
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
        let (path, basename) = (segments.join("/"), segments.last().cloned().unwrap_or_default());
        let normalized = basename.to_lowercase().replace(|it: char| !it.is_ascii_alphanumeric() && it != '.', "-");
        let own = json!({"path": path, "basename": basename, "basenameNormalized": normalized, "segments": segments});
        merge_values(&mut more, &json!({"path": own}));
        let mut parameters = flattened(&more);
        // Without `goTemplate`, these have other names.
        parameters.extend(segments.iter().enumerate().map(|(at, it)| (format!("path[{at}]"), it.to_string())));
        parameters.insert("path".to_owned(), path);
        let values = flattened(&json!({"values": filled(git.get("values").unwrap_or(&Value::Null), &parameters)}));
        parameters.into_iter().chain(values).collect::<Parameters>()
    };
    let of_directories =
        directories.into_iter().filter(|it| is_selected("/directories", it)).map(|it| of_path(it, json!({})));
    let of_files = files.filter(|it| is_selected("/files", it)).flat_map(|file| {
        let documents = repository.files.documents(&repository.base.join(file));
        let all =
            documents.iter().flat_map(|it| it.value().as_array().cloned().unwrap_or_else(|| vec![it.value().clone()]));
        all.map(|content| of_path(file.parent().unwrap_or(file), content)).collect::<Vec<_>>()
    });
    of_directories.chain(of_files).collect()
}

/// `template` with the actions replaced that name a parameter. Others stay as they are.
fn filled(template: &Value, parameters: &Parameters) -> Value {
    match template {
        Value::String(text) => {
            let (mut result, mut rest) = (String::new(), text.as_str());
            while let Some((before, (action, after))) =
                rest.split_once("{{").and_then(|(a, b)| Some((a, b.split_once("}}")?)))
            {
                result.push_str(before);
                result.push_str(&evaluated(action, parameters).unwrap_or_else(|| format!("{{{{{action}}}}}")));
                rest = after;
            }
            (result + rest).into()
        }
        Value::Array(all) => all.iter().map(|it| filled(it, parameters)).collect(),
        Value::Object(all) => all.iter().map(|(name, it)| (name.clone(), filled(it, parameters))).collect(),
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
