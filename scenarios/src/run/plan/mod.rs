//! From a scenario to what the simulator takes.

mod faults;
mod network;
mod split;

use std::collections::BTreeSet;

use sim_core::kernel::canonical::Fold;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::random::{Key, Purpose};
use sim_core::kernel::time::Span;
use sim_core::sim::{self, Action, Expiries, Limits, Outcome, Repeat, Setup};

use super::FaultReport;
use super::cluster::Latency;
use crate::format::{Expiry, Interval, Place, Scenario, Schedule, StopWhen, Timing};
use crate::stage::ScheduledJob;

pub(super) use faults::{Faults, faults};
pub(super) use network::is_uniform;
pub use split::Split;
pub(super) use split::splits;

/// Everything about the run but the protocol and its workload.
pub(super) fn setup(scenario: &Scenario, faults: Vec<sim::Fault>, latency: Latency) -> Setup {
    let stop = scenario.stop;
    Setup {
        nodes: scenario.nodes,
        seed: scenario.seed,
        network: network::network(scenario, latency),
        faults,
        counted: number(scenario.faults.len()) + network::counted(scenario),
        limits: Limits {
            at: stop.at,
            when_quiescent: stop.when == StopWhen::Quiescent,
            events: stop.events,
            memory: stop.memory,
        },
        timers_first: faults::timers_first(scenario),
        expiries: match &scenario.timing {
            Timing::Written { timers } => Some(expiries(timers)),
            _ => None,
        },
    }
}

fn expiries(timers: &[Expiry]) -> Expiries {
    let mut all = Expiries::default();
    for Expiry { node, kind, at } in timers {
        all.add(NodeId(*node), kind.clone(), *at);
    }
    all
}

/// What a line of the workload asks, of whom and when.
pub(super) fn order(scenario: &Scenario, place: usize) -> ScheduledJob {
    let job = &scenario.workload[place];
    let before = scenario.workload[..place].iter();
    let alike = alike(before.map(|other| other.text.as_str()), &job.text);
    // Its draws depend on what it says, not on its place in the list.
    let name = name(&job.text, alike);
    let (at, repeat) = match &job.schedule {
        Schedule::Once { at } => (*at, None),
        Schedule::Repeated {
            every,
            ramp,
            from,
            until,
            count,
        } => {
            let repeat = Repeat {
                every: gaps(every, name),
                ramp: *ramp,
                until: until.unwrap_or(Span::MAX),
                count: count.unwrap_or(u64::MAX),
            };
            (*from, Some(repeat))
        }
    };
    let draws = Key::new(scenario.seed, Purpose::Selection).at(1, name);
    let mut nodes = job.node.resolve(scenario.nodes, draws);
    nodes.retain(|node| scenario.protocol.takes_requests(*node));
    // Who repeats a job counts its own requests: the text says which time it is.
    let again = |operation: &usize, _| *operation;
    ScheduledJob {
        numbered: job.numbered,
        job: sim::Job {
            at,
            repeat,
            nodes,
            request: job.operation,
            again,
        },
    }
}

/// The time between two requests of the job of this name.
fn gaps(every: &Interval, name: u64) -> sim::Every {
    match every {
        Interval::Period(period) => sim::Every::Period(*period),
        Interval::Drawn(law) => sim::Every::Drawn {
            law: law
                .sampler()
                .expect("a scenario that was read has laws of delay"),
            stream: name,
        },
    }
}

/// A number for the `alike`-th item that says `text`.
fn name(text: &str, alike: usize) -> u64 {
    let mut fold = Fold::default();
    fold.bytes(text.as_bytes());
    fold.word(alike as u64);
    fold.digest()
}

/// How many of `texts` say `text` as well.
fn alike<'a>(texts: impl Iterator<Item = &'a str>, text: &str) -> usize {
    texts.filter(|other| *other == text).count()
}

/// All faults with what they do, in the order of their numbers; none where a fault of the network cannot strike.
fn all_faults(scenario: &Scenario) -> Vec<Option<FaultReport>> {
    let of_the_scenario = scenario.faults.iter().map(|fault| {
        Some(FaultReport {
            id: format!("faults[{}]", fault.index),
            what: faults::in_words(fault),
            fired: 0,
            may_rest: fault.kind.chaos().is_some(),
            place: Some(fault.place),
        })
    });
    of_the_scenario.chain(network::faults(scenario)).collect()
}

/// What each fault is called in a trace, by its number: `faults[0]: crash after 2 sends`.
pub(super) fn fault_names(scenario: &Scenario) -> Vec<String> {
    let name = |fault: Option<FaultReport>| match fault {
        Some(fault) => format!("{}: {}", fault.id, fault.what),
        None => "network".to_owned(),
    };
    all_faults(scenario).into_iter().map(name).collect()
}

/// Where each fault is written, by its number.
pub(super) fn fault_places(scenario: &Scenario) -> Vec<Option<Place>> {
    let place = |fault: Option<FaultReport>| fault.and_then(|fault| fault.place);
    all_faults(scenario).into_iter().map(place).collect()
}

/// All faults with how often they struck: those of the network first.
pub(super) fn fault_reports(scenario: &Scenario, counts: &[sim::FaultCount]) -> Vec<FaultReport> {
    let counted = |(fault, count): (Option<FaultReport>, &sim::FaultCount)| {
        let fired = count.fired;
        fault.map(|fault| FaultReport { fired, ..fault })
    };
    let mut all: Vec<Option<FaultReport>> = all_faults(scenario)
        .into_iter()
        .zip(counts)
        .map(counted)
        .collect();
    all.rotate_left(scenario.faults.len());
    all.into_iter().flatten().collect()
}

/// The processes that were not correct in a run: who was down for good, who was Byzantine, who omitted messages. A fault of
/// several processes makes all of them faulty once it has struck one.
pub(super) fn faulty(scenario: &Scenario, outcome: &Outcome) -> BTreeSet<NodeId> {
    let fired = |fault: &sim::Fault| {
        let count = outcome.faults.get(fault.number as usize);
        count.is_some_and(|count| count.fired > 0)
    };
    let struck: Vec<sim::Fault> = faults(scenario).list.into_iter().filter(fired).collect();
    // The run may end before a process comes back that is down for a while.
    let comes_back = |node: &NodeId| {
        let crashes = |fault: &&sim::Fault| matches!(fault.action, Action::Crash { node: it, .. } if it == *node);
        let mut crashes = struck.iter().filter(crashes).peekable();
        crashes.peek().is_some() && crashes.all(|fault| fault.lasting != sim::Lasting::Forever)
    };
    let down = outcome.crashed.keys().copied();
    let down = down.filter(|node| !comes_back(node));
    let failed = struck.iter().filter_map(|fault| match fault.action {
        Action::Turn { node, .. }
        | Action::Delay { node, .. }
        | Action::Forge { node, .. }
        | Action::Omit { node, .. } => Some(node),
        _ => None,
    });
    failed.chain(down).collect()
}

fn number(n: usize) -> u32 {
    u32::try_from(n).expect("fewer than 2^32 faults")
}
