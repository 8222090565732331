//! Invariants that are checked after every event: the five safety properties of Figure 3 in the
//! paper, and three more.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Display;

use kernel::invariant::{Invariant, InvariantResult, NodeView};
use kernel::prelude::*;

use super::log::{LogPosition, RaftLog};
use super::state::{Raft, Role};

/// Returns all Raft invariants.
pub(super) fn invariants<C: Payload, Q: AtLeast<FairLoss>>() -> Vec<Invariant> {
    vec![
        Invariant::pairwise::<Raft<C, Q>>(
            "election_safety",
            "At most one leader is elected in each term.",
            election_safety,
        )
        .reading(|it: &Raft<C, Q>, _| [it.current_term(), it.is_leader().into()]),
        Invariant::step::<Raft<C, Q>, _>(
            "leader_append_only",
            "A leader never overwrites or deletes entries in its log.",
            LeaderLog::of,
            leader_append_only,
        ),
        Invariant::pairwise::<Raft<C, Q>>(
            "log_matching",
            "If two logs contain an entry with the same index and term, they are identical up to \
             that index.",
            |a, b| log_matching(&a.persistent.log, &b.persistent.log),
        )
        .reading(|it: &Raft<C, Q>, _| [it.persistent.log.summary()]),
        Invariant::pairwise::<Raft<C, Q>>(
            "leader_completeness",
            "A committed entry is present in the log of every leader of a later term.",
            leader_completeness,
        )
        .reading(|it: &Raft<C, Q>, _| {
            [it.current_term(), it.is_leader().into(), it.commit_index, it.persistent.log.summary()]
        }),
        Invariant::pairwise::<Raft<C, Q>>(
            "state_machine_safety",
            "No two servers commit different entries at the same index.",
            state_machine_safety,
        )
        .reading(|it: &Raft<C, Q>, _| [it.commit_index, it.persistent.log.summary()]),
        Invariant::global::<Raft<C, Q>>(
            "committed_by_majority",
            "Every committed entry is persisted on a majority of servers.",
            committed_by_majority,
        )
        .reading(|it: &Raft<C, Q>, disk| {
            let log = it.persistent.log.summary();
            [it.current_term(), it.is_leader().into(), it.commit_index, log, disk.log.summary()]
        }),
        Invariant::step::<Raft<C, Q>, _>(
            "commit_index_monotonic",
            "A server's commit index never decreases.",
            |server| server.commit_index,
            |before, after| check_never_decreases("the commit index", *before, after.commit_index),
        ),
        Invariant::step::<Raft<C, Q>, _>(
            "match_index_monotonic",
            "A leader's match index for a follower never decreases.",
            |server| LeaderLog::of(server).map(|log| (log, match_indexes(server))),
            match_index_never_decreases,
        ),
    ]
}

fn election_safety<C: Payload, Q: AtLeast<FairLoss>>(
    a: &Raft<C, Q>,
    b: &Raft<C, Q>,
) -> InvariantResult {
    if a.is_leader() && b.is_leader() && a.current_term() == b.current_term() {
        Err(format!("both are leaders in term {}", a.current_term()))
    } else {
        Ok(())
    }
}

/// A constant-size summary of a leader's log.
struct LeaderLog {
    term: u64,
    last_included_index: u64,
    last: LogPosition,
    checksum: Option<u64>,
}

impl LeaderLog {
    /// Summarizes the log of a server, if it is a leader.
    fn of<C: Payload, Q>(server: &Raft<C, Q>) -> Option<LeaderLog> {
        let log = &server.persistent.log;
        let last_included_index = log.last_included().index;
        let last = log.last();
        server.is_leader().then(|| LeaderLog {
            term: server.current_term(),
            last_included_index,
            last,
            checksum: log.checksum(last_included_index, last.index),
        })
    }

    /// Returns whether `server` is still the leader of the same term.
    fn continues_as<C, Q>(&self, server: &Raft<C, Q>) -> bool {
        server.is_leader() && server.current_term() == self.term
    }
}

fn leader_append_only<C: Payload, Q>(
    before: &Option<LeaderLog>,
    after: &Raft<C, Q>,
) -> InvariantResult {
    let Some(old) = before.as_ref().filter(|old| old.continues_as(after)) else {
        return Ok(());
    };
    let new = &after.persistent.log;
    let index = old.last.index;
    // Compaction removes entries that the checksum covered. In that case, compare only the last
    // entry's term.
    let is_kept = match new.last_included().index {
        first if first > index => true,
        first if first > old.last_included_index => new.position(index) == Some(old.last),
        first => new.checksum(first, index) == old.checksum,
    };
    if is_kept {
        Ok(())
    } else {
        Err(format!("the leader overwrote or deleted one of the entries up to index {index}"))
    }
}

fn log_matching<C: Payload>(a: &RaftLog<C>, b: &RaftLog<C>) -> InvariantResult {
    let mut index = a.last().index.min(b.last().index);
    while index > 0 && a.position(index) != b.position(index) {
        index -= 1;
    }
    match first_difference(a, b, index) {
        Some(mismatch_index) => Err(format!(
            "both logs contain entry {}, but they differ at index {mismatch_index}",
            a.position(index).unwrap_or_default()
        )),
        None => Ok(()),
    }
}

fn leader_completeness<C: Payload, Q>(a: &Raft<C, Q>, b: &Raft<C, Q>) -> InvariantResult {
    let (a, b) = if a.current_term() >= b.current_term() { (a, b) } else { (b, a) };
    // `a` has the higher or equal term, so if `a` is the leader, its log must contain every entry
    // that `b` has committed.
    if !a.is_leader() {
        return Ok(());
    }
    match first_difference(&a.persistent.log, &b.persistent.log, last_committed_index(b)) {
        Some(index) => Err(format!(
            "committed entry {index} is missing or different in the log of the leader of term {}",
            a.current_term()
        )),
        None => Ok(()),
    }
}

fn state_machine_safety<C: Payload, Q>(a: &Raft<C, Q>, b: &Raft<C, Q>) -> InvariantResult {
    let common_index = last_committed_index(a).min(last_committed_index(b));
    match first_difference(&a.persistent.log, &b.persistent.log, common_index) {
        Some(index) => Err(format!("different entries are committed at index {index}")),
        None => Ok(()),
    }
}

fn committed_by_majority<C: Payload, Q: AtLeast<FairLoss>>(
    members: &[NodeView<'_, Raft<C, Q>>],
) -> InvariantResult {
    let states = || {
        let state = |member| NodeView::state(member).map(|state| (member.node, state));
        members.iter().filter_map(state)
    };
    let mut servers = states();
    if let Some((node, state)) =
        servers.find(|(_, server)| last_committed_index(server) < server.commit_index)
    {
        return Err(format!("{node} has lost committed entry {}", state.commit_index));
    }
    // Check only the leader with the highest term, because its log contains the configuration in
    // which it counted replicas. A follower's log may have a different configuration from the one
    // that committed the entry.
    let Some((node, state)) = states()
        .filter(|(_, server)| server.is_leader())
        .max_by_key(|(_, server)| server.current_term())
    else {
        return Ok(());
    };
    let Some(committed) = state.persistent.log.position(state.commit_index) else {
        return Ok(());
    };
    if committed.term != state.current_term() {
        return Ok(());
    }
    let has_entry = |member: &&NodeView<'_, Raft<C, Q>>| {
        let log = &member.disk().log;
        log.last_included().index >= committed.index
            || log.position(committed.index) == Some(committed)
    };
    let holders: Vec<NodeId> = members.iter().filter(has_entry).map(|server| server.node).collect();
    let log = &state.persistent.log;
    // The leader counted replicas in the configuration that was its latest when it committed the
    // entry. That configuration may be newer than the one at the entry's index, so accept a
    // majority of either.
    let is_majority = |members: &[NodeId]| {
        let count = members.iter().filter(|server| holders.contains(server)).count();
        members.len() < 2 || 2 * count > members.len()
    };
    if is_majority(log.members()) || is_majority(log.members_at(committed.index)) {
        return Ok(());
    }
    Err(format!(
        "{node} committed entry {} of term {}, but only {} of {} servers have persisted it",
        committed.index,
        committed.term,
        holders.len(),
        members.len()
    ))
}

/// Returns the index of the last committed entry that is present in the server's log.
fn last_committed_index<C, Q>(member: &Raft<C, Q>) -> u64 {
    member.commit_index.min(member.persistent.log.last().index)
}

/// Returns a leader's match index for each peer.
fn match_indexes<C, Q>(server: &Raft<C, Q>) -> Vec<(NodeId, u64)> {
    let Role::Leader(leader) = &server.role else {
        return Vec::new();
    };
    leader.peers.iter().map(|(node, peer)| (*node, peer.match_index)).collect()
}

fn match_index_never_decreases<C, Q>(
    before: &Option<(LeaderLog, Vec<(NodeId, u64)>)>,
    after: &Raft<C, Q>,
) -> InvariantResult {
    let before = before.as_ref().filter(|(old, _)| old.continues_as(after));
    let (Some((old, match_indexes)), Role::Leader(new)) = (before, &after.role) else {
        return Ok(());
    };
    for (node, match_index) in match_indexes {
        // Skip a server that was removed and added again in this step, because it starts over with
        // `match_index` 0.
        let log = &after.persistent.log;
        let first = old.last.index + 1;
        let was_always_member =
            (first..=log.last().index).all(|index| log.members_at(index).contains(node));
        if let Some(new_progress) = new.peers.get(node)
            && was_always_member
        {
            check_never_decreases(
                format_args!("the match index of {node}"),
                *match_index,
                new_progress.match_index,
            )?;
        }
    }
    Ok(())
}

fn check_never_decreases(name: impl Display, before: u64, after: u64) -> InvariantResult {
    if after < before { Err(format!("{name} decreased from {before} to {after}")) } else { Ok(()) }
}

/// Returns the first index up to `last` at which the logs differ or either log has no entry. Skips
/// compacted entries.
fn first_difference<C: Payload>(a: &RaftLog<C>, b: &RaftLog<C>, last: u64) -> Option<u64> {
    let first = a.last_included().index.max(b.last_included().index);
    if first > last {
        return None;
    }
    if a.position(first) != b.position(first) {
        return Some(first);
    }
    if a.checksum(first, last).is_some_and(|checksum| b.checksum(first, last) == Some(checksum)) {
        return None;
    }
    let count = u32::try_from(last - first).unwrap_or(u32::MAX);
    let a = a.entries_after(first, count);
    let b = b.entries_after(first, count);
    let mut pairs = a.iter().zip(b);
    if let Some(offset) = pairs.position(|(a, b)| a != b) {
        return Some(first + 1 + offset as u64);
    }
    let common_len = a.len().min(b.len()) as u64;
    (common_len < u64::from(count)).then_some(first + 1 + common_len)
}
