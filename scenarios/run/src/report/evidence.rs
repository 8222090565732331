//! Lays out the rows of an explanation, and its lines about nodes.

use kernel::time::SimTime;
use textwrap::core::display_width;

use super::layout::{Emphasis, WIDTH, escaped, wrap};
use crate::explanation::{Excerpt, NodeLine, Row, RowKind, millis};

/// Minimum width of the column of times.
pub(super) const TIME_WIDTH: usize = 8;

/// Returns the number of lines that some rows and a stuck state take.
pub(crate) fn evidence_lines(excerpt: &Excerpt, stuck: &[NodeLine]) -> usize {
    let rows = format_rows(excerpt, &|_, text| text.to_owned());
    rows.lines().count() + format_node_lines("", stuck).lines().count()
}

pub(super) fn format_rows(
    excerpt: &Excerpt,
    emphasize: &dyn Fn(Emphasis, &str) -> String,
) -> String {
    let rows = &excerpt.rows;
    let Some(last) = rows.iter().map(|it| it.at_ns).max() else { return String::new() };
    let time_width = millis(SimTime::from_nanos(last)).len().max(TIME_WIDTH);
    let node_width = rows.iter().filter_map(|it| it.node.as_deref()).map(display_width).max();
    let widths = [time_width, node_width.unwrap_or(0)];
    let heading = format!("  {:>time_width$}\n", "ms");
    rows.iter().fold(heading, |text, row| text + &format_row(row, widths, emphasize))
}

fn format_row(
    row: &Row,
    [time_width, node_width]: [usize; 2],
    emphasize: &dyn Fn(Emphasis, &str) -> String,
) -> String {
    let time = match row.kind {
        RowKind::Repeating(count) => format!("×{count}"),
        _ => millis(SimTime::from_nanos(row.at_ns)),
    };
    let sign = match (&row.label, row.kind) {
        (Some(_), _) => emphasize(Emphasis::Failure, ">"),
        (_, RowKind::Fault) => emphasize(Emphasis::Warning, "!"),
        _ => " ".to_owned(),
    };
    let prefix = match row.kind {
        RowKind::Deadline | RowKind::End => format!("{sign} {time:>time_width$}  ── "),
        _ => {
            let node = row.node.as_deref().unwrap_or_default();
            format!("{sign} {time:>time_width$}  {node:<node_width$}  ")
        }
    };
    let indent = " ".repeat(display_width(&prefix) + 2);
    let continuation = format!("{indent}  ");
    let mut effects = row.effects.iter();
    // A step of a black box shows no input.
    let first = if row.text.is_empty() { effects.next() } else { None };
    let mut text = wrap(&prefix, first.unwrap_or(&row.text), &indent);
    let mut separator = if first.is_some() { "; " } else { " → " };
    for effect in effects {
        let effect = &escaped(effect);
        let line = text.lines().last().unwrap_or_default();
        if display_width(line) + display_width(separator) + display_width(effect) <= WIDTH {
            text.pop();
            text += &format!("{separator}{effect}\n");
        } else {
            text += &wrap(&format!("{indent}→ "), effect, &continuation);
        }
        separator = "; ";
    }
    for note in &row.notes {
        text += &wrap(&format!("{indent}· "), note, &continuation);
    }
    if let Some(label) = &row.label {
        let prefix = format!("{indent}{} ", emphasize(Emphasis::Failure, "^"));
        text += &wrap(&prefix, label, &continuation);
    }
    text
}

pub(super) fn format_node_lines(title: &str, lines: &[NodeLine]) -> String {
    let Some(width) = lines.iter().map(|it| display_width(&it.node)).max() else {
        return String::new();
    };
    let mut text = format!("\n  {title}:\n");
    for NodeLine { at_ns, node, text: line } in lines {
        let start = format!("{:>10}  {node:width$}  ", millis(SimTime::from_nanos(*at_ns)));
        let indent = " ".repeat(display_width(&start));
        text += &wrap(&start, line, &format!("{indent}  "));
    }
    text
}
