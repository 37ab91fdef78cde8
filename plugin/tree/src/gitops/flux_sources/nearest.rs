//! Chooses among definitions of one object by the distance of their files, since each cluster has its own directory.

use crate::document::Document;

/// Those of `candidates` whose file shares the longest path with that of `referrer`.
pub(crate) fn nearest<'c>(
    candidates: impl IntoIterator<Item = &'c Document>,
    referrer: &Document,
) -> Vec<&'c Document> {
    let mut candidates: Vec<&Document> = candidates.into_iter().collect();
    let most = candidates
        .iter()
        .map(|candidate| shared_steps(candidate, referrer))
        .max();
    candidates.retain(|candidate| Some(shared_steps(candidate, referrer)) == most);
    candidates
}

/// How many leading steps the paths of the two documents' files have in common.
pub(super) fn shared_steps(first: &Document, second: &Document) -> usize {
    let (Some(first), Some(second)) = (&first.file.path, &second.file.path) else {
        return 0;
    };
    let pairs = first.components().zip(second.components());
    pairs.take_while(|(a, b)| a == b).count()
}
