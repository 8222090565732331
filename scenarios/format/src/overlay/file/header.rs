//! The header of an edge list: finds it below any title, and tells it from a first edge.

use super::weight::is_other_quantity;
use super::{TopologyError, WeightFormat, line_error, sanitize, weight_rank};
use crate::table::Table;

/// Header names that identify the source column. Only the first ones are unlikely names of nodes.
const SOURCE_HEADERS: [&str; 8] = ["source", "from", "src", "node1", "origin", "start", "a", "u"];
const TARGET_HEADERS: [&str; 9] =
    ["target", "to", "dst", "dest", "destination", "end", "node2", "b", "v"];
const UNLIKELY_NODES: usize = 3;
/// The number of rows that can precede the header.
const TITLE_ROWS_MAX: usize = 10;

/// The positions of the columns of a table.
pub(super) struct Columns {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) weight: Option<usize>,
    /// The number of columns in the header, if there is one.
    pub(super) width: Option<usize>,
}

impl Default for Columns {
    fn default() -> Columns {
        Columns { from: 0, to: 1, weight: Some(2), width: None }
    }
}

impl Columns {
    /// Returns the columns if `cells` has the names of a header.
    pub(super) fn of_header(cells: &[&str]) -> Option<Columns> {
        let from = position(cells, &SOURCE_HEADERS)?;
        let to = position(cells, &TARGET_HEADERS)?;
        if cells.len() == 3 && is_data(cells[2]) {
            return None;
        }
        let ranked =
            cells.iter().zip(0..).filter_map(|(cell, index)| Some((weight_rank(cell)?, index)));
        // The only other column is the weight, unless its name excludes that. An index has no name.
        let is_other = |index: &usize| ![from, to].contains(index) && !cells[*index].is_empty();
        let others = Vec::from_iter((0..cells.len()).filter(is_other));
        let weight = ranked.min().map(|(_, index)| index).or(others
            .first()
            .copied()
            .filter(|it| others.len() == 1 && !is_other_quantity(cells[*it])));
        Some(Columns { from, to, weight, width: Some(cells.len()) })
    }

    pub(super) fn uses(&self, index: usize) -> bool {
        [Some(self.from), Some(self.to), self.weight].contains(&Some(index))
    }
}

/// Returns the position of the first of `names` that is in `cells`.
fn position(cells: &[&str], names: &[&str]) -> Option<usize> {
    names.iter().find_map(|name| cells.iter().position(|cell| cell.eq_ignore_ascii_case(name)))
}

/// Returns whether a cell is a number, a duration or the start of NetworkX's attributes.
fn is_data(cell: &str) -> bool {
    WeightFormat::PLAIN.parse(cell).is_some() || cell.starts_with('{')
}

/// Returns whether the first two cells of a row are single letters, as in `u v`.
fn has_letters(cells: &[&str]) -> bool {
    cells.iter().take(2).all(|it| it.len() == 1 && !is_data(it))
}

/// Returns the number of rows above the header, or `None` if there is no header.
///
/// # Errors
/// Fails if the first row could be a title or an unknown header, as well as part of the graph.
pub(super) fn find_header(
    table: &Table,
    is_delimited: bool,
) -> Result<Option<usize>, TopologyError> {
    let filled = |cells: &[&str]| cells.iter().filter(|cell| !cell.is_empty()).count();
    let mut has_only_titles = true;
    for (index, (_, cells)) in table.rows().enumerate().take(TITLE_ROWS_MAX + 1) {
        if let Some(columns) = Columns::of_header(&cells)
            && (has_only_titles || position(&cells, &SOURCE_HEADERS[..UNLIKELY_NODES]).is_some())
            && !recurs(table, index, &[cells[columns.from], cells[columns.to]])
            && !(cells.len() == 2
                && table.rows().skip(index).take(2).all(|(_, it)| has_letters(&it)))
        {
            return Ok(Some(index));
        }
        has_only_titles &= filled(&cells) == 1;
    }
    let Some((line, mut first)) = table.rows().next() else { return Ok(None) };
    first.retain(|cell| !cell.is_empty());
    if table.rows().nth(1).is_none()
        || first.iter().any(|it| is_data(it))
        || recurs(table, 0, &first)
    {
        return Ok(None);
    }
    // `r1` is like `r2`, and a single word in a plain list is like any name that is no number.
    let stem = |name: &str| name.trim_end_matches(|c: char| c.is_ascii_digit()).to_owned();
    let is_alike = |other: &&str| match first[..] {
        [name] if !name.contains(' ') && !is_delimited => !other.is_empty() && !is_data(other),
        _ => stem(first[0]) != first[0] && stem(first[0]) == stem(other),
    };
    if table.rows().skip(1).any(|(_, cells)| cells.iter().take(2).any(is_alike)) {
        return Ok(None);
    }
    let message = format!(
        "`{}` could be a header or a title, because these names never recur; name the columns \
         `from` and `to`, in this row or in a new one next to it",
        sanitize(&first.join(" "))
    );
    Err(line_error(line, message))
}

/// Returns whether a later row, other than a copy of the one at `index`, has one of these names.
fn recurs(table: &Table, index: usize, names: &[&str]) -> bool {
    let names = &names[..names.len().min(2)];
    let mut rows = table.rows().skip(index).map(|(_, cells)| cells);
    let own = rows.next().filter(|it| position(it, &SOURCE_HEADERS[..UNLIKELY_NODES]).is_some());
    rows.any(|cells| Some(&cells) != own.as_ref() && cells.iter().any(|cell| names.contains(cell)))
}

/// Rejects a title or a footer around a list of numbered nodes. `rows` are those of the graph.
pub(super) fn check_margins<'t>(
    rows: impl Iterator<Item = (u32, Vec<&'t str>)>,
    columns: &Columns,
) -> Result<(), TopologyError> {
    let mut worded = None;
    let mut count = 0;
    for (line, cells) in rows {
        let mut names = [columns.from, columns.to].into_iter().filter_map(|it| cells.get(it));
        if let Some(word) = names.find(|it| !it.is_empty() && !is_data(it)) {
            if worded.is_some() {
                return Ok(());
            }
            worded = Some((count, line, *word));
        }
        count += 1;
    }
    match worded {
        Some((index, line, word)) if count > 2 && (index == 0 || index == count - 1) => {
            let message = format!(
                "`{}` could be a title or a footer, because all other nodes are numbers; remove \
                 this row, or number the node",
                sanitize(word)
            );
            Err(line_error(line, message))
        }
        _ => Ok(()),
    }
}
