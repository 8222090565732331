//! The options that scenarios can set, and their translation into the options of yrs.

use stormglass::adapter::{Context, host};
use stormglass::determinism::LibcInterposer;
use stormglass::prelude::*;
use yrs::{ClientID, Options};

use crate::{Editor, Encoding, Node};

#[derive(Clone, Debug, Settings)]
#[marks(
    gap = "a node received an update before an earlier update of the same client",
    compacted = "a node replaced its log with a single update"
)]
pub struct Yrs {
    /// Format of updates in messages and in the log.
    #[setting(default = "V1", vary = ["V2"])]
    pub(crate) encoding: Encoding,
    /// Keep the content of deleted items.
    #[setting(default = false, vary = [true])]
    skip_gc: bool,
    /// Keep the client ID across restarts, instead of using a new one in each incarnation.
    #[setting(default = false, vary = [true])]
    reuse_client_id: bool,
    /// Respond to a state vector with `encode_state_as_update` instead of `encode_diff`.
    #[setting(default = false, vary = [true])]
    pub(crate) send_pending: bool,
    /// Log the changes that a received update made, as an update observer would, instead of its
    /// bytes.
    #[setting(default = false, vary = [true])]
    pub(crate) log_changes: bool,
    /// Compact the log with `merge_updates` instead of `encode_state_as_update`.
    #[setting(default = false, vary = [true])]
    pub(crate) merge_log: bool,
    /// Drop an update that arrives before an earlier update of the same client. This avoids the
    /// bugs in `findings`.
    #[setting(default = false, vary = [true])]
    pub(crate) reject_gaps: bool,
    /// A planted integration bug.
    pub(crate) bug: Option<Bug>,
}

#[derive(Clone, Copy, Debug, PartialEq, Settings)]
pub enum Bug {
    /// A node sends an edit before it logs the edit, and keeps its client ID across restarts.
    SendsBeforeSync,
}

impl Yrs {
    /// Returns the document options. Client IDs are unique and short, so that traces are readable.
    pub(crate) fn options(&self, cx: &Context<Node>) -> Options {
        let is_reused = self.reuse_client_id || self.bug == Some(Bug::SendsBeforeSync);
        let generation = if is_reused { 0 } else { cx.incarnation() };
        let id = ClientID::new(u64::from(generation * cx.nodes() + cx.me().0));
        Options { skip_gc: self.skip_gc, ..Options::with_client_id(id) }
    }
}

impl ProtocolSpec for Yrs {
    const INFO: ProtocolInfo = ProtocolInfo {
        fault_model: FaultModel::CrashRecovery,
        warning_marks: &["gap"],
        ..ProtocolInfo::new("Yrs", "a replicated text from yrs 0.28")
    };
    type Port = Editor;
    type Links = FairLoss;

    fn hosting(&self) -> Hosting {
        Hosting::interposed(&LibcInterposer)
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Node>(self)
    }
}
