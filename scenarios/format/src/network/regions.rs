//! Declares `network.regions`, a matrix of inter-region latencies like those that cloud providers
//! and measurement studies publish.

use std::collections::BTreeMap;

use kernel::summary::pluralize;
use kernel::time::SimDuration;
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use crate::heading::{Direction, Heading};
use crate::overlay::duration_from_nanos;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::file::FileReference;
use crate::syntax::file_form::file;
use crate::syntax::forms::{Form, list};
use crate::syntax::message_text::sanitize_input;
use crate::syntax::scalars::{flag, positive_time, text};
use crate::syntax::serialize::OptionalFields;
use crate::table::{LineError, Table, decimal_comma_error, find_case_twins, find_delimiter};

/// Parses the regions and the placement of nodes in them. Returns `None` after reporting an error.
pub(crate) fn parse_regions(f: &mut Fields<'_>) -> Option<Regions> {
    let doc = "CSV file with the latencies between regions, relative to the scenario file. Without \
        a header, regions are named after the row labels or numbered from 0.";
    let table = f.field("matrix", file(), doc);
    let doc = "Treat the values as round-trip times. Default: only if the title or the first cell \
        states that, as `rtt` does.";
    let round_trip = f.optional("round_trip", flag(), doc);
    let doc = "Unit of plain numbers in the matrix. A cell may specify a different unit. Default: that \
        of the title or the first cell, as in `latency_us`, or else 1ms.";
    let unit = f.optional("unit", positive_time(), doc);
    let doc = "Region of each node in order, repeated as needed. By default, nodes are assigned \
        round-robin to all regions.";
    let placement = f.optional("of", list(text().spanned()), doc).map(|names| {
        let normalize = |(span, name): (_, String)| (span, input::normalized(&name).into_owned());
        Vec::from_iter(names.into_iter().map(normalize))
    });
    let path = &table.name.source_path;
    if f.is_describing() || path.is_empty() {
        return None;
    }
    let is_used = |name: &str| {
        placement.iter().all(|names| names.is_empty() || names.iter().any(|(_, used)| used == name))
    };
    let direction = round_trip
        .map(|is_round_trip| if is_round_trip { Direction::RoundTrip } else { Direction::OneWay });
    let stated = Heading { unit, direction };
    let Matrix { names, delays, format } = match parse_matrix(&table.text, stated, is_used) {
        Ok(parsed) => parsed,
        Err((line, error)) => {
            let title = format!("`{}`, line {line}: {error}", sanitize_input(path));
            let error = Diagnostic::error(Code::S107, f.span_of("matrix"), title);
            f.report(error.label("invalid latency matrix"));
            return None;
        }
    };
    let mut node_regions = Vec::new();
    for (span, name) in placement.iter().flatten() {
        let found = (0..).zip(&names).find(|(_, region_name)| *region_name == name);
        let Some((number, _)) = found else {
            let title = format!("unknown region `{}`", sanitize_input(name));
            let error = Diagnostic::error(Code::S102, *span, title).label("not in the matrix");
            f.report(error.suggest(name, names.iter().map(String::as_str)).quote_suggestion());
            return None;
        };
        node_regions.push(number);
    }
    if node_regions.is_empty() {
        node_regions = (0..).take(names.len()).collect();
    }
    // Published latency tables often have empty cells. An empty cell is an error only if both of
    // its regions contain nodes.
    let mut occupied_regions: Vec<usize> =
        node_regions.iter().map(|region| *region as usize).collect();
    occupied_regions.sort();
    occupied_regions.dedup();
    let mut pairs = occupied_regions
        .iter()
        .flat_map(|from| occupied_regions.iter().map(move |to| (*from, *to)));
    if let Some((from, to)) =
        pairs.find(|(from, to)| from != to && delays[from * names.len() + to].is_none())
    {
        let from = sanitize_input(&names[from]);
        let to = sanitize_input(&names[to]);
        let title =
            format!("`{}`: the latency from `{from}` to `{to}` is missing", sanitize_input(path));
        let error = Diagnostic::error(Code::S107, f.span_of("matrix"), title);
        f.report(error.label("fill in this cell, or use `of` to place the nodes in other regions"));
        return None;
    }
    f.cx.file_summaries.borrow_mut().push(format!(
        "network.regions: {}; {}; plain numbers in units of {}; delays up to {}",
        pluralize(names.len() as u64, "region"),
        format.direction.describe(),
        format.unit,
        delays.iter().flatten().max().copied().unwrap_or_default().rounded()
    ));
    let delays = delays.into_iter().map(Option::unwrap_or_default).collect();
    let has_placement = placement.is_some();
    Some(Regions {
        names,
        delays,
        node_regions,
        matrix: table.name,
        round_trip,
        unit,
        has_placement,
    })
}

#[derive(Debug)]
struct Matrix {
    names: Vec<String>,
    /// The latencies in row-major order. An empty cell is `None`.
    delays: Vec<Option<SimDuration>>,
    format: CellFormat,
}

/// The meaning of the cells of a matrix.
#[derive(Clone, Copy, Debug)]
struct CellFormat {
    unit: SimDuration,
    direction: Direction,
}

impl CellFormat {
    const DEFAULT: CellFormat =
        CellFormat { unit: SimDuration::from_millis(1), direction: Direction::OneWay };

    /// Combines what the scenario states with the title and the first cell of the matrix.
    fn of(stated: Heading, headings: &[(u32, String)]) -> Result<CellFormat, LineError> {
        let Heading { mut unit, mut direction } = stated;
        for (line, text) in headings {
            let own = Heading::parse(text).map_err(|message| (*line, message))?;
            let field = if own.unit.is_some_and(|own| *unit.get_or_insert(own) != own) {
                "unit"
            } else if own.direction.is_some_and(|own| *direction.get_or_insert(own) != own) {
                "round_trip"
            } else {
                continue;
            };
            let text = sanitize_input(text);
            return Err((
                *line,
                format!("`{text}` contradicts `{field}` or the title; change one of them"),
            ));
        }
        let default = CellFormat::DEFAULT;
        Ok(CellFormat {
            unit: unit.unwrap_or(default.unit),
            direction: direction.unwrap_or(default.direction),
        })
    }

    #[expect(clippy::cast_precision_loss, reason = "a unit is far below 2^53 ns")]
    fn parse(self, cell: &str) -> Option<SimDuration> {
        let nanos = match cell.parse::<SimDuration>() {
            Ok(span) => span.as_nanos() as f64,
            Err(_) => cell.parse::<f64>().ok()? * self.unit.as_nanos() as f64,
        };
        duration_from_nanos(nanos / f64::from(self.direction.delays()))
    }
}

/// Parses a latency table.
///
/// A region for which `is_used` returns `false` may lack its row or its column, and its cells may
/// be invalid.
fn parse_matrix(
    text: &str,
    stated: Heading,
    is_used: impl Fn(&str) -> bool,
) -> Result<Matrix, LineError> {
    let text = input::normalized(text);
    let table = Table::read(&text, find_delimiter(text.lines()).unwrap_or(','))?;
    let is_latency = |cell: &str| cell.is_empty() || CellFormat::DEFAULT.parse(cell).is_some();
    for (line, cells) in table.rows() {
        cells.into_iter().find_map(decimal_comma_error).map_or(Ok(()), |it| Err((line, it)))?;
    }
    let titles = count_titles(&table, is_latency);
    let mut headings =
        Vec::from_iter(table.rows().take(titles).map(|(line, cells)| (line, cells.join(" "))));
    let table = table.body(titles);
    let mut rows = Vec::from_iter(table.rows());
    let Some((first_line, first)) = rows.first().cloned() else {
        return Err((1, "the file is empty".to_owned()));
    };
    let last_line = rows.last().map_or(first_line, |(line, _)| *line);
    let labels: Vec<String> = rows.iter().skip(1).map(|(_, row)| row[0].to_string()).collect();
    // Region names can be numbers, so a header can look like a row of latencies. Such a header is
    // recognized because it repeats the row labels in the first column.
    let repeats_labels = !labels.is_empty() && first[1..].iter().eq(labels.iter());
    let starts_with_latency = CellFormat::DEFAULT.parse(first[0]).is_some();
    let has_header =
        !first[1..].iter().all(|cell| is_latency(cell)) || repeats_labels && !starts_with_latency;
    let has_empty_diagonal = (0..)
        .zip(&rows)
        .all(|(index, (_, row))| row.get(index).is_some_and(|cell| cell.is_empty()));
    if repeats_labels && has_empty_diagonal && first.iter().all(|cell| is_latency(cell)) {
        let error = "this row could be a header or latencies; write 0 on the diagonal";
        return Err((first_line, error.to_owned()));
    }
    headings.extend(has_header.then(|| (first_line, first[0].to_owned())));
    let format = CellFormat::of(stated, &headings)?;
    let has_labels = has_header || first.len() == rows.len() + 1;
    let names: Vec<String> = if has_header {
        rows.remove(0);
        first[1..].iter().map(ToString::to_string).collect()
    } else if has_labels {
        rows.iter().map(|(_, row)| row[0].to_string()).collect()
    } else if first.len() == rows.len() && first.iter().all(|cell| is_latency(cell)) {
        (0..rows.len()).map(|index| index.to_string()).collect()
    } else {
        let error = "expected a square table of latencies, or a header with commas, as in \
            `,us-east,eu-west`";
        return Err((first_line, error.to_owned()));
    };
    let indexes: BTreeMap<&str, usize> = names.iter().map(String::as_str).zip(0..).collect();
    if indexes.len() < names.len() {
        return Err((first_line, "two regions have the same name".to_owned()));
    }
    if let Some(twins) = find_case_twins(&names) {
        return Err((first_line, format!("{twins}; give each region one name")));
    }
    // Allocate each row only when it is read. A small file with a wide header would otherwise
    // allocate a huge matrix.
    let mut delays: Vec<Vec<Option<SimDuration>>> = vec![Vec::new(); names.len()];
    for (position, (line, row)) in rows.iter().enumerate() {
        let (from, cells) = match indexes.get(row[0]) {
            _ if !has_labels => (position, &row[..]),
            Some(from) => (*from, &row[1..]),
            None if !is_used(row[0]) => continue,
            None => {
                return Err((
                    *line,
                    format!("region `{}` is not in the header", sanitize_input(row[0])),
                ));
            }
        };
        if cells.len() != names.len() {
            return Err((
                *line,
                format!("found {} latencies for {} regions", cells.len(), names.len()),
            ));
        }
        if !delays[from].is_empty() {
            return Err((*line, format!("region `{}` has two rows", sanitize_input(&names[from]))));
        }
        for (cell, to) in cells.iter().zip(&names) {
            if !cell.is_empty()
                && format.parse(cell).is_none()
                && is_used(&names[from])
                && is_used(to)
            {
                return Err((
                    *line,
                    format!("`{}` is not a non-negative duration", sanitize_input(cell)),
                ));
            }
            delays[from].push(format.parse(cell));
        }
    }
    let is_missing = |index: &usize| delays[*index].is_empty() && is_used(&names[*index]);
    if let Some(missing) = (0..names.len()).find(is_missing) {
        let error = format!("the row for `{}` is missing", sanitize_input(&names[missing]));
        return Err((last_line, error));
    }
    // Drop the columns that have no row.
    let kept: Vec<usize> = (0..names.len()).filter(|index| !delays[*index].is_empty()).collect();
    let delays = &delays;
    let cells = kept.iter().flat_map(|from| kept.iter().map(move |to| delays[*from][*to]));
    let names = kept.iter().map(|index| names[*index].clone()).collect();
    Ok(Matrix { names, delays: cells.collect(), format })
}

/// Counts the rows above the table. Each has text, but too few cells for a header.
fn count_titles(table: &Table, is_latency: impl Fn(&str) -> bool) -> usize {
    let filled = |cells: &[&str]| cells.iter().filter(|cell| !cell.is_empty()).count();
    let width = table.rows().map(|(_, cells)| filled(&cells)).max().unwrap_or(0);
    let is_title = |cells: &[&str]| match filled(cells) {
        1 => {
            !cells.iter().all(|cell| is_latency(cell))
                && (width > 2 || width == 2 && !cells[0].is_empty())
        }
        // A header has a cell for each region, and a row of latencies has no text after its label.
        count => count + 1 < width && !cells[1..].iter().all(|cell| is_latency(cell)),
    };
    table.rows().take_while(|(_, cells)| is_title(cells)).count()
}

/// A set of regions and the latencies between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Regions {
    /// The region names.
    pub names: Vec<String>,
    /// The matrix of one-way latencies, in row-major order with one row per source region.
    pub delays: Vec<SimDuration>,
    /// The region index of each node. The list repeats if there are more nodes than entries.
    pub node_regions: Vec<u32>,
    /// The file from which the names and the delays were read.
    pub(crate) matrix: FileReference,
    round_trip: Option<bool>,
    unit: Option<SimDuration>,
    /// Whether `of` lists the regions. If so, the rest of the matrix may be incomplete.
    has_placement: bool,
}

impl Regions {
    /// Removes one of `nodes` nodes. The others keep their regions.
    pub(crate) fn remove_node(&mut self, removed: u32, nodes: u32) {
        if removed + 1 < nodes {
            let placement = (0..nodes).zip(self.node_regions.iter().cycle());
            let others = placement.filter(|(node, _)| *node != removed);
            self.node_regions = others.map(|(_, region)| *region).collect();
            self.has_placement = true;
        }
    }
}

impl Serialize for Regions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Regions { names, delays: _, node_regions, matrix, round_trip, unit, has_placement } =
            self;
        let mut out = serializer.serialize_struct("Regions", 1)?;
        out.serialize_field("matrix", &matrix.source_path)?;
        out.optional("round_trip", round_trip.filter(|is_round_trip| *is_round_trip))?;
        out.optional("unit", unit.filter(|unit| *unit != CellFormat::DEFAULT.unit))?;
        if *has_placement {
            out.list("of", node_regions.iter().map(|it| &names[*it as usize]))?;
        }
        out.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_latency_matrix() {
        let text = ",a,b\na,0.4,92.1\nb,91.8,1s\n";
        let us = SimDuration::from_micros;
        let round_trips = Heading { unit: None, direction: Some(Direction::RoundTrip) };
        let Matrix { names, delays, .. } = parse_matrix(text, round_trips, |_| true).unwrap();
        assert_eq!(names, ["a", "b"]);
        assert_eq!(delays, [us(200), us(46_050), us(45_900), us(500_000)].map(Some));
        let parse_error = |text| parse_matrix(text, Heading::default(), |_| true).unwrap_err();
        assert_eq!(parse_error(",a,b\na,1,2"), (2, "the row for `b` is missing".to_owned()));
        assert_eq!(parse_error(",a\na,-1"), (2, "`-1` is not a non-negative duration".to_owned()));
        assert_eq!(parse_error(",a,b\na,0,1\na,0,2").0, 3);
        let names = |text| parse_matrix(text, Heading::default(), |_| true).unwrap().names;
        assert_eq!(names("0,5\n5,0"), ["0", "1"]);
        assert_eq!(names(",7,8\n7,0,5\n8,5,0"), ["7", "8"]);
        assert_eq!(names("x,0,5\ny,5,0"), ["x", "y"]);
        assert_eq!(names(",\"Washington, DC\"\n\"Washington, DC\",0"), ["Washington, DC"]);
        assert!(parse_error(",5\n5,").1.contains("header or latencies"));
        assert_eq!(parse_error(",a\nc,1").0, 2);
    }

    #[test]
    fn a_wide_header_does_not_allocate_the_matrix() {
        let regions: String = (0..500_000).map(|index| format!(",r{index}")).collect();
        let header = format!("from{regions}");
        let error = parse_matrix(&header, Heading::default(), |_| true).unwrap_err();
        assert_eq!(error, (1, "the row for `r0` is missing".to_owned()));
    }

    #[test]
    fn a_table_without_regions_is_rejected() {
        let (line, error) = parse_matrix("\nregions\n", Heading::default(), |_| true).unwrap_err();
        assert_eq!(line, 2);
        assert!(error.starts_with("expected a square table"));
    }
}
