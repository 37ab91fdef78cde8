//! Groups the notes of all Ingresses by cause, so that each is printed once.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use gateway_convert::summary::{IngressSummary, Note, Treatment};

/// A note without its details.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NoteHeading<'s> {
    pub(super) needs_decision: bool,
    pub(super) returns_500: bool,
    pub(super) treatment: Treatment,
    pub(super) subject: &'s str,
}

impl<'s> NoteHeading<'s> {
    pub(super) fn of(note: &'s Note) -> Self {
        Self {
            needs_decision: note.needs_decision,
            returns_500: note.returns_500,
            treatment: note.treatment,
            subject: &note.subject,
        }
    }
}

/// The details that the same Ingresses have under one heading.
pub(super) struct NoteGroup<'s> {
    pub(super) details: Vec<&'s str>,
    pub(super) ingresses: Vec<&'s str>,
}

/// Where one detail occurs.
struct Occurrences<'s> {
    /// Its position in the first note that has it.
    position: usize,
    ingresses: Vec<&'s str>,
}

/// The groups of each heading, the largest first. The headings that need the most attention come last.
pub(super) fn by_cause(ingresses: &BTreeMap<String, IngressSummary>) -> BTreeMap<NoteHeading<'_>, Vec<NoteGroup<'_>>> {
    let mut headings: BTreeMap<NoteHeading<'_>, BTreeMap<Option<&str>, Occurrences<'_>>> = BTreeMap::new();
    for (name, ingress) in ingresses {
        for note in &ingress.notes.0 {
            let mut details: Vec<Option<&str>> = note.details.iter().map(|detail| Some(detail.as_str())).collect();
            if details.is_empty() {
                details.push(None);
            }
            let known = headings.entry(NoteHeading::of(note)).or_default();
            for (position, detail) in details.into_iter().enumerate() {
                let first = Occurrences {
                    position,
                    ingresses: Vec::new(),
                };
                known.entry(detail).or_insert(first).ingresses.push(name);
            }
        }
    }
    headings
        .into_iter()
        .map(|(heading, details)| (heading, join_details(details)))
        .collect()
}

/// One group for the `details` that have the same Ingresses.
fn join_details<'s>(details: BTreeMap<Option<&'s str>, Occurrences<'s>>) -> Vec<NoteGroup<'s>> {
    let mut details = Vec::from_iter(details);
    details.sort_by_key(|(_, occurrences)| occurrences.position);
    let mut by_ingresses: BTreeMap<Vec<&str>, Vec<&str>> = BTreeMap::new();
    for (detail, occurrences) in details {
        by_ingresses.entry(occurrences.ingresses).or_default().extend(detail);
    }

    let mut groups = Vec::new();
    for (ingresses, details) in by_ingresses {
        groups.push(NoteGroup { details, ingresses });
    }
    groups.sort_by_key(|group| Reverse(group.ingresses.len()));
    groups
}
