//! The properties and metrics of Maelstrom's workloads. As in Jepsen, each is a function of the
//! clients' history.

pub mod assertions;
mod availability;
mod convergence;
mod history;
mod jepsen;
mod kafka;
mod linearizability;
#[cfg(test)]
mod liveness_tests;
#[cfg(test)]
mod recovery_tests;
mod stable_latency;
#[cfg(test)]
mod stable_latency_tests;
#[cfg(test)]
mod tests;
mod transactions;
mod unseen;

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use base::transactions::Isolation;
use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::port_spec::{MetricSpec, PropertySpec};
use kernel::property::{
    Caveat, CheckResult, Measurement, MessagesPer, Metric, Moment, Observation, Property,
    PropertyInfo, PropertyKind, RunEnd, Violation, Windowing, eventually,
};
use kernel::property::{Column, Operations, Sample};

use super::{MaelstromPort, Outcome, Reply};
use availability::{Availability, Unfinished, find_unfinished};
use convergence::Convergence;
pub use history::History;
pub use unseen::EMPTY_POLLS;

/// A run is inconclusive if at least this many operations of one kind completed, and none
/// succeeded.
const UNSERVED_MIN: u64 = 5;

const NO_FINAL_OPERATIONS: Caveat =
    Caveat("the run had no final operations, so a lost write or an outage may go undetected");

/// A check of a whole history.
type Check = fn(&History) -> Result<CheckResult, Violation>;

pub fn properties() -> Vec<PropertySpec<MaelstromPort>> {
    let spec = |(info, check): (PropertyInfo, Check)| {
        PropertySpec::new(info, move |_| HistoryChecker::new(check))
    };
    let availability = PropertyInfo::new(
        "availability",
        PropertyKind::Liveness,
        "After the workload and its faults, each client can write and read everything.",
    );
    let convergence = PropertyInfo::new(
        "convergence",
        PropertyKind::Liveness,
        "Every read after the deadline reflects each acknowledged broadcast, addition or message \
         of a log.",
    );
    let liveness = [
        PropertySpec::new(availability, |_| eventually(Availability::default())),
        PropertySpec::new(convergence, |_| eventually(Convergence::default())),
    ];
    safety_checks().into_iter().map(spec).chain(liveness).collect()
}

fn safety_checks() -> Vec<(PropertyInfo, Check)> {
    let safety = |name, description| PropertyInfo::new(name, PropertyKind::Safety, description);
    vec![
        (
            safety(
                "valid_responses",
                "Every response has the type and the fields that its request requires.",
            ),
            valid_responses,
        ),
        (
            safety(
                "total_availability",
                "Every operation gets a response in time, and no error other than a failed `Cas`.",
            ),
            total_availability,
        ),
        (safety("unique_ids", "No two generated IDs are equal.").cross_node(), unique_ids),
        (
            safety("no_creation", "A read returns only messages that were broadcast.").cross_node(),
            convergence::no_creation,
        ),
        (
            safety(
                "unique_offsets",
                "Each offset of a log has one message, and each message was sent and has one \
                 offset.",
            )
            .cross_node(),
            kafka::unique_offsets,
        ),
        (
            safety(
                "no_lost_write",
                "Neither a poll nor a committed offset skips a message of a log.",
            )
            .cross_node(),
            kafka::no_lost_write,
        ),
        (
            safety(
                "monotonic_offsets",
                "Offsets increase within a poll, and across consecutive sends to one node.",
            )
            .cross_node(),
            kafka::monotonic_offsets,
        ),
        (
            safety(
                "linearizability",
                "Each operation on a key appears to take effect at one instant between its request \
                 and its response.",
            )
            .cross_node(),
            linearizability::registers,
        ),
        (
            safety("read_uncommitted", "Transactions have no write cycles (Adya's G0).")
                .cross_node(),
            |history| transactions::check(history, Isolation::ReadUncommitted),
        ),
        (
            safety(
                "read_committed",
                "Transactions have no aborted reads, intermediate reads or circular information \
                 flow (Adya's G1).",
            )
            .cross_node(),
            |history| transactions::check(history, Isolation::ReadCommitted),
        ),
        (
            safety(
                "snapshot_isolation",
                "Every dependency cycle of transactions has two adjacent anti-dependencies.",
            )
            .cross_node(),
            |history| transactions::check(history, Isolation::Snapshot),
        ),
        (
            safety("serializability", "Transactions have no dependency cycles (Adya's G2).")
                .cross_node(),
            |history| transactions::check(history, Isolation::Serializable),
        ),
        (
            safety(
                "strict_serializability",
                "Each transaction appears to take effect at one instant between its request and \
                 its response.",
            )
            .cross_node(),
            |history| transactions::check(history, Isolation::StrictSerializable),
        ),
    ]
}

pub const METRICS: MetricSpec<MaelstromPort> = MetricSpec {
    metrics: &[
        Metric::number("operations", "operations that clients started, including the final ones"),
        Metric::number(
            "messages_per_operation",
            "messages between nodes and services per operation, without those of clients",
        )
        .of_messages(MessagesPer { divisor: "operations", except_mark: "client_message_relayed" }),
        Metric::fraction(
            "ok_ratio",
            "fraction of the completed operations that succeeded, without the final ones; a missing \
             key or a `Cas` mismatch counts as a success",
        ),
        Metric::durations("operation_latency", "time from a request to its successful response"),
        Metric::durations(
            "stable_latency",
            "time from the first acknowledgment or read of a message to the start of the last read \
             that missed it, as in Jepsen",
        )
        .with_windowing(Windowing::WholeRun),
    ],
    observer: |_, _| {
        Box::new(HistoryMetrics {
            history: History::default(),
            calls: Operations::default(),
            broadcasts: Operations::default(),
        })
    },
};

/// Records the history and applies a check to it.
#[derive(Clone)]
struct HistoryChecker {
    history: History,
    check: Check,
    /// The trace viewer requests a result after every event.
    cached_result: Option<CheckResult>,
    caveats: Vec<Caveat>,
}

impl HistoryChecker {
    fn new(check: Check) -> HistoryChecker {
        HistoryChecker {
            history: History::default(),
            check,
            cached_result: None,
            caveats: Vec::new(),
        }
    }
}

impl Hash for HistoryChecker {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.history.hash(hasher);
    }
}

impl Property<MaelstromPort> for HistoryChecker {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Result<(), Violation> {
        self.history.observe(moment, observation);
        self.cached_result = None;
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let cached = self.cached_result.take();
        let check = || {
            self.caveats.clear();
            let history = &self.history;
            let result = (self.check)(history).unwrap_or_else(CheckResult::Violated);
            match (result, find_unfinished(history, |it| history.failures.is_correct(it))) {
                (result @ CheckResult::Held(_), Some(Unfinished::NotStarted)) => {
                    self.caveats.push(NO_FINAL_OPERATIONS);
                    result
                }
                // A system that serves no client has no anomalies either.
                (CheckResult::Held(_), Some(reason)) => CheckResult::Pending(reason.to_string()),
                (result, _) => result,
            }
        };
        self.cached_result.insert(cached.unwrap_or_else(check)).clone()
    }

    fn caveats(&self) -> Vec<Caveat> {
        self.caveats.clone()
    }
}

/// Returns the node that stops being correct at an observation, which `history` has recorded.
fn newly_faulty(
    history: &History,
    moment: Moment,
    observation: &Observation<'_, MaelstromPort>,
) -> Option<NodeId> {
    match *observation {
        Observation::Crashed(node, _)
        | Observation::Omitted(node)
        | Observation::Byzantine(node) => {
            (history.failures.faulty_since(node) == Some(moment)).then_some(node)
        }
        _ => None,
    }
}

fn valid_responses(history: &History) -> Result<CheckResult, Violation> {
    // For each kind of operation, the numbers of successes and of completions.
    let mut counts: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
    for call in history.completed() {
        if let Some(Outcome::Invalid(reason)) = call.outcome() {
            return Err(call.violation(format_args!(
                "got an invalid response: {}",
                crate::output::quote(reason)
            )));
        }
        let (successes, completions) = counts.entry(digest(&call.operation).kind).or_default();
        *successes += u64::from(call.is_served());
        *completions += 1;
    }
    // A node that rejects all writes has no anomalies either.
    let is_unserved = |(_, count): &(_, &(u64, u64))| count.0 == 0 && count.1 >= UNSERVED_MIN;
    Ok(match counts.iter().find(is_unserved) {
        Some((name, (_, count))) => {
            CheckResult::Pending(format!("no `{name}` succeeded, and {count} failed"))
        }
        None => CheckResult::held(counts.values().map(|it| it.0).sum(), "successful response"),
    })
}

fn total_availability(history: &History) -> Result<CheckResult, Violation> {
    match history.workload().find(|call| !call.is_served()) {
        Some(call) => Err(call.violation(format_args!(
            "ended with {}",
            call.outcome().unwrap_or(&Outcome::TimedOut)
        ))),
        None => Ok(CheckResult::held(history.workload().count() as u64, "operation")),
    }
}

fn unique_ids(history: &History) -> Result<CheckResult, Violation> {
    let mut generated = BTreeMap::new();
    for call in history.completed() {
        if let Some(Reply::Id(id)) = call.reply()
            && let Some(earlier) = generated.insert(id, call)
        {
            let id = crate::output::quote(id).replace('"', "'");
            return Err(call.conflict(
                earlier,
                format_args!("returned the ID \"{id}\", and so did {earlier}"),
            ));
        }
    }
    Ok(CheckResult::held(generated.len() as u64, "ID"))
}

/// The observer of [`METRICS`]. Its tables only hold the time windows, and are filled from the
/// history.
#[derive(Clone, Hash)]
struct HistoryMetrics {
    history: History,
    calls: Operations<(), 2>,
    broadcasts: Operations<()>,
}

impl Property<MaelstromPort> for HistoryMetrics {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Result<(), Violation> {
        self.history.observe(moment, observation);
        self.calls.observe(moment, observation);
        self.broadcasts.observe(moment, observation);
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let HistoryMetrics { history, calls, broadcasts } = self;
        let mut calls = calls.clone();
        let mut broadcasts = broadcasts.clone();
        for call in history.workload() {
            let latency = if call.is_served() { Sample::Elapsed } else { Sample::Failed };
            calls.record(call.invoked.at, call.end(), [latency, Sample::of(call.is_served())]);
        }
        stable_latency::record(history, &mut broadcasts);
        let mut measurements = vec![Measurement::count("operations", history.calls.len() as u64)];
        let open =
            history.calls.iter().filter(|it| it.completion.is_none() && it.attempt.is_none());
        let columns = [("operation_latency", Column::Latency), ("ok_ratio", Column::SuccessRatio)];
        measurements.extend(calls.measure(columns, open.map(|it| it.invoked.at), end));
        measurements.extend(broadcasts.measure([("stable_latency", Column::Latency)], [], end));
        CheckResult::Measured(measurements)
    }
}
