//! Makes the payloads of different workload entries unique. With equal payloads, a duplicate would hide a loss.
//!
//! An entry that would repeat a payload gets a suffix: `x #2`. Entries are taken in the order of their starts, so that an
//! edit changes no earlier request.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::port_spec::PayloadScope;
use kernel::text::Text;

use crate::engine_builder::ScheduledJob;
use crate::format::Scenario;

/// A set of payloads that an entry uses.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Exactly(String),
    /// The text followed by one particular number.
    OneNumberOf(String),
    /// The text followed by any number.
    AllNumbersOf(String),
}

/// Sets the payload of each job that needs a suffix. The jobs are in the order of the scenario's workload.
pub(super) fn make_unique(scenario: &Scenario, jobs: &mut [ScheduledJob]) {
    let mut order: Vec<usize> = (0..jobs.len()).collect();
    order.sort_by_key(|index| jobs[*index].job.at);
    let mut claims: BTreeMap<Claim, Vec<usize>> = BTreeMap::new();
    let mut last_suffixes: BTreeMap<&str, u64> = BTreeMap::new();
    for index in order {
        let (entry, job) = (&scenario.workload[index], &jobs[index].job);
        let Some(written) = entry.payload.as_ref().filter(|_| !entry.repeats_payload) else {
            continue;
        };
        let is_series = entry.is_numbered && (job.repeat.is_some() || job.nodes.len() > 1);
        let is_rival = |other: &usize| {
            scenario.protocol.entry.payload_scope == PayloadScope::Cluster
                || overlap(&job.nodes, &jobs[*other].job.nodes)
        };
        let mut payload = Text::from(written.unpadded());
        let own = loop {
            let first = if entry.repetition == 0 {
                payload.clone()
            } else {
                payload.numbered(entry.repetition)
            };
            let (own, conflicts): (Vec<_>, Vec<_>) = claims_of(first.as_str(), is_series).unzip();
            if !conflicts.iter().filter_map(|it| claims.get(it)).flatten().any(is_rival) {
                break own;
            }
            let suffix = last_suffixes.entry(written.unpadded()).or_insert(1);
            *suffix += 1;
            payload = Text::from(format!("{} #{suffix}", written.unpadded()).as_str());
        };
        own.into_iter().for_each(|claim| claims.entry(claim).or_default().push(index));
        if payload.as_str() != written.unpadded() {
            jobs[index].payload = Some(payload.padded_to(written.as_str().len()));
        }
    }
}

/// Returns the claims of an entry with this first payload, each with the claim of another entry that contradicts it.
fn claims_of(first: &str, is_series: bool) -> impl Iterator<Item = (Claim, Claim)> {
    let exact = Claim::Exactly(first.to_owned());
    let stem = first.rsplit_once(' ').filter(|(_, end)| end.parse::<u64>().is_ok());
    let numbered = stem.map(|(stem, _)| {
        (Claim::OneNumberOf(stem.to_owned()), Claim::AllNumbersOf(stem.to_owned()))
    });
    let series = is_series
        .then(|| (Claim::AllNumbersOf(first.to_owned()), Claim::OneNumberOf(first.to_owned())));
    [(exact.clone(), exact)].into_iter().chain(numbered).chain(series)
}

fn overlap(a: &[NodeId], b: &[NodeId]) -> bool {
    let (short, long) = if a.len() < b.len() { (a, b) } else { (b, a) };
    let short: std::collections::BTreeSet<_> = short.iter().collect();
    long.iter().any(|node| short.contains(node))
}
