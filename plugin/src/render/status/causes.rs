//! Finds the rows of a status list that have the same cause, so that a table prints it once.

use std::collections::{BTreeMap, BTreeSet};

use gateway_findings::query::ExplainKind;
use gateway_findings::report::{LayerName, ReportedObject};
use gateway_reports::status::StatusRow;

/// A finding's code and cause.
type Cause<'l> = (&'l str, &'l str);

/// Which object's row prints each cause.
#[derive(Default)]
pub(super) struct SharedCauses<'l> {
    /// The causes of Gateways, backends, policies and the like.
    of_others: BTreeSet<Cause<'l>>,
    printed_by: BTreeMap<Cause<'l>, &'l ReportedObject>,
}

impl<'l> SharedCauses<'l> {
    pub(super) fn of(rows: &'l [StatusRow]) -> Self {
        let mut causes = Self::default();
        for row in rows.iter().filter(|row| !is_route(row)) {
            if let Some(code) = &row.code {
                causes.of_others.insert((code, &row.why));
            }
        }

        let mut groups: BTreeMap<Cause<'l>, Vec<&'l StatusRow>> = BTreeMap::new();
        for row in rows {
            if let Some(cause) = causes.cause_of(row) {
                groups.entry(cause).or_default().push(row);
            }
        }
        for (cause, group) in groups {
            if let Some(row) = row_that_says(&group) {
                causes.printed_by.insert(cause, &row.object);
            }
        }
        causes
    }

    /// The other object whose row says the cause of `row`.
    pub(super) fn printed_by(&self, row: &'l StatusRow) -> Option<&'l ReportedObject> {
        let object = *self.printed_by.get(&self.cause_of(row)?)?;
        (*object != row.object).then_some(object)
    }

    fn cause_of(&self, row: &'l StatusRow) -> Option<Cause<'l>> {
        let code = row.code.as_deref()?;
        // A Route reports the cause of its policy or listener after a prefix that names it.
        let mut why = row.why.as_str();
        while let Some((_prefix, rest)) = why.split_once(": ") {
            if is_route(row) && self.of_others.contains(&(code, rest)) {
                return Some((code, rest));
            }
            why = rest;
        }
        Some((code, &row.why))
    }
}

/// Which of `rows` says their cause: the only Route, or else the object that the Routes share. `None` if each does.
fn row_that_says<'l>(rows: &[&'l StatusRow]) -> Option<&'l StatusRow> {
    let (routes, others): (Vec<&StatusRow>, Vec<&StatusRow>) = rows.iter().partition(|row| is_route(row));
    let first_route = routes.first().copied();
    if let Some(first) = first_route
        && routes.iter().all(|row| row.object == first.object)
    {
        return Some(first);
    }

    let first = others.first().copied().or(first_route)?;
    // Objects of one kind that have the same mistake in their manifests must each be corrected.
    let are_separate_mistakes =
        first.layer <= Some(LayerName::Ir) && rows.iter().all(|row| row.object.kind == first.object.kind);
    (!are_separate_mistakes).then_some(first)
}

fn is_route(row: &StatusRow) -> bool {
    ExplainKind::parse(&row.object.kind).is_some_and(|kind| kind.route().is_some())
}
