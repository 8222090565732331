//! Splits one row of a delimited text file into cells.

use std::borrow::Cow;

/// Returns the characters of `line` that are outside double quotes, with their byte offsets.
pub(crate) fn chars_outside_quotes(line: &str) -> impl Iterator<Item = (usize, char)> {
    let mut is_quoted = false;
    line.char_indices().filter(move |(_, c)| {
        is_quoted ^= *c == '"';
        !is_quoted && *c != '"'
    })
}

/// Returns the first of `candidates` that occurs in `line` outside quotes.
pub(crate) fn find_delimiter(line: &str, candidates: [u8; 3]) -> Option<u8> {
    let occurs = |byte: &u8| chars_outside_quotes(line).any(|(_, c)| c == char::from(*byte));
    candidates.into_iter().find(occurs)
}

/// Returns the trimmed cells of a row. Cells may be quoted as in RFC 4180. If `delimiter` is
/// `None`, whitespace separates the cells.
pub(crate) fn split_cells(
    line: &str,
    delimiter: Option<u8>,
) -> Result<Vec<Cow<'_, str>>, &'static str> {
    let byte = delimiter.unwrap_or(b' ');
    let is_separator = |c: char| c == char::from(byte) || delimiter.is_none() && c.is_whitespace();
    let mut cells: Vec<Cow<'_, str>> = if line.contains('"') {
        if line.matches('"').count() % 2 == 1 {
            return Err("a quote is never closed; a quoted cell cannot span lines");
        }
        // CSV recognizes a quote only at the start of a cell, so remove the padding first.
        let ends = chars_outside_quotes(line).filter(|(_, c)| is_separator(*c));
        let mut row = String::new();
        let mut start = 0;
        for (end, c) in ends {
            row.push_str(line[start..end].trim());
            row.push(char::from(byte));
            start = end + c.len_utf8();
        }
        row.push_str(line[start..].trim());
        let mut builder = csv::ReaderBuilder::new();
        let mut reader = builder.has_headers(false).delimiter(byte).from_reader(row.as_bytes());
        let record = reader.records().next().and_then(Result::ok);
        let record = record.ok_or("this row is not valid CSV")?;
        record.iter().map(|cell| cell.trim().to_owned().into()).collect()
    } else {
        line.split(is_separator).map(|cell| cell.trim().into()).collect()
    };
    cells.retain(|cell| delimiter.is_some() || !cell.is_empty());
    Ok(cells)
}
