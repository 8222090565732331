//! Log agreement: one index, one command. It is what clients see of state machine safety (Ongaro and Ousterhout 2014, fig. 3).
//!
//! Replicas report only the indexes that hold commands. A replica that passes over an index therefore claims that it holds none,
//! and disagrees with any replica that reports a command there.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use crate::replicated_log::port::{Notice, ReplicatedLog};

/// How many commands are remembered: a process that is further behind gets a snapshot.
pub(super) const KEPT_MAX: usize = 1 << 16;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct LogAgreement<C> {
    failures: FailurePattern,
    /// The command at an index, and who said it first, when.
    said: BTreeMap<u64, (C, NodeId, Moment)>,
    /// The highest index that each replica has committed or restored in its current incarnation.
    applied: BTreeMap<NodeId, u64>,
    /// Ranges that a replica passed over: the index before the range, and the commit that followed it.
    gaps: BTreeMap<u64, (u64, NodeId, Moment)>,
    count: u64,
}

impl<C> Default for LogAgreement<C> {
    fn default() -> Self {
        LogAgreement::new()
    }
}

impl<C> LogAgreement<C> {
    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        LogAgreement {
            failures: FailurePattern::new(),
            said: BTreeMap::new(),
            applied: BTreeMap::new(),
            gaps: BTreeMap::new(),
            count: 0,
        }
    }
}

impl<C: Payload> LogAgreement<C> {
    /// Records that a replica has reached an index, and returns the highest index that it had reached before.
    fn advance(&mut self, node: NodeId, index: u64) -> u64 {
        let applied = self.applied.entry(node).or_insert(0);
        core::mem::replace(applied, index.max(*applied))
    }

    /// Checks that this replica skips no known command, and that no other replica skipped this one.
    fn check_gaps(
        &mut self,
        moment: Moment,
        node: NodeId,
        index: u64,
        command: &C,
    ) -> Result<(), Violation> {
        let skipped = |skipper: NodeId, index, command: &C, other: NodeId, before| {
            let (command, nodes) = (summary(command), [skipper, other]);
            let what = format!(
                "node {} skipped index {index}, where node {} committed {command}",
                skipper.0, other.0
            );
            Err(Violation {
                before: Some(before),
                ..Violation::new(moment, &nodes, what)
            })
        };
        let previous = self.advance(node, index);
        if previous.saturating_add(1) < index {
            if let Some((index, (command, other, at))) = self.said.range(previous + 1..index).next()
            {
                return skipped(node, *index, command, *other, *at);
            }
            self.gaps.entry(previous).or_insert((index, node, moment));
        }
        match self.gaps.range(..index).next_back() {
            Some((_, (end, skipper, at))) if index < *end => {
                skipped(*skipper, index, command, node, *at)
            }
            _ => Ok(()),
        }
    }
}

impl<C: Payload> Property<ReplicatedLog<C>> for LogAgreement<C> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, ReplicatedLog<C>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let (node, index, command) = match fact {
            Fact::Indicated(node, _) if self.failures.has_failed(*node) => return Ok(()),
            Fact::Indicated(node, Notice::Committed { index, command }) => (node, index, command),
            Fact::Indicated(node, Notice::Restored { index, .. }) => {
                self.advance(*node, *index);
                return Ok(());
            }
            Fact::Crashed(node) => {
                self.applied.remove(node);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let new = || (command.clone(), *node, moment);
        let (known, other, at) = self.said.entry(*index).or_insert_with(new);
        if known != command {
            let (here, there) = (summary(command), summary(known));
            let what = format!(
                "node {} says {here} at {index}, where node {} said {there}",
                node.0, other.0
            );
            return Err(Violation {
                before: Some(*at),
                ..Violation::new(moment, &[*node, *other], what)
            });
        }
        self.check_gaps(moment, *node, *index, command)?;
        self.count += 1;
        if self.said.len() > KEPT_MAX {
            self.said.pop_first();
        }
        if self.gaps.len() > KEPT_MAX {
            self.gaps.pop_first();
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.count, "commitment")
    }
}
