//! Eventual grant: every correct process that asks for its turn has it some day (ME2).
//!
//! A process whose turn it is not, and that has not asked already, is owed it when it asks, unless it gives up, crashes or fails.
//! The time begins anew with every repair.

use alloc::collections::BTreeSet;
use alloc::format;
use core::marker::PhantomData;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    End, Fact, FailurePattern, Fate, Finding, Moment, Obligations, Property, Violation,
};

use super::exclusive::{Exclusive, Turn, Wish};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct EventualGrant<P> {
    /// Who has asked and waits.
    waiting: Obligations<NodeId>,
    holders: BTreeSet<NodeId>,
    failures: FailurePattern,
    turns: u64,
    port: PhantomData<fn() -> P>,
}

impl<P> EventualGrant<P> {
    /// Nobody has asked.
    #[must_use]
    pub const fn new() -> Self {
        EventualGrant {
            waiting: Obligations::new(),
            holders: BTreeSet::new(),
            failures: FailurePattern::new(),
            turns: 0,
            port: PhantomData,
        }
    }
}

impl<P> Default for EventualGrant<P> {
    fn default() -> Self {
        EventualGrant::new()
    }
}

impl<P: Exclusive> Property<P> for EventualGrant<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(node, _) | Fact::Indicated(node, _)
                if self.failures.has_failed(node) => {}
            Fact::Requested(node, asked) => match P::wish(asked) {
                Some(Wish::Ask) if !self.holders.contains(&node) => {
                    self.waiting.owe(node, moment, node, ());
                }
                Some(Wish::GiveUp) => self.waiting.forgive(node),
                Some(Wish::Ask) | None => (),
            },
            Fact::Indicated(node, said) => match P::turn(said) {
                Turn::Begins => {
                    self.holders.insert(node);
                    self.turns += 1;
                    self.waiting.discharge(&node, moment);
                }
                Turn::Ends => {
                    self.holders.remove(&node);
                }
            },
            Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => {
                self.waiting.forgive(node);
                self.holders.remove(&node);
            }
            Fact::Omitted(node) => self.waiting.exempt(node),
            Fact::Disrupted(until) => self.waiting.suspend(moment, until),
            Fact::Recovered(_) | Fact::Healed | Fact::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let words = P::WORDS;
        let (wish, got) = (words.wish, words.got);
        let held = Finding::held(self.turns, words.turn);
        self.waiting.settle(end, "", held, |node, _, fate| {
            let node = node.0;
            match fate {
                Fate::Pending => format!("node {node} waited {wish} when the run ended"),
                Fate::Late(at) => format!("node {node} asked {wish} and {got} only at {at}ms"),
                _ => format!("node {node} asked {wish} and never {got}"),
            }
        })
    }
}
