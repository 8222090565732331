//! A partitioned log on several brokers that agree on each of its changes.
//!
//! Source: Schneider 1990 (state machine approach); Redpanda, and the quorum queues of RabbitMQ, which stand on Raft. Needs a [replicated
//! log](crate::replicated_log) beside fair-loss links. Cost: that of the log for each write, besides what [one broker](super::Broker) costs.
//! Model: that of the log; a broker keeps nothing itself, and gets all from the log when it recovers.
//!
//! Who leads the replicated log is the broker of the partitioned one. What it would write to its disk it appends, with its term and a number;
//! what follows from a write is not seen before that is committed. A leader begins with an entry that says so. All brokers apply the
//! changes of the last one who has begun, in order and once. What others have appended before or behind that never happened: nobody has heard
//! of it.

use alloc::collections::VecDeque;
use core::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::wire;

use super::in_sync::{Message, Replication, Term};
use super::noted::Noted;
use super::store::{Change, Store};
use super::{Broker, BrokerSettings, BrokerTimer};
use crate::messaging::{Messaging, Progress, Telling};
use crate::replicated_log::{Demand, Notice, ReplicatedLog};

/// After so many entries of the replicated log the state takes their place.
const COMPACT_EVERY: u64 = 1_000;

/// What the brokers agree on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Command {
    /// From here on the leader of this term is the broker.
    Begun(u64),
    /// It changes the log.
    Changed {
        /// Its term.
        term: u64,
        /// How many changes of it there were before.
        number: u64,
        /// The change.
        change: Change,
    },
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Begun(term) => write!(f, "term {term} begun"),
            Command::Changed { change, .. } => write!(f, "{change}"),
        }
    }
}

/// The timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum QuorumTimer {
    /// It is time to say who leads.
    Tell,
    /// The leader has heard nothing of a consumer for too long.
    Member(BrokerTimer),
}

impl fmt::Display for QuorumTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QuorumTimer::Tell => f.write_str("time to say who leads"),
            QuorumTimer::Member(timer) => write!(f, "{timer}"),
        }
    }
}

/// What has become of all that is committed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Agreed {
    store: Store,
    /// The term of the last one who has begun.
    term: u64,
    /// How many of its changes there are.
    changes: u64,
}

/// One of the brokers, over links `Q`.
///
/// It marks what [the broker of one log](super::Broker) does, and tells the same.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Quorum<Q: AtLeast<FairLoss>> {
    settings: BrokerSettings,
    agreed: Agreed,
    /// The last entry that is in a snapshot.
    compacted: u64,
    /// The term in which it leads the replicated log, if it does.
    leads: Option<u64>,
    leading: Option<Leading<Q>>,
}

/// What only the broker knows that serves.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Leading<Q: AtLeast<FairLoss>> {
    broker: Broker<Q>,
    /// How many changes it has appended.
    changes: u64,
    /// What it does once so many of them are committed.
    held: VecDeque<(u64, Effect<Broker<Q>>)>,
}

impl<Q: AtLeast<FairLoss>> Quorum<Q> {
    /// A broker that knows nothing yet.
    #[must_use]
    pub fn new(settings: BrokerSettings) -> Self {
        Quorum {
            settings,
            agreed: Agreed::default(),
            compacted: 0,
            leads: None,
            leading: None,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Quorum<Q> {
    type Offers = Telling<Messaging>;
    type Needs = EitherPort<ReplicatedLog<Command>, Link<Message, Q>>;
    type Timer = QuorumTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(never) => match never {},
            Event::Indication(Either::Left(notice)) => match notice {
                Notice::Leader { term, leader } => self.on_leader(term, leader, fx),
                Notice::Committed { index, command } => self.on_committed(index, command, fx),
                Notice::Restored { index, state } => self.on_restored(index, &state, fx),
                Notice::Readable(_) => (),
            },
            Event::Indication(Either::Right(Arrival { from, msg })) => match msg {
                Either::Left(msg) => {
                    self.drive(Event::Indication(Arrival { from, msg }), fx);
                }
                Either::Right(Replication::WhoLeads) => self.tell(from, fx),
                Either::Right(Replication::Leads(_)) => (),
                Either::Right(_) => fx.mark("broker_message_refused"),
            },
            Event::Timer(QuorumTimer::Member(timer)) => self.drive(Event::Timer(timer), fx),
            Event::Timer(QuorumTimer::Tell) if self.leading.is_some() => self.tell_all(fx),
            Event::Timer(QuorumTimer::Tell) => (),
        }
    }
}

impl<Q: AtLeast<FairLoss>> Quorum<Q> {
    fn on_leader(&mut self, term: u64, leader: Option<NodeId>, fx: &mut impl Effects<Self>) {
        self.resign(fx);
        self.leads = (leader == Some(fx.me())).then_some(term);
        if self.leads.is_some() {
            fx.request(Either::Left(Demand::Append(Command::Begun(term))));
        }
    }

    fn on_committed(&mut self, index: u64, command: Command, fx: &mut impl Effects<Self>) {
        match command {
            Command::Begun(term) if term > self.agreed.term => {
                (self.agreed.term, self.agreed.changes) = (term, 0);
                self.resign(fx);
                if self.leads == Some(term) {
                    self.begin(fx);
                }
            }
            Command::Changed {
                term,
                number,
                change,
            } if (term, number) == (self.agreed.term, self.agreed.changes) => {
                self.agreed.changes += 1;
                self.agreed.store.apply(change);
                self.go_on(fx);
            }
            // It is in the log twice, or from somebody whose time was over.
            Command::Begun(_) | Command::Changed { .. } => (),
        }
        if index.saturating_sub(self.compacted) >= COMPACT_EVERY {
            self.compacted = index;
            let (upto, state) = (index, wire::encode(&self.agreed));
            fx.request(Either::Left(Demand::Compact { upto, state }));
        }
    }

    fn on_restored(&mut self, index: u64, state: &[u8], fx: &mut impl Effects<Self>) {
        match wire::decode(state) {
            Some(agreed) => {
                self.agreed = agreed;
                self.compacted = index;
            }
            None => fx.mark("broker_message_refused"),
        }
    }

    /// All that was committed before is here, and nothing else will be: it is the broker from now on.
    fn begin(&mut self, fx: &mut impl Effects<Self>) {
        self.leading = Some(Leading {
            broker: Broker::new(self.settings.clone()),
            changes: 0,
            held: VecDeque::new(),
        });
        let boot = Boot {
            disk: self.agreed.store.clone(),
            incarnation: epoch(self.agreed.term),
        };
        self.drive(Event::Boot(boot), fx);
        self.tell_all(fx);
    }

    fn resign(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(leading) = self.leading.take() {
            for member in leading.broker.members() {
                fx.disarm(QuorumTimer::Member(BrokerTimer(member)));
            }
            fx.disarm(QuorumTimer::Tell);
            fx.level("lag", 0);
        }
    }

    /// Everybody hears who leads, three times a session.
    fn tell_all(&mut self, fx: &mut impl Effects<Self>) {
        self.tell(Group::Others, fx);
        let session = self.settings.session.as_nanos();
        fx.arm(QuorumTimer::Tell, Span::from_nanos((session / 3).max(1)));
    }

    fn tell(&self, to: impl Into<Group>, fx: &mut impl Effects<Self>) {
        if self.leading.is_some() {
            let (to, epoch) = (to.into(), epoch(self.agreed.term));
            let msg = Either::Right(Replication::Leads(Term {
                epoch,
                leader: Some((fx.me(), epoch)),
                ..Term::default()
            }));
            fx.request(Either::Right(Transmit { to, msg }));
        }
    }

    /// Lets the broker take an event, if it serves, and looks at what it does.
    fn drive(&mut self, event: Event<Broker<Q>>, fx: &mut impl Effects<Self>) {
        let Some(leading) = &mut self.leading else {
            return;
        };
        let mut noted = Noted::new(fx.env());
        leading.broker.on(event, &mut noted);
        for effect in noted.effects {
            match effect {
                Effect::Persist(change) => {
                    let command = Command::Changed {
                        term: self.agreed.term,
                        number: leading.changes,
                        change,
                    };
                    leading.changes += 1;
                    fx.request(Either::Left(Demand::Append(command)));
                }
                Effect::Arm(timer, span) => fx.arm(QuorumTimer::Member(timer), span),
                Effect::Disarm(timer) => fx.disarm(QuorumTimer::Member(timer)),
                Effect::Mark(name) => fx.mark(name),
                Effect::Level(name, value) => fx.level(name, value),
                // It promises nothing, and has to be said before the write, which may outlive this leader.
                Effect::Indicate(said @ Progress::Routed { .. }) => fx.indicate(said),
                seen => leading.held.push_back((leading.changes, seen)),
            }
        }
        self.go_on(fx);
    }

    /// Carries out what need not wait any longer.
    fn go_on(&mut self, fx: &mut impl Effects<Self>) {
        let Some(leading) = &mut self.leading else {
            return;
        };
        let committed = self.agreed.changes;
        while leading.held.front().is_some_and(|held| held.0 <= committed)
            && let Some((_, effect)) = leading.held.pop_front()
        {
            match effect {
                Effect::Request(sent) => fx.request(Either::Right(sent.map(Either::Left))),
                Effect::Indicate(said) => fx.indicate(said),
                _ => unreachable!("nothing else is held"),
            }
        }
    }
}

/// Consumers count terms in fewer bits.
fn epoch(term: u64) -> u32 {
    u32::try_from(term).unwrap_or(u32::MAX)
}
