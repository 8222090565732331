//! Running a scenario: from a plan to a verdict with reasons.
//!
//! ```text
//! Scenario ──plan──▶ Setup ──simulate──▶ Outcome ──judge──▶ Run (verdict, findings, metrics, trace)
//!                                                  └─explain──▶ reasons, with lines of the file
//! ```

mod breakdown;
mod cluster;
mod counterfactual;
mod explain;
mod judge;
mod over_time;
mod parts;
mod plan;
mod playback;
mod reach;
mod replications;
mod simulate;

use std::collections::BTreeMap;
use std::ops::DerefMut;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Moment};
use sim_core::kernel::time::SimTime;
use sim_core::sim::{AnyEngine, CurrentActivity, Ended, MarkCount, Outcome, Part};
use sim_core::trace::{Record, Sink, Trace, text};

use crate::format::{Place, Resilience, Scenario, Trace as Level};
use crate::metrics::Metrics;
use crate::stage::Experiment;

pub use crate::stage::{Keys, Seen, SeenFact, Witnessed};
pub use cluster::keys_of_seed;
use cluster::{Latency, Recorded, Recording, cluster, record};
pub use judge::{Finding, Reason, Status};
use over_time::FigureReader;
pub use over_time::TimeSeries;
pub use parts::{PartRun, join};
pub use plan::Split;
pub use playback::{Change, Playback, StatusChange, playback};
pub use replications::Replications;
pub use simulate::{Panicked, record_panic_location};
use simulate::{Simulated, engine, simulate};

/// Most events that are recorded where the scenario does not say `trace: Full`.
const RECORDED_MAX: usize = 100_000;
/// Most events that are kept in memory when it does, and when a run is repeated to find out why it failed.
const RECORDED_FULL_MAX: usize = 2_000_000;
/// What an event takes of memory while reasons are looked for: its record, its text, and how it hangs together with others.
const BYTES_EVENT: u64 = 160;
/// All that a run in memory records.
const EVERYTHING: Recording = Recording {
    details: true,
    limit: RECORDED_FULL_MAX,
};
/// Above so many messages a run is not repeated to count its steps.
const STEPS_MESSAGES_MAX: u64 = 1_000_000;

/// How a run is to be carried out; none of it changes what happens in it.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Run twice and compare event by event.
    pub twice: bool,
    /// A run in which a fault never struck is inconclusive: it shows nothing about that fault.
    pub strict: bool,
    /// Record messages, also where the scenario does not ask for it.
    pub record: bool,
    /// Record everything, timers and writes too.
    pub record_all: bool,
    /// Shows what the simulation is doing, for a profiler.
    pub activity: Option<CurrentActivity>,
    /// Read its figures again and again, for curves over time.
    pub over_time: bool,
    /// Nobody asks why a promise was broken.
    pub without_reasons: bool,
}

/// How a run came out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Verdict {
    /// Every expectation held.
    Pass,
    /// The run ended too early to tell, or did not exercise what it was meant to.
    Inconclusive,
    /// An expectation was violated, or an expected violation was not found.
    Fail,
    /// Two runs of the same scenario and seed were different.
    Nondeterministic,
    /// The protocol panicked.
    Panicked,
}

impl Verdict {
    /// The word in JSON.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Inconclusive => "inconclusive",
            Verdict::Fail => "fail",
            Verdict::Nondeterministic => "nondeterministic",
            Verdict::Panicked => "panicked",
        }
    }
}

/// A fault of the scenario, and how often it struck.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultReport {
    /// `faults[0]`, `network.loss`.
    pub id: String,
    /// What it does: `crash after 2 sends`.
    pub what: String,
    /// How often it struck.
    pub fired: u64,
    /// It may as well have no effect.
    pub may_rest: bool,
    /// Where it is written.
    pub place: Option<Place>,
}

impl FaultReport {
    /// It should have struck and never did: the run shows nothing about it.
    #[must_use]
    pub const fn is_vacuous(&self) -> bool {
        self.fired == 0 && !self.may_rest
    }
}

/// More nodes were faulty than the protocol bears: whatever it did, the run says little about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooManyFaulty {
    /// So many were: down for good, Byzantine, or omitting.
    pub faulty: u32,
    /// So many it bears, and why.
    pub bears: Resilience,
}

/// One run of one scenario, judged.
#[derive(Clone, Debug)]
pub struct Run {
    /// The verdict.
    pub verdict: Verdict,
    /// What became of each expectation.
    pub findings: Vec<Finding>,
    /// Why the run ended.
    pub ended: Ended,
    /// Faults of the network first, then those of the scenario in order.
    pub faults: Vec<FaultReport>,
    /// Whether more failed than the protocol bears, in a scenario that does not mean to break anything.
    pub too_many_faulty: Option<TooManyFaulty>,
    /// The figures.
    pub metrics: Metrics,
    /// The figures over time, as far as somebody asked for them.
    pub over_time: TimeSeries,
    /// Marks by name.
    pub marks: BTreeMap<&'static str, MarkCount>,
    /// Who crashed, and when.
    pub crashed: BTreeMap<NodeId, Moment>,
    /// What the states of all nodes and the graph take, in bytes, as far as that can be known.
    pub state: u64,
    /// 64 bits over all events.
    pub fingerprint: u64,
    /// The trace, if one was recorded and no sink has it.
    pub trace: Option<Trace>,
    /// Where the protocol panicked, if it did.
    pub panicked: Option<Panicked>,
    /// The first event in which two runs were different, if they were.
    pub difference: Option<Difference>,
}

/// Where two runs of the same scenario and seed part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The first different events of the two runs, as lines of a trace; `None` where a run had ended or was not
    /// recorded so far.
    pub lines: [Option<String>; 2],
    /// The fingerprints.
    pub fingerprints: [u64; 2],
}

/// Runs a scenario and judges it.
#[must_use]
pub fn run(scenario: &Scenario, options: Options) -> Run {
    run_with(scenario, options, None)
}

/// The same with a trace that goes to a sink while the run goes on, as long as it may be. If runs are compared, only traces in
/// memory tell where they part.
pub fn run_into(scenario: &Scenario, options: Options, sink: &mut dyn Sink) -> Run {
    run_with(scenario, options, Some(sink))
}

/// A part of a scenario's cluster in real time, for a driver: its processes, and what befalls them. A witness is shown all that
/// properties are shown, for [`join`].
#[must_use]
pub fn live(
    scenario: &Scenario,
    part: Part,
    keys: Keys,
    witness: Option<Witnessed>,
) -> Box<AnyEngine<'static>> {
    let mut engine = scenario.protocol.stage(Experiment {
        part: Some(part),
        witness,
        ..cluster(scenario, Latency::AsWritten, keys)
    });
    // All is recorded: a real run cannot be repeated to say why it failed.
    record(&mut engine, scenario, (EVERYTHING, None));
    engine
}

/// Simulates a scenario and returns everything that properties observe: the history and the end of the run.
///
/// # Panics
/// If the protocol panics.
#[must_use]
pub fn record_history(scenario: &Scenario) -> (Vec<Seen>, End) {
    let history = Witnessed::default();
    let experiment = Experiment {
        witness: Some(history.clone()),
        ..cluster(scenario, Latency::AsWritten, keys_of_seed(scenario.seed))
    };
    let end = experiment.witnessed_end.clone();
    scenario.protocol.stage(experiment).run();
    (history.take(), end.take().expect("the run has ended"))
}

fn run_with(scenario: &Scenario, options: Options, sink: Option<&mut dyn Sink>) -> Run {
    run_on(
        engine(scenario, Latency::AsWritten),
        scenario,
        options,
        sink,
    )
}

/// An engine that is given, not lent, is dropped before the run is repeated for its reasons.
fn run_on<'s>(
    mut engine: impl DerefMut<Target = AnyEngine<'s>>,
    scenario: &Scenario,
    options: Options,
    sink: Option<&'s mut dyn Sink>,
) -> Run {
    let asked = match options.record_all {
        true => Level::Full,
        false => scenario.trace,
    };
    let level = match asked {
        Level::Off | Level::Summary if !options.record => None,
        Level::Off | Level::Summary | Level::Messages => Some(Recording {
            details: false,
            limit: RECORDED_MAX,
        }),
        Level::Full => Some(Recording {
            details: true,
            limit: match sink {
                Some(_) => usize::MAX,
                None => RECORDED_FULL_MAX,
            },
        }),
    };
    let recorded = level.map(|level| (level, sink));
    let activity = options.activity.as_ref();
    let reader = FigureReader::of(scenario, options.over_time);
    let Simulated {
        outcome,
        reader,
        mut panicked,
    } = simulate(&mut engine, scenario, recorded, activity, reader);
    drop(engine);
    let mut difference = options
        .twice
        .then(|| twice(scenario, level, &outcome))
        .flatten();
    let mut metrics = Metrics::of(&outcome, scenario.nodes, None, scenario.protocol.metrics());
    metrics.steps = steps(scenario, &outcome, &metrics);
    let over_time = reader.finish(scenario, metrics);
    let mut findings = findings(scenario, &outcome, &over_time, panicked.as_ref());
    if !options.without_reasons && difference.is_none() {
        difference = explain(scenario, &outcome, &mut findings, panicked.as_mut()).err();
    }
    let judged = Judged {
        over_time,
        findings,
        panicked,
        difference,
    };
    judged.conclude(scenario, outcome, options)
}

/// Judges what came of a run in real time; its trace, in which all was recorded, says why. The *steps* of the books are a
/// matter of simulations, on a network where every message takes equally long: they come from one.
#[must_use]
pub fn conclude(
    scenario: &Scenario,
    outcome: Outcome,
    panicked: Option<Panicked>,
    steps: Option<u32>,
) -> Run {
    let metrics = Metrics::of(&outcome, scenario.nodes, steps, scenario.protocol.metrics());
    let over_time = FigureReader::default().finish(scenario, metrics);
    let mut findings = findings(scenario, &outcome, &over_time, panicked.as_ref());
    if let Some(trace) = outcome.trace.as_ref().filter(|trace| trace.left_out == 0) {
        explain::explain(scenario, (trace, u64::MAX), &outcome.faults, &mut findings);
    }
    let judged = Judged {
        over_time,
        findings,
        panicked,
        difference: None,
    };
    judged.conclude(scenario, outcome, Options::default())
}

/// What each fault of a scenario is called in a trace, by its number: `faults[0]: crash after 2 sends`.
#[must_use]
pub fn fault_names(scenario: &Scenario) -> Vec<String> {
    plan::fault_names(scenario)
}

/// Whom each partition of a scenario separates, in the order of their numbers.
#[must_use]
pub fn splits(scenario: &Scenario) -> Vec<Split> {
    plan::splits(scenario)
}

/// What this scenario says that a real run cannot do, a sentence each. `apart`: every process is an OS process of its own.
#[must_use]
pub fn out_of_reach(scenario: &Scenario, apart: bool) -> Vec<String> {
    reach::out_of_reach(scenario, apart)
}

/// What is known of a run besides its outcome.
struct Judged {
    over_time: TimeSeries,
    findings: Vec<Finding>,
    panicked: Option<Panicked>,
    difference: Option<Difference>,
}

/// What became of each expectation; nothing is asked of a protocol that panicked.
fn findings(
    scenario: &Scenario,
    outcome: &Outcome,
    over_time: &TimeSeries,
    panicked: Option<&Panicked>,
) -> Vec<Finding> {
    match panicked {
        Some(_) => vec![],
        None => judge::judge(scenario, outcome, over_time),
    }
}

impl Judged {
    fn conclude(self, scenario: &Scenario, outcome: Outcome, options: Options) -> Run {
        let Judged {
            over_time,
            findings,
            panicked,
            difference,
        } = self;
        let faults = plan::fault_reports(scenario, &outcome.faults);
        let too_many_faulty = too_many_faulty(scenario, &outcome);
        let vacuous = options.strict && faults.iter().any(FaultReport::is_vacuous);
        let verdict = match (&difference, &panicked) {
            (Some(_), _) => Verdict::Nondeterministic,
            (None, Some(_)) => Verdict::Panicked,
            (None, None) if vacuous => {
                judge::verdict(scenario, &findings).max(Verdict::Inconclusive)
            }
            (None, None) => judge::verdict(scenario, &findings),
        };
        Run {
            verdict,
            findings,
            ended: outcome.ended,
            faults,
            too_many_faulty,
            metrics: over_time.whole(),
            over_time,
            marks: outcome.marks,
            crashed: outcome.crashed,
            state: outcome.state,
            fingerprint: outcome.fingerprint,
            trace: outcome.trace,
            panicked,
            difference,
        }
    }
}

/// Whether more failed than the protocol bears. Who means to break a promise knows that.
fn too_many_faulty(scenario: &Scenario, outcome: &Outcome) -> Option<TooManyFaulty> {
    let bears = scenario.protocol.bears(scenario.nodes)?;
    let faulty = plan::faulty(scenario, outcome);
    let is_needed = faulty.iter().any(|node| !bears.bears(*node));
    let faulty = u32::try_from(faulty.len()).unwrap_or(u32::MAX);
    let broken = (faulty > bears.faulty || is_needed) && scenario.expect_violation.is_empty();
    broken.then_some(TooManyFaulty { faulty, bears })
}

/// Gives violations their reasons. To say why, everything must be known, timers too; a run that recorded less is run again, which
/// gives the same events. Of a run that is too long for that only its beginning is known.
///
/// Fails if the repeated run differs from the original, because its events would then explain nothing.
fn explain(
    scenario: &Scenario,
    outcome: &Outcome,
    findings: &mut [Finding],
    panicked: Option<&mut Panicked>,
) -> Result<(), Difference> {
    let has_a_story = |finding: &Finding| explain::last_that_matters(finding).is_some();
    if !findings.iter().any(has_a_story) && panicked.is_none() {
        return Ok(());
    }
    let from_trace = |trace: &Trace, known, findings: &mut [Finding]| {
        explain::explain(scenario, (trace, known), &outcome.faults, findings);
        for finding in findings {
            counterfactual::clear_unrelated_faults(scenario, outcome, finding);
        }
        if let Some(panicked) = panicked {
            panicked.why = explain::panic(scenario, trace, &outcome.faults);
        }
    };
    let recorded = outcome
        .trace
        .as_ref()
        .filter(|trace| scenario.trace == Level::Full && trace.left_out == 0);
    if let Some(trace) = recorded {
        from_trace(trace, u64::MAX, findings);
        return Ok(());
    }
    let room = room_for_events(scenario, outcome);
    // What was on its way when the trace ended is not known to be late.
    let known = match outcome.events <= room {
        true => u64::MAX,
        false => room / 2,
    };
    let repeated = first_events(scenario, room);
    if outcome.events < room && repeated.fingerprint != outcome.fingerprint {
        return Err(difference(outcome, &repeated, false));
    }
    if let Some(trace) = &repeated.trace {
        from_trace(trace, known, findings);
    }
    let without = match outcome.events <= room {
        true => "no event of this run led to it".to_owned(),
        false => format!(
            "not told: of {} events only the first {room} fit into memory (`stormglass shrink` makes the run small)",
            outcome.events
        ),
    };
    let is_without = |finding: &&mut Finding| has_a_story(finding) && finding.why.is_empty();
    for finding in findings.iter_mut().filter(is_without) {
        finding.why.push(Reason {
            event: 0,
            text: without.clone(),
            cause: None,
            place: None,
        });
    }
    Ok(())
}

/// How many events may be kept to find reasons: they take memory, as the run itself did.
fn room_for_events(scenario: &Scenario, outcome: &Outcome) -> u64 {
    let free = scenario.stop.memory.saturating_sub(outcome.state);
    (free / BYTES_EVENT).min(RECORDED_FULL_MAX as u64)
}

/// All that happened in the first so many events.
fn first_events(scenario: &Scenario, events: u64) -> Outcome {
    let mut all = cluster(scenario, Latency::AsWritten, keys_of_seed(scenario.seed));
    let limits = &mut all.setup.limits;
    limits.events = limits.events.min(events);
    let mut engine = scenario.protocol.stage(all);
    let recorded = Some((EVERYTHING, None));
    simulate(
        &mut engine,
        scenario,
        recorded,
        None,
        FigureReader::default(),
    )
    .outcome
}

/// The *steps* of the books: how long the last delivery takes if every message takes one unit of time. If all delays are
/// equal the run itself tells. Otherwise it takes another run on such a network, which is made only if somebody asks for
/// a figure that the `metrics` do not have without it.
fn steps(scenario: &Scenario, outcome: &Outcome, metrics: &Metrics) -> Option<u32> {
    if plan::is_uniform(scenario) {
        return Some(outcome.counters.depth);
    }
    let is_missed = |name: &str| scenario.asks_for(name) && metrics.get(name).is_none();
    if !is_missed("steps") && !is_missed("rounds") {
        return None;
    }
    if outcome.counters.messages > STEPS_MESSAGES_MAX || outcome.ended == Ended::Panicked {
        return None;
    }
    let unit = again(scenario, None, Latency::Unit);
    (unit.ended != Ended::Panicked).then_some(unit.counters.depth)
}

/// Runs once more, and nobody looks at it while it goes on.
fn again(scenario: &Scenario, recorded: Option<Recorded<'_>>, latency: Latency) -> Outcome {
    let mut engine = engine(scenario, latency);
    simulate(
        &mut engine,
        scenario,
        recorded,
        None,
        FigureReader::default(),
    )
    .outcome
}

/// Runs again and looks for the first different event.
fn twice(scenario: &Scenario, level: Option<Recording>, first: &Outcome) -> Option<Difference> {
    let recorded = level.map(|level| (level, None));
    let second = again(scenario, recorded, Latency::AsWritten);
    let is_same = (second.fingerprint, second.events) == (first.fingerprint, first.events);
    (!is_same).then(|| difference(first, &second, true))
}

/// Describes two different runs. Their traces are compared only if they were `recorded_alike`.
fn difference(first: &Outcome, second: &Outcome, recorded_alike: bool) -> Difference {
    let fingerprints = [first.fingerprint, second.fingerprint];
    let (Some(a), Some(b), true) = (&first.trace, &second.trace, recorded_alike) else {
        return Difference {
            lines: [None, None],
            fingerprints,
        };
    };
    let line = |trace: &Trace, record: Option<&Record>| {
        record.map(|record| text::line(trace, record).to_string())
    };
    let same = |(x, y): &(&Record, &Record)| x == y && line(a, Some(x)) == line(b, Some(y));
    let place = a.records.iter().zip(&b.records).take_while(same).count();
    Difference {
        lines: [line(a, a.records.get(place)), line(b, b.records.get(place))],
        fingerprints,
    }
}

/// Virtual time as a person says it, in milliseconds: `3.871ms`.
#[must_use]
pub fn ms(at: SimTime) -> String {
    format!("{at}ms")
}
