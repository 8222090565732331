//! Counts the requests that `stop.at` has cut off.

use std::collections::BTreeMap;

use engine::sim::{Interarrival, Job};
use format::Scenario;
use kernel::time::{SimDuration, SimTime};

use super::identity::Stream;
use super::{job_streams, scheduled_job};

/// The number of random request times that are sampled at most for one workload entry.
const SAMPLES_MAX: u64 = 10_000;

/// Returns the number of requests after `stop.at`, and whether it is exact or a lower bound.
/// `client_requests` has the number of requests that each closed loop has issued.
pub(crate) fn requests_after_stop(
    scenario: &Scenario,
    client_requests: &BTreeMap<usize, u64>,
) -> (u64, bool) {
    let mut total: u64 = 0;
    let mut is_exact = true;
    for (index, (entry, stream)) in scenario.workload.iter().zip(job_streams(scenario)).enumerate()
    {
        let key = stream.map_or(0, Stream::key);
        let job = scheduled_job(scenario, entry, key, SimDuration::MAX).job;
        let issued = client_requests.get(&index).copied().unwrap_or_default();
        let (count, is_complete) = requests_of(&job, scenario, issued);
        total = total.saturating_add(count);
        is_exact &= is_complete;
    }
    (total, is_exact)
}

fn requests_of(job: &Job<usize>, scenario: &Scenario, issued: u64) -> (u64, bool) {
    let nodes = job.nodes.len() as u64;
    if let Some(repeat) = &job.repeat
        && let Interarrival::ClosedLoop { clients, .. } = repeat.interarrival
    {
        let clients = u64::from(clients);
        let remaining = repeat.count.saturating_mul(nodes.min(clients)).saturating_sub(issued);
        return match repeat.until {
            SimDuration::MAX => (remaining, true),
            until if until > scenario.stop.at && remaining > 0 => (remaining.min(clients), false),
            _ => (0, true),
        };
    }
    let limit = SAMPLES_MAX.div_ceil(nodes.max(1));
    job.requests_after(SimTime::ZERO.after(scenario.stop.at), scenario.seed, limit)
}
