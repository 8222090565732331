//! The declaration of `network.regions`: a table of times between places, as cloud providers and measurements publish them.

use super::network::Regions;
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
    let doc = "a table with commas: names of regions at the top and on the left, times in between; relative to the scenario file";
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
    Some(Regions { names, delays, of })
}

/// The names of the regions, and the times between them, row by row.
type Matrix = (Vec<String>, Vec<Span>);

/// Reads a table; else the line that is wrong, and why.
fn matrix(text: &str, unit: Span, round_trip: bool) -> Result<Matrix, (usize, String)> {
    let text = text.trim_start_matches('\u{feff}');
    let separator = [';', '\t'].into_iter().find(|one| text.contains(*one));
    let separator = separator.unwrap_or(',');
    let cells = |line: &str| -> Vec<String> {
        let unquoted = |cell: &str| cell.trim().trim_matches('"').to_owned();
        line.split(separator).map(unquoted).collect()
    };
    let lines = (1..)
        .zip(text.lines())
        .filter(|(_, line)| !line.trim().is_empty());
    let mut rows = lines.map(|(number, line)| (number, cells(line)));
    let Some((head_line, head)) = rows.next() else {
        return Err((1, "there is nothing in it".to_owned()));
    };
    let names = head[1..].to_vec();
    if names.is_empty() {
        let problem =
            "the header names no regions; separate its cells with commas, as in `,us-east,eu-west`";
        return Err((head_line, problem.to_owned()));
    }
    // Rows are allocated as they are read, because the header alone can imply a huge matrix.
    let mut delays: Vec<Vec<Span>> = vec![Vec::new(); names.len()];
    for (line, row) in rows {
        let Some(from) = names.iter().position(|name| *name == row[0]) else {
            let problem = format!(
                "the region `{}` is not among those at the top",
                shown(&row[0])
            );
            return Err((line, problem));
        };
        if row.len() != names.len() + 1 {
            let problem = format!(
                "{} times, and there are {} regions",
                row.len() - 1,
                names.len()
            );
            return Err((line, problem));
        }
        delays[from].clear();
        for (to, cell) in row[1..].iter().enumerate() {
            let time = match cell.as_str() {
                // Many tables leave out how far a region is from itself.
                "" if to == from => Some(Span::ZERO),
                cell => delay(cell, unit, round_trip),
            };
            let Some(time) = time else {
                let problem = match cell.as_str() {
                    "" => format!("the time to `{}` is missing", shown(&names[to])),
                    cell => format!("`{}` is no time from 0 on", shown(cell)),
                };
                return Err((line, problem));
            };
            delays[from].push(time);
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
        assert_eq!(delays, [us(200), us(46_050), us(45_900), us(500_000)]);
        let wrong = |text| matrix(text, Span::from_millis(1), false).unwrap_err();
        assert_eq!(
            wrong(",a,b\na,1,2"),
            (2, "the row of `b` is missing".to_owned())
        );
        assert_eq!(
            wrong(",a\na,-1"),
            (2, "`-1` is no time from 0 on".to_owned())
        );
        assert_eq!(
            wrong(",a,b\na,,2\nb,,"),
            (3, "the time to `a` is missing".to_owned())
        );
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
        assert!(problem.starts_with("the header names no regions"));
    }
}
