//! Renders converted objects as YAML.

use gateway_convert::manifests::objects::Manifest;
use gateway_plugin_input::exit::Failure;

use crate::render::escape::line;
use crate::render::text::wrap;
use crate::render::yaml::{encoding_error, from_json};

const COMMENT_WIDTH: usize = 100;

/// The manifests as YAML documents, each with its comment.
///
/// # Errors
/// When an object can't be encoded.
pub fn manifests<'m>(manifests: impl IntoIterator<Item = &'m Manifest>) -> Result<String, Failure> {
    let mut text = String::new();
    for Manifest { comments, object, .. } in manifests {
        text.push_str("---\n");
        for comment in comments {
            for part in wrap(&line(comment), COMMENT_WIDTH) {
                text.push_str(&format_line!("# {part}"));
            }
        }
        text.push_str(&from_json(object).map_err(encoding_error)?);
    }
    Ok(text)
}
