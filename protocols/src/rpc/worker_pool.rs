//! The worker pool of a server: threads, cores and a queue of jobs that are waiting for a thread.
//!
//! A job holds a thread from start to finish, but holds a core only during its CPU phase. While a job waits for a disk
//! or another server, the job keeps its thread and releases its core. An event loop has one core and no thread limit.
//!
//! If each job needs CPU time `D` and waiting time `Z`, the maximum throughput is as follows (Little 1961):
//! * One thread: `1/(D+Z)`.
//! * `c` threads on `m` cores: `min(c/(D+Z), m/D)`.
//! * An event loop: `1/D`.

use alloc::collections::{BTreeMap, VecDeque};

use sim_core::kernel::random::Sampler;

use super::policy::EXECUTION_PROPERTIES;
use crate::MAX_COUNT;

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
    /// Maximum number of calls queued for a thread or held by an event loop; further calls are rejected.
    #[setting(name = "queue", default = 1000, range = 0..=MAX_COUNT, vary = [0, 1])]
    #[setting(forfeits = EXECUTION_PROPERTIES)]
    pub queue_limit: u32,
    /// CPU time per call. Default: zero.
    #[setting(vary = [Uniform("0s", "20ms")])]
    pub cpu: Option<Sampler>,
    /// I/O time per call, during which the call holds a thread but no core. Default: zero.
    ///
    /// The I/O wait follows the CPU phase.
    #[setting(vary = [Uniform("0s", "20ms")])]
    pub io: Option<Sampler>,
}

/// The jobs of a server. Each job is waiting for a thread, waiting for a core, running on a core, or blocked on I/O or
/// a backend.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct WorkerPool<J> {
    jobs: BTreeMap<u32, J>,
    /// Jobs that wait for a thread.
    queue: VecDeque<u32>,
    /// Jobs that have a thread and wait for a core.
    ready: VecDeque<u32>,
    busy_threads: u32,
    busy_cores: u32,
    last_job_number: u32,
}

/// The result of submitting a job to the pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The job acquired a thread. Contains the job number.
    Started(u32),
    /// The job is waiting for a thread. Contains the job number.
    Queued(u32),
    /// The job was rejected because the queue is full.
    Full,
}

impl<J> WorkerPool<J> {
    /// Creates an empty pool.
    #[must_use]
    pub const fn new() -> Self {
        WorkerPool {
            jobs: BTreeMap::new(),
            queue: VecDeque::new(),
            ready: VecDeque::new(),
            busy_threads: 0,
            busy_cores: 0,
            last_job_number: 0,
        }
    }

    /// Starts, queues or rejects a new job.
    pub fn admit(&mut self, capacity: &Capacity, job: J) -> Admission {
        let is_full = match capacity.threads {
            Some(threads) => {
                self.busy_threads >= threads && self.queue.len() >= capacity.queue_limit as usize
            }
            None => self.jobs.len() >= capacity.queue_limit as usize,
        };
        if is_full {
            return Admission::Full;
        }
        self.last_job_number = self.last_job_number.wrapping_add(1);
        self.jobs.insert(self.last_job_number, job);
        if capacity
            .threads
            .is_some_and(|threads| self.busy_threads >= threads)
        {
            self.queue.push_back(self.last_job_number);
            return Admission::Queued(self.last_job_number);
        }
        self.busy_threads += 1;
        Admission::Started(self.last_job_number)
    }

    /// Acquires a core for a started job. If none is free, queues the job and returns `false`.
    pub fn acquire_core(&mut self, capacity: &Capacity, number: u32) -> bool {
        let is_free = self.busy_cores < capacity.cores;
        if is_free {
            self.busy_cores += 1;
        } else {
            self.ready.push_back(number);
        }
        is_free
    }

    /// Releases a core. If a job is waiting for a core, gives the core to that job and returns the job's number.
    pub fn release_core(&mut self) -> Option<u32> {
        let next = self.ready.pop_front();
        if next.is_none() {
            self.busy_cores = self.busy_cores.saturating_sub(1);
        }
        next
    }

    /// Removes and returns a started job, releasing its thread.
    pub fn finish(&mut self, number: u32) -> Option<J> {
        let job = self.jobs.remove(&number)?;
        self.busy_threads = self.busy_threads.saturating_sub(1);
        Some(job)
    }

    /// Starts the next queued job if a thread is free, and returns its number.
    pub fn start_next(&mut self, capacity: &Capacity) -> Option<u32> {
        if capacity
            .threads
            .is_some_and(|threads| self.busy_threads >= threads)
        {
            return None;
        }
        let next = self.queue.pop_front()?;
        self.busy_threads += 1;
        Some(next)
    }

    /// Removes a job that waits for a thread or for a core.
    pub fn cancel(&mut self, number: u32) -> Option<J> {
        let is_job = |waiting_job: &u32| *waiting_job == number;
        if let Some(index) = self.queue.iter().position(is_job) {
            self.queue.remove(index);
            return self.jobs.remove(&number);
        }
        let index = self.ready.iter().position(is_job)?;
        self.ready.remove(index);
        self.finish(number)
    }

    /// Returns the job with the given number.
    pub fn job(&mut self, number: u32) -> Option<&mut J> {
        self.jobs.get_mut(&number)
    }

    /// Returns the number of jobs that are waiting for a thread or a core.
    pub fn waiting_count(&self) -> usize {
        self.queue.len() + self.ready.len()
    }

    /// Returns the total number of jobs.
    pub fn len(&self) -> usize {
        self.jobs.len()
    }
}
