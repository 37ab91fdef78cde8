//! Writes fixes to the source files of a tree. A fix may not rest on an assumption, and is undone if it breaks anything.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::fix::{Action, Fix, Patch, edit};
use gateway_shared::reports::report::{Report, Severity};
use gateway_shared::reports::status::{ObjectState, status};
use serde_json::{Value, json};

use super::cluster::TreeCluster;
use super::document::{Document, field_name, walk};
use super::translation::TreeInput;
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::{Reader, SourceFile};
use crate::render::printer::Printer;

/// How well all clusters of a tree are.
#[derive(Default, PartialEq)]
struct Health {
    /// The number of errors in files and builds.
    errors: usize,
    /// By cluster, object and parent: whether it is broken, and why.
    objects: BTreeMap<[String; 3], (bool, String)>,
}

impl Health {
    /// Reads the tree again. `piped` stands for stdin.
    fn of(input: &TreeInput<'_>, piped: &str) -> Result<Self, Failure> {
        let mut health = Self::default();
        for cluster in input.read_from(input.files, None, &mut Reader::new(&mut piped.as_bytes()))?.clusters {
            health.errors += cluster.sources.faults.len()
                + cluster.findings.iter().filter(|it| it.severity == Severity::Error).count();
            let translated = input.translate(cluster);
            for row in status(&translated.context(), &Filter::default()).items {
                let key = [translated.cluster.name.clone(), row.object.to_string(), row.parent];
                health.objects.insert(key, (row.state == ObjectState::Broken, row.why));
            }
        }
        Ok(health)
    }

    /// What is worse than `before`.
    fn worse_than(&self, before: &Self) -> Option<String> {
        let states = |health: &'_ Self, broken| -> BTreeSet<[String; 2]> {
            let keys = health.objects.iter().filter(|(_, (is_broken, _))| *is_broken == broken).map(|(key, _)| key);
            keys.map(|[cluster, object, _]| [cluster.clone(), object.clone()]).collect()
        };
        let worked = &states(before, false) - &states(before, true);
        let of_object =
            states(self, true).intersection(&worked).next().map(|[cluster, object]| match cluster.as_str() {
                "" => format!("it breaks {object}"),
                cluster => format!("it breaks {object} in cluster {cluster}"),
            });
        of_object.or_else(|| (self.errors > before.errors).then(|| "it makes a file invalid".to_owned()))
    }
}

/// The assumption that the values of `action` rest on.
fn assumption(action: &Action, cluster: &TreeCluster, has_namespace: bool) -> Option<String> {
    let values: Vec<Value> = match action {
        Action::Patch(patch) => {
            let each = patch
                .operations
                .iter()
                .filter_map(|it| Some((it.path.as_ref()?.rsplit('/').next()?, it.value.as_ref()?)));
            each.map(|(field, value)| json!({field: value})).collect()
        }
        Action::Create(manifest) => vec![manifest.clone()],
        Action::Command(_) => Vec::new(),
    };
    let without_namespace = || {
        cluster.documents.iter().find(|((_, key), it)| {
            &*key.namespace == "default" && it.namespace().is_empty() && !it.kind.ends_with("List")
        })
    };
    let is_stand_in = |name: &str| {
        cluster.expected.stand_ins.iter().any(|it| it.row() != ObjectKind::Namespace && *it.key().name == *name)
    };
    let mut found = None;
    walk(&values.into(), "", &mut |path, value| {
        let Some(text) = value.as_str().filter(|_| found.is_none()) else { return };
        found = match field_name(path) {
            _ if cluster.sources.unknowns.placeholders.iter().any(|it| text.contains(it)) => {
                Some(format!("{text} has a variable without a value"))
            }
            "namespace" if text == "default" && !has_namespace => without_namespace()
                .map(|((kind, key), _)| format!("{kind} {} has no namespace, and `default` is only assumed", key.name)),
            "name" | "gatewayClassName" if matches!(action, Action::Patch(_)) && is_stand_in(text) => {
                Some(format!("{text} is only assumed to exist"))
            }
            _ => None,
        };
    });
    found
}

/// Why editing the text of `document` wouldn't have the effect of `patch`.
fn obstacle(document: &Document, patch: &Patch) -> Option<String> {
    if document.is_generated {
        return Some(format!("the object comes from a template or generator ({})", document.location("")));
    }
    let (written, rendered) = (document.source()?, document.rendered.as_deref()?);
    let mut pointers = patch.operations.iter().filter_map(|it| Some(it.path.as_deref()?.trim_end_matches("/-")));
    // A patch that adds a list item moves the others.
    let differs = |pointer: &str| {
        let mut lists = pointer.match_indices('/').filter_map(|(end, _)| pointer.get(..end));
        let length = |value: &Value, list| value.pointer(list).and_then(Value::as_array).map(Vec::len);
        written.pointer(pointer) != rendered.pointer(pointer)
            || lists.any(|list| length(written, list) != length(rendered, list))
    };
    pointers.any(differs).then(|| "a patch or a variable sets the field".to_owned())
}

/// The files that have been changed, by name.
#[derive(Default)]
struct Edits(BTreeMap<String, String>);

impl Edits {
    fn text<'t>(&'t self, file: &'t SourceFile) -> &'t str {
        self.0.get(&file.name).unwrap_or(&file.text)
    }

    fn write(&mut self, file: &SourceFile, text: String) -> Result<(), Failure> {
        let written = file.path.iter().try_for_each(|path| std::fs::write(path, &text));
        written.map_err(|error| Failure::new(Exit::BadInput, format!("{} can't be written: {error}", file.name)))?;
        self.0.insert(file.name.clone(), text);
        Ok(())
    }

    /// The file that `patch` changes and its new text, or why there is none.
    fn patched<'c>(
        &self,
        patch: &Patch,
        cluster: &'c TreeCluster,
    ) -> Result<Result<(&'c Arc<SourceFile>, String), String>, Failure> {
        let document = cluster.documents.get(&(patch.kind.clone(), ObjectKey::new(&patch.namespace, &patch.name)));
        if let Some(why) = document.and_then(|it| obstacle(it, patch)) {
            return Ok(Err(why));
        }
        // An object with an error has no document, and its file may name no namespace.
        let files: Vec<_> = document.map_or_else(|| cluster.invalid_files.iter().rev().collect(), |it| vec![&it.file]);
        let written = document
            .and_then(Document::as_written)
            .filter(|it| it.kind == patch.kind)
            .map(|it| (it.namespace, it.name));
        let names =
            written.into_iter().chain([&*patch.namespace, "default"].map(|it| (it.to_owned(), patch.name.clone())));
        for (namespace, name) in names {
            for file in &files {
                let text = edit::patched(
                    self.text(file),
                    &Patch { namespace: namespace.clone(), name: name.clone(), ..patch.clone() },
                );
                let failed = |why| {
                    Failure::new(Exit::BadInput, format!("{}: {why}", file.name))
                        .hint("print the change: --fix without `=apply`")
                };
                if let Some(text) = text.map_err(failed)? {
                    return Ok(Ok((file, text)));
                }
            }
        }
        Ok(Err("it doesn't apply to these files".to_owned()))
    }
}

/// Applies `fixes` for objects of `cluster`. The input from stdin, `piped`, goes to stdout.
pub(crate) fn apply(
    fixes: &[(&Report, &Fix)],
    input: &TreeInput<'_>,
    cluster: &TreeCluster,
    piped: Option<&SourceFile>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let (mut exit, mut edits) = (Exit::Success, Edits::default());
    let health = |edits: &Edits| Health::of(input, piped.map(|file| edits.text(file)).unwrap_or_default());
    let mut before = if fixes.is_empty() { Health::default() } else { health(&edits)? };
    for (report, fix) in fixes {
        let beside = cluster.document_of(&report.object);
        let edit = match (
            fix.action.as_ref().and_then(|it| assumption(it, cluster, input.namespace.is_some())),
            &fix.action,
            beside,
        ) {
            (Some(why), ..) => Err(why),
            (None, Some(Action::Patch(patch)), _) => edits.patched(patch, cluster)?,
            (None, Some(Action::Create(manifest)), Some(document)) if !document.is_generated => {
                edit::with_object(edits.text(&document.file), manifest).map(|text| (&document.file, text))
            }
            (None, ..) => Err("it doesn't apply to these files".to_owned()),
        };
        let why = match edit {
            Err(why) => why,
            Ok((file, text)) => {
                let old = edits.text(file).to_owned();
                edits.write(file, text)?;
                // Kustomize may move a new object to another namespace.
                let may_miss =
                    matches!(fix.action, Some(Action::Create(_))) && beside.is_some_and(|it| it.rendered.is_some());
                let checked = health(&edits).map_err(|failure| failure.to_string()).and_then(|after| {
                    match after.worse_than(&before) {
                        Some(why) => Err(why),
                        None if may_miss && after == before => Err(format!("it has no effect in {}", file.name)),
                        None => Ok(after),
                    }
                });
                match checked {
                    Ok(after) => {
                        before = after;
                        printer.note(&format!("{}: {}", file.name, fix.text));
                        continue;
                    }
                    Err(why) => edits.write(file, old).map(|()| why)?,
                }
            }
        };
        printer.note(&format!("the fix isn't applied, because {why}. Check it, and make it by hand: {}", fix.text));
        exit = Exit::Problem;
    }
    piped.iter().try_for_each(|file| printer.manifests(edits.text(file)))?;
    Ok(exit)
}
