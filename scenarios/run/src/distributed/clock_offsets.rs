//! The possible offsets between the clocks of a run's processes.

use std::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::time::SimDuration;

/// The offset that is tried if it has no bound.
pub(super) const UNBOUNDED: SimDuration = SimDuration::from_secs(365 * 24 * 3_600);

/// Bounds on the offset between each two clocks.
#[derive(Clone, Debug)]
pub struct ClockOffsets {
    /// The node of each process.
    pub nodes: Vec<NodeId>,
    /// The clock of process `b` is at most `max_lead[a][b]` ahead of that of process `a`.
    pub max_lead: Vec<Vec<Option<SimDuration>>>,
    /// The nodes that have sent a message, or to which one was sent.
    pub communicating: BTreeSet<NodeId>,
}

/// Amounts to add to the times of each process, which keep all offsets within their bounds.
#[derive(Clone, Debug)]
pub struct ClockShifts {
    /// The amount of each process.
    pub shifts: Vec<SimDuration>,
    /// The amount of the process from whose clock all others differ most.
    pub reference: SimDuration,
}

impl ClockOffsets {
    /// Returns the largest lead of a clock of the `leading` nodes over one of the `lagging` nodes, or
    /// `None` if it has no bound.
    pub(super) fn lead(
        &self,
        leading: &BTreeSet<NodeId>,
        lagging: &BTreeSet<NodeId>,
    ) -> Option<SimDuration> {
        let pairs = self
            .processes(lagging)
            .flat_map(|behind| self.processes(leading).map(move |ahead| (behind, ahead)));
        let mut leads = pairs.map(|(behind, ahead)| self.max_lead[behind][ahead]);
        leads.try_fold(SimDuration::ZERO, |largest, lead| Some(largest.max(lead?)))
    }

    /// Returns two cases for each process of these nodes: the events of all others are as late as
    /// possible in relation to its own, or as early. An interval between two events is longest in one
    /// of the cases, and shortest in another.
    pub(super) fn extremes(&self, nodes: &BTreeSet<NodeId>) -> impl Iterator<Item = ClockShifts> {
        let bound = move |own: usize, other: usize, lead: Option<SimDuration>| {
            let is_shifted = own != other && nodes.contains(&self.nodes[other]);
            if is_shifted { lead.unwrap_or(UNBOUNDED) } else { SimDuration::ZERO }
        };
        self.processes(nodes).flat_map(move |own| {
            let others = 0..self.nodes.len();
            let delays = others.clone().map(|other| bound(own, other, self.max_lead[other][own]));
            let advances = others.map(|other| bound(own, other, self.max_lead[own][other]));
            let reference = advances.clone().max().unwrap_or(SimDuration::ZERO);
            let earliest = advances
                .map(|advance| SimDuration::from_nanos(reference.as_nanos() - advance.as_nanos()));
            [
                ClockShifts { shifts: delays.collect(), reference: SimDuration::ZERO },
                ClockShifts { shifts: earliest.collect(), reference },
            ]
        })
    }

    fn processes(&self, nodes: &BTreeSet<NodeId>) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|process| nodes.contains(&self.nodes[*process]))
    }
}
