//! Lists of edges: `a b` in a line, or a table whose columns are separated by commas, semicolons or tabs, with a head or without.

use std::collections::BTreeSet;

use super::{Impossible, Listed, WeightFormat, at, is_weight, row, shown};

/// What the ends of an edge are called in the head of a table.
const FROM: [&str; 8] = [
    "source", "from", "src", "origin", "start", "node1", "a", "u",
];
const TO: [&str; 9] = [
    "target",
    "to",
    "dst",
    "dest",
    "destination",
    "end",
    "node2",
    "b",
    "v",
];

/// Where a table has what.
struct Columns {
    from: usize,
    to: usize,
    weight: Option<(usize, WeightFormat)>,
}

/// Reads a list. A line with one name is a node that may have no edge; A `#` that starts a word begins a comment, as does `%` at the start of a line.
pub(super) fn read(text: &str) -> Result<Listed, Impossible> {
    let mut listed = Listed::default();
    let mut columns = Columns {
        from: 0,
        to: 1,
        weight: Some((2, WeightFormat::of(""))),
    };
    let first = text
        .lines()
        .map(without_comment)
        .find(|line| !line.trim().is_empty());
    let separator_in = |line: &str| row::delimiter(with_attributes(line).0, *b",;\t");
    let separator = first.and_then(separator_in);
    let (mut is_first, mut width) = (true, None);
    for (line, content) in (1..).zip(text.lines()) {
        let (content, said) = with_attributes(without_comment(content));
        let separator = separator.or_else(|| separator_in(content));
        let cells = row::cells(content, separator).map_err(|problem| at(line, problem))?;
        let cells: Vec<&str> = cells.iter().map(AsRef::as_ref).collect();
        if cells.iter().all(|cell| cell.is_empty()) {
            continue;
        }
        if std::mem::take(&mut is_first)
            && let Some(head) = head(&cells)
            && !mentions_any(text.lines().skip(line as usize), &cells)
        {
            (columns, width) = (head, Some(cells.len()));
            continue;
        }
        if cells
            .iter()
            .skip(width.unwrap_or(3))
            .any(|cell| !cell.is_empty())
        {
            let problem = match width {
                Some(_) => {
                    "this row has more cells than the header; quote names that contain the delimiter"
                }
                None => {
                    "expected two nodes and at most a weight; for more columns add a header such as `source,target,weight,label`"
                }
            };
            return Err(at(line, problem));
        }
        let cell = |place: usize| cells.get(place).copied().filter(|cell| !cell.is_empty());
        match (cell(columns.from), cell(columns.to)) {
            (Some(node), None) if cells.len() == 1 => {
                listed.node(node);
            }
            (Some(from), Some(to)) => {
                let column = columns.weight.as_ref();
                let column = column.and_then(|(index, format)| Some((*format, cell(*index)?)));
                let said =
                    column.or_else(|| said.map(|(name, text)| (WeightFormat::of(name), text)));
                let weight = match said {
                    None => None,
                    Some((format, text)) => Some(format.parse(text).ok_or_else(|| {
                        let problem = format!(
                            "`{}` after two nodes, expected a weight: a number or a time from 0 on",
                            shown(text)
                        );
                        at(line, problem)
                    })?),
                };
                listed.edge(from, to, weight);
            }
            _ => return Err(at(line, "an edge has two ends, as in `0 1`")),
        }
    }
    Ok(listed)
}

fn without_comment(line: &str) -> &str {
    if line.starts_with('%') {
        return "";
    }
    let starts_word = |index: usize| {
        line[..index]
            .chars()
            .next_back()
            .is_none_or(char::is_whitespace)
    };
    let comment = row::unquoted(line).find(|(index, c)| *c == '#' && starts_word(*index));
    comment.map_or(line, |(index, _)| &line[..index])
}

/// Returns whether a cell of the first line appears again in `lines`, in which case the first line is an edge and not a header.
fn mentions_any<'t>(lines: impl Iterator<Item = &'t str>, first: &[&str]) -> bool {
    let first: BTreeSet<&str> = first.iter().copied().collect();
    lines
        .flat_map(|line| without_comment(line).split([',', ';', '\t', ' ']))
        .map(unquoted)
        .any(|cell| !cell.is_empty() && first.contains(cell))
}

/// A line as networkx writes it, `1 2 {'weight': 3}`: what comes before the bracket, and the best weight in it.
fn with_attributes(line: &str) -> (&str, Option<(&str, &str)>) {
    let inside = line
        .trim_end()
        .strip_suffix('}')
        .and_then(|line| line.split_once('{'));
    let Some((edge, attributes)) = inside else {
        return (line, None);
    };
    let pairs = attributes
        .split(',')
        .filter_map(|pair| pair.split_once(':'));
    let pairs = pairs.map(|(name, value)| {
        let quotes = [' ', '\'', '"'];
        (name.trim_matches(quotes), value.trim_matches(quotes))
    });
    let best = pairs.filter_map(|(name, value)| Some((is_weight(name)?, (name, value))));
    (edge, best.min().map(|(_, pair)| pair))
}

fn unquoted(cell: &str) -> &str {
    let cell = cell.trim();
    let inner = cell
        .strip_prefix('"')
        .and_then(|cell| cell.strip_suffix('"'));
    inner.unwrap_or(cell)
}

/// The columns, if these cells are the head of a table.
fn head(cells: &[&str]) -> Option<Columns> {
    let find = |names: &[&str]| {
        let is_it = |cell: &&str| names.contains(&cell.to_lowercase().as_str());
        cells.iter().position(is_it)
    };
    let (from, to) = (find(&FROM)?, find(&TO)?);
    let weights = cells.iter().enumerate();
    let weights = weights.filter_map(|(place, cell)| Some((is_weight(cell)?, place)));
    // A single column beside the ends is the weight, whatever its name.
    let only = (0..cells.len()).find(|place| cells.len() == 3 && ![from, to].contains(place));
    let weight = weights.min().map(|(_, place)| place).or(only);
    let weight = weight.map(|place| (place, WeightFormat::of(cells[place])));
    Some(Columns { from, to, weight })
}
