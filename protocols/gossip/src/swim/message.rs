//! SWIM messages and the membership updates piggybacked on them.

use alloc::vec::Vec;
use core::fmt;

use kernel::prelude::*;
use macros::payload;

/// The incarnation number of a member. A greater value is newer, and only the member itself
/// increments it.
#[payload(Copy)]
#[derive(Default)]
#[display("{restarts}.{refutations}")]
pub struct Incarnation {
    /// Number of times that the member has restarted.
    pub restarts: u32,
    /// Number of suspicions that the member has refuted since it last started.
    pub refutations: u32,
}

impl Incarnation {
    /// Returns the next incarnation number.
    #[must_use]
    pub const fn next(self) -> Incarnation {
        Incarnation { restarts: self.restarts, refutations: self.refutations.saturating_add(1) }
    }
}

/// The state of a member. Within one incarnation, a greater state overrides a smaller one.
#[payload(Copy)]
#[derive(Default)]
pub enum MemberState {
    /// The member is not suspected.
    #[default]
    #[display("alive")]
    Alive,
    /// A probe of the member failed, and the member has not yet refuted the suspicion.
    #[display("suspect")]
    Suspect,
    /// The member is confirmed as failed and removed from the group.
    #[display("failed")]
    Confirm,
    /// The member left voluntarily or has not joined yet.
    #[display("left")]
    Left,
}

/// An entry in the membership list. Records are ordered by incarnation and then by state, and a
/// greater record is newer.
#[payload(Copy)]
#[derive(Default)]
pub struct MemberRecord {
    /// The incarnation to which the state applies.
    pub incarnation: Incarnation,
    /// The state of the member in that incarnation.
    pub state: MemberState,
}

/// A membership update, disseminated by piggybacking.
#[payload(Copy)]
pub struct MembershipUpdate {
    /// The member that the update describes.
    pub member: NodeId,
    /// The member's new incarnation and state.
    pub record: MemberRecord,
    /// The member that originated the update.
    pub reporter: NodeId,
}

impl fmt::Display for MembershipUpdate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let MemberRecord { incarnation, state } = self.record;
        write!(f, " {}:{state}:{incarnation}", self.member)?;
        match state {
            MemberState::Suspect => write!(f, " by {}", self.reporter),
            _ => Ok(()),
        }
    }
}

/// The ID of the probe to which a message belongs.
#[payload(Copy)]
#[display("{prober}#{seq}")]
pub struct ProbeId {
    /// The member that started the probe.
    pub prober: NodeId,
    /// The prober's restart count, which ensures that an ack sent before a restart does not match a
    /// new probe.
    pub restarts: u32,
    /// The prober's sequence number for this probe.
    pub seq: u32,
}

/// The membership information piggybacked on every message.
#[payload]
pub struct Piggyback {
    /// The sender's incarnation number.
    pub incarnation: Incarnation,
    /// Recent membership updates.
    pub updates: Vec<MembershipUpdate>,
}

impl fmt::Display for Piggyback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.updates.iter().try_for_each(|update| update.fmt(f))
    }
}

/// A wire message of SWIM.
#[payload]
pub enum Message {
    /// `ping`: a direct probe, or an indirect probe on behalf of another member.
    #[display("Ping{{{_0}{_1}}}")]
    Ping(ProbeId, Piggyback),
    /// `ping-req`: asks the receiver to probe the given member on the sender's behalf.
    #[display("PingRequest{{{_0} for {_1}{_2}}}")]
    PingRequest(ProbeId, NodeId, Piggyback),
    /// `ack`: the response to a ping, sent by the target or relayed by a proxy.
    #[display("Ack{{{_0}{_1}}}")]
    Ack(ProbeId, Piggyback),
    /// `nack` (Lifeguard): a proxy reports that its own ping to the target timed out.
    #[display("Nack{{{_0}{_1}}}")]
    Nack(ProbeId, Piggyback),
}
