//! Arrival times of workload requests. The request payloads are stored in the cluster.
//!
//! With a fixed period, the number of earlier requests can be computed from the time. With random
//! or ramped intervals, that number is stored per job and node. The interval before the n-th
//! request is a keyed draw, so it does not depend on other events, on the engine instance or on the
//! incarnation.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::random::{LazyDrawKey, Purpose, Sampler};
use kernel::time::{SimDuration, SimTime};

use super::ids::JobIndex;
use super::index_vec::IndexVec;
use super::setup::{Interarrival, Job, Repeat};

/// The timing and the target nodes of a job.
#[derive(Clone, Debug)]
pub(super) struct JobSchedule {
    pub(super) at: SimDuration,
    pub(super) repeat: Option<Repeat>,
    pub(super) nodes: Vec<NodeId>,
}

/// The schedules of all jobs, indexed in the order in which they were added.
#[derive(Clone, Debug)]
pub(super) struct Workload {
    jobs: IndexVec<JobIndex, JobSchedule>,
    pub(super) seed: u64,
    key: LazyDrawKey,
    /// The time at which a request was last due.
    pub(super) last_request: SimTime,
    /// Number of requests issued or skipped so far, by job and node. Stored only for random or
    /// ramped intervals.
    request_counts: BTreeMap<(JobIndex, NodeId), u64>,
}

impl Workload {
    /// Creates an empty workload.
    pub(super) fn new(seed: u64) -> Workload {
        Workload {
            jobs: IndexVec::new(),
            seed,
            key: LazyDrawKey::new(seed, Purpose::Workload),
            last_request: SimTime::ZERO,
            request_counts: BTreeMap::new(),
        }
    }

    /// Adds a job and returns its index.
    pub(super) fn add(&mut self, job: JobSchedule) -> JobIndex {
        self.jobs.push(job)
    }

    /// Resets the jobs for a run with another seed.
    pub(super) fn reset(&mut self, seed: u64) {
        self.key = LazyDrawKey::new(seed, Purpose::Workload);
        self.seed = seed;
        self.last_request = SimTime::ZERO;
        self.request_counts.clear();
    }

    /// Iterates over the indexes of all jobs.
    pub(super) fn jobs(&self) -> impl Iterator<Item = JobIndex> + use<> {
        self.jobs.indices()
    }

    /// Starts a job. For each node, returns the time in nanoseconds of its first request at or
    /// after `start_time`. Nodes without such a request are omitted.
    pub(super) fn start(&mut self, job_index: JobIndex, start_time: u64) -> Vec<(NodeId, u64)> {
        let job = &self.jobs[job_index];
        let mut first_arrivals = Vec::with_capacity(job.nodes.len());
        for &node in &job.nodes {
            let Some((n, at)) = self.first_arrival(job, node, start_time) else {
                continue;
            };
            if job.needs_counter() {
                self.request_counts.insert((job_index, node), n);
            }
            first_arrivals.push((node, at));
        }
        first_arrivals
    }

    /// Returns the number of clients at each node of a closed-loop job.
    pub(super) fn clients(&self, job_index: JobIndex) -> Vec<(NodeId, u32)> {
        let JobSchedule { repeat, nodes, .. } = &self.jobs[job_index];
        let Some(Interarrival::ClosedLoop { clients, .. }) =
            repeat.as_ref().map(|it| &it.interarrival)
        else {
            return Vec::new();
        };
        let count = u32::try_from(nodes.len()).unwrap_or(u32::MAX);
        nodes
            .iter()
            .zip(0..*clients)
            .map(|(node, index)| (*node, (clients - index).div_ceil(count)))
            .collect()
    }

    /// Returns the time of request `n` to a node, whose client is ready at `now`. Returns `None` if
    /// the job ends before.
    pub(super) fn after_think_time(
        &self,
        job_index: JobIndex,
        node: NodeId,
        n: u64,
        now: u64,
    ) -> Option<u64> {
        let job = &self.jobs[job_index];
        let repeat = job.repeat.as_ref()?;
        Some(self.next_arrival(job, repeat, node, n, now.max(job.at.as_nanos())))
            .filter(|at| repeat.includes(n, *at))
    }

    /// Returns the maximum number of requests of a job to one node.
    pub(super) fn count(&self, job_index: JobIndex) -> u64 {
        self.jobs[job_index].repeat.as_ref().map_or(1, |it| it.count)
    }

    /// Returns the number of stored request counters.
    pub(super) fn counter_count(&self) -> usize {
        self.request_counts.len()
    }

    /// Returns the index and the time of the first request at or after `start_time` that `job`
    /// sends to `node`.
    fn first_arrival(
        &self,
        job: &JobSchedule,
        node: NodeId,
        start_time: u64,
    ) -> Option<(u64, u64)> {
        let begin = job.at.as_nanos();
        let Some(repeat) = &job.repeat else {
            return (begin >= start_time).then_some((0, begin));
        };
        let (mut n, mut at) = match &repeat.interarrival {
            Interarrival::Period(period) if repeat.ramp.is_none() => {
                let missed = start_time.saturating_sub(begin).div_ceil(period.as_nanos());
                let elapsed = period.saturating_mul(missed);
                (missed, begin.saturating_add(elapsed.as_nanos()))
            }
            Interarrival::Period(_) => (0, begin),
            Interarrival::ClosedLoop { .. } => return None,
            Interarrival::Random { .. } => (0, self.next_arrival(job, repeat, node, 0, begin)),
        };
        while at < start_time && repeat.includes(n, at) {
            n += 1;
            at = self.next_arrival(job, repeat, node, n, at);
        }
        repeat.includes(n, at).then_some((n, at))
    }

    /// Returns the time of request `n` to a node, given that the previous request was at `last`.
    fn next_arrival(
        &self,
        job: &JobSchedule,
        repeat: &Repeat,
        node: NodeId,
        n: u64,
        last: u64,
    ) -> u64 {
        let gap = match &repeat.interarrival {
            Interarrival::Period(period) => *period,
            Interarrival::Random { distribution, stream }
            | Interarrival::ClosedLoop { think: distribution, stream, .. } => {
                self.sample_interval(distribution, *stream, node, n)
            }
        };
        let begin = job.at.as_nanos();
        match &repeat.ramp {
            Some(ramp) => begin.saturating_add(ramp.next_arrival(last - begin, gap)),
            None => last.saturating_add(gap.as_nanos()),
        }
    }

    /// Advances a job that is due at a node. Returns the index of the current request, and the time
    /// of the next one in nanoseconds.
    pub(super) fn advance(
        &mut self,
        job_index: JobIndex,
        node: NodeId,
        at: u64,
    ) -> (u64, Option<u64>) {
        let job = &self.jobs[job_index];
        let Some(repeat) = &job.repeat else {
            return (0, None);
        };
        let n = self.request_index(job_index, node, at);
        let next = self.next_arrival(job, repeat, node, n + 1, at);
        let next = repeat.includes(n + 1, next).then_some(next);
        if job.needs_counter() {
            self.request_counts.insert((job_index, node), n + 1);
        }
        (n, next)
    }

    /// Returns a number that identifies request `n` to `node`. The number is unique among all
    /// requests of the job.
    pub(super) fn request_number(&self, job_index: JobIndex, node: NodeId, n: u64) -> u64 {
        let JobSchedule { nodes, .. } = &self.jobs[job_index];
        if nodes.len() == 1 {
            return n;
        }
        // `nodes` is nearly always sorted, so try a binary search first. That search can fail on an
        // unsorted list, so fall back to a linear search.
        let position = nodes.binary_search(&node).ok();
        let position = position.or_else(|| nodes.iter().position(|other| *other == node));
        let position = position.expect("the node should belong to the job");
        n * nodes.len() as u64 + position as u64
    }

    /// Returns the number of requests that the job issued to `node` before the one at `at`.
    pub(super) fn request_index(&self, job_index: JobIndex, node: NodeId, at: u64) -> u64 {
        let job = &self.jobs[job_index];
        match job.repeat.as_ref().map(|repeat| &repeat.interarrival) {
            None => 0,
            Some(Interarrival::Period(period)) if !job.needs_counter() => {
                (at - job.at.as_nanos()) / period.as_nanos()
            }
            Some(_) => {
                let requests = self.request_counts.get(&(job_index, node));
                requests.copied().unwrap_or_default()
            }
        }
    }

    /// Samples the interval before request `n` to a node.
    fn sample_interval(
        &self,
        distribution: &Sampler,
        stream: u64,
        node: NodeId,
        n: u64,
    ) -> SimDuration {
        // Each request uses one lane. There are only 2^32 lanes, so the high bits of `n` are added
        // to the ordinal.
        let draws = self.key.get().at(u64::from(node.0), stream.wrapping_add(n >> u32::BITS));
        #[expect(clippy::cast_possible_truncation, reason = "only the low 32 bits are needed")]
        let lane = n as u32;
        distribution.sample(draws, lane)
    }
}

impl<R> Job<R> {
    /// Counts the requests of an open loop that are due after `end` in a run with this seed. Where
    /// only sampling reveals their number, counts at most `limit` for each node. Also returns
    /// whether the count is complete.
    #[must_use]
    pub fn requests_after(&self, end: SimTime, seed: u64, limit: u64) -> (u64, bool) {
        let workload = Workload::new(seed);
        let job = JobSchedule { at: self.at, repeat: self.repeat.clone(), nodes: Vec::new() };
        let start_time = end.as_nanos().saturating_add(1);
        let mut total: u64 = 0;
        let mut is_complete = true;
        for &node in &self.nodes {
            let Some((first, mut at)) = workload.first_arrival(&job, node, start_time) else {
                continue;
            };
            let count = match &job.repeat {
                None => 1,
                Some(repeat) if repeat.until == SimDuration::MAX => repeat.count - first,
                Some(Repeat {
                    interarrival: Interarrival::Period(period),
                    ramp: None,
                    until,
                    count,
                }) => (until.as_nanos() - at).div_ceil(period.as_nanos()).min(count - first),
                Some(repeat) => {
                    let mut n = first;
                    while repeat.includes(n, at) && n - first < limit {
                        n += 1;
                        at = workload.next_arrival(&job, repeat, node, n, at);
                    }
                    is_complete &= !repeat.includes(n, at);
                    n - first
                }
            };
            total = total.saturating_add(count);
        }
        (total, is_complete)
    }
}

impl JobSchedule {
    /// Returns whether the request index must be stored because it cannot be computed from the
    /// time.
    fn needs_counter(&self) -> bool {
        let is_random =
            |repeat: &Repeat| matches!(repeat.interarrival, Interarrival::Random { .. });
        let mut repeat = self.repeat.iter();
        repeat.any(|repeat| is_random(repeat) || repeat.ramp.is_some())
    }
}

impl Repeat {
    /// Returns whether the schedule includes request `n` at time `at`: `n` must be less than
    /// `count`, and `at` must be before `until`.
    fn includes(&self, n: u64, at: u64) -> bool {
        n < self.count && at < self.until.as_nanos()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::random::Delay;

    const N0: NodeId = NodeId(0);
    const N1: NodeId = NodeId(1);
    const BEGIN: u64 = 5_000_000;

    fn exponential(mean: SimDuration) -> Sampler {
        let distribution = Delay::Exponential { mean, min: SimDuration::ZERO, max: None };
        distribution.sampler().unwrap()
    }

    fn random_job(
        distribution: Sampler,
        stream: u64,
        count: u64,
        until: SimDuration,
    ) -> JobSchedule {
        let interarrival = Interarrival::Random { distribution, stream };
        JobSchedule {
            at: SimDuration::from_nanos(BEGIN),
            repeat: Some(Repeat { interarrival, ramp: None, until, count }),
            nodes: vec![N0, N1],
        }
    }

    /// Returns the time in nanoseconds and the index of every request to each node, for a job that
    /// is started at `start_time`.
    fn arrivals(seed: u64, job: JobSchedule, start_time: u64) -> [Vec<(u64, u64)>; 2] {
        let mut workload = Workload::new(seed);
        let job_index = workload.add(job);
        let first_arrivals = workload.start(job_index, start_time);
        let mut requests = [Vec::new(), Vec::new()];
        for (node, first) in first_arrivals {
            let mut next = Some(first);
            while let Some(at) = next {
                let (n, next_at) = workload.advance(job_index, node, at);
                requests[node.index()].push((at, n));
                next = next_at;
            }
        }
        requests
    }

    /// Returns the interval before each request, in nanoseconds.
    fn gaps(requests: &[(u64, u64)]) -> Vec<f64> {
        let mut last = BEGIN;
        let gap = |(at, _): &(u64, u64)| (at - std::mem::replace(&mut last, *at)) as f64;
        requests.iter().map(gap).collect()
    }

    /// Over 10^5 exponential intervals, the sample mean and the sample standard deviation are both
    /// within four standard errors of the configured mean. Consecutive intervals are uncorrelated.
    #[test]
    fn exponential_intervals_form_a_poisson_process() {
        let mean = SimDuration::from_millis(10);
        for seed in [1, 2] {
            let job = random_job(exponential(mean), 7, 100_000, SimDuration::MAX);
            for requests in arrivals(seed, job, 0) {
                let numbers = requests.iter().map(|(_, n)| *n);
                assert!(numbers.eq(0..100_000), "requests should be numbered consecutively");
                let gaps = gaps(&requests);
                let count = gaps.len() as f64;
                let expected = mean.as_nanos() as f64;
                let average = gaps.iter().sum::<f64>() / count;
                // For n samples, the relative standard error is 1 / sqrt(n) for the mean and sqrt(8
                // / n) for the variance. The standard error of the lag-1 autocorrelation is 1 /
                // sqrt(n).
                let error = 4.0 / count.sqrt();
                assert!((average / expected - 1.0).abs() < error, "{seed}: {average}");
                let deviation = |gap: &f64| gap - average;
                let variance =
                    gaps.iter().map(|gap| deviation(gap) * deviation(gap)).sum::<f64>() / count;
                let relative = variance / (expected * expected);
                assert!((relative - 1.0).abs() < error * 8_f64.sqrt(), "{relative}");
                let pairs = gaps.windows(2).map(|pair| deviation(&pair[0]) * deviation(&pair[1]));
                let correlation = pairs.sum::<f64>() / count / variance;
                assert!(correlation.abs() < error, "{seed}: {correlation}");
            }
        }
    }

    /// The intervals depend only on the seed, the node and the job.
    #[test]
    fn intervals_are_independent_per_node_and_job() {
        let run = |seed, stream, count| {
            let job = random_job(
                exponential(SimDuration::from_millis(1)),
                stream,
                count,
                SimDuration::MAX,
            );
            arrivals(seed, job, 0)
        };
        let [first, second] = run(3, 9, 50);
        assert_ne!(first, second);
        assert_eq!([first.clone(), second.clone()], run(3, 9, 50));
        assert_eq!(run(3, 9, 20), [&first[..20], &second[..20]]);
        assert_ne!(run(4, 9, 50)[0], first);
        assert_ne!(run(3, 10, 50)[0], first);
    }

    /// An engine instance that starts late uses the same request times and indices as an instance
    /// that ran from the start.
    #[test]
    fn late_start_skips_earlier_requests() {
        let ms = SimDuration::from_millis(1);
        let until = SimDuration::from_millis(45);
        let period = JobSchedule {
            repeat: Some(Repeat { count: 30, ..Repeat::periodic(ms, until) }),
            ..random_job(exponential(ms), 0, 0, until)
        };
        for job in [random_job(exponential(ms), 1, 30, until), period] {
            let full_run = arrivals(6, job.clone(), 0);
            for start_time in [0, BEGIN, BEGIN + 1, 17_000_000, 17_500_000, 44_999_999] {
                let rest = full_run.clone().map(|requests| {
                    let rest = requests.into_iter().filter(|(at, _)| *at >= start_time);
                    rest.collect::<Vec<_>>()
                });
                assert_eq!(arrivals(6, job.clone(), start_time), rest, "{start_time}");
            }
        }
    }

    #[test]
    fn job_stops_at_count_or_end_time() {
        let ms = SimDuration::from_millis(1);
        let fixed = Delay::Fixed(ms).sampler().unwrap();
        let arrival_millis = |repeat: Repeat| {
            let job = random_job(fixed.clone(), 0, 0, ms);
            let [first, _] = arrivals(1, JobSchedule { repeat: Some(repeat), ..job }, 0);
            first.iter().map(|(at, _)| at / 1_000_000).collect::<Vec<_>>()
        };
        let count = |count, repeat| Repeat { count, ..repeat };
        let period = Repeat::periodic(ms, SimDuration::from_millis(8));
        assert_eq!(arrival_millis(period.clone()), [5, 6, 7]);
        assert_eq!(arrival_millis(count(2, period.clone())), [5, 6]);
        // A sampled interval also precedes the first request, even if the distribution is constant.
        let interarrival = Interarrival::Random { distribution: fixed.clone(), stream: 0 };
        let random = Repeat { interarrival, ..period };
        assert_eq!(arrival_millis(random.clone()), [6, 7]);
        assert_eq!(arrival_millis(count(1, random)), [6]);
        assert_eq!(arrival_millis(Repeat::periodic(ms, SimDuration::from_millis(5))), []);
    }
}
