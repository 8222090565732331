//! The mail of those who live in a loop: datagrams come in and become messages, messages leave and become datagrams.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Packet, Refused};

use super::Site;
use crate::counts::{Counts, Fate, Messages};
use crate::outbox::Outbox;
use crate::post::{Post, Received};
use crate::wire::{Cluster, Message, Opener, To};

/// The sockets of a loop, and what is on its way through them.
pub(super) struct Mail {
    post: Post,
    opener: Opener,
    outbox: Outbox,
    here: BTreeSet<NodeId>,
    messages: Messages,
    /// What was read and is to be handed over; empty between two calls, and kept for its memory.
    came: Vec<Packet>,
}

impl Mail {
    pub(super) fn new(site: Site, post: Post) -> Mail {
        let mut cluster = Cluster::new(&site.cluster);
        if let Some(keys) = site.keys {
            cluster = cluster.with_keys(keys);
        }
        let senders = site.here.iter().copied().collect();
        let has_group = site.group.is_some();
        Mail {
            post,
            opener: Opener::new(&cluster, &site.bounds),
            outbox: Outbox::new(&cluster, &site.bounds, site.addresses, has_group, senders),
            here: site.here,
            messages: Messages::default(),
            came: Vec::new(),
        }
    }

    /// Waits until something can be read, or something that waits can be sent, or the time is over.
    pub(super) fn wait(&mut self, timeout: Duration) -> io::Result<()> {
        let has_more = self.outbox.is_waiting();
        self.post.wait(Some(timeout), has_more)
    }

    /// Reads what is there, a part of it if that is much, and gives each message to `take`, which says what became of it.
    /// Returns how many datagrams were read.
    pub(super) fn receive(
        &mut self,
        now: SimTime,
        mut take: impl FnMut(Packet) -> io::Result<Fate>,
    ) -> io::Result<usize> {
        let Mail {
            post,
            opener,
            here,
            messages,
            came,
            ..
        } = self;
        let read = post.receive(|received: Received<'_>| {
            if !received.truncated {
                // What is wrong with a datagram is counted where it is found.
                let _ = opener.open(received.bytes, now, |message| {
                    if !sort(message, here, came) {
                        messages.count(Fate::Refused(Refused::NotHere));
                    }
                });
            }
        })?;
        opener.expire(now);
        for packet in came.drain(..) {
            messages.count(take(packet)?);
        }
        Ok(read)
    }

    /// Takes a copy of a message that leaves, to be sent with others.
    pub(super) fn add(&mut self, packet: Packet) {
        self.outbox.add(packet, &mut self.messages);
    }

    /// Sends what was added, as far as there is room.
    pub(super) fn send(&mut self) -> io::Result<()> {
        self.outbox.send(&mut self.post, &mut self.messages)
    }

    /// From now on messages of this process say that they are of this life.
    pub(super) fn begin_life(&mut self, node: NodeId, incarnation: u32) {
        self.outbox.begin_life(node, incarnation);
    }

    /// Replaces the address table, which is indexed by node id.
    pub(super) fn set_addresses(&mut self, addresses: Vec<SocketAddr>) {
        self.outbox.set_addresses(addresses);
    }

    /// Does something wait for room in a socket?
    pub(super) fn is_waiting(&self) -> bool {
        self.outbox.is_waiting()
    }

    /// How many copies of messages have left, and how many have come in for those who live here.
    pub(super) const fn sent_and_came(&self) -> (u64, u64) {
        let messages = &self.messages;
        // What goes to the whole group comes back to its sender too.
        (messages.sent, messages.came - messages.not_here)
    }

    /// Adds what was counted here.
    pub(super) fn count(&self, counts: &mut Counts) {
        counts.sockets = *self.post.counts();
        counts.datagrams = *self.opener.counts();
        counts.messages = self.messages;
        counts.kernel_drops = self.post.kernel_drops();
        counts.table_bytes = self.opener.table_bytes();
    }
}

/// A message becomes a packet for each of its receivers here. False if it is for several processes and for nobody here: it
/// came all the same.
fn sort(message: &Message, here: &BTreeSet<NodeId>, came: &mut Vec<Packet>) -> bool {
    let packet = |to: NodeId, place: u64| Packet {
        from: message.from,
        to,
        number: message.number.saturating_add(place),
        event: message.event.saturating_add(place),
        depth: message.depth,
        sent: message.sent,
        delay: message.delay,
        body: message.body.clone(),
    };
    match &message.to {
        To::One(to) => {
            came.push(packet(*to, 0));
            true
        }
        To::Many(to) => {
            let before = came.len();
            for (place, to) in (0..).zip(to) {
                if here.contains(to) && *to != message.from {
                    came.push(packet(*to, place));
                }
            }
            came.len() > before
        }
    }
}

#[cfg(test)]
mod tests {
    use sim_core::kernel::time::Span;

    use super::*;

    #[test]
    fn a_group_message_reaches_only_its_local_receivers() {
        let receivers = |to: &[u32]| {
            let message = Message {
                from: NodeId(0),
                to: To::Many(to.iter().copied().map(NodeId).collect()),
                incarnation: 0,
                number: 0,
                event: 0,
                depth: 0,
                sent: SimTime::ZERO,
                delay: Span::ZERO,
                body: Vec::new(),
            };
            let mut packets = Vec::new();
            let is_local = sort(&message, &BTreeSet::from([NodeId(2)]), &mut packets);
            is_local.then(|| packets.iter().map(|it| it.to.0).collect::<Vec<_>>())
        };
        assert_eq!(receivers(&[1, 2, 3]), Some(vec![2]));
        assert_eq!(receivers(&[1, 3]), None);
    }
}
