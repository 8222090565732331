//! A process: proposer, acceptor and learner in one.

use core::marker::PhantomData;

use alloc::collections::BTreeSet;

use abstractions::consensus::{Consensus, Decide, Propose, Uniform};
use sim_core::kernel::prelude::*;

use super::message::{Ballot, Message, Retry, Stable, Vote, Write};

/// The settings of Paxos, the same at all processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// Who has proposed or voted, and has heard of no decision for this time, begins a new ballot. Each time it waits up to twice as long as before.
    pub timeout: Span,
    /// Who is overtaken by a higher ballot waits up to this time before it begins another, and up to twice as long each time;
    /// without any it does so at once.
    pub backoff: Span,
    /// A mistake to be made.
    pub bug: Option<Bug>,
}

/// A mistake. Its name says what a process does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bug {
    /// Promises and votes are not written to the disk: who recovers from a crash votes as if it never had.
    KeepsVotesInMemory,
    /// A proposer proposes its own value, although promises tell it of votes for another.
    IgnoresVotes,
}

/// Waiting times grow up to 2 to this power.
const DOUBLED_MAX: u32 = 6;

/// A process that takes part in one decision on a value `V`, over links `Q`.
///
/// It marks `ballot_begun`, `ballot_overtaken` when a higher ballot makes it give up its own, `vote_refused` when it hears of a ballot
/// that is too low, and `paxos_message_refused` for what nobody can have meant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Paxos<V, Q> {
    settings: Settings,
    /// What its disk holds, in memory.
    stable: Stable<V>,
    /// What it was asked to propose.
    proposal: Option<V>,
    /// The ballot that it leads.
    ballot: Option<Lead<V>>,
    /// How many ballots it has begun.
    begun: u32,
    link: PhantomData<fn() -> Q>,
}

/// What the proposer of a ballot knows.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Lead<V> {
    ballot: Ballot,
    /// Who has promised or, once there is a value to vote for, who has voted.
    with: BTreeSet<NodeId>,
    /// The vote in the highest ballot that it was told of.
    highest: Option<Vote<V>>,
    /// What it wants votes for: the second phase.
    value: Option<V>,
}

impl<V, Q> Paxos<V, Q> {
    /// A process that has heard of nothing.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Paxos {
            settings,
            stable: Stable::default(),
            proposal: None,
            ballot: None,
            begun: 0,
            link: PhantomData,
        }
    }
}

impl<V: Payload, Q: AtLeast<Perfect>> Protocol for Paxos<V, Q> {
    type Offers = Consensus<V, Uniform>;
    type Needs = Link<Message<V>, Q>;
    type Timer = Retry;
    type Disk = Stable<V>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(Propose(value)) => {
                if let Some(decided) = &self.stable.decided {
                    // See `learn`.
                    fx.send(Group::Others, Message::Learn(decided.clone()));
                } else if self.proposal.is_none() {
                    self.proposal = Some(value);
                    self.begin(fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => {
                if !msg.is_possible(from, fx.nodes()) {
                    return fx.mark("paxos_message_refused");
                }
                self.on_message(from, msg, fx);
            }
            Event::Timer(Retry) => self.begin(fx),
        }
    }
}

impl<V: Payload, Q: AtLeast<Perfect>> Paxos<V, Q> {
    fn on_boot(&mut self, boot: Boot<Stable<V>>, fx: &mut impl Effects<Self>) {
        let recovers = boot.is_recovery();
        self.stable = boot.disk;
        if !recovers {
            return;
        }
        // It may have missed the decision, or have been the only one to know it.
        match self.stable.decided.clone() {
            Some(value) => {
                fx.indicate(Decide(value.clone()));
                fx.send(Group::Others, Message::Learn(value));
            }
            None => {
                fx.send(Group::Others, Message::Ask);
                self.wait(fx);
            }
        }
    }

    fn on_message(&mut self, from: NodeId, msg: Message<V>, fx: &mut impl Effects<Self>) {
        if let Message::Learn(value) = msg {
            return self.learn(from, value, fx);
        }
        if let Some(value) = &self.stable.decided {
            // Whoever still tries does not know. Answers to ballots of its own come late, and from those who will be told.
            if matches!(msg, Message::Prepare(_) | Message::Accept(_) | Message::Ask) {
                fx.send(from, Message::Learn(value.clone()));
            }
            return;
        }
        match msg {
            Message::Prepare(ballot) => {
                if !self.is_bound_by(ballot, fx) {
                    if ballot > self.stable.promised {
                        self.write(Write::Promise(ballot), fx);
                    }
                    let vote = self.stable.voted.clone();
                    fx.send(from, Message::Promise(ballot, vote));
                    self.give_way(ballot, fx);
                }
            }
            Message::Accept(vote) => {
                let ballot = vote.ballot;
                if !self.is_bound_by(ballot, fx) {
                    self.write(Write::Vote(vote), fx);
                    fx.send(from, Message::Accepted(ballot));
                    self.give_way(ballot, fx);
                }
            }
            Message::Promise(ballot, vote) => self.on_promise(from, ballot, vote, fx),
            Message::Accepted(ballot) => self.on_accepted(from, ballot, fx),
            Message::Learn(_) | Message::Ask => (),
        }
    }

    /// Has it promised not to take part in this ballot?
    fn is_bound_by(&self, ballot: Ballot, fx: &mut impl Effects<Self>) -> bool {
        let is_bound = ballot < self.stable.promised;
        if is_bound {
            fx.mark("vote_refused");
        }
        is_bound
    }
}

/// The proposer.
impl<V: Payload, Q: AtLeast<Perfect>> Paxos<V, Q> {
    /// Begins a ballot above all that it has heard of, if there is anything to vote for.
    fn begin(&mut self, fx: &mut impl Effects<Self>) {
        if self.stable.decided.is_some() || !self.has_value() {
            return;
        }
        fx.mark("ballot_begun");
        let ballot = Ballot {
            round: self.stable.promised.round + 1,
            by: fx.me(),
        };
        self.begun += 1;
        self.ballot = Some(Lead {
            ballot,
            with: BTreeSet::new(),
            highest: None,
            value: None,
        });
        // Before anybody hears of it: after a crash it would use the same number again.
        self.write(Write::Promise(ballot), fx);
        self.wait(fx);
        fx.send(Group::All, Message::Prepare(ballot));
    }

    fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        vote: Option<Vote<V>>,
        fx: &mut impl Effects<Self>,
    ) {
        let own = self.proposal.clone();
        let Some(lead) = &mut self.ballot else {
            return;
        };
        if lead.ballot != ballot || lead.value.is_some() {
            return;
        }
        lead.with.insert(from);
        lead.highest = lead.highest.take().max(vote);
        if 2 * lead.with.len() <= fx.nodes() as usize {
            return;
        }
        let voted = lead.highest.take().map(|vote| vote.value);
        let value = match self.settings.bug {
            Some(Bug::IgnoresVotes) => own.or(voted),
            _ => voted.or(own),
        };
        // Who only finishes what others began has voted itself, if nobody else has told it of a vote.
        let value = value.or_else(|| self.stable.voted.clone().map(|vote| vote.value));
        let Some(value) = value else { return };
        lead.value = Some(value.clone());
        lead.with.clear();
        fx.send(Group::All, Message::Accept(Vote { ballot, value }));
    }

    fn on_accepted(&mut self, from: NodeId, ballot: Ballot, fx: &mut impl Effects<Self>) {
        let Some(lead) = &mut self.ballot else {
            return;
        };
        let (true, Some(value)) = (lead.ballot == ballot, &lead.value) else {
            return;
        };
        lead.with.insert(from);
        if 2 * lead.with.len() > fx.nodes() as usize {
            let value = value.clone();
            self.ballot = None;
            // It learns like everybody else, from its own message.
            fx.send(Group::All, Message::Learn(value));
        }
    }

    /// Another one leads a ballot that this process takes part in.
    fn give_way(&mut self, ballot: Ballot, fx: &mut impl Effects<Self>) {
        if ballot.by == fx.me() {
            return;
        }
        if self.ballot.take().is_none() {
            return self.wait(fx);
        }
        fx.mark("ballot_overtaken");
        if self.settings.backoff == Span::ZERO {
            return self.begin(fx);
        }
        let longest = self.grown(self.settings.backoff);
        let span = drawn(longest, "backoff", fx);
        fx.arm(Retry, span);
    }

    /// Gives whoever leads now time to finish.
    fn wait(&mut self, fx: &mut impl Effects<Self>) {
        if self.has_value() {
            let timeout = self.settings.timeout;
            let more = drawn(self.grown(timeout), "patience", fx);
            fx.arm(Retry, timeout.saturating_add(more));
        }
    }

    const fn has_value(&self) -> bool {
        self.proposal.is_some() || self.stable.voted.is_some()
    }

    fn grown(&self, span: Span) -> Span {
        span.saturating_mul(1 << self.begun.min(DOUBLED_MAX))
    }
}

/// The learner, and the disk.
impl<V: Payload, Q: AtLeast<Perfect>> Paxos<V, Q> {
    fn learn(&mut self, from: NodeId, value: V, fx: &mut impl Effects<Self>) {
        if self.stable.decided.is_some() {
            return;
        }
        self.ballot = None;
        self.write(Write::Decision(value.clone()), fx);
        fx.disarm(Retry);
        // The sender may crash before all its messages arrive. Termination assumes a correct proposer,
        // so every proposer makes sure that all nodes learn the decision.
        if self.proposal.is_some() && from != fx.me() {
            fx.send(Group::Others, Message::Learn(value.clone()));
        }
        fx.indicate(Decide(value));
    }

    /// Changes what is on the disk, and the same in memory.
    fn write(&mut self, write: Write<V>, fx: &mut impl Effects<Self>) {
        self.stable.apply(write.clone());
        let is_kept = self.settings.bug != Some(Bug::KeepsVotesInMemory);
        if is_kept || matches!(write, Write::Decision(_)) {
            fx.persist(write);
        }
    }
}

/// A time up to `longest`, in microseconds.
fn drawn<P: Protocol>(longest: Span, why: &'static str, fx: &mut impl Effects<P>) -> Span {
    let range = u32::try_from(longest.as_nanos() / 1000).unwrap_or(u32::MAX);
    Span::from_micros(u64::from(fx.pick(why, range.saturating_add(1))))
}
