//! Decodes manifest text into objects, dropping nothing silently: an unknown field or kind is a warning and a value of
//! the wrong type is an error, each with its line, and neither affects the other objects.
//!
//! Hand-written files become what a cluster would store if they were applied: unknown fields are pruned, CRD defaults
//! are filled in, and objects that fail validation are dropped. Objects read back from a cluster are already in that
//! form.

mod config;
mod decoded;
mod documents;
mod finding;
mod ignored_settings;
mod json;
mod kinds;
mod lines;
mod manifest;
mod salvage;
mod service_settings;
mod source;
mod typed;
mod zero_values;

use std::borrow::Cow;

use gateway_documents::reading::read;
use gateway_documents::yaml::Budget;
use serde::de::DeserializeOwned;

pub use self::config::{ConfigExtras, DecodedConfig, FoundConfig, config};
pub use self::decoded::{DecodedFile, DecodedObject};
pub use self::documents::{YamlDocument, documents};
use self::documents::{line_breaks, split_lines};
pub use self::finding::ManifestFinding;
pub use self::json::{ObjectDecodeError, object};
pub use self::kinds::is_misspelled_kind;
use self::lines::LineIndex;
use self::manifest::{ManifestForm, manifest};
use self::source::{ManifestSource, not_json};
use self::typed::reword_serde_error;

/// Whether a file with this name is read as a manifest in a directory. Unlike kubectl, it ignores the extension's case.
pub fn has_manifest_extension(file_name: &str) -> bool {
    let Some((_, extension)) = file_name.rsplit_once('.') else {
        return false;
    };
    ["yaml", "yml", "json"]
        .iter()
        .any(|known| extension.eq_ignore_ascii_case(known))
}

/// Reads a hand-written manifest from bytes, which may not be valid text. `source` names the file in messages.
pub fn bytes(source: &str, bytes: &[u8]) -> DecodedFile {
    match text(bytes) {
        Ok(text) => applied(source, &text),
        Err((line, message)) => DecodedFile {
            errors: vec![ManifestSource { file: source }.finding(line, 0, None, "", message)],
            ..DecodedFile::default()
        },
    }
}

/// Decodes a file as UTF-8 text, or as UTF-16 if it begins with that byte order mark. Marks that `cat` has put at the
/// start of later lines are removed. A line that ends with a carriage return alone gets a line feed instead.
///
/// # Errors
/// The line where it stops being valid text, and how to fix it.
pub fn text(bytes: &[u8]) -> Result<Cow<'_, str>, (usize, String)> {
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes)?.into(),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes)?.into(),
        _ => Cow::Borrowed(utf8(bytes)?),
    };
    let text = with_line_feeds(text);
    if text.contains("\n\u{feff}") {
        return Ok(text.replace("\n\u{feff}", "\n").into());
    }
    Ok(text)
}

/// YAML reads a carriage return alone as a line break, but line numbers and edits rely on line feeds.
fn with_line_feeds(text: Cow<'_, str>) -> Cow<'_, str> {
    if !text.contains('\r') {
        return text;
    }
    let mut corrected = String::with_capacity(text.len());
    for line in split_lines(&text) {
        match line.strip_suffix('\r') {
            Some(content) => {
                corrected.push_str(content);
                corrected.push('\n');
            }
            None => corrected.push_str(line),
        }
    }
    Cow::Owned(corrected)
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, (usize, String)> {
    let (pairs, rest) = bytes.as_chunks();
    let units = pairs.iter().copied().map(unit);
    let decoded: Result<String, _> = char::decode_utf16(units).collect();
    match decoded {
        Ok(text) if rest.is_empty() && !text.contains('\0') => Ok(text),
        _ => {
            let message = "the file has a UTF-16 byte order mark but isn't valid UTF-16; save it as UTF-8";
            Err((1, message.to_owned()))
        }
    }
}

fn utf8(bytes: &[u8]) -> Result<&str, (usize, String)> {
    let line_of = |offset: usize| {
        let before = bytes.get(..offset).unwrap_or_default();
        1 + line_breaks(&String::from_utf8_lossy(before))
    };
    if let Some(offset) = bytes.iter().position(|byte| *byte == 0) {
        let message = "this is a binary file, not a manifest: it has a zero byte here";
        return Err((line_of(offset), message.to_owned()));
    }
    std::str::from_utf8(bytes).map_err(|error| {
        let message = "the text is not UTF-8 here; save the file as UTF-8, or omit it if it is not a manifest";
        (line_of(error.valid_up_to()), message.to_owned())
    })
}

/// Reads a hand-written manifest: YAML or JSON, one document or many, with lists flattened. `source` names the file in
/// messages.
pub fn applied(source: &str, text: &str) -> DecodedFile {
    manifest(source, text, ManifestForm::Applied, &mut Budget::of_files())
}

/// Reads a manifest as it is, such as one that was read back from a cluster; otherwise like [`applied`].
pub fn manifests(source: &str, text: &str) -> DecodedFile {
    manifest(source, text, ManifestForm::Stored, &mut Budget::of_files())
}

/// Reads several files, each given by name and text, like [`manifests`] or else like [`applied`]. The limit on what
/// aliases expand to applies to all of them together.
pub fn files<'f>(files: impl Iterator<Item = (&'f str, &'f str)>, as_stored: bool) -> Vec<DecodedFile> {
    let form = if as_stored {
        ManifestForm::Stored
    } else {
        ManifestForm::Applied
    };
    let mut budget = Budget::of_files();
    files
        .map(|(source, text)| manifest(source, text, form, &mut budget))
        .collect()
}

/// Reads a file that holds a plain `T` rather than a Kubernetes object, such as settings. `source` names it in
/// messages.
///
/// # Errors
/// What is wrong with it, with its line.
pub fn plain<T: DeserializeOwned>(source: &str, text: &str) -> Result<T, ManifestFinding> {
    let source = ManifestSource { file: source };
    let documents = source.documents(text, &mut Budget::of_files())?;
    if let Some(second) = documents.get(1) {
        let message = "the file must contain one document; remove this one".to_owned();
        return Err(source.finding(second.line, second.index, None, "", message));
    }
    let Some(document) = documents.first() else {
        return read(&serde_json::json!({})).map_err(|misfit| source.finding(1, 0, None, "", misfit.to_string()));
    };

    let fault = |path: &str, message| {
        let line = LineIndex::new(document.text, document.line).line(path);
        source.finding(line, document.index, None, path, message)
    };
    let parsed = source.parse(document)?;
    let value = serde_json::to_value(parsed).map_err(|error| fault("", not_json(&error)))?;
    read(&value).map_err(|misfit| fault(&misfit.path().to_string(), reword_serde_error(misfit.message())))
}

#[cfg(test)]
mod tests;
