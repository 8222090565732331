//! Lamport's mutual exclusion algorithm: each process keeps a copy of a request queue that is
//! ordered by timestamp.
//!
//! Source: Lamport 1978, the five rules in "Ordering the Events Totally".
//!
//! * Requires FIFO links. Provides mutual exclusion with safety (ME1), liveness (ME2) and ordering
//!   (ME3). Requests are granted in timestamp order.
//! * Cost: 3(N−1) messages per entry. Entering takes 2 message delays. The synchronization delay,
//!   from an exit to the next entry, is 1.
//! * Fault model: no crashes. If a process crashed, the others would wait forever for its reply and
//!   could not enter.
//! * Limitations: without FIFO links, a reply can arrive before an older request from the same
//!   sender. The receiver's queue then lacks that request, and both processes can enter.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use clocks::{Clock, LamportClock, LamportTime};
use kernel::prelude::*;
use macros::payload;

use super::{AutoExit, UNEXPECTED_MESSAGE, entry_cost};
use crate::exclusion::{Exclusion, ExclusionIndication, ExclusionRequest};

/// A message of Lamport's algorithm. Every message carries the sender's Lamport timestamp.
#[payload(Copy)]
pub enum Message {
    /// Requests the critical section (rule 1).
    #[display("Request @{_0}")]
    Request(LamportTime),
    /// Acknowledges a request (rule 2).
    #[display("Reply @{_0}")]
    Reply(LamportTime),
    /// Announces that the sender has exited the critical section (rule 3).
    #[display("Release @{_0}")]
    Release(LamportTime),
}

/// A process in Lamport's mutual exclusion algorithm.
///
/// Marks:
/// * `lamport_out_of_order`: a message was not newer than the previous one from the same sender.
///   This cannot happen over FIFO links.
/// * `exclusion_message_rejected`: the timestamp of a message named a process other than its
///   sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LamportExclusion {
    clock: LamportClock,
    /// The request queue: all known requests that have not been released.
    queue: BTreeSet<LamportTime>,
    /// The highest timestamp received from each process.
    last_received: Vec<Option<LamportTime>>,
    /// Timestamp of this process's current request. It stays set until the process exits.
    own_request: Option<LamportTime>,
    in_critical_section: bool,
}

impl LamportExclusion {
    /// Creates a process outside the critical section, with an empty queue.
    #[must_use]
    pub const fn new() -> Self {
        LamportExclusion {
            clock: LamportClock::new(),
            queue: BTreeSet::new(),
            last_received: Vec::new(),
            own_request: None,
            in_critical_section: false,
        }
    }
}

impl Default for LamportExclusion {
    fn default() -> Self {
        LamportExclusion::new()
    }
}

impl Protocol for LamportExclusion {
    type Offers = Exclusion;
    type Needs = Link<Message, Fifo>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => self.last_received = vec![None; fx.nodes() as usize],
            Event::Request(ExclusionRequest::Enter) => self.on_enter(fx),
            Event::Request(ExclusionRequest::Exit) => self.on_exit(fx),
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
        }
    }
}

impl LamportExclusion {
    /// Increments the Lamport clock and returns the new timestamp.
    fn tick(&mut self, fx: &mut impl Effects<Self>) -> LamportTime {
        let me = fx.me();
        self.clock.tick(me, || fx.now())
    }

    fn on_enter(&mut self, fx: &mut impl Effects<Self>) {
        if self.own_request.is_some() {
            return;
        }
        let own_request = self.tick(fx);
        self.own_request = Some(own_request);
        self.queue.insert(own_request);
        fx.send(Group::Others, Message::Request(own_request));
        self.enter_if_first(fx);
    }

    fn on_exit(&mut self, fx: &mut impl Effects<Self>) {
        if !self.in_critical_section {
            return;
        }
        self.in_critical_section = false;
        if let Some(own_request) = self.own_request.take() {
            self.queue.remove(&own_request);
        }
        fx.indicate(ExclusionIndication::Exited);
        let now = self.tick(fx);
        fx.send(Group::Others, Message::Release(now));
    }

    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        let (Message::Request(timestamp) | Message::Reply(timestamp) | Message::Release(timestamp)) =
            msg;
        let Some(last_received) = self.last_received.get_mut(from.index()) else {
            return fx.mark("exclusion_message_rejected");
        };
        if timestamp.node != from {
            return fx.mark("exclusion_message_rejected");
        }
        if *last_received >= Some(timestamp) {
            fx.mark("lamport_out_of_order");
        }
        *last_received = Some(timestamp).max(*last_received);
        let me = fx.me();
        self.clock.receive(me, &timestamp, || fx.now());
        match msg {
            Message::Request(_) => {
                self.queue.insert(timestamp);
                let now = self.tick(fx);
                fx.send(from, Message::Reply(now));
            }
            Message::Reply(_) => (),
            Message::Release(_) => self.queue.retain(|request| request.node != from),
        }
        self.enter_if_first(fx);
    }

    /// Enters if the local request is first in the queue, and every other process has sent a
    /// message with a later timestamp (rule 5).
    fn enter_if_first(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let queue_head = self.queue.first().copied();
        if self.in_critical_section || queue_head.is_none() || queue_head != self.own_request {
            return;
        }
        let mut others = (0..).map(NodeId).zip(&self.last_received);
        if others.all(|(node, last_received)| node == me || *last_received > queue_head) {
            self.in_critical_section = true;
            fx.indicate(ExclusionIndication::Entered);
        }
    }
}

/// The settings of `LamportExclusion`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(lamport_out_of_order = "a message arrived out of timestamp order", UNEXPECTED_MESSAGE)]
pub struct LamportExclusionSettings {
    #[setting(flatten)]
    auto_exit: AutoExit,
}

impl ProtocolSpec for LamportExclusionSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LamportExclusion",
        description: "mutual exclusion with a replicated request queue",
        messages: MessageComplexity::Exact(&[entry_cost("3*(n-1)")]),
        source: "Lamport 1978",
        layers: &["AutoExit", "LamportExclusion"],
        fault_free_only: &["request_order"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Exclusion;
    type Links = Fifo;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self.auto_exit.over(LamportExclusion::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    type MessageConstructor = fn(LamportTime) -> Message;

    fn arrival_from(sender: u32, message: MessageConstructor, count: u64) -> Arrival<Message> {
        let from = NodeId(sender);
        let msg = message(LamportTime { count, node: from });
        Arrival { from, msg }
    }

    const ENTERED: Effect<LamportExclusion> = Effect::Indicate(ExclusionIndication::Entered);

    /// Any message with a later timestamp counts, including the request from process 2.
    #[test]
    fn enters_after_later_timestamps_from_all_processes() {
        let mut harness = TestHarness::new(LamportExclusion::new());
        harness.boot().request(ExclusionRequest::Enter).effects();
        assert_eq!(harness.indication(arrival_from(1, Message::Reply, 2)).effects(), []);
        let entered = harness.indication(arrival_from(2, Message::Request, 1)).effects();
        assert_eq!(entered.last(), Some(&ENTERED));
        assert_eq!(entered.len(), 2, "the process also replies to the request");
    }

    #[test]
    fn waits_for_older_request_to_be_released() {
        let mut harness = TestHarness::new(LamportExclusion::new());
        harness.boot().indication(arrival_from(1, Message::Request, 1)).effects();
        harness.request(ExclusionRequest::Enter).effects();
        assert_eq!(harness.indication(arrival_from(2, Message::Reply, 9)).effects(), []);
        assert_eq!(harness.indication(arrival_from(1, Message::Reply, 9)).effects(), []);
        let entered = harness.indication(arrival_from(1, Message::Release, 10)).effects();
        assert_eq!(entered, [ENTERED]);
        assert_eq!(harness.marks(), [""; 0]);
    }

    /// Without FIFO links, the reply from process 1 can arrive before its older request, so process
    /// 0 enters too early.
    #[test]
    fn reordered_reply_hides_older_request() {
        let mut harness = TestHarness::new(LamportExclusion::new());
        harness.boot().indication(arrival_from(2, Message::Reply, 5)).effects();
        harness.request(ExclusionRequest::Enter).effects();
        harness.indication(arrival_from(2, Message::Reply, 9)).effects();
        assert_eq!(harness.indication(arrival_from(1, Message::Reply, 9)).effects(), [ENTERED]);
        harness.indication(arrival_from(1, Message::Request, 1)).effects();
        assert_eq!(harness.marks(), ["lamport_out_of_order"]);
    }
}
