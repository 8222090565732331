//! The state that a driver shares with the Byzantine layer of a node.

use crate::id::NodeId;
use crate::random::DrawKey;

/// One of the two copies of the correct code that a Byzantine process can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Twin {
    /// The copy that a correct process has too.
    First,
    /// The additional copy.
    Second,
}

impl core::fmt::Display for Twin {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Twin::First => "first twin",
            Twin::Second => "second twin",
        })
    }
}

impl Twin {
    /// Both copies, in the order in which they handle an event.
    pub const BOTH: [Twin; 2] = [Twin::First, Twin::Second];

    /// Returns the mark that precedes the effects of this copy.
    #[must_use]
    pub const fn mark(self) -> &'static str {
        match self {
            Twin::First => "first_twin",
            Twin::Second => "second_twin",
        }
    }
}

/// The adversary's state for a Byzantine node. In the bit masks, bit `i` stands for the node's
/// `i`-th behavior.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Adversary {
    /// A bit mask of the enabled behaviors, set by the driver.
    pub active: u64,
    /// A bit mask of the behaviors that had an effect since the driver last checked, set by the
    /// Byzantine layer.
    pub fired: u64,
    /// Whether the handler's request went to the node's second twin, set by the Byzantine layer.
    pub is_alternative_request: bool,
    /// Whether the handler has made the node [inventing](crate::property::Observation::Inventing),
    /// set by the Byzantine layer.
    pub starts_inventing: bool,
    /// The key for the adversary's random choices. If it is `None`, the adversary draws from
    /// [`Env::choices`](crate::env::Env::choices), like the honest code.
    pub key: Option<DrawKey>,
    /// The number of random choices that the adversary has made.
    pub choice_count: u32,
    /// The sender that the node's messages claim. A link layer then numbers them so that their
    /// receivers accept them.
    pub forged_sender: Option<NodeId>,
}

impl Adversary {
    /// The incarnation in forged frames. It is newer than the victim's, so all of its sequence
    /// numbers are unused.
    pub const FORGED_INCARNATION: u32 = u32::MAX;

    /// Returns the incarnation to put into the frames of a node whose real incarnation is `own`.
    #[must_use]
    pub const fn claimed_incarnation(&self, own: u32) -> u32 {
        if self.forged_sender.is_some() { Adversary::FORGED_INCARNATION } else { own }
    }
}
