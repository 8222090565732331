//! The Ricart-Agrawala mutual exclusion algorithm: a process enters once all other processes have
//! given permission.
//!
//! Source: Ricart and Agrawala 1981.
//!
//! * Requires reliable links, which need not be FIFO. Provides mutual exclusion with safety (ME1),
//!   liveness (ME2) and ordering (ME3). The request with the lower Lamport timestamp is granted
//!   first.
//! * Cost: 2(N−1) messages per entry. Entering takes 2 message delays. The synchronization delay,
//!   from an exit to the next entry, is 1.
//! * Fault model: no crashes. If a process crashed, the others would wait forever for its reply and
//!   could not enter.

use alloc::collections::BTreeSet;
use core::mem::take;

use clocks::{Clock, LamportClock, LamportTime};
use kernel::prelude::*;
use macros::payload;

use super::{AutoExit, UNEXPECTED_MESSAGE, entry_cost};
use crate::exclusion::{Exclusion, ExclusionIndication, ExclusionRequest};

/// A message of the Ricart-Agrawala algorithm.
#[payload(Copy)]
pub enum Message {
    /// Requests permission to enter. The timestamp is the priority of the request.
    #[display("Request @{_0}")]
    Request(LamportTime),
    /// Gives permission to enter.
    Reply,
}

/// A process in the Ricart-Agrawala algorithm.
///
/// Marks:
/// * `reply_deferred`: the process deferred its reply to a request.
/// * `exclusion_message_rejected`: the process dropped an unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RicartAgrawala {
    clock: LamportClock,
    state: State,
    /// The processes to which this process replies only after it exits.
    deferred_replies: BTreeSet<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    Released,
    Wanted {
        timestamp: LamportTime,
        /// The processes that have not replied yet.
        outstanding_replies: BTreeSet<NodeId>,
    },
    Held,
}

impl RicartAgrawala {
    /// Creates a process outside the critical section.
    #[must_use]
    pub const fn new() -> Self {
        RicartAgrawala {
            clock: LamportClock::new(),
            state: State::Released,
            deferred_replies: BTreeSet::new(),
        }
    }
}

impl Default for RicartAgrawala {
    fn default() -> Self {
        RicartAgrawala::new()
    }
}

impl Protocol for RicartAgrawala {
    type Offers = Exclusion;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(ExclusionRequest::Enter) => self.on_enter(fx),
            Event::Request(ExclusionRequest::Exit) => self.on_exit(fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Request(timestamp) if timestamp.node == from => {
                    self.on_request(from, timestamp, fx)
                }
                Message::Request(_) => fx.mark("exclusion_message_rejected"),
                Message::Reply => self.on_reply(from, fx),
            },
        }
    }
}

impl RicartAgrawala {
    fn on_enter(&mut self, fx: &mut impl Effects<Self>) {
        if self.state != State::Released {
            return;
        }
        let me = fx.me();
        let timestamp = self.clock.tick(me, || fx.now());
        let others = (0..fx.nodes()).map(NodeId).filter(|node| *node != me);
        let outstanding_replies = others.collect();
        self.state = State::Wanted { timestamp, outstanding_replies };
        fx.send(Group::Others, Message::Request(timestamp));
        self.enter_if_all_replied(fx);
    }

    fn on_exit(&mut self, fx: &mut impl Effects<Self>) {
        if self.state != State::Held {
            return;
        }
        self.state = State::Released;
        fx.indicate(ExclusionIndication::Exited);
        for node in take(&mut self.deferred_replies) {
            fx.send(node, Message::Reply);
        }
    }

    fn on_request(&mut self, from: NodeId, timestamp: LamportTime, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        self.clock.receive(me, &timestamp, || fx.now());
        let has_priority = match &self.state {
            State::Released => false,
            State::Wanted { timestamp: own_timestamp, .. } => *own_timestamp < timestamp,
            State::Held => true,
        };
        if has_priority {
            fx.mark("reply_deferred");
            self.deferred_replies.insert(from);
        } else {
            fx.send(from, Message::Reply);
        }
    }

    fn on_reply(&mut self, from: NodeId, fx: &mut impl Effects<Self>) {
        let is_expected = match &mut self.state {
            State::Wanted { outstanding_replies, .. } => outstanding_replies.remove(&from),
            State::Released | State::Held => false,
        };
        if is_expected {
            self.enter_if_all_replied(fx);
        } else {
            fx.mark("exclusion_message_rejected");
        }
    }

    fn enter_if_all_replied(&mut self, fx: &mut impl Effects<Self>) {
        if matches!(
            &self.state,
            State::Wanted { outstanding_replies, .. }
                if outstanding_replies.is_empty()
        ) {
            self.state = State::Held;
            fx.indicate(ExclusionIndication::Entered);
        }
    }
}

/// The settings of `RicartAgrawala`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    reply_deferred = "a node deferred its reply because it is in the critical section or has \
        priority",
    UNEXPECTED_MESSAGE
)]
pub struct RicartAgrawalaSettings {
    #[setting(flatten)]
    auto_exit: AutoExit,
}

impl ProtocolSpec for RicartAgrawalaSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "RicartAgrawala",
        description: "mutual exclusion with permission from all other nodes",
        messages: MessageComplexity::Exact(&[entry_cost("2*(n-1)")]),
        source: "Ricart, Agrawala 1981",
        layers: &["AutoExit", "RicartAgrawala"],
        fault_free_only: &["request_order"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Exclusion;
    type Links = Reliable;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self.auto_exit.over(RicartAgrawala::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type TestEffect = Effect<RicartAgrawala>;

    fn request(from: u32, count: u64) -> Arrival<Message> {
        let from = NodeId(from);
        let msg = Message::Request(LamportTime { count, node: from });
        Arrival { from, msg }
    }

    fn reply(from: u32) -> Arrival<Message> {
        let from = NodeId(from);
        Arrival { from, msg: Message::Reply }
    }

    fn reply_to(to: u32) -> TestEffect {
        let to = Group::One(NodeId(to));
        Effect::Request(Transmit { to, msg: Message::Reply })
    }

    /// Process 0 sends its request at Lamport time 1. The request of process 1 has the same time
    /// and loses the tie. The request of process 2 is older.
    #[test]
    fn replies_to_older_request_and_defers_newer() {
        let mut harness = TestHarness::new(RicartAgrawala::new());
        harness.boot().request(ExclusionRequest::Enter).effects();
        assert_eq!(harness.indication(request(1, 1)).effects(), []);
        assert_eq!(harness.indication(request(2, 0)).effects(), [reply_to(2)]);
        assert_eq!(harness.indication(reply(1)).effects(), []);
        assert_eq!(harness.indication(reply(1)).effects(), [], "a duplicate reply is ignored");
        let entered = harness.indication(reply(2)).effects();
        assert_eq!(entered, [Effect::Indicate(ExclusionIndication::Entered)]);
        assert_eq!(
            harness.indication(request(2, 2)).effects(),
            [],
            "the reply is deferred in the critical section"
        );
        let exited = [Effect::Indicate(ExclusionIndication::Exited), reply_to(1), reply_to(2)];
        assert_eq!(harness.request(ExclusionRequest::Exit).effects(), exited);
        assert_eq!(harness.request(ExclusionRequest::Exit).effects(), []);
        let marks = ["reply_deferred", "exclusion_message_rejected", "reply_deferred"];
        assert_eq!(harness.marks(), marks);
    }
}
