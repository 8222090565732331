//! Fault triggers, as specified in a scenario.

use crate::syntax::message_text::sanitize_input;
use sim_core::kernel::time::SimDuration;
use std::fmt;

/// The condition that activates a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TriggerSpec {
    /// A fixed time.
    At(SimDuration),
    /// A random time between the two bounds. The time is sampled separately for each target node. For a partition, it
    /// is sampled only once.
    Between(SimDuration, SimDuration),
    /// An event. Each target node reacts to its own events, and a partition reacts to an event on any node.
    When(TriggerEvent),
}

/// An event that triggers a fault. If the count is zero, the fault fires immediately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TriggerEvent {
    /// The node has sent this number of messages to other nodes.
    AfterSends(u64),
    /// The node has received this number of messages from other nodes.
    AfterReceipts(u64),
    /// The node has received `count` messages of one kind.
    AfterRecv {
        /// The message kind.
        kind: String,
        /// The number of messages. At least 1.
        count: u64,
    },
    /// The node has performed this number of disk writes.
    AfterWrites(u64),
    /// The engine has executed this number of the node's effects.
    AfterEffects(u64),
    /// The node has emitted a mark `count` times.
    Mark {
        /// The name of one of the protocol's marks.
        name: String,
        /// The number of occurrences. At least 1.
        count: u64,
    },
}

/// Describes the trigger in words, such as `at 5ms` or `after 2 sends`.
impl fmt::Display for TriggerSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut after = |count: u64, noun: &str| {
            let plural = if count == 1 { "" } else { "s" };
            write!(f, "after {count} {noun}{plural}")
        };
        match self {
            TriggerSpec::At(at) => write!(f, "at {at}"),
            TriggerSpec::Between(first, last) => write!(f, "between {first} and {last}"),
            TriggerSpec::When(TriggerEvent::AfterSends(copies)) => after(*copies, "send"),
            TriggerSpec::When(TriggerEvent::AfterReceipts(copies)) => after(*copies, "receipt"),
            TriggerSpec::When(TriggerEvent::AfterWrites(writes)) => after(*writes, "write"),
            TriggerSpec::When(TriggerEvent::AfterEffects(effects)) => after(*effects, "effect"),
            TriggerSpec::When(TriggerEvent::AfterRecv { kind, count }) => {
                let noun = format!("receipt of {}", sanitize_input(kind));
                if *count == 1 {
                    write!(f, "after a {noun}")
                } else {
                    write!(
                        f,
                        "after {count} {}",
                        noun.replacen("receipt", "receipts", 1)
                    )
                }
            }
            TriggerSpec::When(TriggerEvent::Mark { name, count: 1 }) => {
                write!(f, "after the mark {}", sanitize_input(name))
            }
            TriggerSpec::When(TriggerEvent::Mark { name, count }) => {
                write!(f, "after {count} marks {}", sanitize_input(name))
            }
        }
    }
}
