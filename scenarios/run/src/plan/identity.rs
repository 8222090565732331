//! Keys for the random draws of workload entries, faults and link overrides.
//!
//! A key contains only the fields that identify an entry, and none that takes effect after the
//! entry starts. Editing an entry therefore changes no earlier event, and removing it changes the
//! draws of no other entry, unless they are *twins*: entries with the same identity, which are
//! numbered in list order.

use std::collections::{BTreeMap, BTreeSet};

use format::{
    ChannelOverride, FaultSpec, NodeSet, RequestInterval, RequestSchedule, Scenario, TriggerSpec,
    WorkloadEntry,
};
use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::time::SimDuration;
use serde::Serialize;

/// The identity of an entry. Its encoding is part of the model, so a change requires a new
/// `MODEL_VERSION`.
///
/// A node set is represented by its lowest member, which depends neither on its spelling nor on the
/// size of the cluster. A set whose members are unknown before the run is `None`. The `event` that
/// triggers a fault is a hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
enum DrawIdentity {
    Job { operation: &'static str, start: SimDuration, node: Option<u32> },
    Fault { kind: &'static str, start: Option<SimDuration>, node: Option<u32> },
    Link { from: Option<u32>, to: Option<u32> },
    TriggeredFault { kind: &'static str, event: u64, node: Option<u32> },
}

/// The source of an entry's draws.
#[derive(Clone, Copy)]
pub struct Stream {
    identity: DrawIdentity,
    /// The number that distinguishes the entry from its twins.
    pub number: u64,
}

impl Stream {
    pub(super) fn key(self) -> u64 {
        digest(&(self.identity, self.number)).hash
    }

    /// Returns the stream of the last of these entries.
    fn of_last(mut identities: impl DoubleEndedIterator<Item = DrawIdentity>) -> Stream {
        let identity = identities.next_back().expect("the entry itself should be in the list");
        Stream { identity, number: identities.filter(|it| *it == identity).count() as u64 }
    }
}

/// Returns the stream of each workload entry, or `None` for an entry that makes no draws.
pub fn job_streams(scenario: &Scenario) -> impl Iterator<Item = Option<Stream>> {
    let explicit = scenario
        .workload
        .iter()
        .filter_map(|job| Some((job.stream?, job_identity(scenario, job)?)));
    let explicit: BTreeSet<(u64, DrawIdentity)> = explicit.collect();
    let mut next: BTreeMap<DrawIdentity, u64> = BTreeMap::new();
    scenario.workload.iter().map(move |job| {
        let identity = job_identity(scenario, job)?;
        let number = job.stream.unwrap_or_else(|| {
            let next = next.entry(identity).or_default();
            while explicit.contains(&(*next, identity)) {
                *next += 1;
            }
            std::mem::replace(next, *next + 1)
        });
        Some(Stream { identity, number })
    })
}

fn job_identity(scenario: &Scenario, job: &WorkloadEntry) -> Option<DrawIdentity> {
    let (start, has_random_times) = match &job.schedule {
        RequestSchedule::Once { at } => (*at, false),
        RequestSchedule::Repeated { every, from, .. } => {
            (*from, !matches!(every, RequestInterval::Period(_)))
        }
    };
    (has_random_times || job.node.is_random()).then(|| {
        let is_client = |node| scenario.protocol.roles.accepts_requests(NodeId(node));
        let node = lowest_member(scenario, &job.node, is_client);
        DrawIdentity::Job { operation: job.operation.name, start, node }
    })
}

/// Returns the stream of the fault at `index`.
pub(super) fn fault_stream(scenario: &Scenario, index: usize) -> Stream {
    let identity = |fault: &FaultSpec| {
        let kind = fault.kind.name();
        let sets = fault.kind.node_sets();
        // The groups of a partition have no order, and are the only sets that share a field.
        let targets = sets.iter().take_while(|(field, _)| *field == sets[0].0);
        let node =
            targets.map(|(_, nodes)| lowest_member(scenario, nodes, |_| true)).min().flatten();
        let start = match &fault.trigger {
            Some(TriggerSpec::When(event)) => {
                return DrawIdentity::TriggeredFault { kind, event: digest(event).hash, node };
            }
            _ => fault.earliest_start(),
        };
        DrawIdentity::Fault { kind, start: Some(start), node }
    };
    Stream::of_last(scenario.faults[..=index].iter().map(identity))
}

/// Returns the stream of the entry of `network.between` at `index`.
pub(super) fn link_stream(scenario: &Scenario, index: usize) -> Stream {
    let links = scenario.network.overrides[..=index].iter().map(|link| {
        let [from, to] =
            link_ends(scenario, link).map(|nodes| lowest_member(scenario, nodes, |_| true));
        DrawIdentity::Link { from, to }
    });
    Stream::of_last(links)
}

/// Returns the senders and the receivers of a link override. If it applies in both directions, a
/// random set comes first.
pub(super) fn link_ends<'a>(scenario: &Scenario, link: &'a ChannelOverride) -> [&'a NodeSet; 2] {
    let mut ends = [&link.from, &link.to];
    if link.is_bidirectional {
        ends.sort_by_key(|nodes| lowest_member(scenario, nodes, |_| true));
    }
    ends
}

fn lowest_member(
    scenario: &Scenario,
    nodes: &NodeSet,
    filter: impl Fn(u32) -> bool,
) -> Option<u32> {
    let ranges = nodes.static_ranges(scenario.nodes)?;
    ranges.into_iter().flat_map(|(first, last)| first..=last).find(|it| filter(*it))
}
