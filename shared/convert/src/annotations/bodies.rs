//! The limit on request bodies.

use super::reader::Annotations;
use crate::controller::{BODY_SIZE, note_body_limit};

pub(super) fn read(annotations: &mut Annotations<'_>) {
    let is_size = |text: &&str| {
        text.trim_end_matches(['k', 'K', 'm', 'M', 'g', 'G'])
            .parse::<u64>()
            .is_ok()
    };
    if let Some(limit) = annotations.parsed(BODY_SIZE, |text| Some(text).filter(is_size)) {
        note_body_limit(limit, &mut annotations.notes);
    }
}
