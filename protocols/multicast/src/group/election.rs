//! Coordinator election. Message names follow Coulouris et al. 2011, §15.3.
//!
//! **Bully** (Garcia-Molina 1982): the live process with the highest ID wins. The algorithm
//! tolerates any number of crashes, but the timeout must exceed every round trip. Otherwise, two
//! processes can win. If process 0 starts, an election takes N²−1 messages, or N²−N−1 if the
//! highest process has crashed. Unlike in the book, the highest process also waits for one timeout,
//! so that it announces its victory once instead of once per `Election` message.
//!
//! **Chang-Roberts** (Chang and Roberts 1979): candidacies travel around a unidirectional ring, and
//! only the highest identifier returns to its owner. The algorithm is asynchronous, but any crash
//! breaks the ring. If all processes start, it sends between 2N−1 and N(N+1)/2 `Election` messages,
//! N·H(N) on average, and N `Elected` messages.

use core::cmp::Ordering;

use kernel::prelude::*;
use macros::payload;

use super::{Message, ProcessGroup, Timer};
use crate::group::GroupIndication;

/// An election algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Algorithm {
    /// The live node with the highest ID wins. Tolerates crashes, but assumes bounded delays.
    Bully,
    /// Candidacies travel from each node to the next. Tolerates delays, but no crash.
    ChangRoberts {
        /// Order of the identifiers along the ring. `Ascending` is the best case, and `Descending`
        /// is the worst.
        #[setting(default = Ascending, vary = [Descending, Random])]
        order: RingOrder,
    },
}

/// The order of the identifiers along a ring, in the direction of the messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum RingOrder {
    /// The last node has the highest identifier.
    Ascending,
    /// Node 0 has the highest identifier.
    Descending,
    /// Each node samples its identifier.
    Random,
}

/// The unique identifier of a candidate. The highest identifier wins.
#[payload(Copy)]
#[display("{node} with priority {priority}")]
pub struct Identifier {
    priority: u32,
    node: NodeId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Idle,
    /// The process has sent an `Election` message.
    Participant,
    /// Bully algorithm: the process has received an `Answer` and awaits a `Coordinator` message.
    Answered,
}

/// The election state of one process. A handler returns the winner if its event ends the election
/// at this process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Election {
    algorithm: Algorithm,
    timeout: SimDuration,
    /// The priority in this process's identifier. It is chosen on first use.
    priority: Option<u32>,
    phase: Phase,
}

impl Election {
    pub(super) const fn new(algorithm: Algorithm, timeout: SimDuration) -> Self {
        Election { algorithm, timeout, priority: None, phase: Phase::Idle }
    }

    /// Starts an election, unless this process already participates in one.
    pub(super) fn start(&mut self, fx: &mut impl Effects<ProcessGroup>) {
        if self.phase != Phase::Idle {
            return;
        }
        self.phase = Phase::Participant;
        let candidacy = Message::Election(self.identifier(fx));
        if self.algorithm != Algorithm::Bully {
            return send_to_successor(candidacy, fx);
        }
        for higher in fx.me().0 + 1..fx.nodes() {
            fx.send(NodeId(higher), candidacy.clone());
        }
        fx.arm(Timer::Election, self.timeout);
    }

    pub(super) fn on_message(
        &mut self,
        from: NodeId,
        msg: &Message,
        fx: &mut impl Effects<ProcessGroup>,
    ) -> Option<NodeId> {
        match *msg {
            Message::Election(_) if self.algorithm == Algorithm::Bully => {
                fx.send(from, Message::Answer);
                self.start(fx);
            }
            // The winner needs one timeout and up to one round trip to announce its victory.
            Message::Answer if self.phase == Phase::Participant => {
                self.phase = Phase::Answered;
                fx.arm(Timer::Election, self.timeout.saturating_mul(2));
            }
            Message::Coordinator => {
                fx.disarm(Timer::Election);
                return self.finish(from, fx);
            }
            Message::Election(candidate) => match candidate.cmp(&self.identifier(fx)) {
                Ordering::Greater => {
                    self.phase = Phase::Participant;
                    send_to_successor(Message::Election(candidate), fx);
                }
                Ordering::Less => self.start(fx),
                Ordering::Equal => {
                    let winner = self.finish(candidate.node, fx);
                    send_to_successor(Message::Elected(candidate.node), fx);
                    return winner;
                }
            },
            Message::Elected(winner) if winner != fx.me() => {
                send_to_successor(Message::Elected(winner), fx);
                return self.finish(winner, fx);
            }
            _ => (),
        }
        None
    }

    /// Handles a timeout of the bully algorithm. The process wins if no higher process has
    /// answered. Otherwise, the higher processes have crashed since, and the election starts again.
    pub(super) fn on_timeout(&mut self, fx: &mut impl Effects<ProcessGroup>) -> Option<NodeId> {
        if self.phase == Phase::Answered {
            self.phase = Phase::Idle;
            self.start(fx);
            return None;
        }
        let winner = self.finish(fx.me(), fx);
        for lower in 0..fx.me().0 {
            fx.send(NodeId(lower), Message::Coordinator);
        }
        winner
    }

    /// Ends the election at this process and reports the winner.
    fn finish(&mut self, winner: NodeId, fx: &mut impl Effects<ProcessGroup>) -> Option<NodeId> {
        self.phase = Phase::Idle;
        fx.indicate(GroupIndication::Coordinator(winner));
        Some(winner)
    }

    fn identifier(&mut self, fx: &mut impl Effects<ProcessGroup>) -> Identifier {
        let node = fx.me();
        let order = match self.algorithm {
            Algorithm::Bully => RingOrder::Ascending,
            Algorithm::ChangRoberts { order } => order,
        };
        let priority = *self.priority.get_or_insert_with(|| match order {
            RingOrder::Ascending => node.0,
            RingOrder::Descending => fx.nodes() - 1 - node.0,
            RingOrder::Random => fx.pick("priority", u32::MAX),
        });
        Identifier { priority, node }
    }
}

fn send_to_successor(msg: Message, fx: &mut impl Effects<ProcessGroup>) {
    let successor = NodeId((fx.me().0 + 1) % fx.nodes());
    fx.send(successor, msg);
}
