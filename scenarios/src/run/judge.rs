//! What became of each expectation, and what that makes of the run.

use sim_core::kernel::property::{self, Moment, Violation};
use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::{Ended, Outcome, Repair};

use super::breakdown;
use super::cluster::judged;
use super::over_time::TimeSeries;
use super::{Verdict, ms};
use crate::format::{
    Bound, Comparison, Expectation, FaultKind, Place, Scenario, Sentence, Statistic, StopWhen,
    Term, Timing,
};
use crate::metrics::{self, Figure};

/// What became of an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Status {
    /// It held.
    Held,
    /// It did not.
    Violated,
    /// The run ended before it could be decided.
    Pending,
    /// There was nothing to judge, or it was not reached.
    NotExercised,
}

impl Status {
    /// The word in JSON.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Status::Held => "held",
            Status::Violated => "violated",
            Status::Pending => "pending",
            Status::NotExercised => "not_exercised",
        }
    }
}

/// An expectation and what became of it.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The sentence as it is written.
    pub sentence: String,
    /// `always`, `eventually`, `sometimes` or `metric`.
    pub kind: &'static str,
    /// The property, mark or metric that it is about.
    pub subject: String,
    /// Number of the property in the literature; may be empty.
    pub number: &'static str,
    /// The property in one sentence; empty for marks and metrics.
    pub meaning: &'static str,
    /// What became of it.
    pub status: Status,
    /// The scenario is meant to break it.
    pub meant_to_break: bool,
    /// It need not be fulfilled: a `sometimes` in a run that is meant to break.
    pub waived: bool,
    /// What was seen, in a few words.
    pub said: String,
    /// The violation of a property.
    pub violation: Option<Violation>,
    /// The event that broke it for ever; none if it was found broken in the end.
    pub broken: Option<Moment>,
    /// From when to when the slowest took, if this is about times that were too long; of a run that was too long, all of it.
    pub slowest: Option<(SimTime, Moment)>,
    /// Since when it grew and when it was highest, if this is about a quantity that was too high.
    pub highest: Option<(SimTime, Moment)>,
    /// Why, in causal order.
    pub why: Vec<Reason>,
    /// Where the sentence is written.
    pub place: Place,
}

/// One step of an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    /// The event it is about; 0 if it is about what did not happen.
    pub event: u64,
    /// What happened.
    pub text: String,
    /// What in the scenario brought it about: `faults[0]`.
    pub cause: Option<String>,
    /// Where that is written.
    pub place: Option<Place>,
}

impl Finding {
    /// The event after which the promise could no longer be kept; none if only time ran out. A checker of safety may notice that
    /// later, or only in the end, as that of linearizability does.
    #[must_use]
    pub fn broken_by(&self) -> Option<Moment> {
        let of_safety = self.violation.as_ref().filter(|_| self.kind == "always");
        self.broken.or(of_safety.map(|violation| violation.since))
    }

    /// True if a promise was broken, meant or not.
    #[must_use]
    pub fn is_violation(&self) -> bool {
        self.status == Status::Violated
    }

    /// True if it is as the scenario wants it.
    #[must_use]
    pub fn is_fine(&self) -> bool {
        match self.status {
            Status::Held => !self.meant_to_break,
            Status::Violated => self.meant_to_break,
            Status::Pending => false,
            Status::NotExercised => self.waived,
        }
    }
}

/// The findings, in the order of the expectations; those whose `where` is false are left out.
pub(super) fn judge(
    scenario: &Scenario,
    outcome: &Outcome,
    over_time: &TimeSeries,
) -> Vec<Finding> {
    let watched: Vec<usize> = judged(scenario).map(|(place, ..)| place).collect();
    let asked = scenario
        .expect
        .iter()
        .enumerate()
        .filter(|(_, expectation)| expectation.is_asked());
    asked
        .map(|(place, expectation)| {
            let verdict = watched
                .iter()
                .position(|watched| *watched == place)
                .and_then(|at| outcome.verdicts.get(at));
            match &expectation.sentence {
                Sentence::Always { property } => {
                    of_property(scenario, expectation, "always", property, outcome, verdict)
                }
                Sentence::Eventually { property, .. } => of_property(
                    scenario,
                    expectation,
                    "eventually",
                    property,
                    outcome,
                    verdict,
                ),
                Sentence::Sometimes { goal } => {
                    sometimes(scenario, expectation, goal, outcome, verdict)
                }
                Sentence::Metric {
                    term,
                    window,
                    comparison,
                    bound,
                    ..
                } => {
                    let Some(metrics) = over_time.part(*window) else {
                        let mut finding = blank(expectation, "metric", &term.metric);
                        finding.said =
                            "not judged: nobody read this run while it went on".to_owned();
                        return finding;
                    };
                    let figure = metrics.figure(term);
                    // What is over does not change any more.
                    let [_, until] = window.ends();
                    let is_over = until.is_some_and(|at| SimTime::ZERO.after(at) <= outcome.at);
                    let cut_short = CutShort::of(scenario, outcome.ended).filter(|_| !is_over);
                    let trend = cut_short.map(|_| Trend::of(term.statistic, figure));
                    let mut finding = of_metric(
                        expectation,
                        &term.metric,
                        figure,
                        *comparison,
                        *bound,
                        trend,
                    );
                    let too_many = matches!(comparison, Comparison::Less | Comparison::AtMost);
                    if finding.is_violation() && !too_many {
                        finding
                            .why
                            .extend(breakdown::failed_calls(&metrics, &term.metric));
                    }
                    if finding.is_violation() && too_many && term.kind.is_none() {
                        finding.why.extend(breakdown::of(&metrics, &term.metric));
                        finding.slowest = match term.metric.as_str() {
                            "virtual_time" => Some((SimTime::ZERO, last(outcome))),
                            metric => metrics.slowest(metric),
                        };
                        finding.highest = metrics.highest(&term.metric);
                        if let Some((_, highest)) = finding.highest {
                            let most = match term.statistic {
                                Some(Statistic::Max) => "",
                                _ => "the most ",
                            };
                            let when = format!(", {most}reached at {}", ms(highest.at));
                            finding.said.push_str(&when);
                        }
                    }
                    finding
                }
                Sentence::Recovery {
                    term,
                    comparison,
                    bound,
                    within,
                } => {
                    let is_good = |figure| compared(figure, *comparison, *bound).0;
                    let mut finding = blank(expectation, "metric", &term.metric);
                    (finding.status, finding.said) =
                        recovery(scenario, outcome, over_time, (term, *within), is_good);
                    finding
                }
            }
        })
        .collect()
}

/// The last event of a run.
fn last(outcome: &Outcome) -> Moment {
    Moment {
        at: outcome.at,
        event: outcome.events,
    }
}

/// How long after the last trouble a figure was good for good, looked at over tenths of the time `within` which that is due.
fn recovery(
    scenario: &Scenario,
    outcome: &Outcome,
    over_time: &TimeSeries,
    (term, within): (&Term, Span),
    is_good: impl Fn(Figure) -> bool,
) -> (Status, String) {
    let Some(repair) = outcome.last_repair.filter(|repair| repair.at <= outcome.at) else {
        let said = "no trouble was over in this run";
        return (Status::NotExercised, said.to_owned());
    };
    let mut bad_until = None;
    let (mut seen, mut last) = (false, repair.at);
    let length = Span::from_nanos(within.as_nanos() / 10);
    for (at, metrics) in over_time.windows(repair.at, length) {
        let count = |name| metrics.get(name).map(Figure::number);
        let figure = metrics.figure(term);
        let is_stalled = match count("pending_calls") {
            Some(pending) => pending > 0.0 && count("completed_calls") == Some(0.0),
            // Other ports do not report completions: requests are pending until the first sample.
            None => figure.is_none() && !seen && count("requests") > Some(0.0),
        };
        // The last window may be too short for anything to complete.
        if is_stalled && metrics.virtual_time_ns >= length.as_nanos() {
            (bad_until, last) = (Some(at), at);
        } else if let Some(figure) = figure {
            (seen, last) = (true, at);
            if !is_good(figure) {
                bad_until = Some(at);
            }
        }
    }
    let after = after_repair(scenario, repair);
    let took = bad_until.map_or(Span::ZERO, |at| at.since(repair.at));
    if !seen && bad_until.is_none() {
        return (Status::NotExercised, format!("nothing to measure {after}"));
    }
    let status = match took <= within {
        // It may still recover in time.
        true if bad_until == Some(last) => Status::Pending,
        true => Status::Held,
        false => Status::Violated,
    };
    let said = match bad_until {
        Some(at) if at == last => format!("not yet {} {after}", took.rounded()),
        Some(_) => format!("{} {after}", took.rounded()),
        None => format!("at once {after}"),
    };
    (status, said)
}

/// `after the partition healed`
fn after_repair(scenario: &Scenario, repair: Repair) -> String {
    let number = repair.fault.and_then(|fault| usize::try_from(fault).ok());
    let Some(fault) = number.and_then(|place| scenario.faults.get(place)) else {
        return match repair.fault {
            None if matches!(scenario.timing, Timing::PartiallySynchronous { .. }) => {
                "after the global stabilisation time".to_owned()
            }
            _ => "after the last trouble".to_owned(),
        };
    };
    match &fault.kind {
        FaultKind::Crash { .. } => "after the last restart".to_owned(),
        FaultKind::Join { .. } => "after the last node had joined".to_owned(),
        FaultKind::Slow { .. } => "after the node was quick again".to_owned(),
        FaultKind::SlowDisk { .. } => "after the disk was quick again".to_owned(),
        FaultKind::FullDisk { .. } => "after the disk had room again".to_owned(),
        FaultKind::LostWrites { .. } | FaultKind::FailingDisk { .. } => {
            "after the disk worked again".to_owned()
        }
        kind if kind.nodes().is_none() => "after the partition healed".to_owned(),
        kind => format!("after the {} was over", kind.words()),
    }
}

/// Why what a run has shown so far may not be all that there is to show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CutShort {
    /// The scenario ended it at a time that it names, and something was still going on: counts may grow. What never happened until
    /// then, has not happened.
    ByTime,
    /// A limit on events or memory ended it at some moment: only what nothing can change any more is decided.
    ByLimit,
}

impl CutShort {
    fn of(scenario: &Scenario, ended: Ended) -> Option<CutShort> {
        match ended {
            Ended::Events | Ended::Memory => Some(CutShort::ByLimit),
            Ended::Time if scenario.stop.when == StopWhen::Quiescent => Some(CutShort::ByTime),
            Ended::Time | Ended::Quiescent | Ended::Panicked => None,
        }
    }
}

/// What the findings make of the run.
pub(super) fn verdict(scenario: &Scenario, findings: &[Finding]) -> Verdict {
    let judged = |finding: &Finding| match finding.status {
        _ if finding.is_fine() => Verdict::Pass,
        Status::Held | Status::Violated => Verdict::Fail,
        Status::Pending | Status::NotExercised => Verdict::Inconclusive,
    };
    // What is meant to break must have been asked, or the run shows nothing of it.
    let asked = |name: &String| {
        findings
            .iter()
            .any(|finding| finding.meant_to_break && finding.subject == *name)
    };
    let least = match scenario.expect_violation.iter().all(asked) {
        true => Verdict::Pass,
        false => Verdict::Inconclusive,
    };
    findings.iter().map(judged).fold(least, Verdict::max)
}

fn blank(expectation: &Expectation, kind: &'static str, subject: &str) -> Finding {
    Finding {
        sentence: expectation.text.clone(),
        kind,
        subject: subject.to_owned(),
        number: "",
        meaning: "",
        status: Status::NotExercised,
        meant_to_break: false,
        waived: false,
        said: String::new(),
        violation: None,
        broken: None,
        slowest: None,
        highest: None,
        why: vec![],
        place: expectation.place,
    }
}

fn of_property(
    scenario: &Scenario,
    expectation: &Expectation,
    kind: &'static str,
    name: &str,
    outcome: &Outcome,
    verdict: Option<&sim_core::sim::Verdict>,
) -> Finding {
    let mut finding = blank(expectation, kind, name);
    let properties = scenario.protocol.properties();
    if let Some(about) = properties.iter().find(|about| about.name == name) {
        (finding.number, finding.meaning) = (about.number, about.meaning);
    }
    finding.meant_to_break = scenario.expect_violation.iter().any(|meant| meant == name);
    let Some(verdict) = verdict else {
        return finding;
    };
    (finding.status, finding.said) = match &verdict.finding {
        property::Finding::Held(said) => {
            let took = verdict.took.zip(outcome.last_repair);
            let took = took.map(|(took, repair)| {
                let after = after_repair(scenario, repair);
                format!(", {} {after}", took.rounded())
            });
            match CutShort::of(scenario, outcome.ended) {
                Some(CutShort::ByLimit) => (Status::Pending, format!("{said} so far")),
                Some(CutShort::ByTime) | None => {
                    (Status::Held, format!("{said}{}", took.unwrap_or_default()))
                }
            }
        }
        property::Finding::NotExercised => (
            Status::NotExercised,
            "nothing to judge in this run".to_owned(),
        ),
        property::Finding::Measured(_) => (Status::NotExercised, "it judges nothing".to_owned()),
        property::Finding::Pending(said) => (Status::Pending, said.clone()),
        property::Finding::Violated(violation) => {
            finding.violation = Some(violation.clone());
            finding.broken = verdict.broken;
            let when = match (verdict.broken, outcome.ended) {
                (Some(moment), _) => {
                    format!("violated at {}, event {}", ms(moment.at), moment.event)
                }
                (None, Ended::Quiescent) => format!(
                    "violated: all quiet at {}, owed since event {}",
                    ms(outcome.at),
                    violation.since.event
                ),
                (None, _) => format!(
                    "violated: owed since event {}, at {}",
                    violation.since.event,
                    ms(violation.since.at)
                ),
            };
            (Status::Violated, when)
        }
    };
    finding
}

fn sometimes(
    scenario: &Scenario,
    expectation: &Expectation,
    goal: &str,
    outcome: &Outcome,
    verdict: Option<&sim_core::sim::Verdict>,
) -> Finding {
    let mut finding = blank(expectation, "sometimes", goal);
    let meant = |other: &&Expectation| {
        other.is_asked() && names_one_of(&other.sentence, &scenario.expect_violation)
    };
    finding.waived = scenario.expect.iter().any(|other| meant(&other));
    (finding.status, finding.said) = match (
        outcome.marks.get(goal),
        verdict.map(|verdict| &verdict.finding),
    ) {
        (Some(mark), _) => {
            let (at, node, event) = (ms(mark.first.at), mark.node.0, mark.first.event);
            (
                Status::Held,
                format!("first at {at}, node {node} (event {event})"),
            )
        }
        (None, Some(property::Finding::Held(said))) => (Status::Held, said.clone()),
        (None, Some(property::Finding::Pending(said))) => (Status::Pending, said.clone()),
        (None, Some(property::Finding::Violated(violation))) => {
            (Status::NotExercised, violation.what.clone())
        }
        (None, _) => (
            Status::NotExercised,
            "never happened in this run".to_owned(),
        ),
    };
    finding
}

/// True if the sentence is about one of these properties.
fn names_one_of(sentence: &Sentence, properties: &[String]) -> bool {
    match sentence {
        Sentence::Always { property } | Sentence::Eventually { property, .. } => {
            properties.contains(property)
        }
        Sentence::Sometimes { .. } | Sentence::Metric { .. } | Sentence::Recovery { .. } => false,
    }
}

/// A measured time, exactly, in a unit that suits it: `9.348899ms`.
fn time(ns: u64) -> String {
    let (unit, name, digits) = match ns {
        0..1_000 => return format!("{ns}ns"),
        1_000..1_000_000 => (1_000, "us", 3),
        _ => (1_000_000, "ms", 6),
    };
    let text = format!("{}.{:0digits$}", ns / unit, ns % unit);
    format!("{}{name}", text.trim_end_matches('0').trim_end_matches('.'))
}

#[expect(
    clippy::cast_precision_loss,
    reason = "a time of a scenario is far below 2^53 ns, which are 104 days"
)]
fn nanos(time: Span) -> f64 {
    time.as_nanos() as f64
}

/// How a figure can change while a run goes on that was cut short.
#[derive(Clone, Copy)]
enum Trend {
    /// As counts do, and the largest of many.
    Grows,
    /// As the smallest of many does.
    Shrinks,
    /// As a share does, and a mean.
    Either,
}

impl Trend {
    fn of(statistic: Option<Statistic>, figure: Option<Figure>) -> Trend {
        match (statistic, figure) {
            (Some(Statistic::Max), _) => Trend::Grows,
            (Some(Statistic::Min), _) => Trend::Shrinks,
            (Some(Statistic::Mean | Statistic::Percentile(_)), _) => Trend::Either,
            (None, Some(Figure::Ratio(..))) => Trend::Either,
            (None, _) => Trend::Grows,
        }
    }

    /// Can the answer to this comparison still change?
    fn may_change(self, comparison: Comparison, left: f64, right: f64) -> bool {
        let equal = matches!(comparison, Comparison::Equal | Comparison::Different);
        let now = comparison.holds(&left, &right);
        match self {
            Trend::Either => true,
            Trend::Grows if equal => left <= right,
            Trend::Shrinks if equal => left >= right,
            Trend::Grows => comparison.holds(&f64::MAX, &right) != now,
            Trend::Shrinks => comparison.holds(&0.0, &right) != now,
        }
    }
}

/// Does the comparison hold? And both sides, as numbers and as texts.
fn compared(figure: Figure, comparison: Comparison, bound: Bound) -> (bool, [f64; 2], [String; 2]) {
    let left = figure.number();
    let (right, texts) = match (bound, figure) {
        (Bound::Time(bound), Figure::Whole(measured)) => {
            (nanos(bound), [time(measured), bound.to_string()])
        }
        (Bound::Time(bound), Figure::Ratio(..)) => {
            (nanos(bound), [figure.to_string(), bound.to_string()])
        }
        (Bound::Number(bound), _) => (bound, [figure.to_string(), bound.to_string()]),
    };
    (comparison.holds(&left, &right), [left, right], texts)
}

fn of_metric(
    expectation: &Expectation,
    metric: &str,
    figure: Option<Figure>,
    comparison: Comparison,
    bound: Bound,
    trend: Option<Trend>,
) -> Finding {
    let mut finding = blank(expectation, "metric", metric);
    let Some(figure) = figure else {
        finding.said = metrics::absent(metric).to_owned();
        return finding;
    };
    let (holds, [left, right], [measured, bound]) = compared(figure, comparison, bound);
    let sign = comparison.sign();
    // In a run that was cut short, what the rest of it could change is not decided.
    let undecided = trend.is_some_and(|trend| trend.may_change(comparison, left, right));
    (finding.status, finding.said) = match (undecided, holds) {
        (true, _) => (
            Status::Pending,
            format!("{measured} so far, asked {sign} {bound}"),
        ),
        (false, true) => (Status::Held, format!("{measured} {sign} {bound}")),
        (false, false) => (
            Status::Violated,
            format!("{measured} is not {sign} {bound}"),
        ),
    };
    finding
}
