//! Marks the triggers of the bugs in `findings`. Can also work around them, so that searches reach
//! other bugs.

use omnipaxos::messages::Message;
use omnipaxos::messages::sequence_paxos::{PaxosMessage, PaxosMsg, Promise};
use omnipaxos::storage::SnapshotType::{Complete, Delta};
use omnipaxos::util::LogEntry;
use stormglass::adapter::Context;

use crate::store::{Command, Commands};
use crate::{Instance, Node, decided};

/// Detects the log synchronizations of `delta-snapshot` and `stop-sign`.
pub fn on_message(
    message: &mut Message<Command>,
    receiver: &Instance,
    workarounds: bool,
    cx: &Context<Node>,
) {
    let Message::SequencePaxos(PaxosMessage { msg, .. }) = message else {
        return;
    };
    let sync = match msg {
        PaxosMsg::AcceptSync(accept) => &mut accept.log_sync,
        PaxosMsg::Promise(Promise { log_sync: Some(sync), .. }) => sync,
        _ => return,
    };
    let last_kept = || receiver.read(sync.sync_idx.checked_sub(1)?);
    match &sync.decided_snapshot {
        Some(Delta(Commands(delta))) if workarounds => {
            let commands = [decided(receiver), delta.clone()].concat();
            sync.decided_snapshot = Some(Complete(Commands(commands)));
        }
        Some(Delta(_)) => cx.mark("delta_snapshot"),
        None if matches!(last_kept(), Some(LogEntry::StopSign(..))) => {
            if workarounds {
                sync.sync_idx -= 1;
            } else {
                cx.mark("sync_after_stop_sign");
            }
        }
        _ => (),
    }
}

/// Detects a node that has promised a higher ballot than that of a stable leader, as in
/// `excluded-node`.
pub fn on_retry(instance: &mut Instance, workarounds: bool, cx: &Context<Node>) {
    let replies = instance.get_ui_states().heartbeats;
    let mut leaders = replies.iter().filter(|it| it.happy && it.ballot == it.leader);
    if leaders.any(|it| it.ballot < instance.get_promise()) {
        if workarounds { instance.try_become_leader() } else { cx.mark("promise_above_leader") }
    }
}
