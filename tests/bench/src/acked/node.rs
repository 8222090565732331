//! A node with sequence numbers, one ack per copy and one timer with a fixed timeout. It has no
//! estimate of the round trip, no windows and no restarts.

use std::collections::{BTreeSet, HashSet};

use serde::Serialize;

use crate::random::Random;

pub const TIMEOUT_NS: u64 = 200_000_000;
const MILLISECOND: u64 = 1_000_000;

#[derive(Clone, Copy, Serialize)]
pub struct Data {
    /// The origin and its number for the message.
    id: (u32, u64),
    payload: &'static str,
}

#[derive(Clone, Copy, Serialize)]
pub enum Input {
    Multicast,
    Message { seq: u64, data: Data },
    Ack { seq: u64 },
    Timeout,
}

/// The simulator, as one node sees it.
pub trait Host {
    fn now(&self) -> u64;
    fn send(&mut self, to: u32, frame: Input);
    fn arm(&mut self);
    fn disarm(&mut self);
}

pub fn delay_ns(random: &mut Random) -> u64 {
    MILLISECOND + random.below(4 * MILLISECOND + 1)
}

struct Unacked {
    seq: u64,
    deadline: u64,
    data: Data,
}

#[derive(Default)]
struct Peer {
    next_seq: u64,
    unacked: Vec<Unacked>,
    watermark: u64,
    above_watermark: BTreeSet<u64>,
}

impl Peer {
    /// Records a sequence number, and returns whether it is new.
    fn admit(&mut self, seq: u64) -> bool {
        if seq != self.watermark {
            return seq > self.watermark && self.above_watermark.insert(seq);
        }
        self.watermark += 1;
        while self.above_watermark.remove(&self.watermark) {
            self.watermark += 1;
        }
        true
    }
}

pub struct Node {
    me: u32,
    peers: Vec<Peer>,
    unacked: u64,
    delivered: HashSet<(u32, u64)>,
}

impl Node {
    pub fn new(me: u32, nodes: u32) -> Node {
        let peers = (0..nodes).map(|_| Peer::default()).collect();
        Node { me, peers, unacked: 0, delivered: HashSet::new() }
    }

    pub fn on(&mut self, from: u32, input: Input, host: &mut impl Host) {
        match input {
            Input::Multicast => self.on_data(Data { id: (self.me, 0), payload: "hello" }, host),
            Input::Message { seq, data } => {
                host.send(from, Input::Ack { seq });
                if self.peers[from as usize].admit(seq) {
                    self.on_data(data, host);
                }
            }
            Input::Ack { seq } => self.on_ack(from, seq, host),
            Input::Timeout => self.retransmit(host),
        }
    }

    fn on_data(&mut self, data: Data, host: &mut impl Host) {
        if !self.delivered.insert(data.id) {
            return;
        }
        if self.unacked == 0 {
            host.arm();
        }
        let deadline = host.now() + TIMEOUT_NS;
        for (to, peer) in (0..).zip(&mut self.peers).filter(|(to, _)| *to != self.me) {
            // Most peers never have two messages in flight.
            if peer.unacked.capacity() == 0 {
                peer.unacked.reserve_exact(1);
            }
            let seq = peer.next_seq;
            peer.next_seq += 1;
            peer.unacked.push(Unacked { seq, deadline, data });
            host.send(to, Input::Message { seq, data });
            self.unacked += 1;
        }
    }

    fn on_ack(&mut self, from: u32, seq: u64, host: &mut impl Host) {
        let unacked = &mut self.peers[from as usize].unacked;
        let Some(index) = unacked.iter().position(|it| it.seq == seq) else { return };
        unacked.swap_remove(index);
        self.unacked -= 1;
        if self.unacked == 0 {
            host.disarm();
        }
    }

    fn retransmit(&mut self, host: &mut impl Host) {
        let now = host.now();
        for (to, peer) in (0..).zip(&mut self.peers) {
            for pending in peer.unacked.iter_mut().filter(|it| it.deadline <= now) {
                pending.deadline = now + TIMEOUT_NS;
                host.send(to, Input::Message { seq: pending.seq, data: pending.data });
            }
        }
        host.arm();
    }
}
