//! The metrics that the engine collects in every run.

use sim_core::kernel::property::Windowing;
use sim_core::sim::MessageCount;

use super::{MetricValue, Metrics};
use crate::format::MetricUnit;

/// A function that extracts a metric from a run. Returns `None` if the value is unknown.
type Read = fn(&Metrics) -> Option<MetricValue>;

/// A metric available in every run.
pub(super) struct Counted {
    pub(super) name: &'static str,
    pub(super) read: Read,
    pub(super) unit: MetricUnit,
    pub(super) course: Windowing,
    /// Extracts the contribution of one message kind, if the metric is a sum over messages.
    pub(super) of_kind: Option<fn(MessageCount) -> u64>,
    pub(super) what: &'static str,
}

const fn counted(name: &'static str, read: Read, what: &'static str) -> Counted {
    Counted {
        name,
        read,
        unit: MetricUnit::Number,
        course: Windowing::Delta,
        of_kind: None,
        what,
    }
}

/// The metrics available in every run, in display order.
pub(super) const COUNTED: &[Counted] = &[
    Counted {
        of_kind: Some(|copies| copies.net),
        ..counted(
            "messages",
            |run| Some(run.counters.messages.into()),
            "messages sent to other nodes, one per receiver, excluding network duplicates",
        )
    },
    Counted {
        of_kind: Some(|copies| copies.with_self),
        ..counted(
            "messages_with_self",
            |run| Some(run.counters.messages_with_self.into()),
            "messages sent, including those that nodes sent to themselves",
        )
    },
    counted(
        "sends",
        |run| Some(run.counters.sends.into()),
        "messages to other nodes that the protocol passed to its links, excluding link-level retransmissions, \
            acknowledgments and forwarding",
    ),
    Counted {
        course: Windowing::WholeRun,
        ..counted(
            "steps",
            |run| run.steps.map(|steps| u64::from(steps).into()),
            "latency of the last delivery, in message delays",
        )
    },
    counted(
        "bytes",
        |run| Some(run.counters.bytes.into()),
        "bytes sent to other nodes, in the canonical encoding",
    ),
    counted(
        "frames",
        |run| Some(run.counters.frames.into()),
        "frames transmitted: one per multicast on a bus, otherwise one per message",
    ),
    counted(
        "received",
        |run| Some(run.counters.received.into()),
        "messages received from other nodes, including network duplicates",
    ),
    counted(
        "lost",
        |run| Some(run.counters.lost.into()),
        "messages dropped by random loss",
    ),
    counted(
        "duplicated",
        |run| Some(run.counters.duplicated.into()),
        "duplicates created by the network",
    ),
    counted(
        "corrupted",
        |run| Some(run.counters.corrupted.into()),
        "messages dropped because they were corrupted in transit",
    ),
    counted(
        "overflowed",
        |run| Some(run.counters.overflowed.into()),
        "messages dropped because the channel's queue was full",
    ),
    counted(
        "cut",
        |run| Some(run.counters.cut.into()),
        "messages dropped by a partition",
    ),
    counted(
        "held",
        |run| Some(run.counters.held.into()),
        "messages held until a partition healed",
    ),
    counted(
        "omitted",
        |run| Some(run.counters.omitted.into()),
        "messages dropped by send or receive omission faults",
    ),
    counted(
        "refused",
        |run| Some(run.counters.refused.into()),
        "forged messages rejected by an assumed authenticated link",
    ),
    counted(
        "no_channel",
        |run| Some(run.counters.no_channel.into()),
        "messages addressed to a node that is not a neighbor",
    ),
    counted(
        "to_crashed",
        |run| Some(run.counters.to_crashed.into()),
        "messages that arrived at a crashed node",
    ),
    Counted {
        course: Windowing::LastValue,
        ..counted(
            "in_flight",
            |run| Some(run.in_flight.into()),
            "messages in flight, including those held by a partition",
        )
    },
    counted(
        "writes",
        |run| Some(run.counters.writes.into()),
        "writes to stable storage that became durable",
    ),
    counted(
        "recoveries",
        |run| Some(run.counters.recoveries.into()),
        "node recoveries after a crash",
    ),
    counted(
        "requests",
        |run| Some(run.counters.requests.into()),
        "workload requests submitted to running nodes",
    ),
    counted(
        "indications",
        |run| Some(run.counters.indications.into()),
        "indications at the top-level port: deliveries, decisions, suspicions and call progress",
    ),
    counted(
        "traffic",
        |run| {
            let copies = run.counters.kinds.get("Data").net;
            (copies > 0).then_some(MetricValue::Ratio(copies, u64::from(run.nodes)))
        },
        "payload messages (kind Data) sent to other nodes, per node, excluding control messages",
    ),
    counted(
        "events",
        |run| Some(run.events.into()),
        "events, as numbered in the trace",
    ),
    Counted {
        unit: MetricUnit::Time,
        course: Windowing::WholeRun,
        ..counted(
            "virtual_time",
            |run| Some(run.virtual_time_ns.into()),
            "virtual time at the end of the run",
        )
    },
];
