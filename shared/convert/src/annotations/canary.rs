//! A canary Ingress, which takes some of the requests of another one.

use gateway_ir::values::regular_expression::RegularExpression;

use super::reader::Annotations;
use crate::syntax::{is_header_name, is_header_value};

const ONLY_ASCII: &str = "a header match takes only printable ASCII and single spaces; use escapes in a pattern";

#[derive(Debug)]
pub(crate) struct Canary {
    pub(crate) header: Option<(String, HeaderValue)>,
    /// The cookie whose value is `always` or `never`.
    pub(crate) cookie: Option<String>,
    pub(crate) weight: u32,
    pub(crate) total: u32,
}

/// The values of a header that select the canary.
#[derive(Debug)]
pub(crate) enum HeaderValue {
    /// `always` selects it, and `never` the main backend.
    AlwaysOrNever,
    Exact(String),
    /// It matches a part of the value.
    Pattern(RegularExpression),
}

pub(super) fn read(annotations: &mut Annotations<'_>) -> Option<Canary> {
    if !annotations.flag("canary", false) {
        annotations.ignore("canary-", "it has no effect without `canary: true`");
        return None;
    }
    let name = |text: &str| is_header_name(text).then(|| text.to_owned());
    let header = annotations.parsed("canary-by-header", name);
    let value = match (
        annotations.take("canary-by-header-value"),
        annotations.take("canary-by-header-pattern"),
    ) {
        (Some(value), _) if is_header_value(value) => Some(HeaderValue::Exact(value.to_owned())),
        (Some(_), _) => {
            annotations.notes.not_converted("canary-by-header-value", ONLY_ASCII);
            None
        }
        (None, Some(pattern)) if !is_header_value(&format!(".*({pattern}).*")) => {
            annotations.notes.not_converted("canary-by-header-pattern", ONLY_ASCII);
            None
        }
        (None, None) => Some(HeaderValue::AlwaysOrNever),
        (None, Some(pattern)) => RegularExpression::new(pattern)
            .inspect_err(|why| {
                annotations
                    .notes
                    .not_converted("canary-by-header-pattern", &format!("RE2: {why}"))
            })
            .ok()
            .map(HeaderValue::Pattern),
    };
    // Gateway API allows weights up to a million.
    let total = annotations
        .number("canary-weight-total")
        .unwrap_or(100)
        .clamp(1, 1_000_000);
    let weight = annotations.number("canary-weight").unwrap_or(0).min(total);
    Some(Canary {
        header: header.zip(value),
        cookie: annotations.parsed("canary-by-cookie", name),
        weight,
        total,
    })
}
