//! Prints the objects of an installation, as manifests or as a table.

use gateway_install::InstallObject;
use gateway_install::changes::FieldChange;
use gateway_plugin_input::exit::{Exit, Failure};
use serde_json::{Value, json};

use super::objects::Key;
use crate::args::output::DocumentFormat;
use crate::render::printer::Printer;
use crate::render::yaml::yaml;

/// Prints the objects as `kubectl apply -f -` reads them: YAML documents, or a list in JSON.
///
/// # Errors
/// When stdout can't be written.
pub fn print(objects: &[InstallObject], format: DocumentFormat, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let contents: Vec<&Value> = objects.iter().map(|object| &object.content).collect();
    match format {
        DocumentFormat::Json => printer.document(
            format,
            &json!({ "apiVersion": "v1", "kind": "List", "items": contents }),
        ),
        DocumentFormat::Yaml => {
            let mut text = String::new();
            for content in contents {
                let document = yaml(content).map_err(|error| {
                    Failure::new(Exit::Undetermined, format!("can't encode the output as YAML: {error}"))
                })?;
                text.push_str("---\n");
                text.push_str(&document);
            }
            printer.data(&text)
        }
    }
}

/// An object's table row: its kind, namespace and name, and what happens to it.
pub fn line((kind, namespace, name): &Key, becomes: &str) -> String {
    let place = namespace.as_deref().unwrap_or("-");
    format!("{:32} {place:24} {name:56} {becomes}", kind.kind())
        .trim_end()
        .to_owned()
}

/// Prints the changes to an object, one per line. Changed descriptions in a CRD are only counted.
pub fn changes(title: &str, changes: &[FieldChange], printer: &mut Printer<'_>) {
    const MAX_CHANGES: usize = 12;
    printer.note(&format!("  {title}"));
    let (descriptions, changes): (Vec<&FieldChange>, Vec<&FieldChange>) =
        changes.iter().partition(|change| change.is_description());

    let style = printer.style;
    for change in changes.iter().take(MAX_CHANGES) {
        let mut text = style.field_change(&change.path, change.before.as_deref(), change.after.as_deref());
        if !style.unicode {
            text = text.replace('→', "->");
        }
        printer.note(&format!("    {text}"));
    }
    if changes.len() > MAX_CHANGES {
        printer.note(&format!("    and {} more", changes.len() - MAX_CHANGES));
    }
    if !descriptions.is_empty() {
        printer.note(&format!("    changed field descriptions: {}", descriptions.len()));
    }
}

/// The table's header.
pub fn heading() -> String {
    format!("{:32} {:24} {:56} {}", "KIND", "NAMESPACE", "NAME", "")
        .trim_end()
        .to_owned()
}
