//! Parser for edge lists: one `a b` per line, or a delimited table, with an optional header.

use super::header::{Columns, check_margins, find_header};
use super::{
    ParsedGraph, TopologyError, Weight, WeightFormat, check_link_limit, line_error, sanitize,
    weight_rank,
};
use crate::table::{
    DELIMITERS, LineError, Table, chars_outside_quotes, decimal_comma_error, find_delimiter,
};

/// The widths of the header and the edges so far, each as a number of cells and a line number.
/// Empty cells at the end of a row can stand for missing values or be padding.
#[derive(Default)]
struct RowWidths {
    /// The longest row, not counting empty cells at its end.
    longest: Option<(usize, u32)>,
    /// The shortest row, counting all of its cells.
    shortest: Option<(usize, u32)>,
}

impl RowWidths {
    /// Records a row, and rejects it if it does not have the same columns as the earlier rows.
    /// Ragged rows usually belong to another format, such as one that starts with a node count.
    fn check(&mut self, cells: &[&str], line: u32) -> Result<(), TopologyError> {
        let filled = cells.iter().rposition(|cell| !cell.is_empty()).map_or(0, |last| last + 1);
        let (found, (expected, other)) = match (self.shortest, self.longest) {
            (Some(shortest), _) if filled > shortest.0 => (filled, shortest),
            (_, Some(longest)) if cells.len() < longest.0 => (cells.len(), longest),
            _ => {
                self.longest = self.longest.max(Some((filled, line)));
                let row = (cells.len(), line);
                self.shortest = Some(self.shortest.map_or(row, |shortest| shortest.min(row)));
                return Ok(());
            }
        };
        let message = format!(
            "this row has {found} cells, but line {other} has {expected}; give every edge the \
             same columns, and remove rows that are not edges, such as counts or coordinates"
        );
        Err(line_error(line, message))
    }
}

/// Parses an edge list. A line with a single name declares a node, which may be isolated. A comment
/// starts with `#` at the start of a word, or `%` at the start of a line.
pub(super) fn read(text: &str) -> Result<ParsedGraph, TopologyError> {
    check_link_limit(text.bytes().filter(|byte| *byte == b'\n').count() as u64)?;
    let delimiter =
        find_delimiter(text.lines().map(|line| split_attributes(without_table_comment(line)).0));
    let table = match delimiter {
        Some(delimiter) => {
            let lines = text.lines().flat_map(|line| [without_table_comment(line), "\n"]);
            Table::read(&String::from_iter(lines), delimiter)
        }
        None => split_words(text),
    };
    let table = table.map_err(|(line, message)| line_error(line, message))?;
    let titles = find_header(&table, delimiter.is_some())?;
    let table = table.body(titles.unwrap_or(0));
    let mut rows = table.rows();
    let mut parsed = ParsedGraph { is_list: true, ..ParsedGraph::default() };
    let mut widths = RowWidths::default();
    let mut columns = Columns::default();
    let mut format = WeightFormat::PLAIN;
    let header = titles.and_then(|_| rows.next());
    if let Some((line, header)) = &header {
        columns = Columns::of_header(header).unwrap_or_default();
        if let Some(name) = columns.weight.and_then(|index| header.get(index)) {
            format = WeightFormat::from_name(name).map_err(|message| line_error(*line, message))?;
            parsed.weight_name = Some((*name).to_owned());
        }
        widths.check(header, *line)?;
        let unused = header.iter().enumerate().filter(|(index, _)| !columns.uses(*index));
        parsed.ignore(unused.map(|(_, name)| *name));
    }
    // Concatenated exports repeat their header.
    let is_edge = |(_, cells): &(u32, Vec<&str>)| header.as_ref().is_none_or(|it| it.1 != *cells);
    for (line, mut cells) in rows.filter(is_edge) {
        let attributes = take_attributes(&mut cells);
        let attributes = split_attributes(&attributes).1;
        parsed.ignore_all_but_weight(attributes.iter().map(|(name, _)| *name));
        check_row(&cells, &columns, delimiter).map_err(|message| line_error(line, message))?;
        let cell = |index: usize| cells.get(index).copied().filter(|cell| !cell.is_empty());
        match (cell(columns.from), cell(columns.to)) {
            (Some(node), None) if cells.len() == 1 && is_lone_node(node) => {
                _ = parsed.add_node(node)
            }
            (Some(from), Some(to)) => {
                widths.check(&cells, line)?;
                let column =
                    columns.weight.and_then(cell).map(|text| parse_weight(format, text, delimiter));
                let ranked = attributes.iter().filter_map(|it| Some((weight_rank(it.0)?, it)));
                let attribute = ranked.min().map(|(_, (name, text))| {
                    parse_weight(WeightFormat::from_name(name)?, text, delimiter)
                });
                let weight = column
                    .or(attribute)
                    .transpose()
                    .map_err(|message| line_error(line, message))?;
                if weight.is_none()
                    && columns.weight.is_some_and(|index| header.is_some() || index < cells.len())
                {
                    parsed.empty_cell.get_or_insert(line);
                }
                parsed.add_edge(from, to, weight);
            }
            _ => return Err(line_error(line, "an edge needs two endpoints, as in `0 1`")),
        }
    }
    check_margins(table.rows().filter(is_edge), &columns)?;
    Ok(parsed)
}

/// Returns whether the only cell of a row is a name, and not a rule, a fence or a quoted edge.
fn is_lone_node(cell: &str) -> bool {
    let is_quoted_edge =
        cell.split([',', ';']).filter(|it| it.trim().parse::<f64>().is_ok()).count() > 1;
    cell.contains(char::is_alphanumeric) && !is_quoted_edge
}

/// Splits each line at whitespace outside quotes.
fn split_words(text: &str) -> Result<Table, LineError> {
    let mut table = Table::default();
    for (line, content) in (1..).zip(text.lines().map(without_comment)) {
        let edge = split_attributes(content).0;
        if edge.matches('"').count() % 2 == 1 {
            return Err((line, "a quote is never closed".to_owned()));
        }
        let spaces = chars_outside_quotes(edge).filter(|(_, c)| c.is_whitespace());
        let mut start = 0;
        let mut words = Vec::new();
        for end in spaces.map(|(offset, _)| offset).chain([edge.len()]) {
            let word = edge[start..end].trim();
            start = end;
            if words.len() < 2 && chars_outside_quotes(word).any(|(_, c)| matches!(c, ',' | ';')) {
                let message = format!(
                    "`{}` has a delimiter, but spaces separate the cells of this file; use one kind \
                     of separator, and quote names that contain another",
                    sanitize(word)
                );
                return Err((line, message));
            }
            let unquoted = word.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
            words
                .extend((!word.is_empty()).then(|| unquoted.unwrap_or(word).replace("\"\"", "\"")));
        }
        let attributes = Some(content[edge.len()..].trim()).filter(|it| !it.is_empty());
        table.push(line, words.iter().map(String::as_str).chain(attributes));
    }
    Ok(table)
}

/// Rejects a row with too many cells, and one that a decimal comma may have split.
fn check_row(cells: &[&str], columns: &Columns, delimiter: Option<char>) -> Result<(), String> {
    let is_integer = |text: &str| text.parse::<u64>().is_ok();
    if let (Some(','), [words, fraction]) = (delimiter, cells)
        && let [_, _, .., whole] = Vec::from_iter(words.split_whitespace())[..]
        && is_integer(whole)
        && let Some(message) = decimal_comma_error(&format!("{whole},{fraction}"))
    {
        return Err(message);
    }
    let width = columns.width.unwrap_or(3);
    if cells.iter().skip(width).all(|cell| cell.is_empty()) {
        return Ok(());
    }
    let mut message = match columns.width {
        Some(_) => {
            "this row has more cells than the header; quote names that contain the delimiter"
        }
        None => {
            "expected two nodes and at most a weight; for more columns add a header such as \
             `source,target,weight,label`"
        }
    }
    .to_owned();
    if delimiter == Some(',') && cells[width - 1..].iter().all(|cell| is_integer(cell)) {
        message += "; if the weight has a decimal comma, write a point";
    }
    Err(message)
}

fn parse_weight(
    format: WeightFormat,
    text: &str,
    delimiter: Option<char>,
) -> Result<Weight, String> {
    format.parse(text).ok_or_else(|| {
        let mut message = super::invalid_weight(text);
        if let Some(delimiter @ (',' | ';')) = delimiter
            && text.contains(char::is_whitespace)
        {
            message += &format!(
                "; `{delimiter}` separates the cells of this row, so quote names that contain it, \
                 as in `\"a{delimiter}b\" c 1`"
            );
        }
        message
    })
}

fn without_comment(line: &str) -> &str {
    before_comment(line, |_| true)
}

/// In a table, `#` can also be the name of a column, or part of a name such as `Rack #1`.
fn without_table_comment(line: &str) -> &str {
    before_comment(line, |index| {
        let rest = &line[index + 1..];
        let is_numbering = index > 0 && rest.starts_with(|c: char| c.is_ascii_digit());
        !is_numbering && !rest.starts_with(DELIMITERS)
    })
}

/// `is_comment` receives the position of each `#` that starts a word.
fn before_comment(line: &str, is_comment: impl Fn(usize) -> bool) -> &str {
    if line.starts_with('%') {
        return "";
    }
    if !line.contains('#') {
        return line;
    }
    let starts_word =
        |index: usize| line[..index].chars().next_back().is_none_or(char::is_whitespace);
    let attributes = chars_outside_quotes(line).find(|(_, next)| *next == '{');
    let (edge, attributes) = line.split_at(attributes.map_or(line.len(), |(index, _)| index));
    let in_attributes =
        chars_outside_strings(attributes).map(|(index, next)| (edge.len() + index, next));
    let characters = chars_outside_quotes(edge).chain(in_attributes);
    let mut signs = characters.filter(|(_, next)| *next == '#').map(|(index, _)| index);
    signs.find(|it| starts_word(*it) && is_comment(*it)).map_or(line, |index| &line[..index])
}

/// Removes the cells of NetworkX's attributes from the end of a row, and returns their text.
fn take_attributes(cells: &mut Vec<&str>) -> String {
    let start = cells.iter().position(|cell| cell.starts_with('{'));
    let is_closed = cells.last().is_some_and(|cell| cell.ends_with('}'));
    match start {
        Some(start) if is_closed => cells.split_off(start).join(","),
        _ => String::new(),
    }
}

/// Splits a NetworkX line such as `1 2 {'weight': 3}` into the text before the brace and the names
/// and values of its attributes.
fn split_attributes(line: &str) -> (&str, Vec<(&str, &str)>) {
    let inside = line.trim_end().strip_suffix('}').and_then(|line| line.split_once('{'));
    let Some((edge, attributes)) = inside else {
        return (line, Vec::new());
    };
    let mut depth = 0;
    let commas = chars_outside_strings(attributes).filter(|(_, next)| {
        depth += i32::from("([{".contains(*next)) - i32::from(")]}".contains(*next));
        *next == ',' && depth == 0
    });
    let mut start = 0;
    let pairs = commas.map(|(index, _)| index).chain([attributes.len()]).filter_map(|end| {
        let pair = &attributes[std::mem::replace(&mut start, end + 1)..end];
        let (colon, _) = chars_outside_strings(pair).find(|(_, next)| *next == ':')?;
        Some((&pair[..colon], &pair[colon + 1..]))
    });
    let pairs = pairs.map(|(name, value)| {
        let quotes = [' ', '\'', '"'];
        (name.trim_matches(quotes), value.trim_matches(quotes))
    });
    (edge, pairs.collect())
}

/// Returns the characters that are outside Python's string literals, with their byte offsets.
fn chars_outside_strings(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut quote = None;
    let mut is_escaped = false;
    text.char_indices().filter(move |&(_, next)| {
        let was_outside = quote.is_none();
        match quote {
            None if matches!(next, '"' | '\'') => quote = Some(next),
            Some(open) if next == open && !is_escaped => quote = None,
            _ => (),
        }
        is_escaped = next == '\\' && !is_escaped;
        was_outside && quote.is_none()
    })
}
