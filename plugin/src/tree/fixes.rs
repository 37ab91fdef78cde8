//! Writes fixes to the source files of a tree. Each is checked in memory first. It may not rest on an assumption,
//! break anything or open anything.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::preview::access::{self, review::review};
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::fix::{Action, Patch, edit};
use gateway_shared::reports::report::{ReportedObject, Severity};
use gateway_shared::reports::status::{ObjectState, status};
use serde_json::{Value, json};

use super::cluster::TreeCluster;
use super::document::{Document, field_name, walk};
use super::translation::{TreeInput, assuming_fetches};
use crate::exit::{CommandResult, Exit, Failure};
use crate::fix_check::{CheckResult, FixRefusal, PlannedFix, print_reachable};
use crate::input::{Reader, SourceFile};
use crate::render::printer::Printer;

/// How well all clusters of a tree are.
#[derive(Default)]
struct Health {
    /// The number of errors in files and builds.
    errors: usize,
    /// By cluster, object and parent: whether it is broken, and why.
    objects: BTreeMap<[String; 3], (bool, String)>,
    /// The translation of each cluster.
    outcomes: BTreeMap<String, PipelineOutput>,
}

impl Health {
    /// Reads the tree again, with `edits` instead of what is on disk. `piped` is the input from stdin.
    fn of(input: &TreeInput<'_>, edits: &Edits, piped: Option<&SourceFile>) -> Result<Self, Failure> {
        let mut health = Self::default();
        let mut piped = piped.map(|file| edits.text(file)).unwrap_or_default().as_bytes();
        for cluster in input
            .read_edited(&edits.by_path, &mut Reader::new(&mut piped))?
            .clusters
        {
            health.errors += cluster.sources.faults.len()
                + cluster
                    .findings
                    .iter()
                    .filter(|it| it.severity == Severity::Error)
                    .count();
            let translated = input.translate(cluster);
            for row in status(&translated.context(), &Filter::default()).items {
                let key = [translated.cluster.name.clone(), row.object.to_string(), row.parent];
                health.objects.insert(key, (row.state == ObjectState::Broken, row.why));
            }
            // An OIDC policy fails closed until its issuer responds, which would hide what it protects.
            let outcome = assuming_fetches(translated.outcome);
            health.outcomes.insert(translated.cluster.name, outcome);
        }
        Ok(health)
    }

    /// The requests that are reachable now and weren't `before`, if nothing but the objects `own` has changed.
    fn review(&self, before: &Self, own: &[ReportedObject]) -> CheckResult {
        if !self.outcomes.keys().eq(before.outcomes.keys()) {
            return Err(FixRefusal::Unchecked(
                "it changes which clusters the files have".to_owned(),
            ));
        }
        let mut reachable = Vec::new();
        for ((cluster, new), old) in self.outcomes.iter().zip(before.outcomes.values()) {
            let located = |text: String| {
                if cluster.is_empty() {
                    text
                } else {
                    format!("{text} in cluster {cluster}")
                }
            };
            let requests = review(&access::changes(old, new), own).map_err(|why| FixRefusal::Harmful(located(why)))?;
            reachable.extend(requests.into_iter().map(located));
        }
        Ok(reachable)
    }

    /// What is worse than `before`.
    fn worse_than(&self, before: &Self) -> Option<FixRefusal> {
        let states = |health: &'_ Self, broken| -> BTreeSet<[String; 2]> {
            let keys = health
                .objects
                .iter()
                .filter(|(_, (is_broken, _))| *is_broken == broken)
                .map(|(key, _)| key);
            keys.map(|[cluster, object, _]| [cluster.clone(), object.clone()])
                .collect()
        };
        let worked = &states(before, false) - &states(before, true);
        let of_object = states(self, true)
            .intersection(&worked)
            .next()
            .map(|[cluster, object]| match cluster.as_str() {
                "" => format!("it breaks {object}"),
                cluster => format!("it breaks {object} in cluster {cluster}"),
            });
        let of_file = || FixRefusal::Unchecked("it makes a file invalid".to_owned());
        of_object
            .map(FixRefusal::Harmful)
            .or_else(|| (self.errors > before.errors).then(of_file))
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
        cluster
            .expected
            .stand_ins
            .iter()
            .any(|it| it.row() != ObjectKind::Namespace && *it.key().name == *name)
    };
    let mut found = None;
    walk(&values.into(), "", &mut |path, value| {
        let Some(text) = value.as_str().filter(|_| found.is_none()) else {
            return;
        };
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
        return Some(format!(
            "the object comes from a template or generator ({})",
            document.location("")
        ));
    }
    let written = document.source()?;
    let rendered = document.rendered.as_deref()?;
    let mut pointers = patch
        .operations
        .iter()
        .filter_map(|it| Some(it.path.as_deref()?.trim_end_matches("/-")));
    // A patch that adds a list item moves the others.
    let differs = |pointer: &str| {
        let mut lists = pointer.match_indices('/').filter_map(|(end, _)| pointer.get(..end));
        let length = |value: &Value, list| value.pointer(list).and_then(Value::as_array).map(Vec::len);
        written.pointer(pointer) != rendered.pointer(pointer)
            || lists.any(|list| length(written, list) != length(rendered, list))
    };
    pointers
        .any(differs)
        .then(|| "a patch or a variable sets the field".to_owned())
}

/// The new texts of files.
#[derive(Clone, Default)]
struct Edits {
    /// By canonical path.
    by_path: BTreeMap<PathBuf, String>,
    piped: Option<String>,
}

impl Edits {
    fn text<'t>(&'t self, file: &'t SourceFile) -> &'t str {
        let edited = match &file.path {
            Some(path) => path.canonicalize().ok().and_then(|path| self.by_path.get(&path)),
            None => self.piped.as_ref(),
        };
        edited.unwrap_or(&file.text)
    }

    /// These edits, and `text` for `file`.
    fn with(&self, file: &SourceFile, text: String) -> Result<Self, Failure> {
        let mut edits = self.clone();
        match &file.path {
            Some(path) => drop(
                edits
                    .by_path
                    .insert(path.canonicalize().map_err(|it| unwritable(file, &it))?, text),
            ),
            None => edits.piped = Some(text),
        }
        Ok(edits)
    }

    /// The file that `patch` changes and its new text, or why there is none.
    fn patched<'c>(
        &self,
        patch: &Patch,
        cluster: &'c TreeCluster,
    ) -> Result<Result<(&'c Arc<SourceFile>, String), String>, Failure> {
        let document = cluster
            .documents
            .get(&(patch.kind.clone(), ObjectKey::new(&patch.namespace, &patch.name)));
        if let Some(why) = document.and_then(|it| obstacle(it, patch)) {
            return Ok(Err(why));
        }
        // An object with an error has no document, and its file may name no namespace.
        let files: Vec<_> = document.map_or_else(|| cluster.invalid_files.iter().rev().collect(), |it| vec![&it.file]);
        let written = document
            .and_then(Document::as_written)
            .filter(|it| it.kind == patch.kind)
            .map(|it| (it.namespace, it.name));
        let names = written
            .into_iter()
            .chain([&*patch.namespace, "default"].map(|it| (it.to_owned(), patch.name.clone())));
        for (namespace, name) in names {
            for file in &files {
                let text = edit::patched(
                    self.text(file),
                    &Patch {
                        namespace: namespace.clone(),
                        name: name.clone(),
                        ..patch.clone()
                    },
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

fn unwritable(file: &SourceFile, error: &std::io::Error) -> Failure {
    Failure::new(Exit::BadInput, format!("{} can't be written: {error}", file.name))
}

/// A fix that has passed its check, and the tree as it leaves it.
struct CheckedEdit<'a> {
    file: &'a SourceFile,
    edits: Edits,
    health: Health,
    reachable: Vec<String>,
}

/// Checks and applies the fixes for objects of one cluster.
pub(crate) struct TreeFixer<'a> {
    input: &'a TreeInput<'a>,
    cluster: &'a TreeCluster,
    /// The input from stdin.
    piped: Option<&'a SourceFile>,
    /// The fixes that were applied.
    edits: Edits,
    /// The health with `edits`, once a check has needed it.
    health: Option<Health>,
}

impl<'a> TreeFixer<'a> {
    pub(crate) fn new(input: &'a TreeInput<'a>, cluster: &'a TreeCluster, piped: Option<&'a SourceFile>) -> Self {
        Self {
            input,
            cluster,
            piped,
            edits: Edits::default(),
            health: None,
        }
    }

    /// Checks `planned`, and changes no file.
    pub(crate) fn check(&mut self, planned: &PlannedFix<'_>) -> CheckResult {
        let checked = self
            .try_in_memory(planned)
            .map_err(|failure| FixRefusal::Unchecked(failure.short_reason()))?;
        checked.map(|edit| edit.reachable)
    }

    /// Applies those of `fixes` that pass their check. The input from stdin goes to stdout.
    pub(crate) fn apply(&mut self, fixes: &[PlannedFix<'_>], printer: &mut Printer<'_>) -> CommandResult {
        let mut exit = Exit::Success;
        for planned in fixes {
            match self.try_in_memory(planned)? {
                Ok(CheckedEdit {
                    file,
                    edits,
                    health,
                    reachable,
                }) => {
                    if let Some(path) = &file.path {
                        std::fs::write(path, edits.text(file)).map_err(|error| unwritable(file, &error))?;
                    }
                    printer.note(&format!("{}: {}", file.name, planned.fix.text));
                    print_reachable(&reachable, printer);
                    (self.edits, self.health) = (edits, Some(health));
                }
                Err(refusal) => {
                    refusal.print(planned.fix, printer);
                    exit = Exit::Problem;
                }
            }
        }
        if let Some(file) = &self.piped {
            printer.manifests(self.edits.text(file))?;
        }
        Ok(exit)
    }

    /// The file that `planned` changes and its new text, or why there is none. A new object goes into the file of `beside`.
    fn edit(
        &self,
        planned: &PlannedFix<'_>,
        beside: Option<&'a Document>,
    ) -> Result<Result<(&'a Arc<SourceFile>, String), String>, Failure> {
        let action = planned.fix.action.as_ref();
        if let Some(why) = action.and_then(|it| assumption(it, self.cluster, self.input.namespace.is_some())) {
            return Ok(Err(why));
        }
        match (action, beside) {
            (Some(Action::Patch(patch)), _) => self.edits.patched(patch, self.cluster),
            (Some(Action::Create(manifest)), Some(document)) if !document.is_generated => {
                Ok(edit::with_object(self.edits.text(&document.file), manifest).map(|text| (&document.file, text)))
            }
            _ => Ok(Err("it doesn't apply to these files".to_owned())),
        }
    }

    fn try_in_memory(&mut self, planned: &PlannedFix<'_>) -> Result<Result<CheckedEdit<'a>, FixRefusal>, Failure> {
        let beside = planned
            .objects
            .first()
            .and_then(|object| self.cluster.document_of(object));
        let (file, text) = match self.edit(planned, beside)? {
            Ok(edit) => edit,
            Err(why) => return Ok(Err(FixRefusal::Unchecked(why))),
        };
        if file.path.is_none() && self.piped != Some(&**file) {
            return Ok(Err(FixRefusal::Unchecked(
                "the object comes from the output of a tool".to_owned(),
            )));
        }
        let edits = self.edits.with(file, text)?;
        let before = match self.health.take() {
            Some(health) => health,
            None => Health::of(self.input, &self.edits, self.piped)?,
        };
        let before = self.health.insert(before);
        let health = match Health::of(self.input, &edits, self.piped) {
            Ok(health) => health,
            Err(failure) => return Ok(Err(FixRefusal::Unchecked(failure.to_string()))),
        };
        if let Some(refusal) = health.worse_than(before) {
            return Ok(Err(refusal));
        }
        // Kustomize may move a new object to another namespace.
        let may_miss =
            matches!(planned.fix.action, Some(Action::Create(_))) && beside.is_some_and(|it| it.rendered.is_some());
        if may_miss && (health.errors, &health.objects) == (before.errors, &before.objects) {
            return Ok(Err(FixRefusal::Unchecked(format!("it has no effect in {}", file.name))));
        }
        let reviewed = health.review(before, &planned.own());
        Ok(reviewed.map(|reachable| CheckedEdit {
            file,
            edits,
            health,
            reachable,
        }))
    }
}
