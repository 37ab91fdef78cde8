//! The limit on request bodies.

use super::reader::Annotations;
use crate::controller::{BODY_SIZE, note_body_limit};

pub(super) fn read(annotations: &mut Annotations<'_>) {
    if let Some(limit) = annotations.valid(BODY_SIZE, is_size) {
        note_body_limit(limit, &mut annotations.notes);
    }
}

/// Whether `text` is a number with an optional unit, such as `8m`.
fn is_size(text: &str) -> bool {
    let number = text.trim_end_matches(['k', 'K', 'm', 'M', 'g', 'G']);
    number.parse::<u64>().is_ok()
}
