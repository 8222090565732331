//! Simulates the cluster of a scenario.

use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};

use sim_core::kernel::property::{Finding, Moment};
use sim_core::sim::{AnyEngine, CurrentActivity, Outcome};

use super::Reason;
use super::cluster::{Latency, Recorded, cluster, keys_of_seed, record};
use super::over_time::FigureReader;
use crate::format::Scenario;

thread_local! {
    static PANIC_LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Records where this thread panicked, for [`Panicked::location`]. Call it from the panic hook.
pub fn record_panic_location(panic: &PanicHookInfo<'_>) {
    let location = panic.location();
    PANIC_LOCATION.set(location.map(|at| format!("{}:{}", at.file(), at.line())));
}

/// A protocol panicked: it broke an invariant of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Panicked {
    /// The last event before.
    pub at: Moment,
    /// What it said.
    pub message: String,
    /// The source location as `file:line`, if the panic hook calls [`record_panic_location`].
    pub location: Option<String>,
    /// The events that led to the panic, in causal order.
    pub why: Vec<Reason>,
}

impl Panicked {
    /// Returns a panic without a location or an explanation.
    #[must_use]
    pub const fn new(at: Moment, message: String) -> Panicked {
        Panicked {
            at,
            message,
            location: None,
            why: Vec::new(),
        }
    }

    /// What `catch_unwind` caught, when the run had come so far.
    #[must_use]
    pub fn caught(cause: &(dyn Any + Send), at: Moment) -> Panicked {
        let text = cause.downcast_ref::<&str>().map(|text| (*text).to_owned());
        let message = text
            .or_else(|| cause.downcast_ref::<String>().cloned())
            .unwrap_or_default();
        Panicked {
            location: PANIC_LOCATION.take(),
            ..Panicked::new(at, message)
        }
    }
}

/// What came of a simulation, and what the protocol said if it panicked.
pub(super) struct Simulated {
    pub(super) outcome: Outcome,
    /// What was read while it went on.
    pub(super) reader: FigureReader,
    pub(super) panicked: Option<Panicked>,
}

/// A new engine, at the beginning of a run of the scenario.
pub(super) fn engine<'s>(scenario: &Scenario, latency: Latency) -> Box<AnyEngine<'s>> {
    let cluster = cluster(scenario, latency, keys_of_seed(scenario.seed));
    scenario.protocol.stage(cluster)
}

/// Runs the scenario. The properties of its expectations are watched in their order; see [`super::cluster::judged`].
/// `activity` shows what it is doing, and `reader` reads its figures.
pub(super) fn simulate<'s>(
    sim: &mut AnyEngine<'s>,
    scenario: &Scenario,
    recorded: Option<Recorded<'s>>,
    activity: Option<&CurrentActivity>,
    mut reader: FigureReader,
) -> Simulated {
    if let Some(recorded) = recorded {
        record(sim, scenario, recorded);
    }
    if let Some(activity) = activity {
        sim.show_on(activity.clone());
    }
    // A panic of the protocol is a finding about the protocol. The simulator itself is in order: it was waiting
    // for a handler, and is asked only what had happened before.
    let run = AssertUnwindSafe(|| {
        reader.follow(sim);
        sim.run()
    });
    match catch_unwind(run) {
        Ok(outcome) => Simulated {
            panicked: undeclared(scenario, &outcome),
            outcome,
            reader,
        },
        Err(cause) => {
            let panicked = Panicked::caught(cause.as_ref(), sim.position());
            Simulated {
                outcome: sim.panicked(),
                panicked: Some(panicked),
                reader,
            }
        }
    }
}

/// In debug builds a protocol must have declared every mark that it leaves, and an observer every metric: who reads a scenario has
/// to know them.
fn undeclared(scenario: &Scenario, outcome: &Outcome) -> Option<Panicked> {
    if !cfg!(debug_assertions) {
        return None;
    }
    let marks = scenario.protocol.marks();
    let mut left = outcome.marks.iter();
    if let Some((name, mark)) = left.find(|(name, _)| !marks.contains(name)) {
        let message =
            format!("it left the mark `{name}`, which is not among the MARKS of its recipe");
        return Some(Panicked::new(mark.first, message));
    }
    let metrics = scenario.protocol.metrics();
    let measured = outcome
        .verdicts
        .iter()
        .filter_map(|verdict| match &verdict.finding {
            Finding::Measured(measures) => Some(measures),
            _ => None,
        });
    let name = measured
        .flatten()
        .map(|measure| measure.name)
        .find(|name| metrics.iter().all(|metric| metric.name != *name))?;
    let at = Moment {
        at: outcome.at,
        event: outcome.events,
    };
    let message = format!("`{name}` was measured, which is not among the metrics of its observer");
    Some(Panicked::new(at, message))
}
