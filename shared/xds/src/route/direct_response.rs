//! Direct responses, sent by Envoy itself.

use gateway_ir::route::custom_response::CustomResponse;

use crate::message::pb::core::{SubstitutionFormatString, substitution_format_string};
use crate::message::pb::route::DirectResponseAction;
use crate::message::values::inline_bytes;

/// The action that answers with `source`.
pub(crate) fn direct_response(source: &CustomResponse) -> DirectResponseAction {
    let mut action = DirectResponseAction {
        status: source.status_code.unwrap_or_default(),
        ..DirectResponseAction::default()
    };
    if !source.body.is_empty() {
        let body = inline_bytes(source.body.as_slice());
        action.body_format = Some(SubstitutionFormatString {
            format: Some(substitution_format_string::Format::TextFormatSource(body)),
            ..SubstitutionFormatString::default()
        });
    }
    action
}
