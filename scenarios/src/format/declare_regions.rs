//! The declaration of `network.regions`: a table of times between places, as cloud providers and measurements publish them.

use std::collections::BTreeMap;

use super::network::Regions;
use crate::overlay::file::row;
use crate::overlay::nanoseconds;
use crate::reader::fields::Fields;
use crate::reader::file::file;
use crate::reader::forms::{Form, list};
use crate::reader::leaves::{flag, text, time_above_zero};
use crate::reader::problem::{Code, Problem};
use crate::reader::words::shown;
use sim_core::kernel::time::Span;

/// Which regions there are, and who lives where. None if a mistake is reported.
pub(super) fn regions(f: &mut Fields<'_>) -> Option<Regions> {
    let doc = "CSV file with the latency between regions, relative to the scenario file; without a header, the regions are named after the rows, or 0, 1, ..";
    let table = f.field("matrix", file(), doc);
    let doc = "its times are those of a message and its answer";
    let round_trip = f.field("round_trip", flag().or(false), doc);
    let doc = "the unit of its numbers; a time may have one of its own";
    let unit = f.field("unit", time_above_zero().or(Span::from_millis(1)), doc);
    let doc = "the regions of the nodes 0, 1, .., repeated from the start; without it, each region of the table in turn";
    let placed = f.optional("of", list(text().placed()), doc);
    let path = &table.name.written;
    if f.describing() || path.is_empty() {
        return None;
    }
    let (names, delays) = match matrix(&table.text, unit, round_trip) {
        Ok(read) => read,
        Err((line, problem)) => {
            let title = format!("`{}`, line {line}: {problem}", shown(path));
            let problem = Problem::error(Code::S107, f.place_of("matrix"), title);
            f.report(problem.label("no table of times between regions"));
            return None;
        }
    };
    let mut of = Vec::new();
    for (place, name) in placed.iter().flatten() {
        let found = (0..).zip(&names).find(|(_, known)| *known == name);
        let Some((number, _)) = found else {
            let title = format!("there is no region `{}`", shown(name));
            let problem = Problem::error(Code::S102, *place, title).label("not in the table");
            f.report(
                problem
                    .suggest(name, names.iter().map(String::as_str))
                    .in_quotes(),
            );
            return None;
        };
        of.push(number);
    }
    if of.is_empty() {
        of = (0..).take(names.len()).collect();
    }
    // Published tables have gaps, which matter only between regions that hold nodes.
    let mut used: Vec<usize> = of.iter().map(|region| *region as usize).collect();
    used.sort();
    used.dedup();
    let mut pairs = used
        .iter()
        .flat_map(|from| used.iter().map(move |to| (*from, *to)));
    if let Some((from, to)) =
        pairs.find(|(from, to)| from != to && delays[from * names.len() + to].is_none())
    {
        let (from, to) = (shown(&names[from]), shown(&names[to]));
        let title = format!(
            "`{}`: the time from `{from}` to `{to}` is missing",
            shown(path)
        );
        let problem = Problem::error(Code::S107, f.place_of("matrix"), title);
        f.report(
            problem.label("fill in this cell, or use `of` to place the nodes in other regions"),
        );
        return None;
    }
    let delays = delays.into_iter().map(Option::unwrap_or_default).collect();
    Some(Regions { names, delays, of })
}

/// The region names, and the latencies in row-major order with `None` for a gap.
type Matrix = (Vec<String>, Vec<Option<Span>>);

/// Parses a latency table. An error is a line number and a message.
fn matrix(text: &str, unit: Span, round_trip: bool) -> Result<Matrix, (usize, String)> {
    let text = text.trim_start_matches('\u{feff}');
    let lines = (1..)
        .zip(text.lines())
        .filter(|(_, line)| !line.trim().is_empty());
    let first = lines.clone().next();
    let delimiter = first.and_then(|(_, line)| row::delimiter(line, *b";\t,"));
    let split = |(number, line)| match row::cells(line, delimiter.or(Some(b','))) {
        Ok(cells) => Ok((number, cells)),
        Err(problem) => Err((number, problem.to_owned())),
    };
    let mut rows: Vec<_> = lines.map(split).collect::<Result<_, _>>()?;
    let Some((first_line, first)) = rows.first().cloned() else {
        return Err((1, "there is nothing in it".to_owned()));
    };
    let is_time = |cell: &str| cell.is_empty() || delay(cell, unit, round_trip).is_some();
    let labels: Vec<String> = rows
        .iter()
        .skip(1)
        .map(|(_, row)| row[0].to_string())
        .collect();
    // A header can consist of numbers too. It then repeats the first column, as a symmetric table does.
    let repeats_labels = !labels.is_empty() && first[1..].iter().eq(&labels);
    let starts_with_time = delay(&first[0], unit, round_trip).is_some();
    let has_header =
        !first[1..].iter().all(|cell| is_time(cell)) || repeats_labels && !starts_with_time;
    let has_empty_diagonal = (0..)
        .zip(&rows)
        .all(|(index, (_, row))| row.get(index).is_some_and(|cell| cell.is_empty()));
    if repeats_labels && has_empty_diagonal && first.iter().all(|cell| is_time(cell)) {
        let problem = "this row could be a header or latencies; write 0 on the diagonal";
        return Err((first_line, problem.to_owned()));
    }
    let has_labels = has_header || first.len() == rows.len() + 1;
    let names: Vec<String> = if has_header {
        rows.remove(0);
        first[1..].iter().map(ToString::to_string).collect()
    } else if has_labels {
        rows.iter().map(|(_, row)| row[0].to_string()).collect()
    } else if first.len() == rows.len() && first.iter().all(|cell| is_time(cell)) {
        (0..rows.len()).map(|index| index.to_string()).collect()
    } else {
        let problem =
            "expected a square table of times, or a header with commas, as in `,us-east,eu-west`";
        return Err((first_line, problem.to_owned()));
    };
    let indexes: BTreeMap<&str, usize> = names.iter().map(String::as_str).zip(0..).collect();
    if indexes.len() < names.len() {
        return Err((first_line, "two regions have the same name".to_owned()));
    }
    // Rows are allocated as they are read, because the header alone can imply a huge matrix.
    let mut delays: Vec<Vec<Option<Span>>> = vec![Vec::new(); names.len()];
    for (position, (line, row)) in rows.iter().enumerate() {
        let (from, cells) = match indexes.get(&*row[0]) {
            _ if !has_labels => (position, &row[..]),
            Some(from) => (*from, &row[1..]),
            None => {
                return Err((
                    *line,
                    format!(
                        "the region `{}` is not among those at the top",
                        shown(&row[0])
                    ),
                ));
            }
        };
        if cells.len() != names.len() {
            return Err((
                *line,
                format!(
                    "{} times, and there are {} regions",
                    cells.len(),
                    names.len()
                ),
            ));
        }
        if !delays[from].is_empty() {
            return Err((
                *line,
                format!("the region `{}` has two rows", shown(&names[from])),
            ));
        }
        for cell in cells {
            if !is_time(cell) {
                return Err((*line, format!("`{}` is no time from 0 on", shown(cell))));
            }
            delays[from].push(delay(cell, unit, round_trip));
        }
    }
    if let Some(missing) = delays.iter().position(Vec::is_empty) {
        let problem = format!("the row of `{}` is missing", shown(&names[missing]));
        return Err((text.lines().count(), problem));
    }
    Ok((names, delays.concat()))
}

#[expect(clippy::cast_precision_loss, reason = "a unit is far below 2^53 ns")]
fn delay(cell: &str, unit: Span, round_trip: bool) -> Option<Span> {
    let nanos = match cell.parse::<Span>() {
        Ok(span) => span.as_nanos() as f64,
        Err(_) => cell.parse::<f64>().ok()? * unit.as_nanos() as f64,
    };
    nanoseconds(if round_trip { nanos / 2.0 } else { nanos })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_says_how_far_regions_are() {
        let text = ",a,b\na,0.4,92.1\nb,91.8,1s\n";
        let us = Span::from_micros;
        let (names, delays) = matrix(text, Span::from_millis(1), true).unwrap();
        assert_eq!(names, ["a", "b"]);
        assert_eq!(
            delays,
            [us(200), us(46_050), us(45_900), us(500_000)].map(Some)
        );
        let wrong = |text| matrix(text, Span::from_millis(1), false).unwrap_err();
        assert_eq!(
            wrong(",a,b\na,1,2"),
            (2, "the row of `b` is missing".to_owned())
        );
        assert_eq!(
            wrong(",a\na,-1"),
            (2, "`-1` is no time from 0 on".to_owned())
        );
        assert_eq!(wrong(",a,b\na,0,1\na,0,2").0, 3);
        let names = |text| matrix(text, Span::from_millis(1), false).unwrap().0;
        assert_eq!(names("0,5\n5,0"), ["0", "1"]);
        assert_eq!(names(",7,8\n7,0,5\n8,5,0"), ["7", "8"]);
        assert_eq!(names("x,0,5\ny,5,0"), ["x", "y"]);
        assert_eq!(
            names(",\"Washington, DC\"\n\"Washington, DC\",0"),
            ["Washington, DC"]
        );
        assert!(wrong(",5\n5,").1.contains("header or latencies"));
        assert_eq!(wrong(",a\nc,1").0, 2);
    }

    #[test]
    fn a_wide_header_does_not_allocate_the_matrix() {
        let header: String = (0..500_000).map(|index| format!(",r{index}")).collect();
        let error = matrix(&header, Span::from_millis(1), false).unwrap_err();
        assert_eq!(error, (1, "the row of `r0` is missing".to_owned()));
    }

    #[test]
    fn a_table_without_regions_is_rejected() {
        let (line, problem) = matrix("\nregions\n", Span::from_millis(1), false).unwrap_err();
        assert_eq!(line, 2);
        assert!(problem.starts_with("expected a square table"));
    }
}
