//! Parses the text of a file within the limits, and reports syntax errors with their line.

use gateway_documents::yaml::Budget;
use serde_yaml::Value;

use super::documents::{YamlDocument, documents};
use super::finding::ManifestFinding;

/// The message for YAML that can't be represented in JSON, such as a list used as a key.
pub(super) fn not_json(error: &serde_json::Error) -> String {
    format!("can't be written as JSON: {error}")
}

/// Looks for a common cause of a YAML syntax error on the line where it was detected and the line before.
fn common_syntax_mistake(text: &str, detected_line: usize) -> Option<(usize, &'static str)> {
    let lines = text.lines().zip(1..).skip(detected_line.saturating_sub(2)).take(2);
    let mistakes = lines.filter_map(|(line, number)| Some((number, mistake_in_line(line)?)));
    mistakes.last()
}

/// The message for a common mistake in `line`, if it has one.
fn mistake_in_line(line: &str) -> Option<&'static str> {
    if line.trim_start_matches(' ').starts_with('\t') {
        Some("the line is indented by a tab; use spaces")
    } else if line.contains('\u{a0}') {
        Some(
            "the line contains a non-breaking space, as in text copied from a web page; replace it with a normal space",
        )
    } else if line.trim_start().starts_with("```") {
        Some("``` is a Markdown code fence; remove the line")
    } else {
        None
    }
}

/// The first line, from 1, that begins with `//` or `/*`, if `text` is meant to be JSON.
fn json_comment_line(text: &str) -> Option<usize> {
    if !text.trim_start().starts_with(['{', '[', '/']) {
        return None;
    }
    let is_comment = |line: &str| ["//", "/*"].iter().any(|start| line.trim_start().starts_with(start));
    text.lines().position(is_comment).map(|index| index + 1)
}

/// The line on which a second object begins without `---` before it.
fn second_object(text: &str) -> Option<usize> {
    let api_version_line = second_line_starting_with(text, "apiVersion:")?;
    let kind_line = second_line_starting_with(text, "kind:")?;
    Some(api_version_line.min(kind_line))
}

/// The number, from 1, of the second line that starts with `prefix`.
fn second_line_starting_with(text: &str, prefix: &str) -> Option<usize> {
    let mut matching = text.lines().zip(1..).filter(|(line, _)| line.starts_with(prefix));
    matching.nth(1).map(|(_, number)| number)
}

/// The line within `document`, from 1, and the message for a syntax error.
fn describe_syntax_error(document: &YamlDocument<'_>, error: &serde_yaml::Error) -> (usize, String) {
    if let Some(line) = second_object(document.text) {
        let line_in_file = document.line + line - 1;
        return (
            line,
            format!("`---` is missing before line {line_in_file}, where another object begins"),
        );
    }

    let detected_line = error.location().map_or(1, |location| location.line().max(1));
    if let Some((line, message)) = common_syntax_mistake(document.text, detected_line) {
        return (line, message.to_owned());
    }

    // These messages of the parser quote the value, which may be that of a Secret.
    let text = error.to_string();
    if let Some((field, _)) = text.split_once("invalid value: ") {
        return (
            detected_line,
            format!("{field}the value doesn't fit its tag; remove the tag"),
        );
    }
    if let Some((field, _)) = text.split_once("invalid type: integer") {
        return (
            detected_line,
            format!("{field}the number is too large; put it in quotes"),
        );
    }

    // The mistake is where the scanned token began; the parser only detects it later.
    let (message, start_line) = match text.split_once(", while scanning ") {
        Some((_, alias)) if alias.starts_with("an alias") => ("a string that begins with * needs quotes", None),
        Some((message, rest)) => (message, line_in(rest)),
        None => (text.as_str(), None),
    };
    // The parser counts lines from the start of the document, so drop its position: the finding has the file's line.
    let message = message.split_once(" at line ").map_or(message, |(message, _)| message);
    (start_line.unwrap_or(detected_line), message.to_owned())
}

/// Parses YAML, and resolves its merge keys (`<<`).
fn parse_yaml(text: &str) -> Result<Value, serde_yaml::Error> {
    let mut value: Value = serde_yaml::from_str(text)?;
    value.apply_merge()?;
    Ok(value)
}

/// The first line, from 1, with a Go template action outside quotes.
pub(super) fn template_line(text: &str) -> Option<usize> {
    let has_action = |line: &str| {
        line.split_once("{{")
            .is_some_and(|(before, after)| !before.contains(['"', '\'', '#']) && after.contains("}}"))
    };
    text.lines().position(has_action).map(|index| index + 1)
}

/// The line number in a YAML parser message, such as `a simple key at line 10 column 3`.
fn line_in(message: &str) -> Option<usize> {
    let (_, rest) = message.split_once(" at line ")?;
    rest.split(' ').next()?.parse().ok()
}

/// The file that findings refer to.
#[derive(Clone, Copy)]
pub(super) struct ManifestSource<'a> {
    pub(super) file: &'a str,
}

impl ManifestSource<'_> {
    pub(super) fn finding(
        self,
        line: usize,
        document: usize,
        object: Option<String>,
        path: &str,
        message: String,
    ) -> ManifestFinding {
        ManifestFinding {
            file: self.file.to_owned(),
            line,
            document,
            object,
            path: path.to_owned(),
            message,
            instead: None,
        }
    }

    /// Splits the file into documents. A file that exceeds a limit is refused as a whole.
    pub(super) fn documents<'t>(
        self,
        text: &'t str,
        budget: &mut Budget,
    ) -> Result<Vec<YamlDocument<'t>>, ManifestFinding> {
        let documents = documents(text);
        let texts: Vec<&str> = documents.iter().map(|document| document.text).collect();
        budget.admit(&texts).map_err(|(index, limit)| {
            let line = documents.get(index).map_or(1, |document| document.line);
            self.finding(line, index, None, "", limit.to_string())
        })?;
        Ok(documents)
    }

    /// Parses one of [`Self::documents`].
    pub(super) fn parse(self, document: &YamlDocument<'_>) -> Result<Value, ManifestFinding> {
        // JSON is almost a subset of YAML; the JSON parser handles the exceptions, such as tabs.
        if document.text.trim_start().starts_with(['{', '['])
            && let Ok(value) = serde_json::from_str(document.text)
        {
            return Ok(value);
        }

        // YAML may take the comment and all that follows for one string.
        let parsed = parse_yaml(document.text);
        if !matches!(parsed, Ok(Value::Mapping(_)))
            && let Some(line) = json_comment_line(document.text)
        {
            let message = "not JSON: JSON has no comments; remove the comment".to_owned();
            return Err(self.finding(document.line + line - 1, document.index, None, "", message));
        }

        parsed.map_err(|error| {
            let (line, message) = describe_syntax_error(document, &error);
            let line_in_file = document.line + line - 1;
            self.finding(line_in_file, document.index, None, "", format!("not YAML: {message}"))
        })
    }
}
