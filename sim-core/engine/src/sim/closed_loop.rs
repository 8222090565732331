//! Closed-loop workloads: each client thinks, issues a request and waits for its response
//! (Schroeder et al. 2006, §2).
//!
//! A client stops when its node goes down, and starts again with that node.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::port_spec::Correlation;
use kernel::time::{SimDuration, SimTime};

use super::cluster::ErasedObservation;
use super::engine::AnyEngine;
use super::ids::JobIndex;
use super::schedule::ScheduledEvent;

/// The pause of a client whose request and think time both take no time, as with an open circuit
/// breaker.
const SPIN_PAUSE: SimDuration = SimDuration::from_millis(1);

/// The clients of all closed-loop jobs.
#[derive(Clone, Debug, Default)]
pub(super) struct ClosedLoops {
    /// The clients of each node and job.
    groups: BTreeMap<(NodeId, JobIndex), Clients>,
    /// The number of requests of each job.
    issued: BTreeMap<JobIndex, u64>,
    /// The number of requests to the current incarnation of each node.
    received: BTreeMap<NodeId, u64>,
    /// The job and the time of each request without a response, by node, ID and order of arrival.
    outstanding: BTreeMap<(NodeId, u64, u64), (JobIndex, SimTime)>,
    /// The number and the total nanoseconds of the waits for a response that have ended, by their
    /// binary logarithm.
    waits: BTreeMap<u32, (u64, u64)>,
    longest_wait: Option<BlockedClient>,
}

/// A period in which a closed-loop client issued no requests, because it waited for a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BlockedClient {
    /// The length of the period.
    pub duration: SimDuration,
    /// The time of the request.
    pub since: SimTime,
    /// The client's node.
    pub node: NodeId,
}

#[derive(Clone, Copy, Debug, Default)]
struct Clients {
    total: u32,
    thinking: u32,
    /// The number of think times that have ended.
    issued: u64,
    /// The number of think times so far.
    cycles: u64,
}

impl ClosedLoops {
    pub(super) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Returns the node, the job and the number of clients of each group.
    pub(super) fn groups(&self) -> Vec<(NodeId, JobIndex, u32)> {
        self.groups.iter().map(|((node, job), it)| (*node, *job, it.total)).collect()
    }

    /// Returns the number of requests that the clients of a job have issued to a node.
    pub(super) fn issued_to(&self, node: NodeId, job: JobIndex) -> Option<u64> {
        self.groups.get(&(node, job)).map(|it| it.issued)
    }

    /// Records a request of any job, because all requests of a node share its IDs.
    pub(super) fn on_request(&mut self, node: NodeId, job: JobIndex, now: SimTime) {
        let count = self.received.entry(node).or_default();
        self.outstanding.insert((node, *count, *count), (job, now));
        *count += 1;
    }

    /// Records the end of a request, if a closed-loop client has waited for it.
    fn end_wait(&mut self, node: NodeId, (job, since): (JobIndex, SimTime), now: SimTime) {
        if self.groups.contains_key(&(node, job)) {
            let duration = now.since(since);
            let (count, total) = self.waits.entry(duration.as_nanos().max(1).ilog2()).or_default();
            *count += 1;
            *total = total.saturating_add(duration.as_nanos());
            self.longest_wait =
                self.longest_wait.max(Some(BlockedClient { duration, since, node }));
        }
    }

    /// Ends the waits of the clients of the selected nodes.
    fn end_waits(&mut self, now: SimTime, is_selected: impl Fn(NodeId) -> bool) {
        for (key, request) in std::mem::take(&mut self.outstanding) {
            match is_selected(key.0) {
                true => self.end_wait(key.0, request, now),
                false => _ = self.outstanding.insert(key, request),
            }
        }
    }

    /// Returns the longest wait, if unusually long waits took a tenth of the time of one client or
    /// of all together.
    pub(super) fn blocked_client(
        &self,
        now: SimTime,
        is_up: impl Fn(NodeId) -> bool,
    ) -> Option<BlockedClient> {
        let mut all = self.clone();
        let mut seen = 0;
        all.end_waits(now, is_up);
        let longest = all.longest_wait?;
        let count = self.waits.values().map(|it| it.0).sum::<u64>();
        let median = self.waits.iter().find(|(_, it)| {
            seen += it.0;
            2 * seen >= count
        });
        // A wait is unusual from about 16 times the median, or if no request has ever ended.
        let unusual = all.waits.range(median.map_or(0, |(bits, _)| bits + 4)..);
        let blocked = unusual.fold(0_u64, |sum, (_, it)| sum.saturating_add(it.1));
        let clients: u64 = self.groups.values().map(|it| u64::from(it.total)).sum();
        (blocked > 0
            && longest.duration.as_nanos().max(blocked / clients.max(1)) > now.as_nanos() / 10)
            .then_some(longest)
    }

    /// Ends a think time. Returns the number of earlier requests of the job, or `None` if the job
    /// is an open loop.
    pub(super) fn on_due(&mut self, node: NodeId, job: JobIndex) -> Option<u64> {
        let clients = self.groups.get_mut(&(node, job))?;
        clients.thinking -= 1;
        clients.issued += 1;
        let count = self.issued.entry(job).or_default();
        Some(std::mem::replace(count, *count + 1))
    }

    /// Returns the job and the time of the request that has finished, if any.
    fn correlate(&mut self, node: NodeId, correlation: Correlation) -> Option<(JobIndex, SimTime)> {
        match correlation {
            Correlation::Started(id) => {
                let latest = self.received.get(&node)? - 1;
                let request = self.outstanding.remove(&(node, latest, latest))?;
                self.outstanding.insert((node, id, latest), request);
                None
            }
            Correlation::Finished(id) => {
                let (&key, _) =
                    self.outstanding.range((node, id, 0)..=(node, id, u64::MAX)).next()?;
                self.outstanding.remove(&key)
            }
            Correlation::Unsupported => None,
        }
    }
}

impl AnyEngine<'_> {
    /// Starts the clients of a job, if it has any.
    pub(super) fn start_clients(&mut self, job: JobIndex) {
        for (node, total) in self.workload.clients(job) {
            if self.is_local(node) {
                self.closed_loops
                    .groups
                    .insert((node, job), Clients { total, ..Clients::default() });
                // A restarted process must not repeat the request numbers of its predecessor.
                self.closed_loops.issued.insert(job, self.start_time().as_nanos() / 1_000);
                (0..total).for_each(|_| self.think(node, job, None));
            }
        }
    }

    /// Lets the clients react to a response, a crash or a restart.
    pub(super) fn update_clients(&mut self, observation: ErasedObservation) {
        let loops = &mut self.closed_loops;
        match observation {
            ErasedObservation::Requested(node, _) | ErasedObservation::Indicated(node, _) => {
                if let Some((job, issued)) =
                    self.cluster.correlate(observation).and_then(|it| loops.correlate(node, it))
                {
                    loops.end_wait(node, (job, issued), self.scheduler.now());
                    self.think(node, job, Some(issued));
                }
            }
            ErasedObservation::Crashed(node, _) => {
                loops.end_waits(self.scheduler.now(), |it| it == node)
            }
            ErasedObservation::Recovered(node) => {
                loops.received.remove(&node);
                loops.outstanding.retain(|(owner, ..), _| *owner != node);
                let groups = loops.groups.range((node, JobIndex::MIN)..=(node, JobIndex::MAX));
                for (job, stopped) in
                    Vec::from_iter(groups.map(|((_, job), it)| (*job, it.total - it.thinking)))
                {
                    (0..stopped).for_each(|_| self.think(node, job, None));
                }
            }
            _ => (),
        }
    }

    /// Returns whether a client would issue another request after a response or a restart.
    pub(super) fn can_clients_continue(&self) -> bool {
        let now = self.scheduler.now().as_nanos();
        self.closed_loops.groups.iter().any(|(&(node, job), clients)| {
            !self.is_gone(node)
                && self.workload.after_think_time(job, node, clients.cycles, now).is_some()
        })
    }

    /// Schedules the next request of one client, unless its job has ended.
    fn think(&mut self, node: NodeId, job: JobIndex, previous: Option<SimTime>) {
        if let Some(clients) = self.closed_loops.groups.get_mut(&(node, job)) {
            let after = |ready: SimTime| {
                self.workload.after_think_time(job, node, clients.cycles, ready.as_nanos())
            };
            let next = match (after(self.scheduler.now()), previous) {
                (Some(at), Some(previous)) if at == previous.as_nanos() => {
                    after(previous.after(SPIN_PAUSE))
                }
                (next, _) => next,
            };
            if let Some(at) = next {
                clients.thinking += 1;
                self.scheduler.push(SimTime::from_nanos(at), node, ScheduledEvent::Job(job));
            }
            clients.cycles += 1;
        }
    }
}
