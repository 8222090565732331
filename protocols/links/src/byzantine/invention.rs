//! Detects when an attack can invent requests.
//!
//! A flipped bit can change the ID of a message. That is harmless while each receiver gets one
//! version, because two quorums share a correct node. With a second version, a correct protocol can
//! complete one request twice. A flip can also create that version from a message of another kind.

use alloc::collections::BTreeSet;

use kernel::canonical::digest;
use kernel::env::Env;
use kernel::prelude::*;

use super::behavior::ByzantineBehavior;
use crate::AnyMessage;

/// The history of an attack that flips bits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Invention {
    has_flipped: bool,
    has_repeated: bool,
    /// The hash and the receiver of each message of the correct code, until one is repeated.
    sent: BTreeSet<(u64, NodeId)>,
}

impl Invention {
    /// Returns `None` if none of the behaviors flips bits.
    pub(super) fn of(behaviors: &[ByzantineBehavior]) -> Option<Invention> {
        let has_twins = behaviors.iter().any(|it| matches!(it, ByzantineBehavior::Twins { .. }));
        let invention = Invention { has_repeated: has_twins, ..Invention::default() };
        behaviors.iter().any(flips_bits).then_some(invention)
    }

    pub(super) const fn is_possible(&self) -> bool {
        self.has_flipped && self.has_repeated
    }

    /// Records a send of the correct code, which may be a retransmission.
    pub(super) fn record_send(&mut self, send: &Transmit<AnyMessage>, env: &Env) {
        if self.has_repeated {
            return;
        }
        let hash = digest(&send.msg).hash;
        for receiver in send.to.receivers(env.me, &env.overlay) {
            self.has_repeated |= !self.sent.insert((hash, receiver));
        }
    }

    /// Records the messages that have replaced one of this kind.
    pub(super) fn record_replacements(&mut self, kind: &str, sends: &[Transmit<AnyMessage>]) {
        self.has_repeated |= sends.iter().any(|it| digest(&it.msg).kind != kind);
    }

    /// Records a behavior that has fired, and whose output passes through the `later` ones.
    pub(super) fn record_behavior(
        &mut self,
        fired: &ByzantineBehavior,
        later: &[ByzantineBehavior],
    ) {
        self.has_flipped |= flips_bits(fired);
        self.has_repeated |= match fired {
            ByzantineBehavior::Replay { .. } => true,
            // Equal copies are one version.
            ByzantineBehavior::Flood { .. } => later.iter().any(flips_bits),
            _ => false,
        };
    }
}

const fn flips_bits(behavior: &ByzantineBehavior) -> bool {
    matches!(
        behavior,
        ByzantineBehavior::Mutate { .. } | ByzantineBehavior::Equivocate { values: None, .. }
    )
}
