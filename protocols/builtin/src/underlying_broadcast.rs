//! The `over` parameter, which selects the underlying broadcast protocol (`over: Eager`), and related shared
//! definitions.

use protocols::broadcast::MulticastKind;

use scenarios::format::{FaultTolerance, Fields, Form, MarkInfo, MessageCost, one_of};

/// Parses the `over` parameter.
pub fn read_underlying_broadcast(args: &mut Fields<'_>, default: MulticastKind) -> MulticastKind {
    use MulticastKind::{BestEffort, Eager, MajorityAck};
    let over = one_of([BestEffort, Eager, MajorityAck]).or(default);
    let stronger: &[&str] = if default == BestEffort {
        &["Eager"]
    } else {
        &[]
    };
    args.field("over", over.vary(stronger), "Underlying broadcast protocol")
}

/// Returns the fault tolerance of the underlying broadcast. Only `MajorityAck` limits the number of crashes.
pub fn fault_tolerance(over: MulticastKind, nodes: u32) -> Option<FaultTolerance> {
    (over == MulticastKind::MajorityAck).then(|| majority(nodes))
}

/// Returns the fault tolerance of a protocol that needs a correct majority of `nodes`.
pub const fn majority(nodes: u32) -> FaultTolerance {
    FaultTolerance {
        max_faulty: nodes.saturating_sub(1) / 2,
        rule: "n > 2f",
        faultable_nodes: FaultTolerance::ANY_NODE,
    }
}

/// The fault tolerance of a protocol that needs every node to be correct.
pub const NO_CRASH: FaultTolerance = FaultTolerance {
    max_faulty: 0,
    rule: "no crashes",
    faultable_nodes: FaultTolerance::ANY_NODE,
};

/// The display name of the configurable broadcast layer.
pub const BROADCAST_LAYER: &str = "Basic | Eager | MajorityAck";

/// The costs of an ordering layer that sends no additional messages. They equal those of the underlying broadcast.
pub const COSTS: &[MessageCost] = &[
    MessageCost {
        arguments: "",
        to_others: "n*(n-1)",
        with_self: "n*n",
        steps: "1",
        kinds: &[],
    },
    MessageCost {
        arguments: "over: BestEffort",
        to_others: "n-1",
        with_self: "n",
        steps: "1",
        kinds: &[],
    },
    MessageCost {
        arguments: "over: MajorityAck",
        to_others: "n*(n-1)",
        with_self: "n*n",
        steps: "2",
        kinds: &[],
    },
];

/// The mark for a message that first arrived from a relay.
pub const DELIVERED_VIA_RELAY: MarkInfo = MarkInfo {
    name: "delivered_via_relay",
    description: "the first copy of a message came from a relay instead of the sender",
};

/// The mark for a message that belongs to a broadcast protocol other than the selected one.
pub const WRONG_BROADCAST_PROTOCOL: MarkInfo = MarkInfo {
    name: "multicast_wrong_protocol",
    description: "a message of a different broadcast protocol arrived",
};
