//! The Git generator of an ApplicationSet: one set of parameters for each directory, or for each entry of a file.

use std::collections::BTreeSet;
use std::path::Path;

use gateway_documents::pointer::{items_at, string_at};
use globset::GlobSet;
use serde_json::{Map, Value, json};

use super::paths;
use super::template::{Syntax, flattened, normalized_name};
use crate::content::merge_values;
use crate::gitops::source::{Repository, Unfollowed};

/// The parameters of the Git generator `git`, without its `values`.
pub(super) fn generate(git: &Value, syntax: Syntax, repository: &Repository<'_>) -> Result<Vec<Value>, Unfollowed> {
    let generator = GitGenerator {
        git,
        syntax,
        repository,
    };
    match items_at(git, "/directories") {
        [] => generator.for_files(),
        entries => generator.for_directories(entries),
    }
}

struct GitGenerator<'a> {
    git: &'a Value,
    syntax: Syntax,
    repository: &'a Repository<'a>,
}

/// The patterns of a generator.
#[derive(Default)]
struct Patterns {
    included: Vec<GlobSet>,
    excluded: Vec<GlobSet>,
}

impl Patterns {
    fn select(&self, path: &Path) -> bool {
        let matches = |pattern: &GlobSet| pattern.is_match(path);
        self.included.iter().any(matches) && !self.excluded.iter().any(matches)
    }
}

impl GitGenerator<'_> {
    fn for_directories(&self, entries: &[Value]) -> Result<Vec<Value>, Unfollowed> {
        let patterns = self.patterns(entries, true)?;
        let manifests = self.repository.manifests();
        let directories: BTreeSet<&Path> = manifests.flat_map(|file| file.ancestors().skip(1)).collect();

        let mut generated = Vec::new();
        for directory in directories {
            if self.repository.files.budget.is_spent() {
                break;
            }
            if !directory.as_os_str().is_empty() && patterns.select(directory) {
                generated.push(self.parameters(directory, None, &json!({})));
            }
        }
        Ok(generated)
    }

    fn for_files(&self) -> Result<Vec<Value>, Unfollowed> {
        let files = self.repository.files;
        let patterns = self.patterns(items_at(self.git, "/files"), false)?;

        let mut generated = Vec::new();
        for path in self.repository.manifests().filter(|path| patterns.select(path)) {
            let unread =
                |why: String| Unfollowed::Unknown(format!("its generator can't read {}: {why}", path.display()));
            let file = files.read(&self.repository.base.join(path));
            let file = file.map_err(|why| unread(why.to_string()))?;
            let no_fields = json!({});
            let entries = match file.documents.first().map(|document| document.source()) {
                Some(Some(Value::Array(entries))) => entries.as_slice(),
                Some(Some(entry @ Value::Object(_))) => std::slice::from_ref(entry),
                Some(None) => return Err(unread("it isn't valid YAML".to_owned())),
                _ => std::slice::from_ref(&no_fields),
            };
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            for entry in entries {
                if files.budget.is_spent() {
                    return Ok(Vec::new());
                }
                generated.push(self.parameters(path.parent().unwrap_or(path), Some(&name), entry));
            }
        }

        if generated.is_empty() {
            // Hidden files, and those with other extensions, aren't listed.
            let why = "its generator selects no YAML or JSON file of the tree";
            return Err(Unfollowed::Unknown(why.to_owned()));
        }
        Ok(generated)
    }

    /// Compiles the patterns of `entries`. In a pattern for files, `*` also matches `/`.
    fn patterns(&self, entries: &[Value], is_for_directories: bool) -> Result<Patterns, Unfollowed> {
        let mut patterns = Patterns::default();
        for entry in entries {
            let written = string_at(entry, "/path").trim_start_matches("./").trim_end_matches('/');
            let mut pattern = written.to_owned();
            if is_for_directories {
                // Go matches these with `path.Match`, where `**` is two wildcards within one step.
                pattern = pattern.replace("**", "*");
            }
            let glob = paths::compile_pattern(&pattern, is_for_directories)?;
            if entry.get("exclude") == Some(&Value::Bool(true)) {
                patterns.excluded.push(glob);
                continue;
            }
            match paths::find(self.repository, self.git, &paths::literal_prefix(written)) {
                Ok(_) | Err(Unfollowed::Missing(_)) => patterns.included.push(glob),
                Err(Unfollowed::Remote(place)) => {
                    return Err(Unfollowed::Unknown(format!(
                        "its generator reads another repository: {place}"
                    )));
                }
                Err(why) => return Err(why),
            }
        }
        Ok(patterns)
    }

    /// The parameters for `directory`, or for the `fields` of one entry of the file `file_name` in it.
    fn parameters(&self, directory: &Path, file_name: Option<&str>, fields: &Value) -> Value {
        let budget = &self.repository.files.budget;
        let mut segments: Vec<_> = directory.iter().map(|segment| segment.to_string_lossy()).collect();
        if segments.is_empty() {
            segments.push(".".into());
        }
        let path = segments.join("/");

        let mut about_path = Map::new();
        let basename = segments.last().map(|segment| &**segment);
        for (key, name) in [("basename", basename), ("filename", file_name)] {
            if let Some(name) = name {
                about_path.insert(key.to_owned(), name.into());
                about_path.insert(format!("{key}Normalized"), normalized_name(name).into());
            }
        }

        let mut added = Map::new();
        if self.syntax == Syntax::Go {
            about_path.insert("path".to_owned(), path.into());
            about_path.insert("segments".to_owned(), json!(segments));
            added.insert("path".to_owned(), about_path.into());
        } else {
            for (index, segment) in segments.iter().enumerate() {
                added.insert(format!("path[{index}]"), json!(segment));
            }
            for (key, value) in about_path {
                added.insert(format!("path.{key}"), value);
            }
            added.insert("path".to_owned(), path.into());
        }

        let mut parameters = fields.clone();
        match string_at(self.git, "/pathParamPrefix") {
            "" => merge_values(&mut parameters, &added.into()),
            prefix => merge_values(&mut parameters, &json!({prefix: added})),
        }
        budget.spend_value(&parameters);
        match self.syntax {
            Syntax::Go => parameters,
            Syntax::Plain => flattened(&parameters, budget),
        }
    }
}
