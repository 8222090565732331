//! Byzantine failures: an adversary controls the messages that a faulty process sends.
//!
//! The process runs correct code, and each of its sends passes through the enabled behaviors in
//! order. A behavior withholds the message, sends different versions to different receivers
//! (equivocation), corrupts it, sends extra copies or replays an earlier message.
//!
//! * Source: Cachin, Guerraoui and Rodrigues, §2.2.6 (arbitrary faults).
//! * Model: the adversary acts above the links and holds the keys of its own process, so
//!   authenticated links accept its messages.
//! * Limitations: the adversary cannot change the protocol's state or indications.
//!
//! [`Byzantine`](super::Byzantine) connects an attack to any protocol. The engine applies forged
//! senders and delays.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::mem;

use kernel::canonical::digest;
use kernel::env::Env;
use kernel::prelude::*;

use super::behavior::ByzantineBehavior;
use super::invention::Invention;
use super::mutation::{flip_bit, replace_string};
use crate::AnyMessage;

/// The number of recent messages that are kept for replay.
const MAX_REPLAY_HISTORY: usize = 16;
/// The label of the random draw that selects the bit to flip.
const BIT_FLIP_LABEL: &str = "byzantine_bit";

/// The part of the adversary that rewrites messages. They are type-erased, so that it is compiled
/// only once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Attack {
    pub(super) behaviors: Vec<ByzantineBehavior>,
    /// The most recent messages that this process either sent or received from another process. A
    /// message is kept only if a `Replay` behavior applies to it.
    history: VecDeque<Transmit<AnyMessage>>,
    /// It exists if a behavior flips bits, until the driver knows that requests can be invented.
    invention: Option<Invention>,
}

impl Attack {
    pub(super) fn new(behaviors: Vec<ByzantineBehavior>) -> Attack {
        Attack { invention: Invention::of(&behaviors), behaviors, history: VecDeque::new() }
    }

    /// Fires the behavior of a process whose own code misbehaves.
    pub(super) fn on_boot(&self, env: &mut Env) {
        for (index, behavior) in self.behaviors.iter().enumerate() {
            if *behavior == ByzantineBehavior::Own {
                env.host.adversary.fired |= env.host.adversary.active & 1 << index;
            }
        }
    }

    /// Applies the enabled behaviors to a send. Returns the marks of the behaviors that fired, and
    /// the messages to send instead.
    pub(super) fn on_send(
        &mut self,
        transmit: Transmit<AnyMessage>,
        env: &mut Env,
    ) -> (Vec<&'static str>, Vec<Transmit<AnyMessage>>) {
        let active = env.host.adversary.active;
        let honest = self.is_replayable(&transmit.msg).then(|| transmit.clone());
        let to = transmit.to;
        let mut kind = "";
        if let Some(invention) = &mut self.invention {
            invention.record_send(&transmit, env);
            kind = digest(&transmit.msg).kind;
        }
        let mut marks = Vec::new();
        let mut sends = vec![transmit];
        for (index, behavior) in self.behaviors.iter().enumerate() {
            if active >> index & 1 == 0 {
                continue;
            }
            let fired = match behavior {
                // Replay once per original send, even if earlier behaviors split it into several
                // sends.
                ByzantineBehavior::Replay { kinds } => self.replay(kinds, to, &mut sends, env),
                // `layer/twins.rs` runs the second copy, and changes no message.
                ByzantineBehavior::Twins { .. } | ByzantineBehavior::Own => false,
                _ => rewrite(behavior, &mut sends, env),
            };
            if fired {
                env.host.adversary.fired |= 1 << index;
                marks.extend(behavior.mark());
                if let Some(invention) = &mut self.invention {
                    invention.record_behavior(behavior, &self.behaviors[index + 1..]);
                }
            }
        }
        if let Some(invention) = &mut self.invention {
            invention.record_replacements(kind, &sends);
        }
        if self.invention.take_if(|it| it.is_possible()).is_some() {
            env.host.adversary.starts_inventing = true;
        }
        if let Some(honest) = honest {
            self.record(honest);
        }
        (marks, sends)
    }
}

/// Applies a behavior to each send in place. Returns whether the behavior fired.
fn rewrite(
    behavior: &ByzantineBehavior,
    sends: &mut Vec<Transmit<AnyMessage>>,
    env: &mut Env,
) -> bool {
    let mut fired = false;
    for send in mem::take(sends) {
        if !is_of_kind(&send.msg, behavior.kinds()) {
            sends.push(send);
            continue;
        }
        fired |= match behavior {
            ByzantineBehavior::Silent { to, .. } => withhold(to, send, sends, env),
            ByzantineBehavior::Equivocate { values, to, .. } => {
                equivocate(values.as_ref(), to, send, sends, env)
            }
            ByzantineBehavior::Mutate { .. } => mutate(send, sends, env),
            ByzantineBehavior::Flood { copies, .. } => flood(*copies, send, sends, env),
            ByzantineBehavior::Replay { .. }
            | ByzantineBehavior::Twins { .. }
            | ByzantineBehavior::Own => false,
        };
    }
    fired
}

fn withhold(
    to: &[NodeId],
    send: Transmit<AnyMessage>,
    sends: &mut Vec<Transmit<AnyMessage>>,
    env: &Env,
) -> bool {
    let me = env.me;
    let is_withheld_from = |node: &NodeId| match to {
        [] => *node != me,
        to => to.contains(node),
    };
    let receivers = send.to.receivers(env.me, &env.overlay);
    if !receivers.iter().any(|node| is_withheld_from(&node)) {
        sends.push(send);
        return false;
    }
    let remaining = receivers.filter(|node| !is_withheld_from(node));
    sends.extend(remaining.map(|node| unicast(node, &send.msg)));
    true
}

fn equivocate(
    values: Option<&[String; 2]>,
    to: &[NodeId],
    send: Transmit<AnyMessage>,
    sends: &mut Vec<Transmit<AnyMessage>>,
    env: &mut Env,
) -> bool {
    let me = env.me;
    let half = env.nodes.div_ceil(2);
    let is_target = |node: &NodeId| match to {
        [] => *node != me && node.0 >= half,
        to => to.contains(node),
    };
    let receivers = send.to.receivers(env.me, &env.overlay);
    let altered = match values {
        _ if !receivers.iter().any(|node| is_target(&node)) => None,
        Some([from, to]) => replace_string(&send.msg, from, to),
        None => flip_bit(&send.msg, |bits| env.pick_for_adversary(BIT_FLIP_LABEL, bits)),
    };
    let Some(altered) = altered else {
        sends.push(send);
        return false;
    };
    sends.extend(receivers.map(|node| {
        let msg = if is_target(&node) { &altered } else { &send.msg };
        unicast(node, msg)
    }));
    true
}

fn mutate(
    send: Transmit<AnyMessage>,
    sends: &mut Vec<Transmit<AnyMessage>>,
    env: &mut Env,
) -> bool {
    let me = env.me;
    let mut fired = false;
    let mut copies = Vec::new();
    for node in send.to.receivers(me, &env.overlay) {
        let altered = match node {
            node if node == me => None,
            _ => flip_bit(&send.msg, |bits| env.pick_for_adversary(BIT_FLIP_LABEL, bits)),
        };
        fired |= altered.is_some();
        copies.push(unicast(node, altered.as_ref().unwrap_or(&send.msg)));
    }
    if fired {
        sends.append(&mut copies);
    } else {
        sends.push(send);
    }
    fired
}

fn flood(
    copies: u32,
    send: Transmit<AnyMessage>,
    sends: &mut Vec<Transmit<AnyMessage>>,
    env: &Env,
) -> bool {
    let to = if copies > 0 { without_self(send.to, env) } else { None };
    let msg = send.msg.clone();
    sends.push(send);
    let Some(to) = to else {
        return false;
    };
    sends.extend((0..copies).map(|_| Transmit { to, msg: msg.clone() }));
    true
}

impl Attack {
    /// Records a message that process `me` received from `from`, if it is replayable.
    pub(super) fn on_arrival(&mut self, from: NodeId, msg: AnyMessage, me: NodeId) {
        if from != me && self.is_replayable(&msg) {
            self.record(unicast(me, &msg));
        }
    }

    /// Returns whether any of the behaviors replays messages.
    pub(super) fn has_replay_behavior(&self) -> bool {
        let replays =
            |behavior: &ByzantineBehavior| matches!(behavior, ByzantineBehavior::Replay { .. });
        self.behaviors.iter().any(replays)
    }

    /// Sends a random earlier message to the receivers in `to`, except this process. Returns
    /// whether a message was sent.
    fn replay(
        &self,
        kinds: &[String],
        to: Group,
        sends: &mut Vec<Transmit<AnyMessage>>,
        env: &mut Env,
    ) -> bool {
        let candidates = || {
            let receivers = self.history.iter();
            receivers.filter(|earlier| is_of_kind(&earlier.msg, kinds))
        };
        let count =
            u32::try_from(candidates().count()).expect("the history length should fit in a u32");
        let Some(to) = without_self(to, env) else {
            return false;
        };
        if count == 0 {
            return false;
        }
        let choice = env.pick_for_adversary("byzantine_replay", count);
        let Some(earlier) = candidates().nth(choice as usize) else {
            return false;
        };
        let msg = earlier.msg.clone();
        sends.push(Transmit { to, msg });
        true
    }

    /// Returns whether a replay behavior applies to `msg`.
    fn is_replayable(&self, msg: &AnyMessage) -> bool {
        self.behaviors.iter().any(|behavior| {
            matches!(behavior, ByzantineBehavior::Replay { .. })
                && is_of_kind(msg, behavior.kinds())
        })
    }

    fn record(&mut self, transmit: Transmit<AnyMessage>) {
        if self.history.len() == MAX_REPLAY_HISTORY {
            self.history.pop_front();
        }
        self.history.push_back(transmit);
    }
}

/// Returns whether a message has one of the `kinds`. An empty list matches every message.
fn is_of_kind(msg: &AnyMessage, kinds: &[String]) -> bool {
    kinds.is_empty() || kinds.iter().any(|kind| kind == digest(msg).kind)
}

fn unicast(node: NodeId, msg: &AnyMessage) -> Transmit<AnyMessage> {
    Transmit { to: node.into(), msg: msg.clone() }
}

/// Returns `group` without this process, or `None` if it has no other members.
fn without_self(group: Group, env: &Env) -> Option<Group> {
    let group = match group {
        Group::All => Group::Others,
        group => group,
    };
    let has_receivers = group.receivers(env.me, &env.overlay).remote_count() > 0;
    has_receivers.then_some(group)
}
