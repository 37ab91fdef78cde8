//! Direct responses, sent by Envoy itself.

use crate::ir::route::custom_response::CustomResponse;
use crate::xds::message::pb::core::{SubstitutionFormatString, substitution_format_string};
use crate::xds::message::pb::route::DirectResponseAction;
use crate::xds::message::values::inline_bytes;

/// The action that answers with `source`.
pub(in crate::xds) fn direct_response(source: &CustomResponse) -> DirectResponseAction {
    DirectResponseAction {
        status: source.status_code.unwrap_or_default(),
        body_format: (!source.body.is_empty()).then(|| SubstitutionFormatString {
            format: Some(substitution_format_string::Format::TextFormatSource(inline_bytes(source.body.as_slice()))),
            ..SubstitutionFormatString::default()
        }),
        ..DirectResponseAction::default()
    }
}
