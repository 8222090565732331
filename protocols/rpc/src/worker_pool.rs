//! The worker pool of a server: threads, cores and a queue of jobs that are waiting for a thread.
//!
//! A job holds a thread from start to finish, but holds a core only while it computes. While a job
//! waits for a disk or another server, the job keeps its thread and releases its core. An event
//! loop has no thread limit. A single-threaded process counts as one thread. Cores are not
//! preempted.
//!
//! If each job needs CPU time `D` and waiting time `Z`, the maximum throughput is as follows
//! (Little 1961):
//! * One thread: `1/(D+Z)`.
//! * `c` threads on `m` cores: `min(c/(D+Z), m/D)`.
//! * An event loop on one core: `1/D`.

use alloc::collections::VecDeque;

use base::MAX_COUNT;
use kernel::random::Sampler;
use kernel::time::SimDuration;

use super::policy::EXECUTION_PROPERTIES;

/// The concurrency limits and service times of a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct Capacity {
    /// Size of the thread pool. Default: an event loop with unlimited concurrency.
    ///
    /// An event loop immediately starts every job that it admits.
    #[setting(range = 1..=MAX_COUNT, vary = [1, 2])]
    pub threads: Option<u32>,
    /// Number of CPU cores.
    #[setting(default = 1, range = 1..=MAX_COUNT, vary = [2])]
    pub cores: u32,
    /// Maximum number of calls queued for a thread or held by an event loop; further calls are
    /// rejected.
    #[setting(name = "queue", default = 1000, range = 0..=MAX_COUNT, vary = [0, 1])]
    #[setting(forfeits = EXECUTION_PROPERTIES)]
    pub queue_limit: u32,
    /// CPU time per call. Default: zero.
    #[setting(vary = [Uniform(min: "0s", max: "20ms")])]
    pub cpu: Option<Sampler>,
    /// I/O time per call, during which the call holds a thread but no core. Default: zero.
    ///
    /// The I/O wait follows the CPU phase.
    #[setting(vary = [Uniform(min: "0s", max: "20ms")])]
    pub io: Option<Sampler>,
}

/// The concurrency limits and the overheads of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ServerModel {
    /// Maximum number of threads, or `None` for an event loop.
    pub threads: Option<u32>,
    /// Number of cores that the threads can use at the same time.
    pub cores: u32,
    /// Maximum number of jobs that wait for a thread or are held by an event loop.
    pub queue_limit: u32,
    /// CPU time that is added whenever a thread acquires a core.
    pub context_switch: SimDuration,
    /// CPU time to create a thread, if each job gets a new one. Otherwise, all threads exist from
    /// the start.
    pub spawn: Option<SimDuration>,
    /// Memory without threads, in bytes.
    pub base_bytes: u64,
    /// Memory per thread, in bytes.
    pub thread_bytes: u64,
}

impl From<&Capacity> for ServerModel {
    fn from(capacity: &Capacity) -> ServerModel {
        ServerModel {
            threads: capacity.threads,
            cores: capacity.cores,
            queue_limit: capacity.queue_limit,
            ..ServerModel::default()
        }
    }
}

/// The threads and cores of a server, and the numbers of the jobs that wait for them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkerPool {
    /// The capacities and overheads of the server.
    pub model: ServerModel,
    /// Jobs that wait for a thread.
    queue: VecDeque<u32>,
    /// Jobs that have a thread and wait for a core.
    ready: VecDeque<u32>,
    /// Number of threads that hold a job.
    pub busy_threads: u32,
    /// Number of cores that are computing.
    pub busy_cores: u32,
}

impl WorkerPool {
    pub(super) const fn new(model: ServerModel) -> Self {
        WorkerPool {
            model,
            queue: VecDeque::new(),
            ready: VecDeque::new(),
            busy_threads: 0,
            busy_cores: 0,
        }
    }

    /// Returns whether a new job must be rejected.
    pub(super) fn is_full(&self) -> bool {
        match self.model.threads {
            Some(_) => {
                !self.has_free_thread() && self.queue.len() >= self.model.queue_limit as usize
            }
            None => self.busy_threads >= self.model.queue_limit,
        }
    }

    /// Returns whether a new job would have to wait for a thread or a core.
    pub(super) fn is_saturated(&self) -> bool {
        !self.has_free_thread() || self.waiting_count() > 0 || self.busy_cores >= self.model.cores
    }

    /// Queues a job for a thread.
    pub(super) fn admit(&mut self, job: u32) {
        self.queue.push_back(job);
    }

    /// Starts the next queued job if a thread is free. Returns the job and the CPU time to create
    /// its thread.
    pub(super) fn start_next(&mut self) -> Option<(u32, SimDuration)> {
        let job = self.has_free_thread().then(|| self.queue.pop_front())??;
        self.busy_threads += 1;
        Some((job, self.model.spawn.unwrap_or(SimDuration::ZERO)))
    }

    /// Releases the thread of a job.
    pub(super) const fn finish(&mut self) {
        self.busy_threads -= 1;
    }

    /// Acquires a core for a started job. If none is free, queues the job and returns `false`.
    pub(super) fn acquire_core(&mut self, job: u32) -> bool {
        let is_free = self.busy_cores < self.model.cores;
        if is_free {
            self.busy_cores += 1;
        } else {
            self.ready.push_back(job);
        }
        is_free
    }

    /// Releases a core. If a job is waiting for a core, gives the core to that job and returns the
    /// job's number.
    pub(super) fn release_core(&mut self) -> Option<u32> {
        let next = self.ready.pop_front();
        if next.is_none() {
            self.busy_cores -= 1;
        }
        next
    }

    /// Removes and returns the first job that waits for a thread or a core and matches `predicate`.
    pub(super) fn cancel(&mut self, mut predicate: impl FnMut(u32) -> bool) -> Option<u32> {
        [&mut self.queue, &mut self.ready].into_iter().find_map(|jobs| {
            let position = jobs.iter().position(|job| predicate(*job))?;
            jobs.remove(position)
        })
    }

    /// Returns the number of jobs that are waiting for a thread or a core.
    pub fn waiting_count(&self) -> usize {
        self.queue.len() + self.ready.len()
    }

    /// Returns the memory of all processes and threads, in bytes.
    pub fn memory(&self) -> u64 {
        let ServerModel { threads, spawn, base_bytes, thread_bytes, .. } = self.model;
        let threads = if spawn.is_some() { self.busy_threads } else { threads.unwrap_or(0) };
        base_bytes.saturating_add(thread_bytes.saturating_mul(threads.into()))
    }

    fn has_free_thread(&self) -> bool {
        self.model.threads.is_none_or(|threads| self.busy_threads < threads)
    }
}
