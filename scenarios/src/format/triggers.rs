//! Fault triggers, as specified in a scenario.

use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{to_quoted_ron, to_unquoted_ron};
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

impl TriggerSpec {
    /// Returns the name and the value of the field that specifies this trigger.
    pub(super) fn to_field(&self) -> (&'static str, RonValue) {
        let (keyword, subject, count) = match self {
            TriggerSpec::At(at) => return ("at", to_quoted_ron(at)),
            TriggerSpec::Between(first, last) => {
                let range = RonValue::tuple("", [first, last].map(to_quoted_ron));
                return ("between", range);
            }
            TriggerSpec::When(event) => match event {
                TriggerEvent::AfterSends(count) => ("AfterSends", None, count),
                TriggerEvent::AfterReceipts(count) => ("AfterReceipts", None, count),
                TriggerEvent::AfterRecv { kind, count } => ("AfterRecv", Some(kind), count),
                TriggerEvent::AfterWrites(count) => ("AfterWrites", None, count),
                TriggerEvent::AfterEffects(count) => ("AfterEffects", None, count),
                TriggerEvent::Mark { name, count } => ("Mark", Some(name), count),
            },
        };
        let subject = subject.map(to_quoted_ron).into_iter();
        let arguments = subject.chain([to_unquoted_ron(count)]);
        ("when", RonValue::tuple(keyword, arguments))
    }
}

/// Describes the trigger in words, such as `at 5ms` or `after 2 sends`.
impl fmt::Display for TriggerSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, noun) = match self {
            TriggerSpec::At(at) => return write!(f, "at {at}"),
            TriggerSpec::Between(first, last) => return write!(f, "between {first} and {last}"),
            TriggerSpec::When(event) => match event {
                TriggerEvent::AfterSends(count) => (count, "send".to_owned()),
                TriggerEvent::AfterReceipts(count) => (count, "received message".to_owned()),
                TriggerEvent::AfterRecv { kind, count } => {
                    (count, format!("received {kind} message"))
                }
                TriggerEvent::AfterWrites(count) => (count, "write".to_owned()),
                TriggerEvent::AfterEffects(count) => (count, "effect".to_owned()),
                TriggerEvent::Mark { name, count } => (count, format!("{name} mark")),
            },
        };
        let plural = if *count == 1 { "" } else { "s" };
        write!(f, "after {count} {noun}{plural}")
    }
}
