//! Turns the `helm` settings of an Application's source into the files and flags that Argo CD gives Helm.

use std::path::PathBuf;
use std::sync::Arc;

use gateway_documents::pointer::{items_at, string_at, strings_at};
use serde_json::Value;

use super::paths;
use super::template::{UNKNOWN_PARAMETER, is_unknown};
use crate::content::{HelmFlag, Release};
use crate::document::{field_or_null, unquoted};
use crate::files::Unreadable;
use crate::gitops::source::{Repository, Unfollowed};

/// One source of an Application that is a chart.
pub(super) struct HelmSource<'a> {
    pub(super) application: &'a Value,
    pub(super) source: &'a Value,
    pub(super) repository: &'a Repository<'a>,
    /// Whether Argo CD may get other settings or files.
    pub(super) is_partial: bool,
}

/// Why a file of a release isn't read.
enum UnreadFile {
    /// The tree lacks it. If the tree is its repository, Argo CD fails.
    Missing(Unfollowed),
    /// It is in the tree.
    Unreadable(Unreadable),
    /// It may be somewhere else. The text follows the file's name.
    Elsewhere(&'static str),
}

impl HelmSource<'_> {
    /// Adds the values and flags to `release`, and returns the files that Argo CD would miss.
    pub(super) fn configure(&self, release: &mut Release) -> Vec<Unfollowed> {
        let budget = &self.repository.files.budget;
        let helm = field_or_null(self.source, "helm");
        let mut missing = self.add_values_files(helm, release);

        match (field_or_null(helm, "valuesObject"), string_at(helm, "/values")) {
            (Value::Null, "") => {}
            (Value::Null, text) => release.add_values_text(text, budget),
            (object, _) => release.add_values(object, budget),
        }
        self.add_parameters(helm, release);
        missing.extend(self.add_file_parameters(helm, release));
        for version in strings_at(helm, "/apiVersions") {
            release.add_flag(HelmFlag::ApiVersion(version.to_owned()), budget);
        }
        if let Some(version) = helm.get("kubeVersion").filter(|version| !version.is_null()) {
            release.add_flag(HelmFlag::KubeVersion(unquoted(version)), budget);
        }
        missing
    }

    fn add_values_files(&self, helm: &Value, release: &mut Release) -> Vec<Unfollowed> {
        let files = self.repository.files;
        let may_be_missing = helm.get("ignoreMissingValueFiles") == Some(&Value::Bool(true));
        let mut missing = Vec::new();
        for reference in strings_at(helm, "/valueFiles") {
            if files.budget.is_spent() {
                break;
            }
            // Helm reads the defaults of a remote chart anyway.
            if release.chart.directory.is_none() && reference.trim_start_matches("./") == "values.yaml" {
                continue;
            }
            let added = self
                .find_file(reference, release)
                .and_then(|path| release.add_values_file(files, &path).map_err(UnreadFile::Unreadable));
            match added {
                Ok(()) => {}
                Err(UnreadFile::Missing(_)) if may_be_missing => {}
                Err(UnreadFile::Missing(why)) => {
                    release.note_unread_values(reference, &Unreadable::Missing);
                    missing.push(why);
                }
                Err(UnreadFile::Unreadable(why)) => release.note_unread_values(reference, &why),
                Err(UnreadFile::Elsewhere(why)) => release.partial.push(format!("the values file {reference} {why}")),
            }
        }
        missing
    }

    fn add_parameters(&self, helm: &Value, release: &mut Release) {
        for parameter in items_at(helm, "/parameters") {
            let name = string_at(parameter, "/name");
            let written = parameter.get("value").map(unquoted).unwrap_or_default();
            let value = self.with_build_variables(&written);
            if value.contains(UNKNOWN_PARAMETER) && !written.contains(UNKNOWN_PARAMETER) {
                let why = format!("the parameter {name} has a build variable whose value is unknown");
                release.partial.push(why);
            }

            let setting = format!("{name}={}", with_escaped_commas(&value));
            let flag = if parameter.get("forceString") == Some(&Value::Bool(true)) {
                HelmFlag::SetString(setting)
            } else {
                HelmFlag::Set(setting)
            };
            release.add_flag(flag, &self.repository.files.budget);
        }
    }

    fn add_file_parameters(&self, helm: &Value, release: &mut Release) -> Vec<Unfollowed> {
        let files = self.repository.files;
        let mut missing = Vec::new();
        for parameter in items_at(helm, "/fileParameters") {
            let name = string_at(parameter, "/name");
            let reference = string_at(parameter, "/path");
            let found = self.find_file(reference, release);
            if let Ok(path) = &found
                && let Ok(file) = files.read(path)
            {
                let setting = format!("{name}={}", file.source.text);
                release.add_flag(HelmFlag::SetLiteral(setting), &files.budget);
                release.inputs.push(Arc::clone(&file.source));
            } else {
                let why = format!("the file {reference} of the parameter {name} can't be read");
                release.partial.push(why);
            }
            if let Err(UnreadFile::Missing(why)) = found {
                missing.push(why);
            }
        }
        missing
    }

    /// The place in the tree of the file `reference` of `release`.
    fn find_file(&self, reference: &str, release: &Release) -> Result<PathBuf, UnreadFile> {
        let sources = items_at(self.application, "/spec/sources");
        let referenced = paths::referenced_source(reference, sources);
        let (source, path) = referenced.unwrap_or((self.source, reference));
        let path = self.with_build_variables(path);
        if is_unknown(&path) {
            return Err(UnreadFile::Elsewhere("has a parameter whose value is unknown"));
        }
        if path.contains("://") || path.contains(['*', '?', '[']) {
            return Err(UnreadFile::Elsewhere("is a URL or a pattern"));
        }

        let repository = self.repository;
        let directory = if referenced.is_some() {
            match paths::find(repository, source, &path) {
                Err(Unfollowed::Remote(_)) => return Err(UnreadFile::Elsewhere("is in another repository")),
                // It isn't known whether the source is this repository.
                Err(why @ Unfollowed::Unknown(_))
                    if repository.files.resolve(&repository.base, &path) == Err(Unreadable::Missing) =>
                {
                    return Err(UnreadFile::Missing(why));
                }
                _ => &repository.base,
            }
        } else {
            match &release.chart.directory {
                None => return Err(UnreadFile::Elsewhere("is in the remote chart")),
                Some(_) if path.starts_with('/') => &repository.base,
                Some(directory) => directory,
            }
        };
        match repository.files.resolve(directory, path.trim_start_matches('/')) {
            Ok(found) => Ok(found),
            Err(Unreadable::Missing) => {
                let is_certain = !self.is_partial && repository.certainly_lacks(directory, &path);
                Err(UnreadFile::Missing(
                    match paths::missing(source, reference.to_owned()) {
                        Unfollowed::Missing(file) if is_certain => Unfollowed::MissingValues(file),
                        why => why,
                    },
                ))
            }
            Err(why) => Err(UnreadFile::Unreadable(why)),
        }
    }

    /// `text` with the values of `$NAME` and `${NAME}`. A variable that only Argo CD knows gets a placeholder.
    fn with_build_variables(&self, text: &str) -> String {
        let mut result = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            let (name, after) = split_variable(after);
            let value = match name {
                "" | "$" => "$",
                "ARGOCD_APP_NAME" => string_at(self.application, "/metadata/name"),
                "ARGOCD_APP_NAMESPACE" => string_at(self.application, "/spec/destination/namespace"),
                _ => UNKNOWN_PARAMETER,
            };
            self.repository.files.budget.spend_bytes(value.len());
            if self.repository.files.budget.is_spent() {
                break;
            }
            result.push_str(before);
            result.push_str(value);
            rest = after;
        }
        result + rest
    }
}

/// The name of the variable at the start of `text`, which follows a `$`, and the rest.
fn split_variable(text: &str) -> (&str, &str) {
    if let Some(rest) = text.strip_prefix('$') {
        return ("$", rest);
    }
    if let Some(braced) = text.strip_prefix('{')
        && let Some(parts) = braced.split_once('}')
    {
        return parts;
    }
    let is_end = |character: char| !character.is_ascii_alphanumeric() && character != '_';
    let length = text.find(is_end).unwrap_or(text.len());
    text.split_at_checked(length).unwrap_or(("", text))
}

/// `value` as one value of `--set`, unless it is a list such as `{a,b}`.
fn with_escaped_commas(value: &str) -> String {
    if value.starts_with('{') && value.ends_with('}') {
        return value.to_owned();
    }
    value.replace("\\,", ",").replace(',', "\\,")
}
