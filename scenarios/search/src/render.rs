//! The text of a search's result, which every front end shows.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use kernel::summary::pluralize;
use run::report::{Emphasis, WIDTH, format_note, wrap};

use super::{
    DoubtKind, FailureGroup, FaultFamily, InconclusiveReason, KnownStatus, Occurrences,
    SearchResult, SearchVerdict, Varied,
};

/// Maximum width of the subjects after which the details of all rows are aligned.
const SUBJECT_WIDTH: usize = 44;
/// A message kind or a mark is rare if fewer than one in this many runs reach it.
const RARITY: u64 = 100;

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
    pub fn render(&self, front_end: &dyn FrontEnd) -> String {
        let sections =
            [self.header(front_end), self.findings(front_end), self.conclusion(front_end)];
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
        let failing =
            known.filter(|it| matches!(it.status, KnownStatus::Fails | KnownStatus::Panics));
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
                let of = match report.safety_runs {
                    0 => String::new(),
                    _ => format!(" of the {} that check every assertion", report.full_runs()),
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

    /// Returns one line for each note, with its level and its number of runs.
    pub fn note_lines(&self) -> impl Iterator<Item = String> {
        let notes = self.report.notes.iter();
        notes.map(|it| format!("{}: {}", it.level, it.describe(self.report.runs)))
    }

    /// Returns the notes as a part of the report.
    #[must_use]
    pub fn notes(&self, front_end: &dyn FrontEnd) -> String {
        let emphasize = |emphasis, text: &str| front_end.emphasize(emphasis, text);
        let notes = self.report.notes.iter();
        notes.map(|it| format_note(it.level, &it.describe(self.report.runs), &emphasize)).collect()
    }

    fn header(&self, front_end: &dyn FrontEnd) -> String {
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
            if report.safety_runs > 0 {
                let runs = pluralize(report.safety_runs, "run");
                lines.push(format!(
                    "only safety: {runs} (random walks, resized workloads, scaled durations)"
                ));
            }
            let unnamed = self.untried_families.iter().filter(|it| !it.was_named);
            lines.push(list("not tried", unnamed.map(|it| it.family.clone()), ", "));
        }
        for named in self.untried_families.iter().filter(|it| it.was_named) {
            lines.push(format!("not tried: {}, because {}", named.family, named.reason));
        }
        if shows_coverage {
            lines.push(self.reached("rare", |name, runs| {
                let is_rare = runs > 0 && runs.saturating_mul(RARITY) < report.runs;
                is_rare.then(|| format!("{name} ({})", pluralize(runs, "run")))
            }));
            lines
                .push(self.reached("never reached", |name, runs| (runs == 0).then(|| name.into())));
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
    fn reached(&self, label: &str, describe: impl Fn(&str, u64) -> Option<String>) -> String {
        let group = |(noun, counts): (&str, &BTreeMap<String, u64>)| {
            let names = counts.iter().filter_map(|(name, runs)| describe(name, *runs));
            match &Vec::from_iter(names)[..] {
                [] => None,
                [name] => Some(format!("{noun} {name}")),
                names => Some(format!("{noun}s {}", names.join(", "))),
            }
        };
        let coverage = &self.report.coverage;
        let groups = [("message", &coverage.message_kinds), ("mark", &coverage.marks)];
        list(label, groups.into_iter().filter_map(group), "; ")
    }

    /// Returns the middle of the report: the saved failures, the new failures, and the assertions
    /// that were not decided in every run.
    #[must_use]
    pub fn findings(&self, front_end: &dyn FrontEnd) -> String {
        let mut text = String::new();
        for known in &self.known_failures {
            let file = format!("known  {}", known.file);
            text += &columns(&file, width(&file), &known.status.to_string());
        }
        let mut rows = Vec::from_iter(self.failures().iter().map(|it| self.failure(it, front_end)));
        if rows.is_empty() && self.report.runs > 0 {
            rows.extend(self.doubts(front_end));
        }
        for assertion in &self.unchecked_assertions {
            rows.push(Row::doubt(assertion, "not checked under random faults"));
        }
        let widths = rows.iter().map(|it| width(&it.subject));
        let aligned = widths.filter(|it| *it <= SUBJECT_WIDTH).max().unwrap_or_default();
        for Row { is_failure, subject, detail, footer } in rows {
            let sign = match is_failure {
                true => front_end.emphasize(Emphasis::Failure, "✘"),
                false => front_end.emphasize(Emphasis::Warning, "?"),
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
        match self.example(group).and_then(|it| it.file.as_ref()) {
            Some(file) => footer += &format!("    minimized  {file}\n"),
            None => {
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

    fn doubts(&self, front_end: &dyn FrontEnd) -> Vec<Row> {
        let mut rows = Vec::new();
        for (doubt, occurrences) in &self.report.doubts {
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
            let detail = match goal.is_violation {
                true => "not violated in any run, although that is expected",
                false => "not satisfied in any run",
            };
            rows.push(Row::doubt(&goal.assertion, detail));
        }
        rows
    }

    fn conclusion(&self, front_end: &dyn FrontEnd) -> String {
        let verdict = self.verdict();
        let label = verdict.label();
        let indent = " ".repeat(width(label) + 3);
        let reason = wrap(&indent, &self.reason(), &indent);
        let mut text = front_end.emphasize(verdict.emphasis(), label) + &reason[label.len()..];
        if self.known_failures.iter().any(|it| it.status != KnownStatus::Passes) {
            text += "  note: if a known failure is obsolete, delete its file\n";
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
    match left_width + 3 + width(right) <= WIDTH {
        true => format!("{left}   {right}\n"),
        false => format!("{}\n{}", left.trim_end(), wrap("    ", right, "    ")),
    }
}
