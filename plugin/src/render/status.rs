//! Renders the status of many objects: one line each, and a summary line.

use std::collections::{BTreeMap, BTreeSet};

use comfy_table::Cell;
use gateway_shared::reports::report::{LayerName, ReportedObject};
use gateway_shared::reports::status::{ObjectState, StatusList, StatusRow};

use super::style::{Mark, Style, Tone};
use super::table::{state as state_cell, table as rows};
use super::text::object_count;

/// The rows as a table, and the summary line.
pub fn table(list: &StatusList, style: &Style, wide: bool) -> String {
    let StatusList {
        api_version: _,
        kind: _,
        items,
        hidden: _,
        source: _,
    } = list;
    if items.is_empty() {
        return String::new();
    }
    let lines = items.iter().map(|row| cells(row, style, wide));
    rows(header("STATE", wide), lines, style, wide) + &summary_line(items, style)
}

/// The table header, and the rows of `list` that are already final.
pub fn early_rows(list: &StatusList, style: &Style, wide: bool) -> String {
    let final_rows: Vec<&StatusRow> = list.items.iter().filter(|row| row.is_final()).collect();
    header_and_rows(&final_rows, list, style, wide).concat()
}

/// The rows that weren't `shown` yet, and the summary line.
pub fn remaining_rows(shown: &[StatusRow], list: &StatusList, style: &Style, wide: bool) -> String {
    let lines = header_and_rows(&changed_rows(shown, list), list, style, wide);
    let without_header: String = lines.into_iter().skip(1).collect();
    without_header + &summary_line(&list.items, style)
}

/// The rows of `list` that differ from those `shown`.
pub fn changed_rows<'l>(shown: &[StatusRow], list: &'l StatusList) -> Vec<&'l StatusRow> {
    let shown: BTreeSet<ComparedRow> = shown.iter().map(ComparedRow::new).collect();
    let rows = list.items.iter();
    rows.filter(|row| !shown.contains(&ComparedRow::new(row))).collect()
}

/// A row without its `why` text, which contains ages and so changes by itself.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ComparedRow {
    object: String,
    generation: Option<i64>,
    parent: String,
    state: ObjectState,
    layer: Option<LayerName>,
    code: Option<String>,
}

impl ComparedRow {
    fn new(row: &StatusRow) -> Self {
        let StatusRow {
            object,
            parent,
            state,
            layer,
            why: _,
            code,
        } = row;
        Self {
            object: object.to_string(),
            generation: object.generation,
            parent: parent.clone(),
            state: *state,
            layer: *layer,
            code: code.clone(),
        }
    }
}

/// The lines of the header and the `selected` rows, in columns wide enough for all of `list` in any state.
fn header_and_rows(selected: &[&StatusRow], list: &StatusList, style: &Style, wide: bool) -> Vec<String> {
    // The other rows are laid out too, so that they set the widths, and are then cut off.
    let mut laid_out = selected.to_vec();
    if selected.len() < list.items.len() {
        laid_out.extend(&list.items);
    }
    let lines = laid_out.iter().map(|row| cells(row, style, wide));
    let table = rows(header("STATE       ", wide), lines, style, wide);

    let lines = table.split_inclusive('\n');
    lines.take(1 + selected.len()).map(str::to_owned).collect()
}

fn header(state: &str, wide: bool) -> Vec<&str> {
    let mut header = vec!["KIND", "NAMESPACE", "NAME", "PARENT", state, "WHY"];
    if wide {
        header.splice(3..3, ["GENERATION", "FILE"]);
    }
    header
}

/// The cells of one row.
fn cells(row: &StatusRow, style: &Style, wide: bool) -> Vec<Cell> {
    let StatusRow {
        object,
        parent,
        state,
        layer,
        why,
        code,
    } = row;
    let ReportedObject {
        kind,
        namespace,
        name,
        generation,
        origin,
    } = object;
    let state = state_cell(mark(*state), state.word(*layer), style);
    let why = match code {
        Some(code) => format!("{why} ({code})"),
        None => why.clone(),
    };
    let mut cells = vec![Cell::new(kind), Cell::new(namespace), Cell::new(name)];
    if wide {
        cells.push(Cell::new(
            generation.map(|generation| generation.to_string()).unwrap_or_default(),
        ));
        cells.push(Cell::new(origin.clone().unwrap_or_default()));
    }
    cells.extend([Cell::new(parent), state, Cell::new(why)]);
    cells
}

/// The sign of a state.
pub(super) const fn mark(state: ObjectState) -> Mark {
    match state {
        ObjectState::Broken => Mark::No,
        ObjectState::Warning => Mark::Warning,
        ObjectState::Unknown => Mark::Unknown,
        ObjectState::Valid | ObjectState::Serving => Mark::Yes,
        ObjectState::Unused | ObjectState::Foreign => Mark::NotReached,
    }
}

/// `31 objects: 28 serving, 1 with a warning, 2 broken`; an object counts by its worst row.
fn summary_line(items: &[StatusRow], style: &Style) -> String {
    let mut worst: BTreeMap<(&str, &str, &str), ObjectState> = BTreeMap::new();
    for row in items {
        let ReportedObject {
            kind, namespace, name, ..
        } = &row.object;
        let state = worst.entry((kind, namespace, name)).or_insert(row.state);
        *state = (*state).min(row.state);
    }
    let words = [
        (ObjectState::Serving, "serving"),
        (ObjectState::Valid, "valid"),
        (ObjectState::Unknown, "unknown"),
        (ObjectState::Warning, "with a warning"),
        (ObjectState::Broken, "broken"),
        (ObjectState::Unused, "unused"),
        (ObjectState::Foreign, "of other controllers"),
    ];
    let mut parts = Vec::new();
    for (state, word) in words {
        let count = worst.values().filter(|other| **other == state).count();
        if count > 0 {
            parts.push(format!("{count} {word}"));
        }
    }
    let objects = object_count(worst.len());
    style.paint(Tone::Strong, &format!("{objects}: {}", parts.join(", "))) + "\n"
}

#[cfg(test)]
mod tests {
    use super::super::snapshots::{check, check_wide, documents};
    use super::*;

    const STYLE: Style = Style {
        color: false,
        unicode: true,
        width: 80,
        table_width: None,
    };

    fn row(
        name: &str,
        parent: &str,
        state: ObjectState,
        layer: Option<LayerName>,
        why: &str,
        code: Option<&str>,
    ) -> StatusRow {
        let object = ReportedObject {
            kind: "HTTPRoute".to_owned(),
            namespace: "shop".to_owned(),
            name: name.to_owned(),
            generation: Some(1),
            origin: None,
        };
        StatusRow {
            object,
            parent: parent.to_owned(),
            state,
            layer,
            why: why.to_owned(),
            code: code.map(str::to_owned),
        }
    }

    fn list() -> StatusList {
        let why = "no hostname in common with *.example.com";
        StatusList {
            api_version: "v".to_owned(),
            kind: "StatusList".to_owned(),
            items: vec![
                row(
                    "returns",
                    "infra/edge",
                    ObjectState::Broken,
                    Some(LayerName::Attachment),
                    why,
                    Some("EGX-1203"),
                ),
                row("home", "infra/edge:https:443", ObjectState::Serving, None, "", None),
                row("returns", "infra/other", ObjectState::Serving, None, "", None),
            ],
            hidden: Vec::new(),
            source: None,
        }
    }

    #[test]
    fn status_table_has_row_per_parent_and_summary_per_object() {
        let want = "\
KIND       NAMESPACE  NAME     PARENT                STATE         WHY
HTTPRoute  shop       returns  infra/edge            ✗ attachment  no hostname in common with *.example.com (EGX-1203)
HTTPRoute  shop       home     infra/edge:https:443  ✓ serving
HTTPRoute  shop       returns  infra/other           ✓ serving
2 objects: 1 serving, 1 broken
";
        assert_eq!(table(&list(), &STYLE, false), want);
    }

    #[test]
    fn status_output_matches_snapshots() {
        check("status", |style| table(&list(), style, false));
        documents("status", &list());
        check_wide("status-wide", |style| table(&list(), style, true));
    }

    #[test]
    fn status_rows_are_truncated_to_terminal_width() {
        let text = table(
            &list(),
            &Style {
                table_width: Some(80),
                ..STYLE
            },
            false,
        );
        assert_eq!(text.lines().count(), 5, "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        assert!(text.contains('…'), "{text}");
    }

    #[test]
    fn early_and_remaining_rows_together_equal_the_full_table() {
        let mut early = list();
        for row in &mut early.items[1..] {
            row.state = ObjectState::Unknown;
        }
        let first = early_rows(&early, &STYLE, false);
        let rest = remaining_rows(&early.items[..1], &list(), &STYLE, false);
        assert_eq!(first.lines().count(), 2, "{first}");
        assert_eq!(first + &rest, table(&list(), &STYLE, false));
    }
}
