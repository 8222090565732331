//! The `log_convergence` property.

use alloc::collections::BTreeSet;
use alloc::format;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{Checker, Exempt, Observation, leads_to};

use crate::replicated_log::port::{LogIndication, LogRequest, ReplicatedLog};

/// Checks that each of the `nodes` processes eventually reaches every index that any process has
/// committed, by a commit or a snapshot. This is agreement (Cachin, Guerraoui and Rodrigues, TOB4)
/// for a log.
///
/// A restart starts a new deadline. A process is exempt once an `Add` or a `Remove` names it,
/// because the port does not report whether such a request succeeded.
pub(super) fn log_convergence<C: Payload>(nodes: u32) -> impl Checker<ReplicatedLog<C>> {
    leads_to::<ReplicatedLog<C>, (NodeId, u64), (), _>(
        "commit",
        Exempt::Faulty,
        Progress { reached: alloc::vec![0; nodes as usize], ..Progress::default() },
        |pending, state, cx, observation| {
            let Progress { highest, reached, exempt } = state;
            let lagging = match *observation {
                Observation::Indicated(
                    node,
                    &(LogIndication::Committed { index, .. }
                    | LogIndication::Restored { index, .. }),
                ) => {
                    reached[node.index()] = index.max(reached[node.index()]);
                    while let Some(&key) =
                        pending.first_key_from(&(node, 0)).filter(|it| **it <= (node, index))
                    {
                        cx.count_if(pending.discharge(&key, cx.moment));
                    }
                    // A snapshot can end with entries that are not commands, which other processes
                    // never report.
                    let is_command = matches!(
                        observation,
                        Observation::Indicated(_, LogIndication::Committed { .. })
                    );
                    if !is_command || index <= *highest {
                        return;
                    }
                    *highest = index;
                    cx.count();
                    0..reached.len()
                }
                Observation::Recovered(node) => {
                    reached[node.index()] = 0;
                    node.index()..node.index() + 1
                }
                Observation::Requested(_, &(LogRequest::Add(node) | LogRequest::Remove(node))) => {
                    exempt.insert(node);
                    return pending.cancel_for_node(node);
                }
                _ => return,
            };
            for (node, reached) in
                (0..).map(NodeId).zip(&*reached).take(lagging.end).skip(lagging.start)
            {
                if reached < highest && cx.failures.is_correct(node) && !exempt.contains(&node) {
                    pending.add((node, *highest), cx.moment, node, ());
                }
            }
        },
        |(node, index), _, status| {
            let status = status.describe("reached it", "did not reach it");
            format!("index {index} was committed, and {} {status}", node.named()).into()
        },
    )
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Progress {
    /// The highest index of a committed command.
    highest: u64,
    /// The highest index of each process in its current incarnation.
    reached: alloc::vec::Vec<u64>,
    exempt: BTreeSet<NodeId>,
}
