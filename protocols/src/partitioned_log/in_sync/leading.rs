//! A broker that leads: it is the broker of the log, and lets nothing be seen that those in sync do not have.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;

use super::journal::{Entry, Journal, Numbered};
use super::message::Replication;
use super::server::{Acks, Server, ServerSettings, ServerTimer};
use crate::messaging::{Handover, Progress};
use crate::partitioned_log::message::Message as Plain;
use crate::partitioned_log::noted::Noted;
use crate::partitioned_log::{Broker, BrokerTimer};

/// No message has more changes.
const CHANGES_MAX: usize = 100;

/// What it knows besides its journal.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Leading<Q: AtLeast<FairLoss>> {
    broker: Broker<Q>,
    followers: BTreeMap<NodeId, Follower>,
    /// What the broker does once those in sync have all changes before a place.
    held: VecDeque<(u64, Effect<Broker<Q>>)>,
    /// The end of the last change that those in sync have to have before the broker goes on.
    awaited: u64,
    /// Whom it wants to be in sync, as long as the controller has not written that down.
    asked: Option<Vec<NodeId>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Follower {
    /// It has all changes before this place.
    has: u64,
    /// It has said once that it has less than that.
    has_less: Option<u64>,
    /// It waits for more.
    is_waiting: bool,
    /// How many changes there were when it last asked.
    known: u64,
    /// When it had all that there were when it had asked before.
    caught_up: LocalTime,
}

impl<Q: AtLeast<FairLoss>> Leading<Q> {
    /// It begins with all that it has, whoever else has it.
    pub(super) fn begin(
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<Server<Q>>,
    ) -> Self {
        let (me, now) = (fx.me(), fx.monotonic());
        let follower = Follower {
            has: 0,
            has_less: None,
            is_waiting: false,
            known: u64::MAX,
            caught_up: now,
        };
        let others = (1..=settings.brokers).map(NodeId).filter(|it| *it != me);
        let mut leading = Leading {
            broker: Broker::new(settings.broker.clone()),
            followers: others.map(|it| (it, follower.clone())).collect(),
            held: VecDeque::new(),
            awaited: journal.len(),
            asked: None,
        };
        let boot = Boot {
            disk: journal.store(),
            incarnation: journal.term.epoch,
        };
        leading.drive(Event::Boot(boot), journal, settings, fx);
        fx.level("in_sync", journal.term.in_sync.len() as u64);
        leading
    }

    /// It leads no more, and the next leader has sessions of its own.
    pub(super) fn resign(self, fx: &mut impl Effects<Server<Q>>) {
        for member in self.broker.members() {
            fx.disarm(ServerTimer::Member(BrokerTimer(member)));
        }
        fx.level("lag", 0);
    }

    /// What producers and consumers say. While too few are in sync it hears no records: producers send them again.
    pub(super) fn on_message(
        &mut self,
        arrival: Arrival<Plain>,
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<Server<Q>>,
    ) {
        let is_record = matches!(
            arrival.msg,
            Either::Left(Handover::Publish { .. } | Handover::Batch { .. })
        );
        if is_record && settings.acks == Acks::All && self.are_too_few(journal, settings) {
            return fx.mark("too_few_in_sync");
        }
        self.drive(Event::Indication(arrival), journal, settings, fx);
    }

    fn are_too_few(&self, journal: &Journal, settings: &ServerSettings) -> bool {
        journal.term.in_sync.len() < settings.min_in_sync as usize
    }

    /// Lets the broker take an event, and looks at what it does: its writes go to the followers, too, and the rest waits for them.
    pub(super) fn drive(
        &mut self,
        event: Event<Broker<Q>>,
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<Server<Q>>,
    ) {
        let mut noted = Noted::new(fx.env());
        self.broker.on(event, &mut noted);
        for effect in noted.effects {
            match effect {
                Effect::Persist(change) => {
                    let is_awaited = settings.offset_acks == Acks::All || !change.is_offset();
                    let epoch = journal.term.epoch;
                    let entry = Entry::Appended(vec![Numbered { epoch, change }]);
                    if settings.flush.is_none() {
                        fx.persist(entry.clone());
                    }
                    journal.apply(entry);
                    if is_awaited {
                        self.awaited = journal.len();
                    }
                }
                Effect::Arm(timer, span) => fx.arm(ServerTimer::Member(timer), span),
                Effect::Disarm(timer) => fx.disarm(ServerTimer::Member(timer)),
                Effect::Mark(name) => fx.mark(name),
                Effect::Level(name, value) => fx.level(name, value),
                // It promises nothing, and has to be said before the write, which may outlive this leader.
                Effect::Indicate(said @ Progress::Routed { .. }) => fx.indicate(said),
                Effect::Request(_) | Effect::Indicate(_) => {
                    if settings.acks != Acks::All && is_answer(&effect) {
                        Self::carry_out(effect, fx);
                    } else {
                        self.held.push_back((self.awaited, effect));
                    }
                }
            }
        }
        self.go_on(journal, fx);
    }

    /// A follower has all changes before a place, of which the last is of this epoch.
    pub(super) fn on_fetch(
        &mut self,
        from: NodeId,
        upto: u64,
        last: u32,
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<Server<Q>>,
    ) {
        let confirmed = self.confirmed(journal);
        let Some(follower) = self.followers.get_mut(&from) else {
            return fx.mark("broker_message_refused");
        };
        if upto > journal.len() || journal.epoch_before(upto) != last {
            let msg = Replication::Truncate {
                epoch: journal.term.epoch,
                upto: journal.parting(upto, last),
                of: (upto, last),
            };
            return fx.send(from, Either::Right(msg));
        }
        // It may have said so before what came last. Who has really lost something says it again.
        let is_less = upto < follower.has;
        if is_less && follower.has_less.replace(upto) != Some(upto) {
            return;
        }
        follower.has_less = None;
        if upto >= follower.known {
            follower.caught_up = fx.monotonic();
        }
        (follower.has, follower.is_waiting, follower.known) = (upto, true, journal.len());
        let in_sync = &journal.term.in_sync;
        if upto >= confirmed && self.asked.is_none() && !in_sync.contains(&from) {
            let mut more = [&in_sync[..], &[from]].concat();
            more.sort();
            self.ask(more, journal, settings, fx);
        }
        self.go_on(journal, fx);
    }

    /// Who does not keep up is to be in sync no longer.
    pub(super) fn on_heartbeat(
        &mut self,
        journal: &Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<Server<Q>>,
    ) {
        let now = fx.monotonic();
        let keeps_up = |node: &NodeId| {
            let follower = self.followers.get(node);
            follower.is_none_or(|it| now.since(it.caught_up) <= settings.lag_max)
        };
        let in_sync = &journal.term.in_sync;
        let left: Vec<NodeId> = in_sync.iter().copied().filter(keeps_up).collect();
        if let Some(asked) = self.asked.clone() {
            self.ask(asked, journal, settings, fx);
        } else if left.len() < in_sync.len() {
            self.ask(left, journal, settings, fx);
        }
    }

    /// The controller has written down who is in sync.
    pub(super) fn on_in_sync(
        &mut self,
        journal: &Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<Server<Q>>,
    ) {
        self.asked = None;
        // What too few have is not accepted: producers send it again, and are answered when more have it.
        if settings.acks == Acks::All && self.are_too_few(journal, settings) {
            self.held.retain(|(_, effect)| !is_answer(effect));
        }
        fx.level("in_sync", journal.term.in_sync.len() as u64);
        self.go_on(journal, fx);
    }

    fn ask(
        &mut self,
        in_sync: Vec<NodeId>,
        journal: &Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<Server<Q>>,
    ) {
        self.asked = Some(in_sync.clone());
        let after = journal.term.place();
        let msg = Replication::InSync { after, in_sync };
        fx.send(settings.controller, Either::Right(msg));
    }

    /// All in sync have the changes before this place. Who may be in sync counts, too: the controller may let it lead.
    fn confirmed(&self, journal: &Journal) -> u64 {
        let in_sync = journal.term.in_sync.iter();
        let all = in_sync.chain(self.asked.iter().flatten());
        let have = all.filter_map(|node| Some(self.followers.get(node)?.has));
        have.min().unwrap_or(journal.len())
    }

    /// Sends followers what they wait for, and carries out what need not wait any longer.
    fn go_on(&mut self, journal: &Journal, fx: &mut impl Effects<Server<Q>>) {
        for (node, follower) in &mut self.followers {
            let changes = journal.next(follower.has, CHANGES_MAX);
            if follower.is_waiting && !changes.is_empty() {
                let msg = Replication::Append {
                    epoch: journal.term.epoch,
                    from: follower.has,
                    changes: changes.to_vec(),
                };
                fx.send(*node, Either::Right(msg));
                follower.is_waiting = false;
            }
        }
        let confirmed = self.confirmed(journal);
        while self.held.front().is_some_and(|held| held.0 <= confirmed)
            && let Some((_, effect)) = self.held.pop_front()
        {
            Self::carry_out(effect, fx);
        }
    }

    fn carry_out(effect: Effect<Broker<Q>>, fx: &mut impl Effects<Server<Q>>) {
        match effect {
            Effect::Request(Transmit { to, msg }) => fx.send(to, Either::Left(msg)),
            Effect::Indicate(said) => fx.indicate(said),
            _ => unreachable!("nothing else is held"),
        }
    }
}

/// Does a producer hear by this whether its record is accepted?
const fn is_answer<Q: AtLeast<FairLoss>>(effect: &Effect<Broker<Q>>) -> bool {
    matches!(
        effect,
        Effect::Request(Transmit {
            msg: Either::Left(Handover::Confirm { .. }),
            ..
        })
    )
}
