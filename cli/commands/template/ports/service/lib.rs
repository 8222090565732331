//! A journal. A client retries each request with the same idempotency key, and the server appends
//! each key to its log only once.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::prelude::*;

/// Returns a registry with this crate's protocol.
pub fn registry() -> Registry {
    Registry::new().with::<Protocol0>()
}

/// The values of `do` in a workload.
#[payload]
#[derive(Settings)]
pub enum Request {
    /// Append a line to the journal.
    Append {
        /// The line. A workload numbers repeated lines, which distinguishes their responses.
        #[setting(unique)]
        line: Text,
    },
}

/// The response: the index of the line in the journal.
#[payload(Copy)]
pub struct Position(pub usize);

#[payload]
pub enum Message {
    Call { key: MsgId, line: Text },
    Reply { key: MsgId, position: Position },
}

/// The settings in a scenario, as in `Protocol0(deduplicate: false)`.
#[derive(Clone, Debug, Settings)]
pub struct Options {
    /// Time after which a client retries.
    #[setting(default = "50ms", positive)]
    pub timeout: SimDuration,
    /// Recognize a retry by its key.
    #[setting(default = true)]
    pub deduplicate: bool,
}

#[payload]
pub struct Entry {
    pub key: MsgId,
    pub line: Text,
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Protocol0 {
    Server { keys: Vec<MsgId> },
    Client { pending: BTreeMap<MsgId, Text> },
}

#[defaults]
impl Node for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "A journal with idempotent appends");
    type Message = Message;
    type Links = FairLoss;
    type Port = Interface<Request, Position>;
    /// Each pending call has its own timer.
    type Timer = MsgId;
    type Disk = Appended<Entry>;
    type Settings = Options;

    fn roles(_options: &Options) -> Vec<Role> {
        let clients = Role::at_least(1, "client").takes_requests();
        vec![Role::exactly(1, "server"), clients]
    }

    fn start(Appended(log): Appended<Entry>, cx: &Context<Self>) -> Self {
        if cx.has_role("server") {
            let keys = log.iter().map(|entry| entry.key).collect();
            Self::Server { keys }
        } else {
            let pending = BTreeMap::new();
            Self::Client { pending }
        }
    }

    fn on_request(&mut self, Request::Append { line }: Request, cx: &Context<Self>) {
        if let Self::Client { pending } = self {
            let key = cx.unique_id();
            pending.insert(key, line);
            self.on_timer(key, cx);
        }
    }

    fn on_timer(&mut self, key: MsgId, cx: &Context<Self>) {
        if let Self::Client { pending } = self {
            let line = pending[&key].clone();
            cx.send("server", Message::Call { key, line });
            cx.arm(key, cx.settings().timeout);
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match (&mut *self, message) {
            (Self::Server { keys }, Message::Call { key, line }) => {
                let earlier = keys.iter().rposition(|known| *known == key);
                let earlier = earlier.filter(|_| cx.settings().deduplicate);
                let position = Position(earlier.unwrap_or(keys.len()));
                if earlier.is_none() {
                    keys.push(key);
                    // The reply waits until this write is durable.
                    cx.persist(Entry { key, line });
                }
                cx.send(from, Message::Reply { key, position });
            }
            (Self::Client { pending }, Message::Reply { key, position }) => {
                if let Some(line) = pending.remove(&key) {
                    cx.disarm(key);
                    cx.respond(Request::Append { line }, position);
                }
            }
            _ => (),
        }
    }

    fn fault_assumptions(_options: &Options, _nodes: u32) -> FaultAssumptions {
        FaultTolerance::ALL_RESTART.into()
    }

    fn invariants(invariants: &mut Invariants<Self>) {
        invariants.always("at_most_once", "No key is in the log twice.", |all| {
            let Appended(log) = all.disk(all.node_of("server"));
            let mut keys = BTreeSet::new();
            log.iter().all(|entry| keys.insert(entry.key))
        });
    }
}
