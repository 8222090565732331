//! Closed-loop workloads: each client thinks, issues a request and waits for its response
//! (Schroeder et al. 2006, §2).
//!
//! A client stops when its node goes down, and starts again with that node.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::port_spec::Correlation;
use kernel::time::{SimDuration, SimTime};

use super::ids::JobIndex;
use super::outcome::BlockedClient;
use super::schedule::{ScheduledEvent, Scheduler};
use super::workload::Workload;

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

    /// Returns the number of requests that the clients of each job have issued.
    pub(super) fn requests_by_job(&self) -> BTreeMap<usize, u64> {
        let mut requests = BTreeMap::new();
        for ((_, job), clients) in &self.groups {
            *requests.entry(u32::from(*job) as usize).or_default() += clients.issued;
        }
        requests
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
            if is_selected(key.0) {
                self.end_wait(key.0, request, now)
            } else {
                self.outstanding.insert(key, request);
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
            Correlation::Finished(id) | Correlation::FinishedAll(id) => {
                let (&key, _) =
                    self.outstanding.range((node, id, 0)..=(node, id, u64::MAX)).next()?;
                self.outstanding.remove(&key)
            }
            Correlation::Unsupported => None,
        }
    }

    /// Starts the `total` clients of a job at one node. `start_time` is the start of this engine
    /// instance.
    pub(super) fn start(
        &mut self,
        node: NodeId,
        job: JobIndex,
        total: u32,
        start_time: SimTime,
        workload: &Workload,
        scheduler: &mut Scheduler,
    ) {
        self.groups.insert((node, job), Clients { total, ..Clients::default() });
        // A restarted process must not repeat the request numbers of its predecessor.
        self.issued.insert(job, start_time.as_nanos() / 1_000);
        for _ in 0..total {
            self.think(node, job, None, workload, scheduler);
        }
    }

    /// Handles a request or a response. After a response, its client thinks again.
    pub(super) fn on_exchange(
        &mut self,
        node: NodeId,
        correlation: Correlation,
        workload: &Workload,
        scheduler: &mut Scheduler,
    ) {
        while let Some((job, issued)) = self.correlate(node, correlation) {
            self.end_wait(node, (job, issued), scheduler.now());
            self.think(node, job, Some(issued), workload, scheduler);
            if !matches!(correlation, Correlation::FinishedAll(_)) {
                break;
            }
        }
    }

    /// Ends the waits of the clients of a node that has gone down.
    pub(super) fn on_crash(&mut self, node: NodeId, now: SimTime) {
        self.end_waits(now, |it| it == node);
    }

    /// Starts the clients again that stopped with their node.
    pub(super) fn on_restart(
        &mut self,
        node: NodeId,
        workload: &Workload,
        scheduler: &mut Scheduler,
    ) {
        self.received.remove(&node);
        self.outstanding.retain(|(owner, ..), _| *owner != node);
        let groups = self.groups.range((node, JobIndex::MIN)..=(node, JobIndex::MAX));
        let stopped = Vec::from_iter(groups.map(|((_, job), it)| (*job, it.total - it.thinking)));
        for (job, count) in stopped {
            for _ in 0..count {
                self.think(node, job, None, workload, scheduler);
            }
        }
    }

    /// Returns whether a client would issue another request after a response or a restart.
    pub(super) fn can_continue(
        &self,
        workload: &Workload,
        now: SimTime,
        is_gone: impl Fn(NodeId) -> bool,
    ) -> bool {
        self.groups.iter().any(|(&(node, job), clients)| {
            !is_gone(node)
                && workload.after_think_time(job, node, clients.cycles, now.as_nanos()).is_some()
        })
    }

    /// Schedules the next request of one client, unless its job has ended.
    fn think(
        &mut self,
        node: NodeId,
        job: JobIndex,
        previous: Option<SimTime>,
        workload: &Workload,
        scheduler: &mut Scheduler,
    ) {
        if let Some(clients) = self.groups.get_mut(&(node, job)) {
            let after = |ready: SimTime| {
                workload.after_think_time(job, node, clients.cycles, ready.as_nanos())
            };
            let next = match (after(scheduler.now()), previous) {
                (Some(at), Some(previous)) if at == previous.as_nanos() => {
                    after(previous.after(SPIN_PAUSE))
                }
                (next, _) => next,
            };
            if let Some(at) = next {
                clients.thinking += 1;
                scheduler.push(SimTime::from_nanos(at), node, ScheduledEvent::Job(job));
            }
            clients.cycles += 1;
        }
    }
}
