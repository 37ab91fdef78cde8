//! Renders tables: columns fit their content, and the last one is truncated at the terminal's width.

use comfy_table::{Cell, CellAlignment, Color, ColumnConstraint, ContentArrangement, Row, Table, Width, presets};
use gateway_findings::escape::{is_printable, one_line};

use super::escape::with_own_colors;
use super::style::{Mark, Style, Tone};

/// The table of `rows` under `header`. With `wide` no cell is cut.
pub(super) fn table(header: Vec<&str>, rows: impl IntoIterator<Item = Vec<Cell>>, style: &Style, wide: bool) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    let last_column = header.len().saturating_sub(1);
    let last_header = header.last().map_or(0, |name| name.len());
    table.set_header(header);
    for cells in rows {
        let mut line = Row::from(cells.into_iter().map(escaped));
        line.max_height(1);
        table.add_row(line);
    }

    lay_out_columns(&mut table, last_column, last_header);
    limit_width(&mut table, style, wide);
    if style.color {
        table.enforce_styling();
    } else {
        table.force_no_tty();
    }
    table
        .lines()
        .skip(usize::from(!style.headers))
        .map(|line| with_own_colors(line.trim_end()) + "\n")
        .collect()
}

/// Puts two spaces between the columns, and lets only the `last` one shrink, down to the width of its header.
fn lay_out_columns(table: &mut Table, last: usize, last_header: usize) {
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_cell_alignment(CellAlignment::Left);
        if index == last {
            column.set_padding((0, 0));
            let least = Width::Fixed(u16::try_from(last_header).unwrap_or_default());
            column.set_constraint(ColumnConstraint::LowerBoundary(least));
        } else {
            column.set_padding((0, 2));
            column.set_constraint(ColumnConstraint::ContentWidth);
        }
    }
}

/// Truncates the lines at the terminal's width, unless the output is `wide`.
fn limit_width(table: &mut Table, style: &Style, wide: bool) {
    if !wide
        && let Some(width) = style.table_width
        && let Ok(width) = u16::try_from(width)
    {
        table.set_content_arrangement(ContentArrangement::Dynamic);
        table.set_width(width);
        table.set_truncation_indicator(if style.unicode { "…" } else { "..." });
    } else {
        table.set_content_arrangement(ContentArrangement::Disabled);
    }
}

/// `cell` on one line, so that the width of its escapes counts.
fn escaped(cell: Cell) -> Cell {
    let content = cell.content();
    if is_printable(&content) {
        cell
    } else {
        Cell::new(one_line(&content))
    }
}

/// A sign and its word, in the sign's colour.
pub(super) fn state(mark: Mark, word: &str, style: &Style) -> Cell {
    let cell = Cell::new(format!("{} {word}", style.sign(mark)));
    if style.color { cell.fg(color(mark)) } else { cell }
}

/// The table library's colour for a mark.
const fn color(mark: Mark) -> Color {
    match mark.tone() {
        Tone::Good => Color::DarkGreen,
        Tone::Bad => Color::DarkRed,
        Tone::Warning => Color::DarkYellow,
        Tone::Faint | Tone::Strong => Color::Reset,
    }
}
