//! Centralized mutual exclusion: a server grants the critical section to one process at a time, in
//! the order in which requests arrive.
//!
//! Source: the central server algorithm in Coulouris et al. 2011, section 15.2.
//!
//! * Requires reliable links. Provides mutual exclusion with safety (ME1) and liveness (ME2).
//!   Ordering (ME3) is not guaranteed, because the network can reorder requests.
//! * Cost: 3 messages per entry (`Request`, `Grant`, `Release`). Entering takes 2 message delays.
//!   The synchronization delay, from an exit to the next entry, is also 2.
//! * Fault model: crash-stop. The algorithm tolerates the crash of a client that neither holds nor
//!   awaits the lock.
//! * Limitations: no process can enter after the server or the lock holder crashes. A restarted
//!   server has forgotten the holder, and grants the lock to the next requester.

use alloc::collections::VecDeque;

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use super::{AutoExit, UNEXPECTED_MESSAGE, entry_cost};
use crate::exclusion::{Exclusion, ExclusionIndication, ExclusionRequest};

/// A message between a client and the server.
#[payload(Copy)]
#[derive(Display)]
pub enum Message {
    /// A client requests the lock.
    Request,
    /// The server grants the lock.
    Grant,
    /// A client releases the lock.
    Release,
}

/// The state of a client with respect to the critical section.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ClientState {
    Released,
    Wanted,
    Held,
}

/// A process in the central server algorithm. Every process is a client, and one is also the
/// server.
///
/// Records the mark `exclusion_message_rejected` when the process drops an unexpected message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CentralServer {
    server: NodeId,
    client: ClientState,
    /// Server state: the client that holds the lock.
    holder: Option<NodeId>,
    /// Server state: the waiting clients, in arrival order.
    queue: VecDeque<NodeId>,
}

impl CentralServer {
    /// Creates a process outside the critical section. `server` is the process that grants the
    /// lock.
    #[must_use]
    pub const fn new(server: NodeId) -> Self {
        CentralServer {
            server,
            client: ClientState::Released,
            holder: None,
            queue: VecDeque::new(),
        }
    }
}

impl Protocol for CentralServer {
    type Offers = Exclusion;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(ExclusionRequest::Enter) if self.client == ClientState::Released => {
                self.client = ClientState::Wanted;
                fx.send(self.server, Message::Request);
            }
            Event::Request(ExclusionRequest::Exit) if self.client == ClientState::Held => {
                self.client = ClientState::Released;
                fx.indicate(ExclusionIndication::Exited);
                fx.send(self.server, Message::Release);
            }
            Event::Request(_) => (),
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
        }
    }
}

impl CentralServer {
    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        let is_server = fx.me() == self.server;
        match msg {
            Message::Request if is_server => {
                self.queue.push_back(from);
                self.grant_next(fx);
            }
            Message::Release if is_server && self.holder == Some(from) => {
                self.holder = None;
                self.grant_next(fx);
            }
            Message::Grant if from == self.server && self.client == ClientState::Wanted => {
                self.client = ClientState::Held;
                fx.indicate(ExclusionIndication::Entered);
            }
            // The client restarted after it sent the request, so it no longer needs the lock.
            Message::Grant if from == self.server && self.client == ClientState::Released => {
                fx.send(self.server, Message::Release);
            }
            _ => fx.mark("exclusion_message_rejected"),
        }
    }

    /// Grants the lock to the first waiting client, if the lock is free.
    fn grant_next(&mut self, fx: &mut impl Effects<Self>) {
        if self.holder.is_none() {
            self.holder = self.queue.pop_front();
            if let Some(next) = self.holder {
                fx.send(next, Message::Grant);
            }
        }
    }
}

/// The settings of `CentralServer`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(UNEXPECTED_MESSAGE)]
pub struct CentralServerSettings {
    #[setting(flatten)]
    auto_exit: AutoExit,
    /// Lock server node.
    #[setting(default = 0)]
    server: NodeId,
}

impl ProtocolSpec for CentralServerSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "CentralServer",
        description: "mutual exclusion through a central lock server",
        // The cost for a node other than the server.
        messages: MessageComplexity::Exact(&[entry_cost("3")]),
        source: "Coulouris et al. 2011, 15.2",
        layers: &["AutoExit", "CentralServer"],
        fault_free_only: &["eventual_grant"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Exclusion;
    type Links = Reliable;

    /// Returns `false` for the server. It sends its requests to itself, so the documented message
    /// count does not apply to it.
    fn instrumentation(&self) -> Instrumentation {
        Instrumentation { coordinator: Some(self.server), ..Instrumentation::default() }
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self.auto_exit.over(CentralServer::new(self.server))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    fn arrival_from(from: u32, msg: Message) -> Arrival<Message> {
        let from = NodeId(from);
        Arrival { from, msg }
    }

    fn grant_to(to: u32) -> Effect<CentralServer> {
        let to = Group::One(NodeId(to));
        Effect::Request(Transmit { to, msg: Message::Grant })
    }

    #[test]
    fn server_grants_lock_to_one_client_at_a_time() {
        let mut harness = TestHarness::new(CentralServer::new(NodeId(0)));
        let first = harness.boot().indication(arrival_from(2, Message::Request)).effects();
        assert_eq!(first, [grant_to(2)]);
        assert_eq!(harness.indication(arrival_from(1, Message::Request)).effects(), []);
        assert_eq!(harness.indication(arrival_from(1, Message::Release)).effects(), []);
        assert_eq!(harness.marks(), ["exclusion_message_rejected"]);
        let second = harness.indication(arrival_from(2, Message::Release)).effects();
        assert_eq!(second, [grant_to(1)]);
    }

    /// The grant is for a request from an earlier incarnation.
    #[test]
    fn client_releases_unexpected_grant() {
        let mut harness = TestHarness::new(CentralServer::new(NodeId(1)));
        let grant = arrival_from(1, Message::Grant);
        let effects = harness.boot().indication(grant).effects();
        let to = Group::One(NodeId(1));
        assert_eq!(effects, [Effect::Request(Transmit { to, msg: Message::Release })]);
    }
}
