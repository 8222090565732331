//! Hosts OmniPaxos as a replicated log, with one instance of the library per configuration.

use std::collections::BTreeMap;

use omnipaxos::messages::Message as Paxos;
use omnipaxos::messages::sequence_paxos::{PaxosMessage, PaxosMsg};
use omnipaxos::util::LogEntry;
use serde::{Deserialize, Serialize};
use stormglass::adapter::{Context, StateMachine};
use stormglass::consensus::replicated_log::{LogIndication, LogRequest};
use stormglass::prelude::{NodeId, SimDuration, Text};

mod known_bugs;
mod session;
mod settings;
mod store;

use session::{Header, Session};
pub use settings::OmniPaxos;
use store::{Command, Epoch, Store};

type Instance = omnipaxos::OmniPaxos<Command, Store>;

pub struct Node {
    settings: OmniPaxos,
    epoch: Epoch,
    /// The instance for the current configuration, if this node is a member.
    instance: Option<Instance>,
    sessions: BTreeMap<NodeId, Session<Paxos<Command>>>,
    /// The requests that this node proposes again until they are decided, by ID.
    pending: BTreeMap<u64, LogRequest<Text>>,
    /// The number of commands that this incarnation has reported.
    applied: usize,
    /// The instance's decided index when its log was last read.
    decided_index: Option<usize>,
    is_leader: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Message {
    /// A message of the instance with this configuration ID.
    Paxos(u32, Header, Paxos<Command>),
    HandoverRequest,
    Handover(Epoch),
}

#[derive(Debug)]
pub struct Retry(u64);

impl StateMachine for Node {
    type Settings = OmniPaxos;
    type Message = Message;
    type Timer = Retry;

    fn start(settings: &OmniPaxos, cx: &Context<Self>) -> Node {
        let members = (1..=settings.initial_members(cx.nodes()).into()).collect();
        let config = settings.cluster_config(1, members);
        let store = Store::open(cx.storage(), Epoch { config, prefix: Vec::new() }, settings);
        cx.tick_every(SimDuration::from_millis(10));
        Node {
            settings: settings.clone(),
            epoch: store.epoch().clone(),
            instance: settings.build(cx.me(), store),
            sessions: BTreeMap::new(),
            pending: BTreeMap::new(),
            applied: 0,
            decided_index: None,
            is_leader: false,
        }
    }

    fn on_tick(&mut self, cx: &Context<Self>) {
        if let Some(instance) = &mut self.instance {
            for (peer, session) in &mut self.sessions {
                if session.tick() {
                    cx.mark("session_reset");
                    instance.reconnected(paxos_id(*peer));
                }
            }
            instance.tick();
        }
        self.send_messages(cx);
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        let current = self.epoch.config.configuration_id;
        match message {
            Message::Paxos(id, ..) if id > current => cx.send(from, Message::HandoverRequest),
            Message::Paxos(id, header, message) if id == current => {
                let instance = self.instance.as_mut().expect("only members are addressed");
                let new = || Session::new(cx.incarnation());
                let session = self.sessions.entry(from).or_insert_with(new);
                if session.receive(header, message) {
                    instance.reconnected(paxos_id(from));
                }
                while let Some(mut message) = session.deliver() {
                    known_bugs::on_message(&mut message, instance, self.settings.workarounds, cx);
                    instance.handle_incoming(message);
                }
            }
            Message::Paxos(..) | Message::HandoverRequest => {
                cx.send(from, Message::Handover(self.epoch.clone()));
            }
            Message::Handover(epoch) if epoch.config.configuration_id > current => {
                cx.mark("handover_installed");
                self.enter(epoch, cx);
            }
            Message::Handover(_) => (),
        }
    }

    fn on_request(&mut self, request: LogRequest<Text>, cx: &Context<Self>) {
        self.submit(cx.random_seed(), request, cx);
    }

    fn on_timer(&mut self, Retry(id): Retry, cx: &Context<Self>) {
        if let Some(request) = self.pending.remove(&id) {
            if let Some(instance) = &mut self.instance {
                known_bugs::on_retry(instance, self.settings.workarounds, cx);
            }
            self.submit(id, request, cx);
        }
    }

    fn poll(&mut self, cx: &Context<Self>) {
        if !self.settings.send_on_tick {
            self.send_messages(cx);
        }
        let Some(instance) = &self.instance else {
            return;
        };
        let is_leader = instance.get_current_leader() == Some((paxos_id(cx.me()), true));
        if !std::mem::replace(&mut self.is_leader, is_leader) && is_leader {
            cx.mark("elected");
        }
        let index = instance.get_decided_idx();
        let stop_sign = instance.is_reconfigured();
        if self.decided_index.replace(index) == Some(index) && stop_sign.is_none() {
            return;
        }
        let prefix = [self.epoch.prefix.clone(), decided(instance)].concat();
        self.apply(&prefix, cx);
        if let Some(config) = stop_sign.map(|it| it.next_config) {
            cx.mark("stop_sign_decided");
            self.send_messages(cx);
            self.enter(Epoch { config, prefix }, cx);
        }
    }

    fn describe_message(message: &Message) -> String {
        let Message::Paxos(_, _, message) = message else {
            return format!("{message:?}");
        };
        let Paxos::SequencePaxos(PaxosMessage { msg, .. }) = message else {
            return "Heartbeat".to_owned();
        };
        match msg {
            PaxosMsg::Prepare(it) => format!("Prepare round {}", it.n.n),
            PaxosMsg::Promise(it) => {
                format!("Promise round {} accepted {}", it.n.n, it.accepted_idx)
            }
            PaxosMsg::AcceptSync(it) => {
                format!("AcceptSync round {} from {}", it.n.n, it.log_sync.sync_idx)
            }
            PaxosMsg::AcceptDecide(it) => format!("AcceptDecide {:?}", it.entries),
            PaxosMsg::Accepted(it) => format!("Accepted {}", it.accepted_idx),
            PaxosMsg::Decide(it) => format!("Decide {}", it.decided_idx),
            other => format!("{other:?}"),
        }
    }
}

impl Node {
    fn submit(&mut self, id: u64, request: LogRequest<Text>, cx: &Context<Self>) {
        if self.propose(id, request.clone()) {
            self.pending.insert(id, request);
            cx.set_timer(SimDuration::from_millis(400), Retry(id));
        }
    }

    /// Passes a request to the library, and returns whether it needs a retry. Retries also cover
    /// rejected proposals.
    fn propose(&mut self, id: u64, request: LogRequest<Text>) -> bool {
        let Some(instance) = &mut self.instance else {
            return true;
        };
        let current = &self.epoch.config;
        let mut members = current.nodes.clone();
        match request {
            LogRequest::Append(text) => {
                let _ = instance.append(Command { id, text });
                return true;
            }
            LogRequest::Compact { .. } if self.settings.snapshots => {
                let _ = instance.snapshot(None, self.settings.local_snapshots);
            }
            LogRequest::Add(node) if !members.contains(&paxos_id(node)) => {
                members.push(paxos_id(node));
            }
            // Three members are needed to tolerate a crash.
            LogRequest::Remove(node) if members.len() > 3 => {
                members.retain(|it| *it != paxos_id(node))
            }
            _ => (),
        }
        let is_change = members != current.nodes;
        if is_change {
            let next = current.configuration_id + 1;
            let _ = instance.reconfigure(self.settings.cluster_config(next, members), None);
        }
        is_change
    }

    /// Replaces the instance with one for a later configuration.
    fn enter(&mut self, epoch: Epoch, cx: &Context<Self>) {
        let store = Store::open(cx.storage(), epoch.clone(), &self.settings);
        self.instance = self.settings.build(cx.me(), store);
        self.sessions.clear();
        self.decided_index = None;
        self.apply(&epoch.prefix, cx);
        self.epoch = epoch;
    }

    /// Reports the new commands of the decided log. That includes those in snapshots, so their
    /// contents are checked.
    fn apply(&mut self, log: &[Command], cx: &Context<Self>) {
        for Command { id, text } in log.iter().skip(self.applied) {
            self.applied += 1;
            self.pending.remove(id);
            let index = self.applied as u64;
            let command = text.clone();
            cx.indicate(LogIndication::Committed { index, command });
        }
    }

    fn send_messages(&mut self, cx: &Context<Self>) {
        let Some(instance) = &mut self.instance else {
            return;
        };
        let mut messages = Vec::new();
        instance.take_outgoing_messages(&mut messages);
        for message in messages {
            let to = NodeId(message.get_receiver() as u32 - 1);
            let new = || Session::new(cx.incarnation());
            let header = self.sessions.entry(to).or_insert_with(new).next_header();
            let id = self.epoch.config.configuration_id;
            cx.send(to, Message::Paxos(id, header, message));
        }
    }
}

/// Returns the commands that an instance has decided.
fn decided(instance: &Instance) -> Vec<Command> {
    let entries = instance.read_decided_suffix(0).into_iter().flatten();
    let commands = entries.flat_map(|entry| match entry {
        LogEntry::Decided(command) => vec![command],
        LogEntry::Snapshotted(entry) => entry.snapshot.0,
        _ => Vec::new(),
    });
    commands.collect()
}

/// Returns the ID of a node in OmniPaxos, which reserves 0.
fn paxos_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}
