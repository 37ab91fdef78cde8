//! Copies the ConfigMap and Secret generators of a kustomization, with their files.

use gateway_documents::pointer::{items_at, string_at, strings_at};
use serde_json::{Value, json};

use super::job::{KustomizeJob, UNKNOWN_CONTENTS};
use super::original::{Original, pick_fields};
use crate::budget::FILE_BYTES;
use crate::content::merge_values;
use crate::files::Unreadable;
use crate::render::allowed;

/// What a generator makes.
#[derive(Clone, Copy)]
pub(super) enum DataKind {
    ConfigMap,
    Secret,
}

impl DataKind {
    /// The field of a kustomization that lists these generators.
    pub(super) const fn field(self) -> &'static str {
        match self {
            Self::ConfigMap => "configMapGenerator",
            Self::Secret => "secretGenerator",
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::ConfigMap => "ConfigMap",
            Self::Secret => "Secret",
        }
    }
}

/// The copies of the generators of `kind`. `note_outside` is called with each of their files that is outside the tree.
pub(super) fn copy_generators(
    original: &Original<'_>,
    kind: DataKind,
    note_outside: &dyn Fn(&str, &mut KustomizeJob),
    job: &mut KustomizeJob,
) -> std::io::Result<Vec<Value>> {
    let mut copies = Vec::new();
    for generator in items_at(original.fields, &format!("/{}", kind.field())) {
        let files = copy_files(original, generator, note_outside, job)?;
        copies.push(copy_generator(generator, kind, files, job));
    }
    Ok(copies)
}

/// The entries `files` and `envs` of a generator's copy.
struct CopiedFiles {
    files: Vec<String>,
    envs: Vec<String>,
    /// False if a file can't be read. Git often ignores the files of a Secret.
    is_complete: bool,
}

fn copy_files(
    original: &Original<'_>,
    generator: &Value,
    note_outside: &dyn Fn(&str, &mut KustomizeJob),
    job: &mut KustomizeJob,
) -> std::io::Result<CopiedFiles> {
    let mut copied = CopiedFiles {
        files: Vec::new(),
        envs: Vec::new(),
        is_complete: true,
    };
    for entry in strings_at(generator, "/files") {
        let (key, reference) = key_and_path(entry);
        match read_data(original, reference, note_outside, job) {
            Some(bytes) => copied.files.push(format!("{key}={}", job.add_file(reference, bytes)?)),
            None => copied.is_complete = false,
        }
    }

    let single_env = generator.get("env").and_then(Value::as_str);
    for reference in strings_at(generator, "/envs").chain(single_env) {
        match read_data(original, reference, note_outside, job) {
            Some(bytes) => copied.envs.push(job.add_file(reference, bytes)?),
            None => copied.is_complete = false,
        }
    }
    Ok(copied)
}

/// Splits an entry of `files`. It is `KEY=PATH`, or a path whose file name is the key.
fn key_and_path(entry: &str) -> (&str, &str) {
    if let Some(key_and_path) = entry.split_once('=') {
        return key_and_path;
    }
    let file_name = entry.rsplit_once('/').map_or(entry, |(_, name)| name);
    (file_name, entry)
}

/// The bytes of the file `reference`; `None` if it can't be read or is encrypted. Its object then has unknown contents.
fn read_data(
    original: &Original<'_>,
    reference: &str,
    note_outside: &dyn Fn(&str, &mut KustomizeJob),
    job: &mut KustomizeJob,
) -> Option<Vec<u8>> {
    original.files.budget.spend_bytes(FILE_BYTES);
    let path = match original.resolve(reference) {
        Ok(path) => path,
        Err(Unreadable::Outside) => {
            note_outside(reference, job);
            return None;
        }
        Err(_) => return None,
    };
    job.content.used.insert(path.clone());
    original.note_if_above(&path, reference, job);

    let bytes = original.files.bytes(&path).ok()?;
    if is_encrypted(&bytes) { None } else { Some(bytes) }
}

/// Whether git-crypt or SOPS has encrypted `bytes`.
fn is_encrypted(bytes: &[u8]) -> bool {
    bytes.starts_with(b"\0GITCRYPT") || bytes.windows(8).any(|window| window == b"ENC[AES2")
}

fn copy_generator(generator: &Value, kind: DataKind, files: CopiedFiles, job: &mut KustomizeJob) -> Value {
    let mut copy = pick_fields(generator, &allowed::plain_generator_fields());

    let name = string_at(generator, "/name");
    let was_generated = !job.generated.insert(name.to_owned());
    let mut resources = job.content.unchecked.iter();
    let exists = was_generated || resources.any(|document| document.kind == kind.name() && document.name() == name);
    // The object that it would merge with may be one of those that were left out.
    if job.is_partial && !exists {
        copy.shift_remove("behavior");
    }

    copy.insert("files".to_owned(), files.files.into());
    copy.insert("envs".to_owned(), files.envs.into());
    let mut copy = Value::Object(copy);
    if !files.is_complete {
        merge_values(
            &mut copy,
            &json!({"options": {"annotations": {UNKNOWN_CONTENTS: "true"}}}),
        );
    }
    copy
}
