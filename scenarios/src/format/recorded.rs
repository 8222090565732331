//! The declaration of `network.recorded`: how a real network fared over time, as tools write it down.
//!
//! A table with a head says capacity, delay and loss from each time on; columns with other names play no part, which is told. A
//! packet-delivery trace, as link emulators take it, has a line with a millisecond for each packet of 1504 bytes that left.

use std::fmt;
use std::sync::Arc;

use super::columns::{About, CAPACITY, DELAY, LOSS, TIME, about, words};
use crate::overlay::is_round_trip;
use crate::reader::amount::{Amount, Dimension};
use crate::reader::fields::Fields;
use crate::reader::file::NamedFile;
use crate::reader::problem::{Code, Problem};
use crate::reader::rate::Rate;
use crate::reader::words::{listed, shown};
use sim_core::kernel::random::Probability;
use sim_core::kernel::time::Span;
use sim_core::sim::{Condition, Conditions, NoRecording};

/// A recording of a network, and the file that it is from.
#[derive(Clone, PartialEq, Eq)]
pub struct Recording {
    /// As the scenario names it.
    pub path: String,
    /// What is in it.
    pub conditions: Arc<Conditions>,
    /// If it limits how much passes: what else it says.
    unlimited: Option<Arc<Conditions>>,
}

impl Recording {
    /// Does it limit how much passes?
    #[must_use]
    pub fn is_limited(&self) -> bool {
        self.conditions.is_limited()
    }

    /// The same delay and loss, without a limit to how much passes; none if nothing is left.
    #[must_use]
    pub fn without_limit(&self) -> Option<Recording> {
        let left = match self.is_limited() {
            true => self.unlimited.as_ref()?,
            false => &self.conditions,
        };
        Some(Recording {
            path: self.path.clone(),
            conditions: Arc::clone(left),
            unlimited: None,
        })
    }
}

/// A recording has thousands of lines, which say nothing to anybody who debugs.
impl fmt::Debug for Recording {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Recording({:?})", self.path)
    }
}

/// The recording in the file that the field `recorded` names. None if a mistake is reported.
pub(super) fn recording(f: &Fields<'_>, file: &NamedFile) -> Option<Recording> {
    let path = &file.name.written;
    match read(&file.text) {
        Ok(read) => {
            if !read.others.is_empty() {
                let others = listed(&read.others);
                let title = format!("`{}`: nothing is read from {others}", shown(path));
                let problem = Problem::warning(Code::W203, f.place_of("recorded"), title);
                let note =
                    "a column is known by a word of its name: time, bandwidth, delay, rtt, loss";
                f.report(problem.label("left out").note(note));
            }
            Some(Recording {
                path: path.clone(),
                conditions: Arc::new(read.conditions),
                unlimited: read.unlimited.map(Arc::new),
            })
        }
        Err(Wrong { line, what }) => {
            let title = format!("`{}`, line {line}: {what}", shown(path));
            let problem = Problem::error(Code::S107, f.place_of("recorded"), title);
            f.report(problem.label("no recording of a network"));
            None
        }
    }
}

/// What a file says.
#[derive(Debug, PartialEq, Eq)]
struct Read {
    conditions: Conditions,
    /// See [`Recording`].
    unlimited: Option<Conditions>,
    /// The names of columns that play no part.
    others: Vec<String>,
}

/// What is wrong with a file, and where.
#[derive(Debug, PartialEq, Eq)]
struct Wrong {
    line: usize,
    what: String,
}

fn wrong(line: usize, what: impl Into<String>) -> Wrong {
    let what = what.into();
    Wrong { line, what }
}

/// A line that says something, with its number.
type Line<'t> = (usize, &'t str);

fn read(text: &str) -> Result<Read, Wrong> {
    let text = text.trim_start_matches('\u{feff}');
    let lines = (1..).zip(text.lines().map(str::trim));
    let lines: Vec<Line<'_>> = lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .collect();
    match lines.first() {
        None => Err(wrong(1, "there is nothing in it")),
        Some((_, first)) if first.parse::<f64>().is_ok() => packets(&lines),
        Some(_) => table(&lines),
    }
}

/// A packet-delivery trace.
fn packets(lines: &[Line<'_>]) -> Result<Read, Wrong> {
    let time = |(line, text): &Line<'_>| {
        let time = text.parse().map(Span::from_millis);
        time.map_err(|_| {
            let what = format!("`{}` is no whole number of milliseconds", shown(text));
            wrong(*line, what)
        })
    };
    let times: Vec<Span> = lines.iter().map(time).collect::<Result<_, _>>()?;
    let conditions = Conditions::packets(&times).map_err(|why| said(why, lines))?;
    Ok(Read {
        conditions,
        unlimited: None,
        others: Vec::new(),
    })
}

/// A column of the table.
struct Column<'t> {
    place: usize,
    name: &'t str,
    about: About,
    /// The factor for plain numbers, if the name or the kind of column implies one.
    unit: Option<f64>,
}

impl<'t> Column<'t> {
    /// The column that is about this, if there is one.
    fn find(head: &[&'t str], asked: &About, line: usize) -> Result<Option<Column<'t>>, Wrong> {
        let columns = head.iter().enumerate();
        let mut found = columns.filter_map(|(place, name)| {
            let about = about(name).filter(|about| about.names == asked.names)?;
            let unit = words(name).filter_map(about.unit).last().or(about.plain);
            Some(Column {
                place,
                name,
                about,
                unit,
            })
        });
        let first = found.next();
        match (&first, found.next()) {
            (Some(first), Some(second)) => {
                let (first, second) = (shown(first.name), shown(second.name));
                let what = format!("`{first}` and `{second}` say the same; leave out one of them");
                Err(wrong(line, what))
            }
            _ => Ok(first),
        }
    }

    /// The number in a cell times its unit, which is in the name of the column.
    fn number(&self, cell: &str, line: usize) -> Result<f64, Wrong> {
        let Some(unit) = self.unit else {
            let example = self.about.example;
            let name = shown(self.name);
            let what = format!("the unit of `{name}` is not known; call it {example}, say");
            return Err(wrong(line, what));
        };
        let number = cell.parse().ok().filter(|number: &f64| *number >= 0.0);
        let number = number
            .map(|number| number * unit)
            .filter(|number| number.is_finite());
        number.ok_or_else(|| self.refuses(cell, line))
    }

    fn refuses(&self, cell: &str, line: usize) -> Wrong {
        let (cell, name, expected) = (shown(cell), shown(self.name), self.about.expected);
        wrong(
            line,
            format!("`{cell}` is no `{name}`: expected {expected}"),
        )
    }

    fn time(&self, cell: &str, line: usize) -> Result<Span, Wrong> {
        if let Ok(span) = cell.parse() {
            return Ok(span);
        }
        let time = whole(self.number(cell, line)?).map(Span::from_nanos);
        time.ok_or_else(|| self.refuses(cell, line))
    }

    /// Bits a second.
    fn rate(&self, cell: &str, line: usize) -> Result<u64, Wrong> {
        if let Ok(rate) = cell.parse::<Rate>() {
            return Ok(rate.bits_per_second());
        }
        let bits = whole(self.number(cell, line)?);
        bits.ok_or_else(|| self.refuses(cell, line))
    }

    fn share(&self, cell: &str, line: usize) -> Result<Probability, Wrong> {
        let share = match cell.strip_suffix('%') {
            Some(number) => number.trim().parse().ok().map(|number: f64| number / 100.0),
            None => Some(self.number(cell, line)?),
        };
        let millionths = share.and_then(|share| whole(share * 1e6));
        let share = millionths.and_then(|part| Probability::ratio(part, 1_000_000).ok());
        share.ok_or_else(|| self.refuses(cell, line))
    }
}

/// Rounded; none if there is no such number.
fn whole(value: f64) -> Option<u64> {
    let dimension = Dimension::Rate;
    Amount { value, dimension }.whole()
}

fn table(lines: &[Line<'_>]) -> Result<Read, Wrong> {
    let (head_line, head) = lines[0];
    let separator = [';', '\t'].into_iter().find(|one| head.contains(*one));
    let separator = separator.unwrap_or(',');
    let cells = |line: &'_ str| -> Vec<String> {
        let unquoted = |cell: &str| cell.trim().trim_matches('"').to_owned();
        line.split(separator).map(unquoted).collect()
    };
    let head = cells(head);
    let head: Vec<&str> = head.iter().map(String::as_str).collect();
    let column = |about: About| Column::find(&head, &about, head_line);
    let (capacity, delay, loss) = (column(CAPACITY)?, column(DELAY)?, column(LOSS)?);
    let Some(time) = column(TIME)? else {
        let what = "a table needs a column `time_s`, or a line is a number of milliseconds";
        return Err(wrong(head_line, what));
    };
    if capacity.is_none() && delay.is_none() && loss.is_none() {
        let what = "no column says anything: `bandwidth_mbit`, `delay_ms`, `loss_percent`";
        return Err(wrong(head_line, what));
    }
    let mut all: Vec<Condition> = Vec::new();
    let mut start = None;
    let round_trip = delay
        .as_ref()
        .is_some_and(|column| is_round_trip(column.name));
    for (line, text) in &lines[1..] {
        let (line, cells) = (*line, cells(text));
        if cells.len() != head.len() {
            let what = format!("{} of {} cells", cells.len(), head.len());
            return Err(wrong(line, what));
        }
        let at = time.time(&cells[time.place], line)?;
        let start = *start.get_or_insert(at);
        let Some(from) = at.as_nanos().checked_sub(start.as_nanos()) else {
            return Err(wrong(line, "the times have to ascend"));
        };
        // Of a message and its answer each takes half.
        let halved = |time: Span| match round_trip {
            true => Span::from_nanos(time.as_nanos() / 2),
            false => time,
        };
        let of = |column: &Option<Column<'_>>| column.as_ref().map(|it| cells[it.place].clone());
        all.push(Condition {
            from: Span::from_nanos(from),
            bits_per_second: match (&capacity, of(&capacity)) {
                (Some(column), Some(cell)) => Some(column.rate(&cell, line)?),
                _ => None,
            },
            delay: match (&delay, of(&delay)) {
                (Some(column), Some(cell)) => halved(column.time(&cell, line)?),
                _ => Span::ZERO,
            },
            loss: match (&loss, of(&loss)) {
                (Some(column), Some(cell)) => column.share(&cell, line)?,
                _ => Probability::NEVER,
            },
        });
    }
    // The last line holds as long as the one before it.
    let end = match all.as_slice() {
        [.., before, last] => {
            let long = last.from.as_nanos().saturating_sub(before.from.as_nanos());
            last.from.saturating_add(Span::from_nanos(long))
        }
        _ => Span::from_secs(1),
    };
    let measured =
        |all: &[Condition]| Conditions::measured(all, end).map_err(|why| said(why, &lines[1..]));
    let conditions = measured(&all)?;
    let says_more = delay.is_some() || loss.is_some();
    let unlimited = match conditions.is_limited() && says_more {
        true => {
            for one in &mut all {
                one.bits_per_second = None;
            }
            Some(measured(&all)?)
        }
        false => None,
    };
    let others = head.iter().filter(|name| about(name).is_none());
    Ok(Read {
        conditions,
        unlimited,
        others: others.map(|name| (*name).to_owned()).collect(),
    })
}

/// Why these lines are no recording.
fn said(why: NoRecording, lines: &[Line<'_>]) -> Wrong {
    let last = lines.last().map_or(1, |(line, _)| *line);
    let line = |place: usize| lines.get(place).map_or(last, |(line, _)| *line);
    match why {
        NoRecording::Empty => wrong(last, "it takes no time"),
        NoRecording::Order(place) => wrong(line(place), "the times have to ascend"),
        NoRecording::Closed => wrong(last, "nothing ever passes"),
        NoRecording::Mixed(place) => wrong(line(place), "it says nothing of how much passes"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Span {
        Span::from_millis(ms)
    }

    #[test]
    fn a_table_says_what_its_columns_are_called() {
        let text = "# on a train\nTimestamp (s);Download (Mbps);Ping (ms);loss;cell\n\
                    100;8;40;0.1;a\n100.5;0;90;2%;b\n";
        let condition = |from, bits, delay, loss| Condition {
            from: ms(from),
            bits_per_second: Some(bits),
            delay: ms(delay),
            loss: Probability::ratio(loss, 100).unwrap(),
        };
        let all = [condition(0, 8_000_000, 20, 10), condition(500, 0, 45, 2)];
        let read = read(text).unwrap();
        assert_eq!(
            read.conditions,
            Conditions::measured(&all, ms(1_000)).unwrap()
        );
        let free = all.map(|one| Condition {
            bits_per_second: None,
            ..one
        });
        let free = Conditions::measured(&free, ms(1_000)).unwrap();
        assert_eq!(read.unlimited, Some(free));
        assert_eq!(read.others, ["cell"]);
    }

    #[test]
    fn any_word_of_a_name_says_what_a_column_is() {
        let text = "time_s,rate_MBps,avg_rtt_ms,packet_loss_percent\n0,1,100,50\n";
        let all = [Condition {
            from: ms(0),
            bits_per_second: Some(8_000_000),
            delay: ms(50),
            loss: Probability::ratio(1, 2).unwrap(),
        }];
        let read = read(text).unwrap();
        assert_eq!(
            read.conditions,
            Conditions::measured(&all, ms(1_000)).unwrap()
        );
        assert!(read.others.is_empty());
    }

    #[test]
    fn a_line_with_a_number_is_a_packet() {
        let packets = Conditions::packets(&[ms(0), ms(3), ms(3)]).unwrap();
        assert_eq!(read("0\n3\n3\n").unwrap().conditions, packets);
    }

    #[test]
    fn what_is_wrong_has_its_line() {
        let wrong = |text: &str| {
            let Wrong { line, what } = read(text).unwrap_err();
            format!("{line}: {what}")
        };
        for (text, said) in [
            ("\n", "1: there is nothing in it"),
            ("5\n\n4\n", "3: the times have to ascend"),
            ("5\n5.5\n", "2: `5.5` is no whole number of milliseconds"),
            ("0\n0", "2: it takes no time"),
            (
                "time,delay_ms\n1,2",
                "2: the unit of `time` is not known; call it time_s, say",
            ),
            (
                "time_s,rate_mbps,upload_mbps\n",
                "1: `rate_mbps` and `upload_mbps` say the same; leave out one of them",
            ),
            (
                "time_s,speed\n1,2",
                "1: no column says anything: `bandwidth_mbit`, `delay_ms`, `loss_percent`",
            ),
            (
                "a,b\n1,2",
                "1: a table needs a column `time_s`, or a line is a number of milliseconds",
            ),
            (
                "time_s,loss\n1,2",
                "2: `2` is no `loss`: expected a share of all",
            ),
            ("time_s,loss\n1,0\n2", "3: 1 of 2 cells"),
            ("time_s,loss\n2,0\n1,0", "3: the times have to ascend"),
            ("time_s,rate_mbps\n2,0\n3,0", "3: nothing ever passes"),
        ] {
            assert_eq!(wrong(text), said, "{text}");
        }
    }

    #[test]
    fn a_long_column_name_is_not_parsed_once_per_row() {
        let rows: String = (0..50_000).map(|time| format!("{time},1\n")).collect();
        let text = format!("time_s,delay_{}_ms\n{rows}", "x".repeat(1 << 20));
        assert_eq!(read(&text).unwrap().conditions.longest_delay(), ms(1));
    }
}
