//! The reductions and the node IDs of a workload entry.

use super::serialize::shortest_rate;
use super::{RequestInterval, RequestSchedule, WorkloadEntry, mean_interval};
use crate::values::nodes::{NodeSet, renumber};
use crate::values::reduce::{Reduce, Selector};

/// The number of nodes that are tried in place of a random set.
const CANDIDATE_NODES: u32 = 9;

impl Reduce for WorkloadEntry {
    fn reduce(&mut self, selector: &mut Selector) {
        // The operation stays, because its values are meaningful to the reader.
        let WorkloadEntry {
            schedule,
            has_unique_payloads,
            repetition,
            node,
            operation: _,
            size,
            stream,
            span: _,
        } = self;
        schedule.reduce(selector);
        selector.reset(has_unique_payloads, true);
        repetition.reduce(selector);
        // Unlike a fault, a request may move to another node.
        match node {
            NodeSet::One(node) => node.reduce(selector),
            _ if node.is_random() => selector.replace(node, (0..CANDIDATE_NODES).map(NodeSet::One)),
            _ => {}
        }
        node.reduce(selector);
        selector.reset(stream, None);
        selector.reset(size, None);
    }
}

/// The limits and the think time stay in force, because the entry must not issue more requests.
impl Reduce for RequestSchedule {
    fn reduce(&mut self, selector: &mut Selector) {
        if let RequestSchedule::Repeated { from, .. } = *self {
            selector.reset(self, RequestSchedule::Once { at: from });
        }
        match self {
            RequestSchedule::Once { at } => at.reduce(selector),
            RequestSchedule::Repeated { every, ramp, from, until, count } => {
                from.reduce(selector);
                every.reduce(selector);
                selector.reset(ramp, None);
                if let Some(until) = until {
                    until.reduce(selector);
                }
                if let Some(count) = count {
                    count.reduce(selector);
                }
            }
        }
    }
}

impl Reduce for RequestInterval {
    fn reduce(&mut self, selector: &mut Selector) {
        match self {
            RequestInterval::Period(_) => {}
            RequestInterval::Random(delay) => delay.reduce(selector),
            RequestInterval::Poisson(mean) => {
                let lower = [10.0, 2.0].map(|divisor| (shortest_rate(*mean) / divisor).floor());
                let positive = lower.into_iter().filter(|rate| *rate > 0.0);
                selector.replace(mean, positive.filter_map(mean_interval));
            }
            RequestInterval::ClosedLoop { clients, think: _ } => clients.reduce(selector),
        }
    }
}

impl WorkloadEntry {
    /// Removes a node from the cluster. Returns `false` if the entry needs that node.
    pub(crate) fn remove_node(&mut self, removed: u32) -> bool {
        let mut arguments = self.operation.arguments_mut().nodes_mut().into_iter();
        self.node.remove_node(removed) && arguments.all(|node| renumber(node, removed))
    }
}
