//! Renders converted objects as YAML.

use gateway_shared::convert::manifests::objects::Manifest;

use crate::exit::{Exit, Failure};
use crate::render::escape::line;
use crate::render::text::wrap;
use crate::render::yaml::from_json;

const COMMENT_WIDTH: usize = 100;

/// The manifests as YAML documents, each with its comment.
///
/// # Errors
/// When an object can't be encoded.
pub fn manifests(manifests: &[Manifest]) -> Result<String, Failure> {
    let document = |Manifest { comments, object, .. }: &Manifest| {
        let lines = comments.iter().flat_map(|comment| wrap(&line(comment), COMMENT_WIDTH));
        Ok(format!(
            "---\n{}{}",
            lines.map(|text| format_line!("# {text}")).collect::<String>(),
            from_json(object)?
        ))
    };
    let text: Result<String, String> = manifests.iter().map(document).collect();
    text.map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode the output: {error}")))
}
