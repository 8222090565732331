//! Lays out a report as text: the claim, then the evidence, then the verdict.

use std::mem::discriminant;
use std::time::Duration;

use format::AssertionClass;
use kernel::summary::pluralize;
use kernel::time::{SimDuration, SimTime};
use serde_json::Value;
use textwrap::core::display_width;

use super::evidence::{TIME_WIDTH, format_node_lines, format_rows};
use super::layout::{Emphasis, FIXED_SPACE, WIDTH, escaped, wrap, wrap_styled};
use super::{AssertionReport, Latencies, Level, MessageFate, MetricsReport, PanicOrigin};
use super::{DatagramCounts, Note, OpenTriggerReport, RunReport, UdpReport};
use crate::explanation::{Explanation, ExplanationNote, millis};
use crate::{AssertionStatus, Verdict};

/// Maximum width of the assertions after which the details are aligned.
const ASSERTION_WIDTH: usize = 56;
/// Maximum number of notes of one kind that the text shows.
const EQUAL_NOTES_MAX: usize = 6;

/// The amount of evidence in a text report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The selected steps.
    Short,
    /// Every step, with the changes of state in a user's own protocol.
    Long,
}

/// The parts of a report that a text has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Parts {
    /// The whole report.
    #[default]
    All,
    /// All but the verdict, because that of a search follows.
    Evidence,
    /// Only the explanation, because the rest was shown while it was being computed.
    Explanation,
}

/// The parts of a text report that depend on where it is shown.
#[derive(Clone, Copy)]
pub struct TextOptions<'a> {
    /// The amount of evidence. By default, only a small run has the long form.
    pub form: Option<Form>,
    /// Highlights a part of a line, for example with an ANSI color.
    pub emphasize: &'a dyn Fn(Emphasis, &str) -> String,
    /// The command that prints the long form, if there is one.
    pub explain_command: Option<&'a str>,
    /// The command that prints the trace, if there is one.
    pub trace_command: Option<&'a str>,
    /// The wall-clock time of the run, if it is shown.
    pub wall_time: Option<Duration>,
    /// Whether the text starts with the failure, as the message of a failed test does.
    pub starts_with_failure: bool,
    /// The parts to show.
    pub parts: Parts,
}

impl Default for TextOptions<'_> {
    fn default() -> Self {
        TextOptions {
            form: None,
            emphasize: &|_, text| text.to_owned(),
            explain_command: None,
            trace_command: None,
            wall_time: None,
            starts_with_failure: false,
            parts: Parts::All,
        }
    }
}

/// Returns the indented lines of a note, which start with its level.
#[must_use]
pub fn format_note(
    level: Level,
    text: &str,
    emphasize: &dyn Fn(Emphasis, &str) -> String,
) -> String {
    let label = match level {
        Level::Note => format!("{level}:"),
        Level::Warning => emphasize(Emphasis::Warning, &format!("{level}:")),
    };
    let prefix = format!("  {label} ");
    wrap(&prefix, text, &" ".repeat(display_width(&prefix)))
}

impl RunReport {
    /// Returns the text of the report, which ends with the verdict.
    #[must_use]
    pub fn render(&self, options: TextOptions<'_>) -> String {
        let text = Text { report: self, options };
        let mut explanation =
            Vec::from_iter(self.explanation.iter().flat_map(|it| text.explanation(it)));
        if options.parts == Parts::Explanation {
            explanation.retain(|it| !it.is_empty());
            return explanation.join("\n");
        }
        let explained = self.explanation.as_ref().and_then(|it| it.assertion);
        let mut violated =
            Vec::from_iter(self.assertions.iter().enumerate().filter(|it| it.1.is_violated()));
        violated.sort_by_key(|(index, _)| Some(*index) != explained);
        let mut failures = Vec::from_iter(text.panic());
        failures.extend(violated.into_iter().map(|(_, assertion)| text.violation(assertion)));
        let mut failures = failures.into_iter();
        let mut sections = Vec::from_iter(failures.next());
        sections.extend(explanation);
        sections.push(failures.collect());
        sections.extend(self.assertions.iter().map(|it| text.open_obligations(it)));
        let position = if options.starts_with_failure { sections.len() } else { 0 };
        sections.splice(position..position, [text.header(), text.other_assertions()]);
        sections.push(text.snapshot_mismatch());
        sections.push(text.divergence());
        sections.extend(self.udp.iter().map(|udp| text.comparison(udp)));
        sections.extend((options.parts == Parts::All).then(|| text.verdict()));
        sections.retain(|it| !it.is_empty());
        sections.join("\n")
    }

    /// Returns one line for a passing run among many, and its notes. The title is padded to
    /// `title_width`.
    #[must_use]
    pub fn render_line(&self, options: TextOptions<'_>, title_width: usize) -> String {
        let text = Text { report: self, options };
        let total = self.assertions.len();
        let messages = self.metrics.messages;
        let noun = if messages == 1 { "message" } else { "messages" };
        let violations = match self.assertions.iter().filter(|it| it.is_violated()).count() {
            0 => String::new(),
            count => format!("   {count} violated as expected"),
        };
        let line = format!(
            "{}   {:<title_width$}   {total} of {total:<2} {messages:>9} {noun:<8}   {}{violations}\n",
            text.emphasize(Emphasis::Success, "PASS"),
            self.title(),
            self.fingerprint,
        );
        line + &text.notes()
    }

    /// Returns the word that states the verdict, such as `PASS`.
    #[must_use]
    pub fn label(&self) -> (&'static str, Emphasis) {
        let is_error = self.panic.as_ref().is_some_and(|it| it.origin != PanicOrigin::Protocol);
        match self.verdict {
            Verdict::Pass if self.assertions.is_empty() => ("DONE", Emphasis::Warning),
            Verdict::Pass => ("PASS", Emphasis::Success),
            Verdict::Inconclusive | Verdict::Panicked if is_error => ("ERROR", Emphasis::Failure),
            Verdict::Inconclusive => ("INCONCLUSIVE", Emphasis::Warning),
            Verdict::Fail => ("FAIL", Emphasis::Failure),
            Verdict::Nondeterministic => ("NONDETERMINISM", Emphasis::Failure),
            Verdict::Panicked => ("PANICKED", Emphasis::Failure),
        }
    }
}

/// The sections of one text. Each is empty, or ends with a newline.
struct Text<'a> {
    report: &'a RunReport,
    options: TextOptions<'a>,
}

impl Text<'_> {
    fn emphasize(&self, emphasis: Emphasis, text: &str) -> String {
        (self.options.emphasize)(emphasis, text)
    }

    fn note(&self, level: Level, text: &str) -> String {
        format_note(level, text, self.options.emphasize)
    }

    fn form(&self) -> Form {
        let is_small = self.report.explanation.as_ref().is_some_and(|it| it.is_small);
        self.options.form.unwrap_or(if is_small { Form::Long } else { Form::Short })
    }

    fn notes(&self) -> String {
        let mut text = String::new();
        for group in self.report.notes.chunk_by(|a, b| discriminant(a) == discriminant(b)) {
            for note in group.iter().take(EQUAL_NOTES_MAX) {
                text += &self.note(note.level(), &note.to_string());
            }
            if let omitted @ 1.. = group.len().saturating_sub(EQUAL_NOTES_MAX) {
                text += &self
                    .note(group[0].level(), &format!("{omitted} more like this (in result.json)"));
            }
        }
        text
    }

    /// Lists the open obligations of an assertion in the long form, unless its claim does.
    fn open_obligations(&self, assertion: &AssertionReport) -> String {
        let Some(obligations) = &assertion.obligations else { return String::new() };
        let triggers = &obligations.open_triggers;
        let is_claimed = |it: &OpenTriggerReport| {
            assertion
                .violation
                .as_ref()
                .and_then(|it| it.wait.as_ref())
                .is_none_or(|wait| wait.start_event == it.since_event)
        };
        if self.form() == Form::Short
            || assertion.verdict == AssertionStatus::Held
            || triggers.len() <= 1 && triggers.iter().all(is_claimed)
        {
            return String::new();
        }
        let mut text = wrap("  ", &format!("open obligations of `{}`:", assertion.expect), "  ");
        for trigger in triggers {
            let since = millis(SimTime::from_nanos(trigger.since_ns));
            let prefix = format!("  {since:>TIME_WIDTH$}  ");
            text += &wrap(&prefix, &trigger.description, &" ".repeat(prefix.len()));
        }
        if let more @ 1.. = obligations.unlisted_triggers {
            text += &format!("  and {more} more; only the oldest {} are listed\n", triggers.len());
        }
        text
    }

    fn snapshot_mismatch(&self) -> String {
        let Some(mismatch) = &self.report.snapshot_mismatch else { return String::new() };
        let sign = self.emphasize(Emphasis::Failure, "✘");
        let mut text = format!("{sign} {}\n", escaped(&mismatch.reason));
        text.extend(mismatch.excerpt.iter().map(|line| format!("  {}\n", escaped(line))));
        text + &self.note(Level::Note, "`--update-snapshots` accepts the new trace")
    }

    fn header(&self) -> String {
        let report = self.report;
        let mut title = self.emphasize(Emphasis::Title, &report.title());
        title += &format!("   seed {}", report.seed);
        for (index, (name, value)) in report.params.iter().enumerate() {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            let value = escaped(&value);
            title += &format!("{}{name}={value}", if index == 0 { "   " } else { " " });
        }
        let protocol = escaped(&format!("{} over {}", report.protocol_brief, report.links));
        let mut text = if display_width(&title) + 3 + display_width(&protocol) <= WIDTH {
            format!("{title}   {protocol}\n")
        } else {
            wrap_styled("", &title, "  ") + &wrap("  ", &protocol, "    ")
        };
        text.extend(report.udp.iter().map(|udp| wrap("  udp: ", &udp.deployment, "       ")));
        text += &wrap("  ", &self.counts(), "    ");
        text.extend(
            report.rate_windows.iter().map(|window| wrap("  ", &window.to_string(), "    ")),
        );
        if let Some(versions) = &report.versions {
            text.extend(versions.definitions().map(|it| wrap("  ", &it, "    ")));
            let timelines = versions.timelines(report.nodes).into_iter();
            let timelines = Vec::from_iter(timelines.map(|it| it.replace(' ', FIXED_SPACE)));
            text += &wrap("  versions of ", &timelines.join("; "), "    ");
        }
        text + &self.notes()
    }

    fn counts(&self) -> String {
        let RunReport { metrics, message_fates, udp, .. } = self.report;
        let mut text = format!(
            "{} time {}   {}   {}",
            if udp.is_some() { "real" } else { "virtual" },
            SimTime::from_nanos(metrics.virtual_time_ns).rounded(),
            pluralize(metrics.events, "event"),
            pluralize(metrics.messages, "message"),
        );
        if message_fates.keys().any(|it| *it != MessageFate::Received) {
            let fates = message_fates
                .iter()
                .map(|(fate, count)| format!("{count} {fate}").replace(' ', FIXED_SPACE));
            text += &format!(" ({})", Vec::from_iter(fates).join(", "));
        }
        text.extend(self.options.wall_time.map(|it| format!("   wall {} ms", it.as_millis())));
        text
    }

    /// Lists the assertions that were not violated.
    fn other_assertions(&self) -> String {
        let mut rows = Vec::new();
        for assertion in self.report.assertions.iter().filter(|it| !it.is_violated()) {
            let mut detail = escaped(&assertion.detail);
            let sign = match assertion.verdict {
                AssertionStatus::Held => self.emphasize(Emphasis::Success, "✔"),
                AssertionStatus::DoesNotApply => self.emphasize(Emphasis::Faint, "–"),
                _ => self.emphasize(Emphasis::Warning, "?"),
            };
            let is_decided =
                matches!(assertion.verdict, AssertionStatus::Held | AssertionStatus::DoesNotApply);
            if is_decided && assertion.expects_violation {
                detail += &self.emphasize(Emphasis::Failure, ", but a violation was expected");
            } else if assertion.kind == AssertionClass::Sometimes
                && !is_decided
                && assertion.as_expected
            {
                detail += " (not required)";
            }
            rows.push((sign, escaped(&assertion.expect), detail));
        }
        for skipped in &self.report.skipped {
            let sign = self.emphasize(Emphasis::Faint, "–");
            let condition = || format!("where {}", escaped(&skipped.condition));
            let reason = skipped.reason.as_deref().map_or_else(condition, escaped);
            rows.push((sign, escaped(&skipped.expect), format!("skipped: {reason}")));
        }
        let widths = rows.iter().map(|(_, expect, _)| expect.chars().count());
        let width = widths.filter(|it| *it <= ASSERTION_WIDTH).max().unwrap_or(0);
        let line = |(sign, expect, detail): (String, String, String)| {
            let prefix = format!("{sign} {expect:width$}   ");
            if display_width(&prefix) + display_width(&detail) <= WIDTH {
                format!("{}\n", (prefix + &detail).trim_end())
            } else if expect.chars().count() <= width {
                wrap_styled(&prefix, &detail, &" ".repeat(width + 5))
            } else {
                wrap(&format!("{sign} "), &expect, "  ") + &wrap_styled("    ", &detail, "    ")
            }
        };
        rows.into_iter().map(line).collect()
    }

    /// States a violated assertion and its claim.
    fn violation(&self, assertion: &AssertionReport) -> String {
        let emphasis = if assertion.as_expected { Emphasis::Success } else { Emphasis::Failure };
        let mut title = assertion.stated.as_ref().unwrap_or(&assertion.expect).clone();
        title.extend(assertion.line.map(|line| format!(" (line {line})")));
        title.extend(assertion.as_expected.then_some(", as expected"));
        let mut text = wrap(&format!("{} ", self.emphasize(emphasis, "✘")), &title, "  ");
        let breakdown = assertion.breakdown.iter().map(String::as_str);
        for claim in assertion.claims().into_iter().chain(breakdown) {
            text += &wrap("  ", claim, "  ");
        }
        text
    }

    fn panic(&self) -> Option<String> {
        let panic = self.report.panic.as_ref()?;
        let at = SimTime::from_nanos(panic.at_ns).rounded();
        let sign = self.emphasize(Emphasis::Failure, "✘");
        let mut text = format!("{sign} {} after event {}, at {at}\n", panic.origin, panic.event);
        // An indented line is part of a traceback, whose paths an editor must be able to open. Any
        // other line break belongs to a value.
        let mut lines = panic.message.trim_end().split("\n ");
        text.extend(lines.next().map(|headline| wrap("  ", headline, "  ")));
        text.extend(lines.map(|line| format!("   {}\n", escaped(line))));
        text.extend(panic.location.iter().map(|it| format!("  at {}\n", escaped(it))));
        Some(text)
    }

    fn divergence(&self) -> String {
        let Some(divergence) = &self.report.divergence else { return String::new() };
        let [first, second] = &divergence.fingerprints;
        let sign = self.emphasize(Emphasis::Failure, "✘");
        let mut text = format!("{sign} the two runs differ: {first} and {second}\n");
        text += &format_divergent_events(&divergence.lines);
        text + &wrap("  ", &divergence.hint, "  ")
    }

    /// Returns the steps or the critical path, and then the notes.
    fn explanation(&self, explanation: &Explanation) -> [String; 2] {
        let excerpt = match self.form() {
            Form::Short => &explanation.short,
            Form::Long => &explanation.long,
        };
        let mut evidence = format_rows(excerpt, self.options.emphasize);
        for line in &explanation.critical_path {
            let indent = " ".repeat(2 + line.len() - line.trim_start().len());
            evidence += &wrap(&indent, line.trim_start(), &format!("{indent}    "));
        }
        let title = explanation.stuck_state_title() + ": the changed fields and the timers";
        evidence += &format_node_lines(&title, &explanation.stuck_state);
        let title = "log lines that the run without the needed faults lacks";
        evidence += &format_node_lines(title, &explanation.new_log_lines);
        let describe = |note: &ExplanationNote| match (note, self.options.trace_command) {
            (ExplanationNote::LogsOmitted, Some(command)) => {
                format!("`{command} --kinds log` prints the nodes' logs")
            }
            _ => note.to_string(),
        };
        let notes = explanation.notes.iter().map(|note| self.note(Level::Note, &describe(note)));
        let mut notes = String::from_iter(notes);
        if excerpt.shown_steps < explanation.total_steps {
            let mut shown =
                format!("{} of {} steps shown", excerpt.shown_steps, explanation.total_steps);
            shown.extend(excerpt.omitted.iter().map(|omitted| format!(", without {omitted}")));
            let line = self.note(Level::Note, &shown);
            let line = line.trim_end();
            let has_more = excerpt.shown_steps < explanation.long.shown_steps;
            notes += &match self.options.explain_command {
                Some(command) if has_more => {
                    let more = format!("`{command}` shows more");
                    let fits = display_width(&format!("{line}; {more}")) <= WIDTH;
                    format!("{line};{}{more}\n", if fits { " " } else { "\n        " })
                }
                _ => format!("{line}\n"),
            };
        }
        [evidence, notes]
    }

    /// Tabulates the real and the simulated metrics.
    fn comparison(&self, udp: &UdpReport) -> String {
        // The simulation lacks the requests from standard input.
        let is_comparable =
            !self.report.notes.iter().any(|it| matches!(it, Note::ExternalRequests { .. }));
        let row = |name: &str, [real, simulated]: [String; 2]| {
            if is_comparable {
                format!("  {name:<22}{real:>14}{simulated:>14}\n")
            } else {
                format!("  {name:<22}{real:>14}\n")
            }
        };
        let metrics = [&self.report.metrics, &udp.simulated.metrics];
        let count = |name: &str| {
            let value = |it: &MetricsReport| it.others.get(name).map(Value::to_string);
            metrics.map(|it| value(it).unwrap_or_default())
        };
        let mut text = row("", ["real", "simulated"].map(str::to_owned));
        text += &row("messages", metrics.map(|it| it.messages.to_string()));
        text += &row("received", count("received"));
        text += &row("outputs", count("indications"));
        // The clocks of a collected run are less precise than a typical latency.
        let percentiles = if udp.is_collected { &[][..] } else { &["p50", "p90", "p99"] };
        for (index, name) in percentiles.iter().enumerate() {
            let percentile = |latencies: Option<Latencies>| match latencies {
                Some(latencies) => SimDuration::from_nanos(latencies[index]).rounded().to_string(),
                None => "-".to_owned(),
            };
            let latencies = [udp.message_latency_ns, udp.simulated.message_latency_ns];
            text += &row(&format!("message latency {name}"), latencies.map(percentile));
        }
        let DatagramCounts { sent, received, lost, refused, invalid, is_complete } =
            udp.datagram_totals;
        let scope = if is_complete { "" } else { " (without the last second of a killed process)" };
        let totals = format!(
            "{sent} sent, {received} received, {lost} lost, {refused} refused, {invalid} invalid{scope}"
        );
        text + &wrap("  datagrams: ", &totals, "    ")
    }

    fn verdict(&self) -> String {
        let (label, emphasis) = self.report.label();
        let fingerprint = format!("fingerprint {}", self.report.fingerprint);
        let mut parts = vec![self.emphasize(emphasis, label), escaped(&self.report.summary)];
        parts.retain(|it| !it.is_empty());
        parts.push(fingerprint.replace(' ', FIXED_SPACE));
        wrap_styled("", &parts.join("   "), "  ")
    }
}

/// Returns the first events that differ between two runs, each with its node. The text is empty if
/// they are unknown.
#[must_use]
pub fn format_divergent_events(events: &[Option<String>; 2]) -> String {
    if events.iter().all(Option::is_none) {
        return String::new();
    }
    let mut text = "  the first event that differs:\n".to_owned();
    for (label, event) in ["  first  ", "  second "].into_iter().zip(events) {
        let event = event.as_deref().unwrap_or("(nothing recorded here)");
        text += &wrap(label, event, &" ".repeat(label.len()));
    }
    text
}
