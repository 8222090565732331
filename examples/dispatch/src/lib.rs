//! A job dispatcher: three replicas with a leased leader, clients, and workers.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::prelude::*;

/// A job is named by its idempotency key.
pub type Job = MsgId;
type Table = BTreeMap<Job, Phase>;
/// The term and the version of a table.
type Stamp = (u64, u64);
type Cx<'a> = Context<'a, Dispatch>;

/// The time until a retry, and the pause of an idle worker.
const PATIENCE: SimDuration = SimDuration::from_millis(100);
/// The time after which the leader gives up on the worker of a job.
const VISIBILITY: SimDuration = SimDuration::from_secs(1);
const WORK_TIME: SimDuration = SimDuration::from_millis(50);

/// The operations of a client.
#[payload]
#[derive(Settings)]
pub enum Request {
    /// Submit a new job.
    Submit,
    /// Cancel the job that this client submitted last.
    Cancel,
    /// Read the phase of the last job that was acknowledged to this client.
    Status,
}

/// The responses to clients, and the progress of jobs.
#[payload]
pub enum Output {
    Accepted(Job),
    State(Job, Option<Phase>),
    NoJob,
    Started(Job),
    Effect(Job),
    Ended(Job, Phase),
}

/// The state of a job.
#[payload(Copy)]
pub enum Phase {
    Queued,
    Claimed(NodeId),
    Running(NodeId),
    Done,
    Abandoned,
    Canceled,
}

/// A call of a client or a worker, about one job.
#[payload(Copy)]
pub enum Action {
    Submit,
    Cancel,
    Status,
    Pull,
    Begin,
    Finish,
}

/// A message. Only `Pull` names no job.
#[payload]
pub enum Message {
    Call(MsgId, Action, Option<Job>),
    Reply(MsgId, Option<(Job, Phase)>),
    AskVote { term: u64, stamp: Stamp },
    Vote { term: u64 },
    Sync { stamp: Stamp, sent: LocalTime, table: Option<Table> },
    Synced { stamp: Stamp, term: u64, sent: LocalTime },
    Stale { term: u64 },
}

/// A timer of any role.
#[payload(Copy)]
pub enum Timer {
    Election,
    Heartbeat,
    Visibility(Job),
    Retry(MsgId),
    Poll,
    Work(Job),
}

/// The disk of a replica.
#[payload]
#[derive(Default)]
pub struct Stored {
    term: u64,
    stamp: Stamp,
    table: Table,
}

/// The settings in a scenario.
#[derive(Clone, Debug, Settings)]
pub struct Options {
    /// Number of clients.
    #[setting(default = 2)]
    clients: u32,
    /// Length of the leader's lease.
    #[setting(default = "300ms", positive)]
    lease: SimDuration,
    /// A planted bug.
    bug: Option<Bug>,
}

/// The planted bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Settings)]
pub enum Bug {
    /// A restarted replica votes at once, although the leader still counts on its promise.
    ForgetsPromise,
    /// The leader answers a retry from its table, before the first attempt is committed.
    RetrySkipsCommit,
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Dispatch {
    /// A replica.
    Replica(Replica),
    /// A client or a worker.
    Caller(Caller),
}

#[defaults]
impl Node for Dispatch {
    const INFO: ProtocolInfo = ProtocolInfo::new("Dispatch", "a job dispatcher");
    type Message = Message;
    type Links = FairLoss;
    type Port = Interface<Request, Output>;
    type Timer = Timer;
    type Disk = Persisted<Stored>;
    type Settings = Options;

    fn roles(options: &Options) -> Vec<Role> {
        vec![
            Role::exactly(3, "replica").faulty(1),
            Role::exactly(options.clients, "client").takes_requests(),
            Role::at_least(1, "worker").correct(1),
        ]
    }

    fn start(Persisted(disk): Persisted<Stored>, cx: &Context<Self>) -> Self {
        if cx.has_role("replica") {
            Self::Replica(Replica::start(disk, cx))
        } else {
            Self::Caller(Caller::start(cx))
        }
    }

    fn on_request(&mut self, request: Request, cx: &Context<Self>) {
        if let Self::Caller(client) = self {
            client.on_request(request, cx);
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match self {
            Self::Replica(replica) => replica.on_message(from, message, cx),
            Self::Caller(caller) => caller.on_message(from, &message, cx),
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &Context<Self>) {
        match self {
            Self::Replica(replica) => replica.on_timer(timer, cx),
            Self::Caller(caller) => caller.on_timer(timer, cx),
        }
    }

    fn invariants(invariants: &mut Invariants<Self>) {
        let one_lease = |all: &Cluster<Self>| {
            let holds_lease = |node: &NodeId| match all.state(*node) {
                Some(Self::Replica(replica)) => replica.has_lease(all.monotonic(*node)),
                _ => false,
            };
            all.nodes_of("replica").into_iter().filter(holds_lease).count() <= 1
        };
        invariants.always("one_lease", "At most one lease is valid.", one_lease).timed();

        let text = "A replica votes once in each term.";
        invariants.sends("one_vote", text, BTreeSet::new(), |votes, from, _to, message, check| {
            if let Message::Vote { term } = *message {
                check.assert(votes.insert((from, term)), format_args!("{from} voted twice"));
            }
        });
    }

    fn properties(_options: &Options, list: &mut Properties<Self::Port>) {
        let text = "A job's effect happens at most once.";
        list.safety("effect_once", text, BTreeSet::new(), |seen, event, check| {
            if let Indicated(_, Notification(Output::Effect(job))) = event {
                check.assert(seen.insert(*job), format_args!("job {job} took effect twice"));
            }
        });

        let text = "A job never starts after its cancellation was acknowledged.";
        list.safety("cancel_is_final", text, BTreeSet::new(), |gone, event, check| match event {
            Indicated(_, Response(Request::Cancel, Output::State(job, Some(Phase::Canceled)))) => {
                gone.insert(*job);
            }
            Indicated(_, Notification(Output::Started(job))) => {
                check.assert(!gone.contains(job), format_args!("the canceled job {job} started"));
            }
            _ => (),
        });

        let text = "An acknowledged job is never unknown.";
        list.safety("job_survives", text, (), |(), event, check| {
            if let Indicated(_, Response(_, Output::State(job, phase))) = event {
                check.assert(phase.is_some(), format_args!("the job {job} is unknown"));
            }
        });

        let text = "Every acknowledged job ends.";
        list.system_liveness("job_ends", text, BTreeSet::new(), |ended, event, jobs| match event {
            Indicated(_, Response(_, Output::Accepted(job))) if !ended.contains(job) => {
                jobs.require(*job);
            }
            Indicated(_, Notification(Output::Ended(job, _))) if ended.insert(*job) => {
                jobs.meet(*job);
            }
            _ => (),
        });
    }
}

/// A replica. The leader copies its whole table of jobs, and one follower completes a majority.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Replica {
    disk: Stored,
    /// No vote is granted before this time.
    promised_until: LocalTime,
    is_candidate: bool,
    leader: Option<Leader>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Leader {
    acked: BTreeMap<NodeId, Stamp>,
    committed: Stamp,
    lease_until: LocalTime,
    /// The replies and the ends of jobs that wait until their stamp is committed.
    replies: Vec<(Stamp, NodeId, Message)>,
    endings: Vec<(Stamp, Output)>,
}

impl Replica {
    fn start(disk: Stored, cx: &Cx) -> Replica {
        let mut replica = Replica { disk, ..Replica::default() };
        replica.follow(replica.disk.term, cx);
        // A promise from before a crash may still be running.
        if cx.settings().bug != Some(Bug::ForgetsPromise) {
            replica.promised_until = cx.monotonic() + cx.settings().lease;
        }
        replica
    }

    fn has_lease(&self, now: LocalTime) -> bool {
        self.leader.as_ref().is_some_and(|leader| now < leader.lease_until)
    }

    /// Becomes a follower in a term, until the next election.
    fn follow(&mut self, term: u64, cx: &Cx) {
        self.leader = None;
        self.is_candidate = false;
        if std::mem::replace(&mut self.disk.term, term) != term {
            cx.persist(self.disk.clone());
        }
        let extra = SimDuration::from_millis(cx.jitter("election", 200).into());
        cx.arm(Timer::Election, cx.settings().lease + extra);
    }

    fn on_timer(&mut self, timer: Timer, cx: &Cx) {
        match timer {
            Timer::Election => {
                self.follow(self.disk.term + 1, cx);
                self.is_candidate = true;
                let Stored { term, stamp, .. } = self.disk;
                cx.send(peers(cx), Message::AskVote { term, stamp });
            }
            Timer::Visibility(job) => match self.disk.table.get(&job) {
                Some(Phase::Claimed(_)) => self.commit([(job, Phase::Queued)], cx),
                Some(Phase::Running(_)) => self.commit([(job, Phase::Abandoned)], cx),
                _ => (),
            },
            _ => self.sync(cx),
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Cx) {
        let now = cx.monotonic();
        let current = self.disk.term;
        let may_vote = now >= self.promised_until && !self.has_lease(now);
        match message {
            Message::AskVote { term, stamp } if term > current && may_vote => {
                self.follow(term, cx);
                if stamp >= self.disk.stamp {
                    cx.send(from, Message::Vote { term });
                }
            }
            Message::Vote { term } if term == current && self.is_candidate => self.lead(cx),
            Message::Sync { stamp: stamp @ (term, _), sent, table } if term >= current => {
                self.follow(term, cx);
                self.promised_until = now + cx.settings().lease;
                if let Some(table) = table.filter(|_| stamp > self.disk.stamp) {
                    self.disk = Stored { term, stamp, table };
                    cx.persist(self.disk.clone());
                }
                cx.send(from, Message::Synced { stamp: self.disk.stamp, term, sent });
            }
            Message::Sync { .. } => cx.send(from, Message::Stale { term: current }),
            Message::Stale { term } if term > current => self.follow(term, cx),
            Message::Synced { stamp, term, sent } if term == current => {
                let Some(leader) = &mut self.leader else { return };
                leader.acked.insert(from, stamp);
                // The margin covers two clocks that drift by 10% in opposite directions.
                leader.lease_until = leader.lease_until.max(sent + cx.settings().lease * 4 / 5);
                leader.committed = leader.committed.max(stamp);
                for (_, output) in leader.endings.extract_if(.., |ending| ending.0 <= stamp) {
                    cx.notify(output);
                }
                for (_, to, reply) in leader.replies.extract_if(.., |reply| reply.0 <= stamp) {
                    cx.send(to, reply);
                }
            }
            Message::Call(id, action, job) => self.serve(from, id, action, job, cx),
            _ => (),
        }
    }

    fn lead(&mut self, cx: &Cx) {
        cx.disarm(Timer::Election);
        self.is_candidate = false;
        self.leader = Some(Leader::default());
        // The last leader's timers are lost, and it may not have announced each end.
        self.commit(self.disk.table.clone(), cx);
    }

    /// Writes a new version of the table, and starts to copy it.
    fn commit(&mut self, changes: impl IntoIterator<Item = (Job, Phase)>, cx: &Cx) {
        let Some(leader) = &mut self.leader else { return };
        self.disk.stamp = (self.disk.term, self.disk.stamp.1 + 1);
        for (job, phase) in changes {
            self.disk.table.insert(job, phase);
            cx.disarm(Timer::Visibility(job));
            match phase {
                Phase::Queued => (),
                Phase::Claimed(_) | Phase::Running(_) => cx.arm(Timer::Visibility(job), VISIBILITY),
                _ => leader.endings.push((self.disk.stamp, Output::Ended(job, phase))),
            }
        }
        cx.persist(self.disk.clone());
        self.sync(cx);
    }

    fn sync(&self, cx: &Cx) {
        let Some(leader) = &self.leader else { return };
        let stamp = self.disk.stamp;
        for peer in peers(cx) {
            let table = (leader.acked.get(&peer) != Some(&stamp)).then(|| self.disk.table.clone());
            cx.send(peer, Message::Sync { stamp, sent: cx.monotonic(), table });
        }
        cx.arm(Timer::Heartbeat, cx.settings().lease / 3);
    }

    fn serve(&mut self, from: NodeId, id: MsgId, action: Action, job: Option<Job>, cx: &Cx) {
        let find = |wanted| self.disk.table.iter().find(|(_, phase)| **phase == wanted);
        let job = job.or_else(|| Some(*find(Phase::Claimed(from)).or(find(Phase::Queued))?.0));
        let next = match (action, job.and_then(|job| self.disk.table.get(&job))) {
            (Action::Submit, None) => Some(Phase::Queued),
            (Action::Cancel, None | Some(Phase::Queued | Phase::Claimed(_))) => {
                Some(Phase::Canceled)
            }
            (Action::Pull, Some(Phase::Queued)) => Some(Phase::Claimed(from)),
            (Action::Begin, Some(Phase::Claimed(by))) if *by == from => Some(Phase::Running(from)),
            (Action::Finish, Some(Phase::Running(by))) if *by == from => Some(Phase::Done),
            _ => None,
        };
        if let Some(change) = job.zip(next) {
            self.commit([change], cx);
        }
        let reply =
            Message::Reply(id, job.and_then(|job| Some((job, *self.disk.table.get(&job)?))));
        let Some(leader) = &mut self.leader else { return };
        let is_retry = next.is_none() && leader.committed.0 == self.disk.term;
        let skips_commit = is_retry && cx.settings().bug == Some(Bug::RetrySkipsCommit);
        if leader.committed < self.disk.stamp && !skips_commit {
            leader.replies.push((self.disk.stamp, from, reply));
        } else if cx.monotonic() < leader.lease_until {
            cx.send(from, reply);
        }
    }
}

fn peers(cx: &Cx) -> Vec<NodeId> {
    cx.nodes_of("replica").into_iter().filter(|node| *node != cx.me()).collect()
}

/// A client or a worker. It retries each call at the next replica until one replies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Caller {
    open: BTreeMap<MsgId, (Action, Option<Job>)>,
    /// The replica that is probably the leader.
    guess: u32,
    submitted: Option<Job>,
    acknowledged: Option<Job>,
}

impl Caller {
    fn start(cx: &Cx) -> Caller {
        let mut caller = Caller::default();
        if cx.has_role("worker") {
            caller.call(cx.unique_id(), Action::Pull, None, cx);
        }
        caller
    }

    fn call(&mut self, id: MsgId, action: Action, job: Option<Job>, cx: &Cx) {
        self.open.insert(id, (action, job));
        cx.send(NodeId(self.guess), Message::Call(id, action, job));
        cx.arm(Timer::Retry(id), PATIENCE);
    }

    fn on_request(&mut self, request: Request, cx: &Cx) {
        let id = cx.unique_id();
        let (action, job) = match request {
            Request::Submit => (Action::Submit, Some(*self.submitted.insert(id))),
            Request::Cancel => (Action::Cancel, self.submitted),
            Request::Status => (Action::Status, self.acknowledged),
        };
        match job {
            Some(_) => self.call(id, action, job, cx),
            None => cx.respond(request, Output::NoJob),
        }
    }

    fn on_message(&mut self, from: NodeId, message: &Message, cx: &Cx) {
        let Message::Reply(id, result) = *message else { return };
        let Some((action, asked)) = self.open.remove(&id) else { return };
        self.guess = from.0;
        cx.disarm(Timer::Retry(id));
        let (found, phase) = result.unzip();
        let Some(job) = asked.or(found) else { return cx.arm(Timer::Poll, PATIENCE) };
        match action {
            Action::Submit => {
                self.acknowledged = Some(job);
                cx.respond(Request::Submit, Output::Accepted(job));
            }
            Action::Cancel => cx.respond(Request::Cancel, Output::State(job, phase)),
            Action::Status => cx.respond(Request::Status, Output::State(job, phase)),
            Action::Pull => self.call(cx.unique_id(), Action::Begin, Some(job), cx),
            Action::Begin if phase == Some(Phase::Running(cx.me())) => {
                cx.notify(Output::Started(job));
                cx.arm(Timer::Work(job), WORK_TIME);
            }
            Action::Begin | Action::Finish => self.call(cx.unique_id(), Action::Pull, None, cx),
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &Cx) {
        match timer {
            Timer::Retry(id) => {
                self.guess = (self.guess + 1) % 3;
                let (action, job) = self.open[&id];
                self.call(id, action, job, cx);
            }
            Timer::Work(job) => {
                cx.notify(Output::Effect(job));
                self.call(cx.unique_id(), Action::Finish, Some(job), cx);
            }
            _ => self.call(cx.unique_id(), Action::Pull, None, cx),
        }
    }
}
