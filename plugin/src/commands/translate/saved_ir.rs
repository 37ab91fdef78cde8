//! Reads the input of `translate --from ir`: a bare IR, or a document that `--to ir` printed.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use gateway_documents::reading::read;
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_plugin_input::input::SourceFile;
use serde::Deserialize as _;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// IRs by IR key. A bare IR has no key.
pub(super) type IrByFleet<T> = BTreeMap<Option<Arc<str>>, T>;

/// The IRs in `files`: those under a field, which has the two spellings `field_names`, or else each document itself.
pub(super) fn read_saved_ir<T: DeserializeOwned + Default>(
    files: &[SourceFile],
    field_names: [&str; 2],
) -> Result<IrByFleet<T>, Failure> {
    let mut fleets = IrByFleet::new();
    for file in files {
        fleets.extend(read_file(file, field_names)?);
    }
    Ok(fleets)
}

fn read_file<T: DeserializeOwned + Default>(
    file: &SourceFile,
    field_names: [&str; 2],
) -> Result<IrByFleet<T>, Failure> {
    let documents = gateway_documents::yaml::documents(&file.text)
        .map_err(|error| Failure::new(Exit::BadInput, format!("{}: {error}", file.name)))?;

    let mut fleets = IrByFleet::new();
    for document in documents {
        let document = Value::deserialize(document).map_err(|error| {
            let line = error.location().map(|location| location.line());
            invalid_ir(file, line, &error)
        })?;
        fleets.extend(read_document(&document, file, field_names)?);
    }

    if fleets.is_empty() {
        return Err(invalid_ir(file, Some(1), &"the file is empty"));
    }
    Ok(fleets)
}

fn read_document<T: DeserializeOwned + Default>(
    document: &Value,
    file: &SourceFile,
    field_names: [&str; 2],
) -> Result<IrByFleet<T>, Failure> {
    let decode = |ir: &Value| -> Result<T, Failure> { read(ir).map_err(|error| invalid_ir(file, None, &error)) };
    let field = field_names.iter().find_map(|name| document.get(name));

    let mut fleets = IrByFleet::new();
    match (field, document) {
        (Some(Value::Object(by_key)), _) => {
            for (key, ir) in by_key {
                fleets.insert(Some(Arc::from(key.as_str())), decode(ir)?);
            }
        }
        (None, Value::Object(_)) => {
            fleets.insert(None, decode(document)?);
        }
        // An empty IR is written as an empty document, or as null.
        (None, Value::Null) => {
            fleets.insert(None, T::default());
        }
        _ => {
            let [field_name, _] = field_names;
            let expected = format!("expected a mapping with the IR itself, or with fleets under {field_name}");
            return Err(invalid_ir(file, Some(1), &expected));
        }
    }
    Ok(fleets)
}

fn invalid_ir(file: &SourceFile, line: Option<usize>, error: &dyn Display) -> Failure {
    let place = match line {
        Some(line) => format!("{}:{line}", file.name),
        None => file.name.clone(),
    };
    Failure::new(
        Exit::BadInput,
        format!("{place}: not a valid intermediate representation: {error}"),
    )
}
