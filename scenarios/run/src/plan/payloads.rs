//! Makes the payloads of different workload entries unique. With equal payloads, a duplicate would
//! hide a loss.
//!
//! An entry that would repeat a payload gets a suffix: `x #2`. Entries are taken in the order of
//! their starts, so that an edit changes no earlier request.

use std::collections::BTreeMap;
use std::rc::Rc;

use engine::sim::Job;
use format::{Scenario, WorkloadEntry};
use kernel::id::NodeId;
use kernel::port_spec::PayloadScope;
use kernel::text::Text;
use registry::engine_builder::ScheduledJob;

/// A set of payloads that an entry uses.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Exactly(String),
    /// The text followed by one particular number.
    OneNumberOf(String),
    /// The text followed by any number.
    AllNumbersOf(String),
}

/// The payloads that are in use.
#[derive(Clone, Default)]
pub(crate) struct Payloads {
    /// The nodes of each entry that makes a claim.
    claims: BTreeMap<Claim, Vec<Rc<[NodeId]>>>,
    last_suffixes: BTreeMap<String, u64>,
}

/// Sets the payload of each job that needs a suffix. The jobs are in the order of the scenario's
/// workload.
pub(super) fn make_unique(scenario: &Scenario, jobs: &mut [ScheduledJob]) {
    let mut entries = Vec::from_iter(scenario.workload.iter().zip(jobs));
    entries.sort_by_key(|(_, it)| it.job.at);
    let mut payloads = Payloads::default();
    for (entry, it) in entries {
        it.payload = payloads.claim(scenario.protocol.entry.payload_scope, entry, &it.job);
    }
}

impl Payloads {
    /// Adds the entry that starts next. Returns the replacement for its payload, if it needs one.
    pub(crate) fn claim(
        &mut self,
        scope: PayloadScope,
        entry: &WorkloadEntry,
        job: &Job<usize>,
    ) -> Option<Text> {
        if entry.repeats_payload() {
            return None;
        }
        let written = entry.operation.payload.as_ref()?;
        let is_series = entry.is_numbered() && (job.repeat.is_some() || job.nodes.len() > 1);
        let is_rival =
            |nodes: &Rc<[NodeId]>| scope == PayloadScope::Cluster || overlap(&job.nodes, nodes);
        let mut payload = Text::from(written.unpadded());
        let own = loop {
            let first = if entry.repetition == 0 {
                payload.clone()
            } else {
                payload.numbered(entry.repetition)
            };
            let (own, conflicts): (Vec<_>, Vec<_>) = claims_of(first.as_str(), is_series).unzip();
            if !conflicts.iter().filter_map(|it| self.claims.get(it)).flatten().any(is_rival) {
                break own;
            }
            let suffix = self.last_suffixes.entry(written.unpadded().to_owned()).or_insert(1);
            *suffix += 1;
            payload = Text::from(format!("{} #{suffix}", written.unpadded()).as_str());
        };
        let nodes = Rc::from(&job.nodes[..]);
        own.into_iter()
            .for_each(|claim| self.claims.entry(claim).or_default().push(Rc::clone(&nodes)));
        (payload.as_str() != written.unpadded()).then(|| payload.padded_to(written.as_str().len()))
    }
}

/// Returns the claims of an entry with this first payload, each with the claim of another entry
/// that contradicts it.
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
