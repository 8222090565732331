//! Hosts foca (SWIM) as a failure detector: a node suspects every peer that is not a member.

use std::{collections::BTreeSet, iter::empty};

use foca::{AccumulatingRuntime, Codec, Identity, OwnedNotification, PostcardCodec, Timer};
use rand::{SeedableRng, rngs::Xoshiro256PlusPlus as Rng};
use stormglass::adapter::{Context, Log, StateMachine};
use stormglass::detectors::DetectorEvent::{Restore, Suspect};
use stormglass::prelude::*;

mod settings;
pub use settings::Foca;

/// A node and its generation, which grows with each restart and each rejoin.
#[payload(Copy)]
#[display("{_0}.{_1}")]
pub struct Id(NodeId, u32);

impl Identity for Id {
    type Addr = NodeId;

    fn renew(&self) -> Option<Id> {
        Some(Id(self.0, self.1 + 1))
    }

    fn addr(&self) -> NodeId {
        self.0
    }

    fn win_addr_conflict(&self, other: &Id) -> bool {
        self.1 > other.1
    }
}

pub struct Node {
    foca: foca::Foca<Id, PostcardCodec, Rng, foca::NoCustomBroadcast>,
    outputs: AccumulatingRuntime<Id>,
    generations: Log<u32>,
    suspects: BTreeSet<NodeId>,
    reconnects: bool,
}

impl StateMachine for Node {
    type Settings = Foca;
    type Message = Vec<u8>;
    type Timer = Timer<Id>;

    fn start(settings: &Foca, cx: &Context<Self>) -> Node {
        let (mut generations, used) = Log::open(cx.storage(), "generations");
        let id = Id(cx.me(), used.last().map_or(0, |last| last + 1));
        generations.append(&id.1);
        generations.sync();
        let rng = Rng::seed_from_u64(cx.random_seed());
        let mut node = Node {
            foca: foca::Foca::new(id, settings.config(cx.nodes()), rng, PostcardCodec),
            outputs: AccumulatingRuntime::new(),
            generations,
            suspects: BTreeSet::new(),
            reconnects: settings.reconnect,
        };
        node.on_tick(cx);
        cx.tick_every(settings.join_interval());
        node
    }

    /// Joins the cluster. foca stops its timers while it has no members, and leaves this step to
    /// the application.
    fn on_tick(&mut self, cx: &Context<Self>) {
        if self.foca.num_members() == 0 {
            for peer in cx.peers() {
                self.foca.announce(Id(peer, 0), &mut self.outputs).unwrap();
            }
        }
    }

    // foca's errors report a rejected input, and it remains usable.
    fn on_message(&mut self, _: NodeId, bytes: Vec<u8>, _: &Context<Self>) {
        let _ = self.foca.handle_data(&bytes, &mut self.outputs);
    }

    fn on_timer(&mut self, timer: Timer<Id>, _: &Context<Self>) {
        let _ = self.foca.handle_timer(timer, &mut self.outputs);
    }

    fn on_leave(&mut self, _: &Context<Self>) {
        self.foca.leave_cluster(&mut self.outputs).unwrap();
    }

    fn poll(&mut self, cx: &Context<Self>) {
        while let Some(notification) = self.outputs.to_notify() {
            if let OwnedNotification::Rejoin(Id(_, generation)) = notification {
                self.generations.append(&generation);
                self.generations.sync();
                cx.mark("renewed_identity");
                if self.reconnects {
                    let _ = self.foca.apply_many(empty(), false, &mut self.outputs);
                }
            }
        }
        while let Some((to, bytes)) = self.outputs.to_send() {
            cx.send(to.0, bytes.to_vec());
        }
        while let Some((delay, timer)) = self.outputs.to_schedule() {
            cx.set_timer(delay, timer);
        }
        for peer in cx.peers() {
            let is_member = self.foca.iter_members().any(|member| member.id().0 == peer);
            if is_member && self.suspects.remove(&peer) {
                cx.indicate(Restore(peer));
            } else if !is_member && self.suspects.insert(peer) {
                cx.indicate(Suspect(peer));
            }
        }
    }

    fn describe_message(bytes: &Vec<u8>) -> String {
        match Codec::<Id>::decode_header(&mut PostcardCodec, &bytes[..]) {
            Ok(header) => format!("{:?} from {} to {}", header.message, header.src, header.dst),
            Err(_) => "Malformed".to_owned(),
        }
    }
}
