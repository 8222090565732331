//! Parser for edge lists: one `a b` per line, or a table delimited by commas, semicolons or tabs, with an optional
//! header.

use std::collections::BTreeSet;

use super::{ParsedGraph, TopologyError, WeightFormat, line_error, row, sanitize, weight_rank};

/// Header names that identify the source column.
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

/// Column indices of a table.
struct Columns {
    from: usize,
    to: usize,
    weight: Option<(usize, WeightFormat)>,
}

/// Parses an edge list. A line with a single name declares a node, which may be isolated. A comment starts with `#` at
/// the start of a word, or `%` at the start of a line.
pub(super) fn read(text: &str) -> Result<ParsedGraph, TopologyError> {
    let mut parsed = ParsedGraph::default();
    let mut columns = Columns {
        from: 0,
        to: 1,
        weight: Some((2, WeightFormat::of(""))),
    };
    let first = text
        .lines()
        .map(without_comment)
        .find(|line| !line.trim().is_empty());
    let separator_in = |line: &str| row::delimiter(split_attributes(line).0, *b",;\t");
    let separator = first.and_then(separator_in);
    let (mut is_first, mut width) = (true, None);
    for (line, content) in (1..).zip(text.lines()) {
        let (content, weight_field) = split_attributes(without_comment(content));
        let separator = separator.or_else(|| separator_in(content));
        let cells = row::cells(content, separator).map_err(|problem| line_error(line, problem))?;
        let cells: Vec<&str> = cells.iter().map(AsRef::as_ref).collect();
        if cells.iter().all(|cell| cell.is_empty()) {
            continue;
        }
        if std::mem::take(&mut is_first)
            && let Some(head) = header(&cells)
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
            return Err(line_error(line, problem));
        }
        let cell = |place: usize| cells.get(place).copied().filter(|cell| !cell.is_empty());
        match (cell(columns.from), cell(columns.to)) {
            (Some(node), None) if cells.len() == 1 => {
                parsed.add_node(node);
            }
            (Some(from), Some(to)) => {
                let column = columns.weight.as_ref();
                let column = column.and_then(|(index, format)| Some((*format, cell(*index)?)));
                let weight_field = column
                    .or_else(|| weight_field.map(|(name, text)| (WeightFormat::of(name), text)));
                let weight = match weight_field {
                    None => None,
                    Some((format, text)) => Some(format.parse(text).ok_or_else(|| {
                        let problem = format!(
                            "invalid weight `{}`, expected a non-negative number or duration",
                            sanitize(text)
                        );
                        line_error(line, problem)
                    })?),
                };
                parsed.add_edge(from, to, weight);
            }
            _ => return Err(line_error(line, "an edge needs two endpoints, as in `0 1`")),
        }
    }
    Ok(parsed)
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

/// Splits a NetworkX line such as `1 2 {'weight': 3}` into the text before the brace and the preferred weight
/// attribute.
fn split_attributes(line: &str) -> (&str, Option<(&str, &str)>) {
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
    let best = pairs.filter_map(|(name, value)| Some((weight_rank(name)?, (name, value))));
    (edge, best.min().map(|(_, pair)| pair))
}

fn unquoted(cell: &str) -> &str {
    let cell = cell.trim();
    let inner = cell
        .strip_prefix('"')
        .and_then(|cell| cell.strip_suffix('"'));
    inner.unwrap_or(cell)
}

/// Returns the column indices if `cells` is a header row.
fn header(cells: &[&str]) -> Option<Columns> {
    let find = |names: &[&str]| {
        let matches_name = |cell: &&str| names.contains(&cell.to_lowercase().as_str());
        cells.iter().position(matches_name)
    };
    let (from, to) = (find(&FROM)?, find(&TO)?);
    let weights = cells.iter().enumerate();
    let weights = weights.filter_map(|(index, cell)| Some((weight_rank(cell)?, index)));
    // If there is exactly one column besides the endpoints, it is the weight, regardless of its name.
    let only = (0..cells.len()).find(|index| cells.len() == 3 && ![from, to].contains(index));
    let weight = weights.min().map(|(_, index)| index).or(only);
    let weight = weight.map(|index| (index, WeightFormat::of(cells[index])));
    Some(Columns { from, to, weight })
}
