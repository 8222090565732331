//! Mutual exclusion: at no time it is the turn of two processes (ME1).
//!
//! A turn lasts until its process says that it is over, or crashes. A process that is paused has not said so: it goes on. What a
//! process that failed says counts for nothing.

use alloc::collections::BTreeMap;
use alloc::format;
use core::marker::PhantomData;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use super::exclusive::{Exclusive, Turn};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct MutualExclusion<P> {
    /// Whose turn it is, since when.
    holders: BTreeMap<NodeId, Moment>,
    failures: FailurePattern,
    turns: u64,
    port: PhantomData<fn() -> P>,
}

impl<P> MutualExclusion<P> {
    /// Nobody has had its turn.
    #[must_use]
    pub const fn new() -> Self {
        MutualExclusion {
            holders: BTreeMap::new(),
            failures: FailurePattern::new(),
            turns: 0,
            port: PhantomData,
        }
    }
}

impl<P> Default for MutualExclusion<P> {
    fn default() -> Self {
        MutualExclusion::new()
    }
}

impl<P: Exclusive> Property<P> for MutualExclusion<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(node, said) if P::turn(said) == Turn::Begins => {
                self.turns += 1;
                let mut others = self.holders.iter().filter(|(holder, _)| **holder != node);
                if let Some((holder, since)) = others.next() {
                    let (new, old, words) = (node.0, holder.0, P::WORDS);
                    let (began, had) = (words.began, words.had);
                    let what = format!("node {new} {began} while node {old} {had}");
                    return Err(Violation {
                        before: Some(*since),
                        ..Violation::new(moment, &[*holder, node], what)
                    });
                }
                self.holders.entry(node).or_insert(moment);
            }
            Fact::Indicated(node, _)
            | Fact::Crashed(node)
            | Fact::Failed(node)
            | Fact::Excused(node) => {
                self.holders.remove(&node);
            }
            Fact::Requested(..)
            | Fact::Away(_)
            | Fact::Recovered(_)
            | Fact::Omitted(_)
            | Fact::Disrupted(_)
            | Fact::Healed => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.turns, P::WORDS.turn)
    }
}
