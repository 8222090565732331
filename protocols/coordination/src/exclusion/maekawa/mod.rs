//! Maekawa's mutual exclusion algorithm: a process enters once it has locked every member of its
//! quorum. Any two quorums intersect.
//!
//! Source: Maekawa 1985, with the correction by Sanders 1987.
//!
//! * Requires FIFO links. Provides mutual exclusion with safety (ME1) and liveness (ME2). Ordering
//!   (ME3) is not guaranteed, because processes that wait for different arbiters can enter in any
//!   order.
//! * Cost for quorums of size K (here 2√N − 1): 3(K−1) messages per entry without contention, and
//!   up to 5(K−1) with contention. Entering takes 2 message delays. The synchronization delay, from
//!   an exit to the next entry, is also 2.
//! * Fault model: crash-stop. A crash blocks the processes whose quorums contain the crashed
//!   process, but the others can still enter.
//!
//! See [`Bug`] for two variants that can deadlock.

mod arbiter;
mod quorum;
mod requester;
#[cfg(test)]
mod tests;

use clocks::{Clock, LamportClock, LamportTime};
use kernel::prelude::*;
use macros::payload;

use crate::exclusion::{AutoExit, Exclusion, ExclusionRequest, UNEXPECTED_MESSAGE};
use arbiter::Arbiter;
use requester::Requester;

/// A deliberate bug in the arbiter, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Maekawa(bug: ..)")]
pub enum Bug {
    /// An arbiter never sends INQUIRE, so nodes that each hold some locks can deadlock.
    NeverInquires,
    /// An arbiter does not send FAILED when an older request displaces a queued one (a bug in the
    /// 1985 paper).
    ///
    /// It sends `Failed` only when a request arrives. The displaced process keeps locks that others
    /// need, which can cause a deadlock (Sanders 1987).
    OmitsFailed,
}

/// A message between a requester and an arbiter.
#[payload(Copy)]
pub enum Message {
    /// A requester asks for the arbiter's lock. The timestamp is the priority of the request.
    #[display("Request @{_0}")]
    Request(LamportTime),
    /// The arbiter is now locked for the requester.
    Locked,
    /// The arbiter has an older request, so the requester must wait.
    Failed,
    /// The arbiter has received an older request, and asks the lock holder whether it has locked
    /// its whole quorum. The timestamp identifies the holder's request.
    #[display("Inquire @{_0}")]
    Inquire(LamportTime),
    /// The requester cannot enter yet, and returns the lock in response to `Inquire`.
    Relinquish,
    /// The requester has exited the critical section.
    Release,
}

/// A process in Maekawa's algorithm. It acts as both a requester and an arbiter.
///
/// Marks:
/// * `lock_relinquished`: the process returned a lock to an arbiter.
/// * `exclusion_message_rejected`: the process dropped an unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Maekawa {
    clock: LamportClock,
    requester: Requester,
    arbiter: Arbiter,
}

impl Maekawa {
    /// Creates a process outside the critical section.
    #[must_use]
    pub const fn new(bug: Option<Bug>) -> Self {
        Maekawa {
            clock: LamportClock::new(),
            requester: Requester::new(),
            arbiter: Arbiter::new(bug),
        }
    }
}

impl Protocol for Maekawa {
    type Offers = Exclusion;
    type Needs = Link<Message, Fifo>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(ExclusionRequest::Enter) => {
                if self.requester.is_idle() {
                    let me = fx.me();
                    let timestamp = self.clock.tick(me, || fx.now());
                    self.requester.enter(timestamp, fx);
                }
            }
            Event::Request(ExclusionRequest::Exit) => self.requester.exit(fx),
            Event::Indication(Arrival { from, msg }) => {
                if !self.on_message(from, msg, fx) {
                    fx.mark("exclusion_message_rejected");
                }
            }
        }
    }
}

impl Maekawa {
    /// Dispatches a message to the requester or the arbiter. Returns `false` if the message is
    /// invalid or unexpected.
    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) -> bool {
        match msg {
            Message::Request(timestamp) => {
                if timestamp.node != from {
                    return false;
                }
                let me = fx.me();
                self.clock.receive(me, &timestamp, || fx.now());
                self.arbiter.on_request(timestamp, fx);
                true
            }
            Message::Relinquish => self.arbiter.on_relinquish(from, fx),
            Message::Release => self.arbiter.on_release(from, fx),
            Message::Locked => self.requester.on_locked(from, fx),
            Message::Failed => self.requester.on_failed(from, fx),
            Message::Inquire(timestamp) => {
                self.requester.on_inquire(from, timestamp, fx);
                true
            }
        }
    }
}

/// The settings of `Maekawa`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    lock_relinquished = "a node relinquished a lock to a request with higher priority",
    UNEXPECTED_MESSAGE
)]
pub struct MaekawaSettings {
    #[setting(flatten)]
    auto_exit: AutoExit,
    /// Bug to plant in the protocol.
    bug: Option<Bug>,
}

impl ProtocolSpec for MaekawaSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Maekawa",
        description: "mutual exclusion with grid quorums",
        messages: MessageComplexity::Approximate(
            "6*(sqrt(n)-1), up to 10*(sqrt(n)-1) under contention",
        ),
        source: "Maekawa 1985, Sanders 1987",
        layers: &["AutoExit", "Maekawa"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Exclusion;
    type Links = Fifo;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self.auto_exit.over(Maekawa::new(self.bug))
    }
}
