//! The first phase of every echo multicast. The sender sends `Send` to all processes, and each
//! process echoes it at most once.
//!
//! Source: Cachin, Guerraoui and Rodrigues, Alg. 3.16 to 3.18 (the variable `sentecho`). The three
//! algorithms differ in the content of an echo and in how they use a quorum of echoes.

use base::seen::SeenSet;
use kernel::prelude::*;

/// The ID generator for local multicasts and the set of messages that this process has echoed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SendPhase {
    pub(super) ids: MsgIdGenerator,
    pub(super) sent_echo: SeenSet,
}

impl SendPhase {
    pub(super) const fn new() -> Self {
        SendPhase { ids: MsgIdGenerator::new(), sent_echo: SeenSet::new() }
    }

    /// Returns the ID for the next multicast by `me`.
    pub(super) fn next_id(&mut self, me: NodeId) -> MsgId {
        self.ids.next(me)
    }

    /// Handles a `Send` message and returns whether to echo it.
    ///
    /// A process echoes only a `Send` that comes directly from the origin, and only the first one
    /// per ID. Otherwise an equivocating sender could collect votes for two payloads from one
    /// process.
    pub(super) fn accept_send<L: Protocol>(
        &mut self,
        from: NodeId,
        id: MsgId,
        fx: &mut impl Effects<L>,
    ) -> bool {
        check_origin(from, id, fx) && self.sent_echo.insert(id)
    }
}

/// Returns whether `origin` is the origin of `id`. Records the mark `wrong_origin` if it is not.
pub(super) fn check_origin<L: Protocol>(
    origin: NodeId,
    id: MsgId,
    fx: &mut impl Effects<L>,
) -> bool {
    let is_origin = id.origin == origin;
    if !is_origin {
        fx.mark("wrong_origin");
    }
    is_origin
}

pub(super) const WRONG_SENDER: MarkInfo = MarkInfo {
    name: "wrong_origin",
    description: "a node sent a message that only the original sender may send",
};

pub(super) const UNKNOWN_SENDER: MarkInfo = MarkInfo {
    name: "no_such_origin",
    description: "a message named a sender that does not exist",
};
