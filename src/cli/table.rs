//! Lays out text tables for a terminal or a pipe.
//!
//! A table that is too wide for the terminal first loses its optional columns, and then wraps its text. If that is not
//! enough, the remaining columns of each row continue on an indented line. Names and times are never split.

use std::io::IsTerminal;
use std::os::fd::AsFd;

use comfy_table::{ContentArrangement, Table, presets};
use rustix::termios::tcgetwinsize;

use super::escape;
use super::wrap::{words, wrap};

/// The space between columns, and the indentation of a row's continuation.
const GAP: usize = 2;

/// Text in a narrower column is hard to read.
const MIN_TEXT_WIDTH: usize = 16;

/// How a column behaves when the table is wider than the terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Overflow {
    /// Never wrapped. For names, times and numbers.
    Keep,
    /// Wrapped between words.
    Wrap,
    /// Cut off. For a description that another command shows in full.
    Cut,
    /// Omitted.
    Omit,
}

/// A column's heading and its behavior on a narrow terminal.
pub(super) type Column<'a> = (&'a str, Overflow);

/// Returns the terminal's width in columns, or `None` if standard output is not a terminal.
pub(super) fn width() -> Option<usize> {
    width_of(&std::io::stdout())
}

/// Like [`width`], for any stream.
pub(super) fn width_of(stream: &(impl IsTerminal + AsFd)) -> Option<usize> {
    const DEFAULT_WIDTH: usize = 80;
    const MIN_WIDTH: usize = 40;
    if !stream.is_terminal() {
        return None;
    }
    let from_env = std::env::var("COLUMNS").ok().and_then(|columns| columns.parse().ok());
    let width = from_env.or_else(|| tcgetwinsize(stream).ok().map(|size| usize::from(size.ws_col)));
    Some(width.filter(|width| *width > 0).unwrap_or(DEFAULT_WIDTH).max(MIN_WIDTH))
}

/// Formats a table with a header and no borders. Without a `width`, each row is one line, for `grep`. Empty cells are
/// shown as `-`, for `awk`.
pub(super) fn table(columns: &[Column<'_>], rows: &[Vec<String>], width: Option<usize>) -> String {
    let header = columns.iter().map(|(heading, _)| (*heading).to_owned()).collect();
    let cells = |row: &Vec<String>| row.iter().map(|cell| format_cell(cell)).collect();
    let rows: Vec<Vec<String>> = [header].into_iter().chain(rows.iter().map(cells)).collect();
    let whole = grid(&rows);
    let widths: Vec<_> = whole.column_max_content_widths().into_iter().map(usize::from).collect();
    let lines = match width.filter(|width| total_width(widths.iter().copied()) > *width) {
        Some(width) => fit(columns, &rows, &widths, width),
        None => whole.lines().collect(),
    };
    lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
}

/// A column of a table that is too wide.
struct Layout {
    index: usize,
    width: usize,
    min_width: usize,
    overflow: Overflow,
}

impl Layout {
    fn lines_of(&self, cell: &str) -> Vec<String> {
        if self.overflow == Overflow::Cut && cell.chars().count() > self.width {
            return vec![cell.chars().take(self.width - 1).chain(['…']).collect()];
        }
        wrap(String::new(), cell, 0, self.width)
    }
}

/// Lays out the header and the rows in `limit` columns, given the `widths` of their contents.
fn fit(columns: &[Column<'_>], rows: &[Vec<String>], widths: &[usize], limit: usize) -> Vec<String> {
    let layouts = columns.iter().zip(widths).enumerate().filter_map(|(index, ((heading, overflow), &width))| {
        let words = rows.iter().filter_map(|row| row.get(index)).flat_map(|cell| words(cell));
        let word_widths = words.map(|word| word.trim_end().chars().count());
        let min_width = match overflow {
            Overflow::Keep => width,
            Overflow::Wrap => word_widths.fold(MIN_TEXT_WIDTH.max(heading.len()), usize::max).min(width),
            Overflow::Cut => heading.len(),
            Overflow::Omit => return None,
        };
        Some(Layout { index, width, min_width, overflow: *overflow })
    });
    let mut layouts = layouts.peekable();
    let (mut lines, mut indent) = (Vec::new(), 0);
    while let Some(first) = layouts.next() {
        let room = limit.saturating_sub(indent);
        let mut group = vec![first];
        while let Some(next) =
            layouts.next_if(|next| total_width(group.iter().chain([next]).map(|column| column.min_width)) <= room)
        {
            group.push(next);
        }
        // Without room for even its heading, it is not worth a line of its own.
        layouts.next_if(|next| next.overflow == Overflow::Cut);
        shrink(&mut group, room);
        lines.extend(group_lines(&group, rows, indent));
        indent = GAP;
    }
    // The sort is stable, so the lines of a row keep their order.
    lines.sort_by_key(|(row, _)| *row);
    lines.into_iter().map(|(_, line)| line).collect()
}

/// Narrows the widest columns until the group fits in `room`.
fn shrink(group: &mut [Layout], room: usize) {
    for _ in room..total_width(group.iter().map(|column| column.width)) {
        let flexible = group.iter_mut().filter(|column| column.width > column.min_width);
        let Some(widest) = flexible.max_by_key(|column| column.width) else { return };
        widest.width -= 1;
    }
}

/// Returns the lines of the columns that stand side by side, each with the number of its row.
fn group_lines(group: &[Layout], rows: &[Vec<String>], indent: usize) -> Vec<(usize, String)> {
    let (mut numbers, mut lines) = (Vec::new(), Vec::new());
    for (number, row) in rows.iter().enumerate() {
        let cell = |column: &Layout| row.get(column.index).map_or("-", String::as_str);
        if indent > 0 && group.iter().all(|column| cell(column) == "-") {
            continue;
        }
        let cells: Vec<_> = group.iter().map(|column| column.lines_of(cell(column))).collect();
        for line in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
            numbers.push(number);
            lines.push(cells.iter().map(|cell| cell.get(line).cloned().unwrap_or_default()).collect());
        }
    }
    numbers.into_iter().zip(grid(&lines).lines().map(|line| " ".repeat(indent) + &line)).collect()
}

fn total_width(widths: impl Iterator<Item = usize>) -> usize {
    widths.map(|width| width + GAP).sum::<usize>().saturating_sub(GAP)
}

/// Aligns cells of one line each.
fn grid(rows: &[Vec<String>]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled).add_rows(rows);
    for column in table.column_iter_mut() {
        column.set_padding((0, GAP as u16));
    }
    table
}

fn format_cell(cell: &str) -> String {
    match cell {
        "" => "-".to_owned(),
        cell => escape::line(&cell.replace(char::is_control, " ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: [Column<'static>; 5] = [
        ("JOB", Overflow::Wrap),
        ("SCHEDULED", Overflow::Keep),
        ("STATE", Overflow::Keep),
        ("WHY", Overflow::Wrap),
        ("ID", Overflow::Omit),
    ];
    const AT: &str = "2026-12-02 10:18:00Z";
    const ID: &str = "019341f2-0000-7000-8000-000000000000";

    fn row(job: &str, why: &str) -> Vec<String> {
        [job, AT, "succeeded", why, ID].map(str::to_owned).to_vec()
    }

    #[test]
    fn names_and_times_are_whole_at_any_width() {
        let (job, since) = ("report-daily-warehouse-of-the-north", "2026-12-01 08:00:00+01:00");
        let why = format!("upstream_failed (extract-the-orders), last of 7200 triggers since {since}");
        for width in 40..200 {
            let text = table(&COLUMNS, &[row(job, &why), row("b", "")], Some(width));
            assert!(text.lines().all(|line| line.chars().count() <= width), "{width}:\n{text}");
            for (part, count) in [(job, 1), (AT, 2), (since, 1), ("extract-the-orders", 1), ("succeeded", 2)] {
                assert_eq!(text.matches(part).count(), count, "{width}:\n{text}");
            }
        }
    }

    #[test]
    fn columns_that_do_not_fit_continue_on_an_indented_line() {
        let rows = [row("report-daily", "lock_held by\u{202e}"), row("b", "")];
        let expected = [
            "JOB           SCHEDULED             STATE",
            "  WHY",
            "report-daily  2026-12-02 10:18:00Z  succeeded",
            "  lock_held by\\u{202e}",
            "b             2026-12-02 10:18:00Z  succeeded",
        ];
        assert_eq!(Vec::from_iter(table(&COLUMNS, &rows, Some(50)).lines()), expected);
    }

    #[test]
    fn a_row_that_fits_stays_on_one_line() {
        let text = table(&COLUMNS, &[row("a", "drained")], Some(100));
        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(text.contains(ID), "{text}");
    }

    #[test]
    fn without_a_terminal_a_row_is_a_line_without_empty_cells() {
        let text = table(&COLUMNS, &[row(&"x".repeat(190), ""), row("b", "two\nlines")], None);
        assert_eq!(text.lines().count(), 3, "{text}");
        assert!(text.lines().nth(1).is_some_and(|line| line.contains("  -  ")), "{text}");
        assert!(text.contains("two lines"), "{text}");
    }
}
