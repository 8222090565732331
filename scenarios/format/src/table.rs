//! Delimited tables, as spreadsheets and scripts write them. The `csv` crate splits the cells.

use std::ops::Range;

use csv::{ReaderBuilder, StringRecord, Trim};

/// The delimiters, in order of preference. A comma is last, because it can also be a decimal mark.
pub(crate) const DELIMITERS: [char; 4] = ['\t', ';', '|', ','];
/// The number of lines that determine the delimiter.
const SAMPLE_LINES: usize = 100;

/// The number of a line, and the reason why it is invalid.
pub(crate) type LineError = (u32, String);

/// The rows of a text that have any content.
#[derive(Default)]
pub(crate) struct Table {
    /// The trimmed cells of all rows.
    cells: StringRecord,
    /// The line of each row, and its positions in `cells`.
    rows: Vec<(u32, Range<usize>)>,
}

impl Table {
    /// Splits a text, whose cells may be quoted as in RFC 4180.
    pub(crate) fn read(text: &str, delimiter: char) -> Result<Table, LineError> {
        let text = without_padding(text, delimiter)?;
        let mut builder = ReaderBuilder::new();
        builder.has_headers(false).flexible(true).trim(Trim::All).delimiter(delimiter as u8);
        let mut reader = builder.from_reader(text.as_bytes());
        let mut table = Table::default();
        let mut record = StringRecord::new();
        loop {
            let line = u32::try_from(reader.position().line()).unwrap_or(u32::MAX);
            match reader.read_record(&mut record) {
                Ok(true) if record.get(0).is_some_and(is_delimiter_hint) => (),
                Ok(true) => table.push(line, &record),
                Ok(false) => return Ok(table),
                Err(error) => return Err((line, error.to_string())),
            }
        }
    }

    /// Appends a row, unless it is empty.
    pub(crate) fn push<'c>(&mut self, line: u32, cells: impl IntoIterator<Item = &'c str> + Clone) {
        if cells.clone().into_iter().any(|cell| !cell.is_empty()) {
            let start = self.cells.len();
            self.cells.extend(cells);
            self.rows.push((line, start..self.cells.len()));
        }
    }

    /// Returns the line and the cells of each row.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (u32, Vec<&str>)> {
        let cells = |range: &Range<usize>| range.clone().map(|it| &self.cells[it]).collect();
        self.rows.iter().map(move |(line, range)| (*line, cells(range)))
    }

    /// Returns the table without its first rows, and without the columns that are then empty.
    pub(crate) fn body(mut self, skipped_rows: usize) -> Table {
        self.rows.drain(..skipped_rows);
        let mut is_filled: Vec<bool> = Vec::new();
        for (_, cells) in self.rows() {
            is_filled.resize(is_filled.len().max(cells.len()), false);
            cells.iter().zip(&mut is_filled).for_each(|(cell, it)| *it |= !cell.is_empty());
        }
        if !is_filled.contains(&false) {
            return self;
        }
        let mut body = Table::default();
        for (line, cells) in self.rows() {
            body.push(
                line,
                cells.iter().zip(&is_filled).filter(|(_, it)| **it).map(|(cell, _)| *cell),
            );
        }
        body
    }
}

/// Returns whether a cell starts the line `sep=;`, by which Excel learns the delimiter.
fn is_delimiter_hint(cell: &str) -> bool {
    cell == "sep="
}

/// Returns the delimiter that most lines have, or `None` if more of them have only spaces between
/// their words.
pub(crate) fn find_delimiter<'t>(lines: impl Iterator<Item = &'t str>) -> Option<char> {
    let outside = |line: &str| String::from_iter(chars_outside_quotes(line.trim()).map(|(_, c)| c));
    let sample = lines.filter(|line| !line.trim().is_empty()).take(SAMPLE_LINES);
    let sample = Vec::from_iter(sample.map(outside));
    let count = |delimiter: &char| sample.iter().filter(|line| line.contains(*delimiter)).count();
    let best = DELIMITERS.into_iter().rev().max_by_key(count)?;
    // The lines above the first delimiter can be a title.
    let rest = sample.iter().skip_while(|line| !line.contains(best));
    let spaced = rest.filter(|line| !line.contains(best) && line.contains(' ')).count();
    (count(&best) > spaced).then_some(best)
}

/// Describes the first two names that differ only in their case. Single letters are distinct.
pub(crate) fn find_case_twins(names: &[impl AsRef<str>]) -> Option<String> {
    let mut seen = std::collections::BTreeMap::new();
    let words = names
        .iter()
        .map(AsRef::as_ref)
        .filter(|name| name.chars().filter(|next| next.is_alphabetic()).count() > 1);
    words.into_iter().find_map(|name| {
        let earlier = seen.insert(name.to_lowercase(), name)?;
        let [earlier, name] = [earlier, name].map(crate::syntax::message_text::sanitize_input);
        Some(format!("`{earlier}` and `{name}` differ only in case"))
    })
}

/// Returns the characters of `line` that are outside double quotes, with their byte offsets.
pub(crate) fn chars_outside_quotes(line: &str) -> impl Iterator<Item = (usize, char)> {
    let mut is_quoted = false;
    line.char_indices().filter(move |(_, c)| {
        is_quoted ^= *c == '"';
        !is_quoted && *c != '"'
    })
}

/// Removes the spaces before an opening quote, which would make it an ordinary character. Keeps an
/// empty line as an empty row, because `csv` would count it toward the next one.
fn without_padding(text: &str, delimiter: char) -> Result<String, LineError> {
    let mut result = String::with_capacity(text.len());
    let mut open_quote = None;
    for (line, content) in (1..).zip(text.lines()) {
        for (index, part) in content.split('"').enumerate() {
            if index > 0 {
                if open_quote.is_none() {
                    let unpadded = result.trim_end_matches(' ');
                    if unpadded.is_empty() || unpadded.ends_with([delimiter, '\n']) {
                        result.truncate(unpadded.len());
                    }
                }
                open_quote = open_quote.xor(Some(line));
                result.push('"');
            }
            result.push_str(part);
        }
        result.push_str(if content.is_empty() && open_quote.is_none() { " \n" } else { "\n" });
    }
    open_quote.map_or(Ok(result), |line| Err((line, "a quote is never closed".to_owned())))
}

/// Returns the error for a number such as `0,4`, whose comma could also group its digits.
pub(crate) fn decimal_comma_error(cell: &str) -> Option<String> {
    let (whole, fraction) = cell.split_once(',')?;
    let is_number = whole.replace(['.', ' '], "").parse::<u64>().is_ok()
        && fraction.starts_with(|c: char| c.is_ascii_digit());
    is_number.then(|| {
        format!(
            "`{}` has a decimal comma or a thousands separator; write numbers as in `1234.5`",
            crate::syntax::message_text::sanitize_input(cell)
        )
    })
}
