//! The declaration of `Churn`; and how often faults strike that come again and again.

use super::declare_delay::law;
use super::faults::{Fault, FaultKind};
use super::nodes::nodes;
use super::scenario::Scenario;
use super::triggers::Trigger;
use crate::reader::fields::Fields;
use crate::reader::leaves::{probability, time};
use crate::reader::problem::{Code, Problem};
use sim_core::kernel::random::{Delay, Key, Probability, Purpose};
use sim_core::kernel::time::Span;

/// Most strikes of such faults in a run: each is planned before the run starts.
const STRIKES_MAX: u64 = 1_000_000;

/// So many times away are drawn to see how long they take.
const SAMPLES: u64 = 4_096;

pub(super) fn churn(f: &mut Fields<'_>) -> FaultKind {
    let doc = "which nodes come and go; all are there at first";
    let node = f.field("node", nodes(), doc);
    let stays = f.field("stays", law(), "how long a node stays each time");
    let away = f.field("away", law(), "how long it is away each time");
    let doc = "how likely a node crashes instead of leaving, so that the others have to find out";
    let crashes = f.field("crashes", probability().or(Probability::NEVER), doc);
    let doc = "when it begins, since the start";
    let from = f.field("from", time().or(Span::ZERO), doc);
    let doc = "from this time on nobody goes any more; who is away still comes back";
    let until = f.optional("until", time(), doc);
    if until.is_some_and(|until| until <= from) && !f.describing() {
        let title = "this churn ends before it begins";
        let problem = Problem::error(Code::S105, f.place_of("until"), title);
        f.report(problem.label(format!("it begins at {from}")));
    }
    FaultKind::Churn {
        node,
        stays,
        away,
        crashes,
        from,
        until,
    }
}

/// Refuses faults that strike more often than can be planned.
pub(super) fn too_often(f: &mut Fields<'_>, read: &Scenario) {
    let mut all: u64 = 0;
    for fault in &read.faults {
        let strikes = strikes(fault, read);
        all = all.saturating_add(strikes);
        if all > STRIKES_MAX {
            let title = format!("this fault strikes about {strikes} times in a run");
            let label = format!("more than {STRIKES_MAX} strikes, with those of the faults before");
            let help = "let less time pass before `stop.at`, or more between two strikes";
            let problem = Problem::error(Code::S105, fault.place, title).label(label);
            return f.report(problem.help(help, Vec::new()));
        }
    }
}

/// How often a fault strikes that comes again and again, about; 0 if it does not.
fn strikes(fault: &Fault, read: &Scenario) -> u64 {
    let stop = read.stop.at;
    let (begin, end, apart) = match (&fault.kind, fault.every, &fault.trigger) {
        (
            FaultKind::Churn {
                stays,
                away,
                from,
                until,
                ..
            },
            ..,
        ) => {
            let end = until.unwrap_or(stop).min(stop);
            let most = end.as_nanos().saturating_sub(from.as_nanos());
            (*from, end, apart(stays, away, most))
        }
        (_, Some(every), Some(Trigger::At(at))) => (*at, stop, every.as_nanos()),
        _ => return 0,
    };
    let nodes = fault.kind.nodes().map_or(1, |nodes| nodes.size(read.nodes));
    let long = end.as_nanos().saturating_sub(begin.as_nanos());
    nodes.saturating_mul(long / apart.max(1))
}

/// The mean time between two departures of a node, where none counts for more than `most` nanoseconds. In a time `most` there are
/// at least `most / mean` of them in the mean, and at most twice as many, whatever the laws (Erickson 1973).
fn apart(stays: &Delay, away: &Delay, most: u64) -> u64 {
    let (Ok(stays), Ok(away)) = (stays.sampler(), away.sampler()) else {
        return most; // That is reported already.
    };
    let key = Key::new(0, Purpose::Fault);
    let sum: u128 = (0..SAMPLES)
        .map(|time| {
            let draws = key.at(time, 0);
            let both = stays.sample(draws, 0).saturating_add(away.sample(draws, 1));
            u128::from(both.as_nanos().min(most))
        })
        .sum();
    u64::try_from(sum / u128::from(SAMPLES)).unwrap_or(most)
}
