//! The template `service` without `Node`.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::prelude::*;
use stormglass::property::{Invariant, NodeView};

use super::super::service::{Entry, Message, Options, Position, Request};

const SERVER: NodeId = NodeId(0);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Process {
    timeout: SimDuration,
    deduplicate: bool,
    ids: MsgIdGenerator,
    keys: Vec<MsgId>,
    pending: BTreeMap<MsgId, Text>,
}

impl Process {
    fn call(&self, key: MsgId, fx: &mut impl Effects<Self>) {
        fx.send(SERVER, Message::Call { key, line: self.pending[&key].clone() });
        fx.arm(key, self.timeout);
    }
}

impl Protocol for Process {
    type Offers = Interface<Request, Position>;
    type Needs = Link<Message, FairLoss>;
    type Timer = MsgId;
    type Disk = Appended<Entry>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.ids.boot(boot.incarnation);
                self.keys = boot.disk.0.iter().map(|entry| entry.key).collect();
            }
            Event::Request(Request::Append { line }) => {
                let key = self.ids.next(fx.me());
                self.pending.insert(key, line);
                self.call(key, fx);
            }
            Event::Timer(key) => self.call(key, fx),
            Event::Indication(Arrival { from, msg: Message::Call { key, line } }) => {
                let earlier = self.keys.iter().rposition(|known| *known == key);
                let earlier = earlier.filter(|_| self.deduplicate);
                let position = Position(earlier.unwrap_or(self.keys.len()));
                if earlier.is_none() {
                    self.keys.push(key);
                    fx.persist(Entry { key, line });
                }
                fx.send(from, Message::Reply { key, position });
            }
            Event::Indication(Arrival { msg: Message::Reply { key, position }, .. }) => {
                if let Some(line) = self.pending.remove(&key) {
                    fx.disarm(key);
                    fx.respond(Request::Append { line }, position);
                }
            }
        }
    }

    fn invariants() -> Vec<Invariant> {
        let rule = |all: &[NodeView<Self>]| {
            let mut keys = BTreeSet::new();
            let is_unique = all[0].disk().0.iter().all(|entry| keys.insert(entry.key));
            is_unique.ok_or_else(|| "a key is in the log twice".to_owned())
        };
        vec![Invariant::global("at_most_once", "No key is in the log twice.", rule)]
    }
}

#[derive(Clone, Debug, Settings)]
pub struct Journal {
    #[setting(flatten)]
    options: Options,
}

impl ProtocolSpec for Journal {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "A journal with idempotent appends");
    type Port = Interface<Request, Position>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let Options { timeout, deduplicate } = self.options;
        Process { timeout, deduplicate, ..Process::default() }
    }

    fn roles(&self) -> Vec<Role> {
        vec![Role::exactly(1, "server"), Role::at_least(1, "client").takes_requests()]
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::ALL_RESTART.into()
    }
}
