//! Single-decree Paxos (Lamport 2001, "Paxos Made Simple") as `async` code.

use std::collections::BTreeMap;

use stormglass::adapter::{Async, AsyncContext, AsyncProtocol, Log, host, select};
use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::prelude::*;

#[derive(Clone, Debug, Settings)]
pub struct AsyncPaxos {
    /// Sync the acceptor's state before responding.
    #[setting(default = true)]
    sync: bool,
}

/// A proposal number, which includes the proposer and its incarnation so that it is unique.
type Ballot = (u32, NodeId, u32);
/// The last proposal that an acceptor accepted.
type Vote = Option<(Ballot, Text)>;

#[payload]
pub enum Message {
    Prepare(Ballot),
    Promise(Ballot, Vote),
    Accept(Ballot, Text),
    Accepted(Ballot),
}

/// The acceptor of a node. It also handles the messages that arrive while the proposer waits.
struct Acceptor {
    log: Log<(Ballot, Vote)>,
    promised: Ballot,
    vote: Vote,
    sync: bool,
}

impl AsyncProtocol for AsyncPaxos {
    type Msg = Message;

    async fn main(self, cx: AsyncContext<Self>) {
        let (log, mut records) = Log::open(cx.storage(), "acceptor");
        let (promised, vote) = records.pop().unwrap_or(((0, NodeId(0), 0), None));
        let sync = self.sync;
        let mut acceptor = Acceptor { log, promised, vote, sync };
        let value = loop {
            match select(cx.request(), cx.recv()).await {
                Either::Left(Propose(value)) => break value,
                Either::Right((from, message)) => acceptor.handle(from, message, &cx),
            }
        };
        let decision = propose(value, &mut acceptor, &cx).await;
        cx.indicate(Decide(decision));
        loop {
            let (from, message) = cx.recv().await;
            acceptor.handle(from, message, &cx);
        }
    }
}

async fn propose(own: Text, acceptor: &mut Acceptor, cx: &AsyncContext<AsyncPaxos>) -> Text {
    let mut round = 0;
    loop {
        round = round.max(acceptor.promised.0) + 1;
        let ballot = (round, cx.me(), cx.incarnation());
        let attempt = async {
            let votes = collect_quorum(Message::Prepare(ballot), acceptor, cx).await;
            let highest = votes.into_values().flatten().max();
            let value = highest.map_or(own.clone(), |(_, value)| value);
            collect_quorum(Message::Accept(ballot, value.clone()), acceptor, cx).await;
            value
        };
        let timeout = SimDuration::from_millis(50 + u64::from(cx.pick("backoff", 100)));
        if let Ok(value) = cx.timeout(timeout, attempt).await {
            return value;
        }
    }
}

/// Sends a request to all acceptors, and waits for the responses of a majority.
async fn collect_quorum(
    request: Message,
    acceptor: &mut Acceptor,
    cx: &AsyncContext<AsyncPaxos>,
) -> BTreeMap<NodeId, Vote> {
    cx.send(Group::All, request.clone());
    let mut votes = BTreeMap::new();
    while 2 * votes.len() <= cx.nodes() as usize {
        match (&request, cx.recv().await) {
            (Message::Prepare(a), (from, Message::Promise(b, vote))) if *a == b => {
                drop(votes.insert(from, vote))
            }
            (Message::Accept(a, _), (from, Message::Accepted(b))) if *a == b => {
                drop(votes.insert(from, None))
            }
            (_, (from, other)) => acceptor.handle(from, other, cx),
        }
    }
    votes
}

impl Acceptor {
    fn handle(&mut self, from: NodeId, message: Message, cx: &AsyncContext<AsyncPaxos>) {
        let response = match message {
            Message::Prepare(ballot) if ballot >= self.promised => {
                self.promised = ballot;
                Message::Promise(ballot, self.vote.clone())
            }
            Message::Accept(ballot, value) if ballot >= self.promised => {
                self.promised = ballot;
                self.vote = Some((ballot, value));
                Message::Accepted(ballot)
            }
            _ => return,
        };
        self.log.append(&(self.promised, self.vote.clone()));
        if self.sync {
            self.log.sync();
        }
        cx.send(from, response);
    }
}

impl ProtocolSpec for AsyncPaxos {
    const INFO: ProtocolInfo = ProtocolInfo {
        fault_model: FaultModel::CrashRecovery,
        ..ProtocolInfo::new("AsyncPaxos", "Paxos as async code")
    };
    type Port = Consensus<Text, Uniform>;
    type Links = FairLoss;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Async<Self>>(self)
    }
}
