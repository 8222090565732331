//! The text of a search's result, which every front end shows.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use kernel::summary::pluralize;
use run::report::{Emphasis, Level, WIDTH, format_note, wrap};

use super::{
    Doubt, DoubtKind, FailureGroup, FaultFamily, InconclusiveReason, KnownStatus, Minimized,
    ORIGINAL_EXTENSION, Occurrences, SearchResult, SearchVerdict, Varied,
};

/// Maximum width of the subjects after which the details of all rows are aligned.
const SUBJECT_WIDTH: usize = 44;
/// A message kind or a mark is rare if fewer than one in this many runs reach it.
const RARITY: u64 = 100;

/// The number of lines above which the report of a pass is abridged, so that users read all of it.
const PASS_LINES_MAX: usize = 13;

#[derive(Clone, Copy, PartialEq)]
enum Length {
    Full,
    /// Each list has one line, and the assertions that only some runs left open share a row.
    Abridged,
}

/// The parts of the text that depend on where it is shown.
pub trait FrontEnd {
    /// Highlights a part of a line.
    fn emphasize(&self, _: Emphasis, text: &str) -> String {
        text.to_owned()
    }

    /// Returns the name by which the user selects a run, such as `--run 5`.
    fn name_run(&self, run: u64) -> String {
        format!("run {run}")
    }

    /// Returns the command that repeats a run, if the user needs one.
    fn reproduce(&self, _run: u64) -> Option<String> {
        None
    }
}

/// A front end without colors and commands.
pub struct PlainText;

impl FrontEnd for PlainText {}

impl SearchVerdict {
    /// Returns the word with which reports state the verdict, such as `PASS`.
    #[must_use]
    pub const fn label(&self) -> &'static str {
        match self {
            SearchVerdict::Pass => "PASS",
            SearchVerdict::Inconclusive(_) => "INCONCLUSIVE",
            SearchVerdict::Fail => "FAIL",
            SearchVerdict::Nondeterministic => "NONDETERMINISM",
            SearchVerdict::Panicked => "PANICKED",
        }
    }

    const fn emphasis(&self) -> Emphasis {
        match self {
            SearchVerdict::Pass => Emphasis::Success,
            SearchVerdict::Inconclusive(_) => Emphasis::Warning,
            _ => Emphasis::Failure,
        }
    }
}

/// A statement about an assertion, a failure or a fault.
struct Row {
    is_failure: bool,
    subject: String,
    detail: String,
    /// The lines below the row.
    footer: String,
}

impl Row {
    fn doubt(subject: &str, detail: impl Into<String>) -> Row {
        let subject = subject.to_owned();
        Row { is_failure: false, subject, detail: detail.into(), footer: String::new() }
    }
}

impl SearchResult {
    /// Returns the report: the runs and their coverage, the findings, and the verdict.
    #[must_use]
    #[doc(hidden)]
    pub fn render(&self, front_end: &dyn FrontEnd) -> String {
        let full = self.render_with(front_end, Length::Full);
        if self.verdict() == SearchVerdict::Pass && full.lines().count() > PASS_LINES_MAX {
            return self.render_with(front_end, Length::Abridged);
        }
        full
    }

    fn render_with(&self, front_end: &dyn FrontEnd, length: Length) -> String {
        let sections = [
            self.header(front_end, length),
            self.rows(front_end, length),
            self.conclusion(front_end),
        ];
        Vec::from_iter(sections.into_iter().filter(|it| !it.is_empty())).join("\n")
    }

    /// Returns the sentence that follows the verdict.
    #[must_use]
    pub fn reason(&self) -> String {
        let report = &self.report;
        let runs = pluralize(report.runs, "run");
        let inconclusive = match report.inconclusive_runs {
            0 => String::new(),
            count => format!(", {count} inconclusive"),
        };
        let known = self.known_failures.iter();
        let failing = known.filter(|it| it.status.is_failure());
        match self.verdict() {
            SearchVerdict::Pass => {
                let unexpected =
                    if self.expected_violations.is_empty() { "" } else { "unexpected " };
                let caveat = if self.has_few_runs() { " (weak evidence)" } else { "" };
                format!("no {unexpected}failure in {runs}{inconclusive}{caveat}")
            }
            SearchVerdict::Inconclusive(reason) if report.runs == 0 => reason.to_string(),
            SearchVerdict::Inconclusive(InconclusiveReason::TooManyInconclusive(limit)) => {
                let count = report.inconclusive_runs;
                let of = match report.relaxed_runs {
                    0 => String::new(),
                    _ => format!(" of the {} with the stated deadlines", report.full_runs()),
                };
                format!(
                    "no failure in {runs}, but {count} inconclusive, which is more than {limit}%{of}"
                )
            }
            SearchVerdict::Inconclusive(reason) => format!("no failure in {runs}, but {reason}"),
            _ if report.failed_runs > 0 => {
                format!("{} of {runs} failed{inconclusive}", report.failed_runs)
            }
            _ => match failing.count() {
                1 => format!("1 known failure remains; no new failure in {runs}"),
                count => format!("{count} known failures remain; no new failure in {runs}"),
            },
        }
    }

    /// Returns one line for each note, with its level and its number of runs, and one for each
    /// warning about a saved failure.
    pub fn note_lines(&self) -> impl Iterator<Item = String> {
        let known = self.known_failures.iter().filter_map(|it| {
            Some(format!("{}: {} {}, but {}", Level::Warning, it.file, it.status, it.warning()?))
        });
        let notes = self.report.notes.iter();
        notes.map(|it| format!("{}: {}", it.level, it.describe(self.report.runs))).chain(known)
    }

    /// Returns the notes as a part of the report.
    #[must_use]
    #[doc(hidden)]
    pub fn notes(&self, front_end: &dyn FrontEnd) -> String {
        let emphasize = |emphasis, text: &str| front_end.emphasize(emphasis, text);
        let notes = self.report.notes.iter();
        notes.map(|it| format_note(it.level, &it.describe(self.report.runs), &emphasize)).collect()
    }

    fn header(&self, front_end: &dyn FrontEnd, length: Length) -> String {
        let report = &self.report;
        let seed = self.seed.map(|seed| format!("seed {seed}   ")).unwrap_or_default();
        let varied = match self.varied {
            Varied::Seed => "",
            Varied::Faults => " with random faults",
            Varied::FaultsAndSettings => " with random faults and settings",
        };
        let runs = format!("{seed}{}{varied}", pluralize(report.runs, "run"));
        let title = front_end.emphasize(Emphasis::Title, &self.name);
        let mut text = columns(&title, width(&self.name), &runs);
        let mut lines = Vec::new();
        // Next to a failure, the coverage is of no interest.
        let shows_coverage = report.failed_runs == 0 && report.runs > 0;
        if shows_coverage {
            lines.push(self.fault_shares());
            if report.relaxed_runs > 0 {
                let runs = pluralize(report.relaxed_runs, "run");
                let undecided = match report.undecided_relaxed_runs {
                    0 => String::new(),
                    count => format!(", {count} undecided"),
                };
                lines.push(format!("longer or no deadlines: {runs} (walks, other workloads or durations){undecided}"));
            }
            let unnamed = self.untried_families.iter().filter(|it| !it.was_named);
            lines.push(list("not tried", unnamed.map(|it| it.family.clone()), ", "));
        }
        for named in self.untried_families.iter().filter(|it| it.was_named) {
            lines.push(format!("not tried: {}, because {}", named.family, named.reason));
        }
        if shows_coverage {
            lines.push(self.reached("rare", length, |name, runs| {
                let is_rare = runs > 0 && runs.saturating_mul(RARITY) < report.runs;
                is_rare.then(|| format!("{name} ({})", pluralize(runs, "run")))
            }));
            lines.push(
                self.reached("never reached", length, |name, runs| {
                    (runs == 0).then(|| name.into())
                }),
            );
            if report.runs > 1 && report.common_fingerprint.is_some() {
                lines.push("the runs are identical: the seed made no difference".to_owned());
            }
        }
        if report.skipped_runs > 0 && self.varied != Varied::Seed {
            let skipped = pluralize(report.skipped_runs, "run");
            lines.push(format!("skipped: {skipped} with conflicting faults"));
        }
        for line in lines.iter().filter(|it| !it.is_empty()) {
            text += &wrap("  ", line, "    ");
        }
        text + &self.notes(front_end)
    }

    /// Returns the share of the runs in which each fault family had an effect, the largest first.
    fn fault_shares(&self) -> String {
        let counts = &self.report.coverage.fault_families;
        let families = FaultFamily::ALL.iter().filter_map(|(name, _)| counts.get_key_value(*name));
        let mut families = Vec::from_iter(families);
        families.sort_by_key(|(_, runs)| Reverse(**runs));
        let share =
            |(name, runs): (&String, &u64)| match runs.saturating_mul(100) / self.report.runs {
                0 if *runs > 0 => format!("{name} <1%"),
                percent => format!("{name} {percent}%"),
            };
        Vec::from_iter(families.into_iter().map(share)).join(", ")
    }

    /// Lists the message kinds and marks that `describe` selects by their numbers of runs.
    fn reached(
        &self,
        label: &str,
        length: Length,
        describe: impl Fn(&str, u64) -> Option<String>,
    ) -> String {
        let coverage = &self.report.coverage;
        let select = |counts: &BTreeMap<String, u64>| {
            Vec::from_iter(counts.iter().filter_map(|(name, runs)| describe(name, *runs)))
        };
        let mut groups =
            vec![("message", select(&coverage.message_kinds)), ("mark", select(&coverage.marks))];
        groups.retain(|(_, names)| !names.is_empty());
        let named = groups.iter().map(|(noun, names)| match &names[..] {
            [name] => format!("{noun} {name}"),
            names => format!("{noun}s {}", names.join(", ")),
        });
        let line = list(label, named, "; ");
        if length == Length::Full || width(&line) + 2 <= WIDTH {
            return line;
        }
        let counts = groups.iter().map(|(noun, names)| pluralize(names.len() as u64, noun));
        list(label, counts, " and ") + ", which the JSON report lists"
    }

    /// Returns the middle of the report: the saved failures, the new failures, and the assertions
    /// that were not decided in every run.
    #[must_use]
    #[doc(hidden)]
    pub fn findings(&self, front_end: &dyn FrontEnd) -> String {
        self.rows(front_end, Length::Full)
    }

    fn rows(&self, front_end: &dyn FrontEnd, length: Length) -> String {
        let mut text = String::new();
        for known in &self.known_failures {
            let file = format!("known  {}", known.file);
            text += &columns(&file, width(&file), &known.status.to_string());
            let emphasize = |emphasis, text: &str| front_end.emphasize(emphasis, text);
            text.extend(known.warning().map(|it| format_note(Level::Warning, &it, &emphasize)));
        }
        let mut rows = Vec::from_iter(self.failures().iter().map(|it| self.failure(it, front_end)));
        if rows.is_empty() && self.report.runs > 0 {
            rows.extend(self.doubts(front_end, length));
        }
        for assertion in &self.unchecked_assertions {
            rows.push(Row::doubt(assertion, "not checked under random faults"));
        }
        let widths = rows.iter().map(|it| width(&it.subject));
        let aligned = widths.filter(|it| *it <= SUBJECT_WIDTH).max().unwrap_or_default();
        for Row { is_failure, subject, detail, footer } in rows {
            let sign = if is_failure {
                front_end.emphasize(Emphasis::Failure, "✘")
            } else {
                front_end.emphasize(Emphasis::Warning, "?")
            };
            if width(&subject) <= SUBJECT_WIDTH {
                text += &columns(&format!("{sign} {subject:aligned$}"), 2 + aligned, &detail);
            } else {
                text += &format!("{sign} {}", &wrap("  ", &subject, "  ")[2..]);
                text += &wrap("    ", &detail, "    ");
            }
            text += &footer;
        }
        if let Some((run, Some(detail))) = self.inconclusive_run() {
            let mut lines = detail.lines();
            let first = format!("run {run}: {}", lines.next().unwrap_or_default());
            text += &wrap("  ", &first, "    ");
            text.extend(lines.map(|line| wrap("    ", line, "    ")));
        }
        text
    }

    fn failure(&self, group: &FailureGroup, front_end: &dyn FrontEnd) -> Row {
        let frequency = |occurrences: &Occurrences| {
            let total = pluralize(self.report.runs, "run");
            format!("in {} of {total} ({})", occurrences.runs, first_run(occurrences, front_end))
        };
        let mut footer = String::new();
        for (failure, occurrences) in &group.related_failures {
            let line = format!(
                "also {} {}{}",
                failure.property,
                frequency(occurrences),
                failure.describe_needs()
            );
            footer += &wrap("    ", &line, "      ");
        }
        match self.example(group) {
            Some(Minimized { file: Some(file), original, .. }) => {
                footer += &format!("    minimized  {file}\n");
                if original.is_some() {
                    let test = Path::new(file).with_extension(ORIGINAL_EXTENSION);
                    footer += &format!("    test       {}\n", test.display());
                }
            }
            _ => {
                let command = front_end.reproduce(group.occurrences.first_run);
                footer.extend(command.map(|it| format!("    reproduce  {it}\n")));
            }
        }
        Row {
            is_failure: true,
            subject: group.failure.property.clone(),
            detail: frequency(&group.occurrences) + &group.failure.describe_needs(),
            footer,
        }
    }

    fn doubts(&self, front_end: &dyn FrontEnd, length: Length) -> Vec<Row> {
        let mut rows = Vec::new();
        let mut doubts = Vec::from_iter(&self.report.doubts);
        let is_occasional = |(doubt, occurrences): &(Doubt, Occurrences)| {
            matches!(doubt.kind, DoubtKind::NotExercised | DoubtKind::Undecided)
                && occurrences.runs < self.report.full_runs()
        };
        let occasional = self.report.doubts.iter().filter(|it| is_occasional(it));
        let subjects = BTreeSet::from_iter(occasional.clone().map(|(doubt, _)| &doubt.subject));
        if length == Length::Abridged
            && subjects.len() > 1
            && let Some(first) = occasional.map(|(_, it)| it.first_run).min()
        {
            let detail = format!(
                "not exercised or decided in some runs (first: {})",
                front_end.name_run(first)
            );
            rows.push(Row::doubt(&pluralize(subjects.len() as u64, "assertion"), detail));
            doubts.retain(|it| !is_occasional(it));
        }
        for (doubt, occurrences) in doubts {
            let (problem, all) = match doubt.kind {
                DoubtKind::NotExercised => ("not exercised", "any"),
                DoubtKind::Undecided => ("not decided", "any"),
                DoubtKind::DoesNotApply => ("does not apply", "any"),
                DoubtKind::NeverFired => ("did not fire", "any"),
                DoubtKind::TooManyFaulty => ("too many faulty nodes", "every"),
                DoubtKind::Error => ("ended with an error", "every"),
            };
            let first = first_run(occurrences, front_end);
            let runs = match occurrences.runs {
                runs if runs == self.report.full_runs() => format!("{all} run"),
                1 => format!("1 run ({first})"),
                _ => format!("some runs ({first})"),
            };
            rows.push(Row::doubt(&doubt.subject, format!("{problem} in {runs}")));
        }
        for name in self.report.unsatisfied_parts() {
            rows.push(Row::doubt(&format!("\"{name}\""), "not satisfied in any run".to_owned()));
        }
        for goal in &self.report.unreached_goals {
            let detail = if goal.is_violation {
                "not violated in any run, although that is expected"
            } else {
                "not satisfied in any run"
            };
            rows.push(Row::doubt(&goal.assertion, detail));
        }
        rows
    }

    fn conclusion(&self, front_end: &dyn FrontEnd) -> String {
        let verdict = self.verdict();
        let is_error = verdict == SearchVerdict::Panicked && self.has_programs;
        let label = if is_error { "ERROR" } else { verdict.label() };
        let indent = " ".repeat(width(label) + 3);
        let reason = wrap(&indent, &self.reason(), &indent);
        let mut text = front_end.emphasize(verdict.emphasis(), label) + &reason[label.len()..];
        if self.known_failures.iter().any(|it| it.status != KnownStatus::Passes) {
            text += "  note: if a known failure is obsolete, delete its files\n";
        }
        let command = self.inconclusive_run().and_then(|(run, _)| front_end.reproduce(run));
        text.extend(command.map(|it| format!("reproduce  {it}\n")));
        text
    }
}

fn first_run(occurrences: &Occurrences, front_end: &dyn FrontEnd) -> String {
    let name = front_end.name_run(occurrences.first_run);
    if occurrences.runs == 1 { name } else { format!("first: {name}") }
}

/// Returns `LABEL: ITEMS`, or an empty string if there are no items.
fn list(label: &str, items: impl Iterator<Item = String>, separator: &str) -> String {
    match &Vec::from_iter(items)[..] {
        [] => String::new(),
        items => format!("{label}: {}", items.join(separator)),
    }
}

fn width(text: &str) -> usize {
    text.chars().count()
}

/// Returns a line with two columns, or moves the right one below the left one if they do not fit.
fn columns(left: &str, left_width: usize, right: &str) -> String {
    if left_width + 3 + width(right) <= WIDTH {
        format!("{left}   {right}\n")
    } else {
        format!("{}\n{}", left.trim_end(), wrap("    ", right, "    "))
    }
}
