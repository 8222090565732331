//! The commit protocol and the recovery of Egalitarian Paxos (Moraru, Andersen and Kaminsky 2013,
//! "There Is More Consensus in Egalitarian Parliaments", section 4).
//!
//! There are three replicas, so one response completes every quorum. All commands interfere, and
//! none is executed: the replicas agree only on each command's dependencies, without sequence
//! numbers. Slot `10 * k + r` is the instance of the kth command of replica `r`, its command
//! leader. Replicas never restart, so nothing is on disk.

use std::collections::BTreeMap;

use stormglass::prelude::*;

use crate::slots_port::{Chosen, Deps, Slot, Slots, Submit};
use crate::{Ballot, jittered, next_ballot, require_nodes};

const REPLICAS: u32 = 3;
/// The distance between consecutive slots of a command leader.
const SLOT_STRIDE: u32 = 10;
/// The ballot of the command leader, which alone may take the fast path.
const INITIAL_BALLOT: Ballot = 0;

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Settings)]
pub enum Bug {
    /// One variable holds both the ballot that a replica has joined and the ballot of its last vote
    /// (Sutra 2019, "On the Correctness of Egalitarian Paxos").
    OneBallot,
}

/// The settings of Egalitarian Paxos.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
#[settings(validate = Epaxos::validate)]
#[marks(recovery = "a replica began to recover an instance")]
pub struct Epaxos {
    /// Minimum time after which a replica recovers an uncommitted instance.
    #[setting(default = "50ms", positive)]
    timeout: SimDuration,
    /// The planted bug.
    bug: Option<Bug>,
}

impl Epaxos {
    fn validate(&self, reader: &dyn Reader) {
        require_nodes(reader, REPLICAS..=REPLICAS);
    }
}

impl ProtocolSpec for Epaxos {
    const INFO: ProtocolInfo = ProtocolInfo::new("Epaxos", "Egalitarian Paxos for three replicas");
    type Port = Slots;
    type Links = FairLoss;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Replica { settings: self, latest: Deps::default(), instances: BTreeMap::new() }
    }
}

/// The progress of an instance on one replica. A recovery prefers the later variants.
#[payload(Copy)]
#[derive(Default)]
pub enum Status {
    /// The replica has not voted.
    #[default]
    Unknown,
    /// The replica voted in phase 1.
    PreAccepted,
    /// The replica pre-accepted the command leader's dependencies in the initial ballot, so the
    /// leader may have committed them on the fast path.
    Unchanged,
    /// The replica voted in phase 2.
    Accepted,
    /// The dependencies are final.
    Committed,
}

/// A message about one instance. `voted` is the ballot of the sender's last vote.
#[payload]
pub enum Message {
    PreAccept { slot: Slot, ballot: Ballot, deps: Deps },
    PreAcceptOk { slot: Slot, ballot: Ballot, deps: Deps },
    Accept { slot: Slot, ballot: Ballot, deps: Deps },
    AcceptOk { slot: Slot, ballot: Ballot },
    Commit { slot: Slot, deps: Deps },
    Prepare { slot: Slot, ballot: Ballot },
    PrepareOk { slot: Slot, ballot: Ballot, status: Status, voted: Ballot, deps: Deps },
}

impl Message {
    fn slot(&self) -> Slot {
        match *self {
            Message::PreAccept { slot, .. }
            | Message::PreAcceptOk { slot, .. }
            | Message::Accept { slot, .. }
            | Message::AcceptOk { slot, .. }
            | Message::Commit { slot, .. }
            | Message::Prepare { slot, .. }
            | Message::PrepareOk { slot, .. } => slot,
        }
    }
}

/// The timer that starts the recovery of an instance.
#[payload(Copy)]
#[display("Recover {_0}")]
pub struct Recover(Slot);

/// A replica's last vote in an instance. A recovery continues from the greatest vote of a quorum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Vote {
    status: Status,
    ballot: Ballot,
    deps: Deps,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Instance {
    /// The highest ballot that the replica has joined.
    ballot: Ballot,
    vote: Vote,
    /// Whether the replica waits for a `PrepareOk`.
    is_preparing: bool,
}

impl Instance {
    fn join(&mut self, ballot: Ballot, bug: Option<Bug>) {
        if bug == Some(Bug::OneBallot) {
            // With one variable, the previously joined ballot passes for that of the last vote.
            self.vote.ballot = self.ballot;
        }
        self.ballot = ballot;
    }

    /// Votes in the current ballot.
    fn cast_vote(&mut self, status: Status, deps: Deps) {
        self.vote = Vote { status, ballot: self.ballot, deps };
        self.is_preparing = false;
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Replica {
    settings: Epaxos,
    /// The highest known slot of each command leader.
    latest: Deps,
    instances: BTreeMap<Slot, Instance>,
}

impl Protocol for Replica {
    type Offers = Slots;
    type Needs = Link<Message, FairLoss>;
    type Timer = Recover;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Submit) => self.submit(fx),
            Event::Timer(Recover(slot)) => self.start_recovery(slot, fx),
            Event::Indication(Arrival { from, msg }) => self.receive(from, msg, fx),
        }
    }
}

/// Returns the index of the replica that owns `slot`.
fn command_leader(slot: Slot) -> usize {
    (slot % SLOT_STRIDE) as usize
}

impl Replica {
    fn instance(&mut self, slot: Slot) -> &mut Instance {
        self.instances.get_mut(&slot).expect("the instance should be open")
    }

    /// Creates the instance and starts its timer, unless the slot is already known.
    fn open_instance(&mut self, slot: Slot, fx: &mut impl Effects<Self>) {
        if self.instances.contains_key(&slot) {
            return;
        }
        self.instances.insert(slot, Instance::default());
        let leader = command_leader(slot);
        self.latest[leader] = self.latest[leader].max(slot);
        self.arm_recovery(slot, fx);
    }

    fn arm_recovery(&self, slot: Slot, fx: &mut impl Effects<Self>) {
        let timeout = jittered(self.settings.timeout, fx);
        fx.arm(Recover(slot), timeout);
    }

    /// Adds the known commands of the other command leaders to the dependencies of `slot`.
    fn with_interfering(&self, slot: Slot, mut deps: Deps) -> Deps {
        for (leader, latest) in self.latest.into_iter().enumerate() {
            if leader != command_leader(slot) {
                deps[leader] = deps[leader].max(latest);
            }
        }
        deps
    }

    fn submit(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me().0;
        let slot = self.latest[me as usize].max(me) + SLOT_STRIDE;
        self.open_instance(slot, fx);
        self.start_pre_accept(slot, Deps::default(), fx);
    }

    /// Starts phase 1, which collects the dependencies.
    fn start_pre_accept(&mut self, slot: Slot, deps: Deps, fx: &mut impl Effects<Self>) {
        let deps = self.with_interfering(slot, deps);
        let instance = self.instance(slot);
        instance.cast_vote(Status::PreAccepted, deps);
        fx.send(Group::Others, Message::PreAccept { slot, ballot: instance.ballot, deps });
    }

    /// Starts phase 2, the Paxos-Accept phase of the slow path.
    fn start_accept(&mut self, slot: Slot, deps: Deps, fx: &mut impl Effects<Self>) {
        let instance = self.instance(slot);
        instance.cast_vote(Status::Accepted, deps);
        fx.send(Group::Others, Message::Accept { slot, ballot: instance.ballot, deps });
    }

    /// Starts the Explicit Prepare phase in a new ballot.
    fn start_recovery(&mut self, slot: Slot, fx: &mut impl Effects<Self>) {
        self.arm_recovery(slot, fx);
        let bug = self.settings.bug;
        let instance = self.instance(slot);
        let ballot = next_ballot(instance.ballot, fx.me());
        instance.join(ballot, bug);
        instance.is_preparing = true;
        fx.mark("recovery");
        fx.send(Group::Others, Message::Prepare { slot, ballot });
    }

    fn commit(&mut self, slot: Slot, deps: Deps, fx: &mut impl Effects<Self>) {
        self.instance(slot).cast_vote(Status::Committed, deps);
        fx.disarm(Recover(slot));
        fx.indicate(Chosen { slot, value: deps });
    }

    /// Commits this replica's own vote, which a quorum shares, and notifies the other replicas.
    fn commit_vote(&mut self, slot: Slot, fx: &mut impl Effects<Self>) {
        let deps = self.instance(slot).vote.deps;
        self.commit(slot, deps, fx);
        fx.send(Group::Others, Message::Commit { slot, deps });
    }

    fn receive(&mut self, from: NodeId, message: Message, fx: &mut impl Effects<Self>) {
        let slot = message.slot();
        self.open_instance(slot, fx);
        let instance = self.instance(slot);
        if instance.vote.status == Status::Committed {
            if matches!(message, Message::Prepare { .. }) {
                fx.send(from, Message::Commit { slot, deps: instance.vote.deps });
            }
            return;
        }
        match message {
            Message::PreAccept { ballot, deps, .. } if ballot >= instance.ballot => {
                self.on_pre_accept(from, slot, ballot, deps, fx);
            }
            Message::PreAcceptOk { ballot, deps, .. } if ballot == instance.ballot => {
                self.on_pre_accept_ok(slot, deps, fx);
            }
            Message::Accept { ballot, deps, .. } if ballot >= instance.ballot => {
                instance.ballot = ballot;
                instance.cast_vote(Status::Accepted, deps);
                fx.send(from, Message::AcceptOk { slot, ballot });
            }
            Message::AcceptOk { ballot, .. } if ballot == instance.ballot => {
                self.commit_vote(slot, fx);
            }
            Message::Commit { deps, .. } => self.commit(slot, deps, fx),
            Message::Prepare { ballot, .. } if ballot > instance.ballot => {
                self.on_prepare(from, slot, ballot, fx);
            }
            Message::PrepareOk { ballot, status, voted, deps, .. } if ballot == instance.ballot => {
                self.on_prepare_ok(slot, Vote { status, ballot: voted, deps }, fx);
            }
            // The message belongs to an old ballot.
            _ => (),
        }
    }

    fn on_pre_accept(
        &mut self,
        from: NodeId,
        slot: Slot,
        ballot: Ballot,
        proposed: Deps,
        fx: &mut impl Effects<Self>,
    ) {
        let deps = self.with_interfering(slot, proposed);
        let instance = self.instance(slot);
        let has_voted = instance.vote.status != Status::Unknown && instance.vote.ballot == ballot;
        if has_voted {
            return;
        }
        let is_unchanged = ballot == INITIAL_BALLOT && deps == proposed;
        let status = if is_unchanged { Status::Unchanged } else { Status::PreAccepted };
        instance.ballot = ballot;
        instance.cast_vote(status, deps);
        fx.send(from, Message::PreAcceptOk { slot, ballot, deps });
    }

    fn on_pre_accept_ok(&mut self, slot: Slot, deps: Deps, fx: &mut impl Effects<Self>) {
        let instance = self.instance(slot);
        if instance.vote.status != Status::PreAccepted {
            return;
        }
        if instance.ballot == INITIAL_BALLOT && deps == instance.vote.deps {
            self.commit_vote(slot, fx);
        } else {
            self.start_accept(slot, deps, fx);
        }
    }

    fn on_prepare(
        &mut self,
        from: NodeId,
        slot: Slot,
        ballot: Ballot,
        fx: &mut impl Effects<Self>,
    ) {
        let bug = self.settings.bug;
        let instance = self.instance(slot);
        instance.join(ballot, bug);
        let Vote { status, ballot: voted, deps } = instance.vote;
        fx.send(from, Message::PrepareOk { slot, ballot, status, voted, deps });
    }

    fn on_prepare_ok(&mut self, slot: Slot, reported: Vote, fx: &mut impl Effects<Self>) {
        let instance = self.instance(slot);
        if !instance.is_preparing {
            return;
        }
        let vote = reported.max(instance.vote);
        match vote.status {
            // These dependencies may have been committed, so they must not change.
            Status::Accepted | Status::Unchanged => self.start_accept(slot, vote.deps, fx),
            _ => self.start_pre_accept(slot, vote.deps, fx),
        }
    }
}
