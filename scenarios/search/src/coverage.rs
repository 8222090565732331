//! The faults and the parts of a protocol that the runs of a search have reached.

use std::collections::BTreeMap;

use format::{FaultDuration, FaultFamily, FaultKind, Scenario};
use run::{FaultReport, Run};
use serde::{Deserialize, Serialize};

use super::Search;

/// The number of runs that reached each fault family, message kind and mark.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// The injected fault families, by their command-line names. A run counts if a fault of the
    /// family had an effect.
    pub fault_families: BTreeMap<String, u64>,
    /// The message kinds that the protocol declares, and any others that were sent.
    pub message_kinds: BTreeMap<String, u64>,
    /// The marks that the protocol declares.
    pub marks: BTreeMap<String, u64>,
}

/// The fault families, message kinds and marks of one run.
#[derive(Debug, Default)]
pub struct Reached {
    fault_families: Vec<FaultFamily>,
    message_kinds: Vec<&'static str>,
    marks: Vec<&'static str>,
}

impl Reached {
    /// Summarizes a run of `scenario`, which is that of the search with its random faults.
    pub(super) fn new(search: &Search<'_>, scenario: &Scenario, run: &Run) -> Reached {
        let base = search.scenario;
        let counters = &run.metrics.counters;
        let is_own = |it: &FaultReport| it.number.index() < base.faults.len();
        let fired = run.faults.iter().filter(|it| it.fired > 0 && !is_own(it));
        let listed = fired.filter_map(|report| match scenario.faults.get(report.number.index()) {
            // A search models bursts of loss as a flapping isolation.
            Some(fault)
                if matches!(fault.kind, FaultKind::Isolate { .. })
                    && fault.repetition.is_some() =>
            {
                Some(FaultFamily::Losses)
            }
            // For programs, it delays single messages by degrading their channel after a send.
            Some(fault)
                if matches!(fault.kind, FaultKind::Degrade { .. })
                    && matches!(fault.end, FaultDuration::ForUntil(..)) =>
            {
                Some(FaultFamily::TargetedDelays)
            }
            Some(fault) => fault.kind.family(fault.end).filter(|it| {
                *it != FaultFamily::Restarts
                    || counters.recoveries > 0
                    || matches!(fault.kind, FaultKind::Kill { .. })
            }),
            None => report.delays_messages.then_some(FaultFamily::TargetedDelays),
        });
        let is_walk = scenario.interleaving.as_ref().is_some_and(|it| it.walk.is_some());
        let mut entries = scenario.workload.iter().zip(&base.workload);
        let is_resized = scenario.workload.len() < base.workload.len()
            || entries.any(|(entry, original)| entry.schedule != original.schedule);
        let others = [
            (FaultFamily::Workloads, is_resized || is_walk && run.interleaving.omits_requests),
            (FaultFamily::Delays, is_walk && counters.messages > 0),
            (FaultFamily::Restarts, is_walk && counters.recoveries > 0),
            (FaultFamily::Losses, counters.lost + counters.duplicated > 0),
        ];
        let mut fault_families =
            Vec::from_iter(listed.chain(others.into_iter().filter(|it| it.1).map(|it| it.0)));
        if search.chaos.is_none() {
            fault_families.clear();
        }
        fault_families.sort();
        fault_families.dedup();
        Reached {
            fault_families,
            message_kinds: counters.kinds.iter().map(|it| it.0).collect(),
            marks: run.marks.keys().copied().collect(),
        }
    }
}

impl Coverage {
    /// Returns the coverage of a search before its first run.
    pub(super) fn new(search: &Search<'_>) -> Coverage {
        let entry = &search.scenario.protocol.entry;
        let zero = |name: &str| (name.to_owned(), 0);
        Coverage {
            fault_families: search
                .chaos
                .iter()
                .flat_map(|it| it.families())
                .map(|it| zero(it.name()))
                .collect(),
            message_kinds: entry.own_message_kinds().into_iter().flatten().map(zero).collect(),
            marks: entry.marks.iter().map(|it| zero(it.name)).collect(),
        }
    }

    pub(super) fn add(&mut self, reached: &Reached) {
        let count =
            |all: &mut BTreeMap<String, u64>, name: &str| all.get_mut(name).map(|it| *it += 1);
        reached.fault_families.iter().for_each(|it| _ = count(&mut self.fault_families, it.name()));
        reached.marks.iter().for_each(|it| _ = count(&mut self.marks, it));
        for kind in &reached.message_kinds {
            if count(&mut self.message_kinds, kind).is_none() {
                self.message_kinds.insert((*kind).to_owned(), 1);
            }
        }
    }

    pub(super) fn merge(&mut self, other: &Coverage) {
        for (own, other) in [
            (&mut self.fault_families, &other.fault_families),
            (&mut self.message_kinds, &other.message_kinds),
            (&mut self.marks, &other.marks),
        ] {
            for (name, runs) in other {
                let total = own.entry(name.clone()).or_default();
                *total = total.saturating_add(*runs);
            }
        }
    }
}
