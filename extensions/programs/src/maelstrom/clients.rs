//! The clients of one node. They initialize the program and exchange messages with it.

use std::collections::BTreeMap;

use hosted_rust::Context;
use kernel::prelude::*;
use kernel::summary::summary;
use serde_json::{Map, Value, json};

use super::session::{Session, check_fields};
use super::{Indication, MaelstromNode, MaelstromSettings, Request, Workload};
use crate::message::{Message, parse_client};
use crate::program::Program;

/// The time within which a program must respond to `init` and `topology`.
const STARTUP_TIMEOUT: SimDuration = SimDuration::from_secs(10);
/// The `msg_id` of the `topology` request. The IDs of operations follow it.
const TOPOLOGY_ID: u64 = Program::<MaelstromNode>::INIT_ID + 1;
/// The distance between the message IDs of two incarnations, so that a late response matches no new
/// request.
const IDS_PER_INCARNATION: u64 = 10_000_000;

#[derive(Debug, PartialEq)]
pub enum Timer {
    Startup,
    /// The timeout of the request with this message ID.
    Timeout(u64),
}

/// A program and its clients.
pub struct Server {
    program: Program<MaelstromNode>,
    settings: MaelstromSettings,
    /// The type and ID of the startup request that has no response yet. Operations wait until it is
    /// `None`.
    startup_request: Option<(&'static str, u64)>,
    session: Session,
    /// The client and the body of each pending request, by message ID. A client has at most one.
    requests: BTreeMap<u64, (u64, Value)>,
}

impl Server {
    pub fn start(settings: &MaelstromSettings, cx: &Context<MaelstromNode>) -> Server {
        cx.set_timer(STARTUP_TIMEOUT, Timer::Startup);
        let client = format!("c{}", cx.me().0);
        Server {
            program: Program::start(&settings.program, settings.servers, &client, cx),
            settings: settings.clone(),
            startup_request: Some(("init", Program::<MaelstromNode>::INIT_ID)),
            session: Session::new(
                settings.workload,
                u64::from(cx.incarnation()) * IDS_PER_INCARNATION + TOPOLOGY_ID + 1,
            ),
            requests: BTreeMap::new(),
        }
    }

    pub fn on_request(&mut self, request: Request, cx: &Context<MaelstromNode>) {
        let (id, body) = self.session.start(request);
        let mut client = u64::from(cx.me().0);
        while self.requests.values().any(|it| it.0 == client) {
            client += u64::from(self.settings.servers);
        }
        cx.set_timer(self.settings.timeout, Timer::Timeout(id));
        if self.startup_request.is_none() {
            self.program.deliver(&format!("c{client}"), &body);
        }
        self.requests.insert(id, (client, body));
    }

    pub fn on_timer(&mut self, timer: &Timer, cx: &Context<MaelstromNode>) {
        match (timer, self.startup_request) {
            (Timer::Startup, Some((kind, id))) => self.program.fail(format!(
                "did not respond to `{kind}` within {STARTUP_TIMEOUT}; it must write `{kind}_ok` \
                 with `\"in_reply_to\": {id}` and a newline to stdout, and flush it"
            )),
            (Timer::Startup, None) => (),
            (Timer::Timeout(id), _) => {
                self.requests.remove(id);
                if let Some(completion) = self.session.time_out(*id) {
                    cx.indicate(Indication::Completion(completion));
                }
            }
        }
    }

    pub fn on_message(&mut self, message: &Message, cx: &Context<MaelstromNode>) {
        match parse_client(&message.dest) {
            Some(client) => self.on_response(client, &message.body, cx),
            None => self.program.on_message(message),
        }
    }

    pub fn on_tick(&mut self) {
        self.program.on_tick();
    }

    /// Passes the program's responses to their clients. A forwarded request has its client on
    /// another node.
    pub fn poll(&mut self, cx: &Context<MaelstromNode>) {
        while let Some(message) = self.program.next_output() {
            let client = parse_client(&message.dest).unwrap_or_default();
            match NodeId(
                u32::try_from(client % u64::from(self.settings.servers)).unwrap_or_default(),
            ) {
                node if node == cx.me() => self.on_response(client, &message.body, cx),
                node => message.send(node, cx),
            }
        }
    }

    fn on_response(&mut self, client: u64, body: &str, cx: &Context<MaelstromNode>) {
        let response: Value = serde_json::from_str(body).unwrap_or_default();
        let is_ok = |kind: &str| {
            response["type"].as_str().and_then(|it| it.strip_suffix("_ok")) == Some(kind)
        };
        let Some(id) = response["in_reply_to"].as_u64() else {
            let pending = self.requests.values().filter_map(|(_, body)| body["type"].as_str());
            if pending.chain(self.startup_request.map(|it| it.0)).any(is_ok) {
                self.program.fail(format!(
                    "sent a response without `in_reply_to`; set it to the `msg_id` of the \
                     request\n    body: {}",
                    summary(body)
                ));
            }
            return;
        };
        if let Some((kind, _)) = self.startup_request.filter(|(_, expected)| id == *expected) {
            if !is_ok(kind) {
                self.program.fail(format!(
                    "did not respond to `{kind}` with `{kind}_ok`\n    body: {}",
                    summary(body)
                ));
            }
            if let Err(reason) = check_fields(&response, None)
                && id == TOPOLOGY_ID
            {
                self.program.fail(format!(
                    "sent an invalid `{kind}_ok`: {reason}\n    body: {}",
                    summary(body)
                ));
            }
            self.continue_startup(kind, cx);
        } else if self.requests.get(&id).is_some_and(|it| it.0 == client)
            && let Some(completion) = self.session.complete(id, body)
        {
            self.requests.remove(&id);
            cx.cancel_timer(&Timer::Timeout(id));
            cx.indicate(Indication::Completion(completion));
        }
    }

    /// Sends the request that follows `completed`, or else the operations that have been waiting.
    fn continue_startup(&mut self, completed: &str, cx: &Context<MaelstromNode>) {
        let MaelstromSettings { workload, topology, servers, .. } = self.settings;
        if completed == "init" && workload == Workload::Broadcast {
            let name = |node| NodeId(node).to_string();
            let neighbors = |a| topology.neighbors(a, servers).into_iter().map(name).collect();
            let graph: Map<String, Value> =
                (0..servers).map(|node| (name(node), neighbors(node))).collect();
            self.startup_request = Some(("topology", TOPOLOGY_ID));
            let body = json!({"type": "topology", "msg_id": TOPOLOGY_ID, "topology": graph});
            return self.program.deliver(&format!("c{}", cx.me().0), &body);
        }
        self.startup_request = None;
        cx.cancel_timer(&Timer::Startup);
        for (client, body) in self.requests.values() {
            self.program.deliver(&format!("c{client}"), body);
        }
    }
}
