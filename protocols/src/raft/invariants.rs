//! What is true of the states of all members at all times (paper, fig. 3), and of each from one event to the next.

use core::fmt::Display;

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::invariant::{Invariant, Judged, Process};
use sim_core::kernel::prelude::*;

use super::layer::{Raft, Role};
use super::log::Log;

/// All of them.
pub(super) fn invariants<C: Payload, Q: AtLeast<FairLoss>>() -> Vec<Invariant> {
    vec![
        Invariant::of_pairs::<Raft<C, Q>>(
            "election_safety",
            "No two members lead in one term.",
            election_safety,
        ),
        Invariant::of_steps::<Raft<C, Q>>(
            "leader_append_only",
            "A leader never overwrites or deletes an entry of its log.",
            leader_append_only,
        ),
        Invariant::of_pairs::<Raft<C, Q>>(
            "log_matching",
            "If two logs have an entry of the same index and term, they are the same up to there.",
            |a, b| log_matching(&a.stable.log, &b.stable.log),
        ),
        Invariant::of_pairs::<Raft<C, Q>>(
            "leader_completeness",
            "What is committed is in the logs of all leaders of later terms.",
            leader_completeness,
        ),
        Invariant::of_pairs::<Raft<C, Q>>(
            "state_machine_safety",
            "No two members have different entries committed at one index.",
            state_machine_safety,
        ),
        Invariant::of_states::<Raft<C, Q>>(
            "committed_by_majority",
            "What is committed is on the disks of a majority.",
            committed_by_majority,
        ),
        Invariant::of_steps::<Raft<C, Q>>(
            "commit_never_falls",
            "The commit index of a member never falls.",
            |before, after| never_falls("the commit index", before.commit, after.commit),
        ),
        Invariant::of_steps::<Raft<C, Q>>(
            "match_never_falls",
            "What a leader knows a follower to have never becomes less.",
            match_never_falls,
        ),
    ]
}

fn election_safety<C: Payload, Q: AtLeast<FairLoss>>(a: &Raft<C, Q>, b: &Raft<C, Q>) -> Judged {
    match a.leads() && b.leads() && a.term() == b.term() {
        true => Err(format!("both lead in term {}", a.term())),
        false => Ok(()),
    }
}

fn leader_append_only<C: Payload, Q>(before: &Raft<C, Q>, after: &Raft<C, Q>) -> Judged {
    let (old, new) = (&before.stable.log, &after.stable.log);
    if !before.leads() || !after.leads() || before.term() != after.term() {
        return Ok(());
    }
    match different(old, new, old.last().index) {
        Some(index) => Err(format!("it changed its entry {index}")),
        None => Ok(()),
    }
}

fn log_matching<C: Payload>(a: &Log<C>, b: &Log<C>) -> Judged {
    let mut index = a.last().index.min(b.last().index);
    while index > 0 && a.position(index) != b.position(index) {
        index -= 1;
    }
    match different(a, b, index) {
        Some(other) => Err(format!(
            "both have {}, and different entries at {other}",
            a.position(index).unwrap_or_default()
        )),
        None => Ok(()),
    }
}

fn leader_completeness<C: Payload, Q>(a: &Raft<C, Q>, b: &Raft<C, Q>) -> Judged {
    let (a, b) = if a.term() >= b.term() { (a, b) } else { (b, a) };
    // What the other knows to be committed was committed in the leader's term or before.
    if !a.leads() {
        return Ok(());
    }
    match different(&a.stable.log, &b.stable.log, has_committed(b)) {
        Some(index) => Err(format!(
            "the leader of term {} has no entry {index}, or another one than was committed",
            a.term()
        )),
        None => Ok(()),
    }
}

fn state_machine_safety<C: Payload, Q>(a: &Raft<C, Q>, b: &Raft<C, Q>) -> Judged {
    let both = has_committed(a).min(has_committed(b));
    match different(&a.stable.log, &b.stable.log, both) {
        Some(index) => Err(format!("different entries are committed at {index}")),
        None => Ok(()),
    }
}

fn committed_by_majority<C: Payload, Q: AtLeast<FairLoss>>(
    members: &[Process<'_, Raft<C, Q>>],
) -> Judged {
    let states = || {
        let state = |member| Process::state(member).map(|state| (member.node, state));
        members.iter().filter_map(state)
    };
    let mut all = states();
    if let Some((node, state)) = all.find(|(_, it)| has_committed(it) < it.commit) {
        return Err(format!(
            "{node} has lost entry {}, which it knew to be committed",
            state.commit
        ));
    }
    // Whoever leads has counted the members that its log names. Others may have learned that an entry is committed, and know other
    // members than those who counted then.
    let Some((node, state)) = states()
        .filter(|(_, it)| it.leads())
        .max_by_key(|(_, it)| it.term())
    else {
        return Ok(());
    };
    let Some(at) = state.stable.log.position(state.commit) else {
        return Ok(());
    };
    if at.term != state.term() {
        return Ok(());
    }
    let has = |member: &&Process<'_, Raft<C, Q>>| {
        let log = &member.disk().log;
        log.base().index >= at.index || log.position(at.index) == Some(at)
    };
    let holders: Vec<NodeId> = members.iter().filter(has).map(|it| it.node).collect();
    let log = &state.stable.log;
    // Which members counted depends on what the leader's log had: more than this one, perhaps.
    let is_majority = |members: &[NodeId]| {
        let count = members.iter().filter(|it| holders.contains(it)).count();
        members.len() < 2 || 2 * count > members.len()
    };
    if is_majority(log.members()) || is_majority(log.members_at(at.index)) {
        return Ok(());
    }
    Err(format!(
        "{node} has committed entry {} of term {}, which is on the disks of {} of {} members",
        at.index,
        at.term,
        holders.len(),
        members.len()
    ))
}

/// The last entry that a member knows to be committed, and has.
fn has_committed<C, Q>(member: &Raft<C, Q>) -> u64 {
    member.commit.min(member.stable.log.last().index)
}

fn match_never_falls<C, Q>(before: &Raft<C, Q>, after: &Raft<C, Q>) -> Judged {
    let (Role::Leader(old), Role::Leader(new)) = (&before.role, &after.role) else {
        return Ok(());
    };
    if before.stable.term != after.stable.term {
        return Ok(());
    }
    for (node, peer) in &old.peers {
        // A server that was removed and added again in this step starts with no known match.
        let (log, first) = (&after.stable.log, before.stable.log.last().index + 1);
        let stayed = (first..=log.last().index).all(|index| log.members_at(index).contains(node));
        if let Some(now) = new.peers.get(node).filter(|_| stayed) {
            never_falls(
                format_args!("the match index of {node}"),
                peer.matched,
                now.matched,
            )?;
        }
    }
    Ok(())
}

fn never_falls(what: impl Display, before: u64, after: u64) -> Judged {
    match after < before {
        true => Err(format!("{what} fell from {before} to {after}")),
        false => Ok(()),
    }
}

/// The first index up to `last` at which two logs have different entries, or one of them has none. What is compacted cannot be
/// compared.
fn different<C: Payload>(a: &Log<C>, b: &Log<C>, last: u64) -> Option<u64> {
    let first = a.base().index.max(b.base().index);
    if first > last {
        return None;
    }
    if a.position(first) != b.position(first) {
        return Some(first);
    }
    let count = u32::try_from(last - first).unwrap_or(u32::MAX);
    let (a, b) = (a.after(first, count), b.after(first, count));
    let mut both = a.iter().zip(b);
    if let Some(place) = both.position(|(a, b)| a != b) {
        return Some(first + 1 + place as u64);
    }
    let shorter = a.len().min(b.len()) as u64;
    (shorter < u64::from(count)).then_some(first + 1 + shorter)
}
