//! Direct responses, sent by Envoy itself.

use gateway_ir::route::custom_response::CustomResponse;

use crate::message::pb::core::{SubstitutionFormatString, substitution_format_string};
use crate::message::pb::route::DirectResponseAction;
use crate::message::values::inline_bytes;

/// The action that answers with `source`.
pub(crate) fn direct_response(source: &CustomResponse) -> DirectResponseAction {
    DirectResponseAction {
        status: source.status_code.unwrap_or_default(),
        body_format: (!source.body.is_empty()).then(|| SubstitutionFormatString {
            format: Some(substitution_format_string::Format::TextFormatSource(inline_bytes(
                source.body.as_slice(),
            ))),
            ..SubstitutionFormatString::default()
        }),
        ..DirectResponseAction::default()
    }
}
