//! A broker: it has all changes of the log, or catches up with who has them.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use core::mem::take;

use sim_core::kernel::prelude::*;

use super::journal::{Entry, Journal};
use super::leading::Leading;
use super::message::{Message, Replication, Term};
use super::server::{Server, ServerSettings, ServerTimer};
use crate::partitioned_log::BrokerTimer;

/// What it knows.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Replica<Q: AtLeast<FairLoss>> {
    settings: ServerSettings,
    incarnation: u32,
    /// What its disk holds, or will after the next flush.
    journal: Journal,
    /// If it flushes only now and then: so many changes are on the disk.
    flushed: u64,
    leading: Option<Box<Leading<Q>>>,
    /// What others have asked for who knew sooner that it leads: the epoch, the place, and the epoch of the change before it.
    early: BTreeMap<NodeId, (u32, u64, u32)>,
}

impl<Q: AtLeast<FairLoss>> Replica<Q> {
    /// It waits for the controller to say who leads.
    pub(super) fn boot(
        settings: ServerSettings,
        journal: Journal,
        incarnation: u32,
        fx: &mut impl Effects<Server<Q>>,
    ) -> Self {
        if let Some(flush) = settings.flush {
            fx.arm(ServerTimer::Flush, flush);
        }
        Replica {
            settings,
            incarnation,
            flushed: journal.len(),
            journal,
            leading: None,
            early: BTreeMap::new(),
        }
    }

    pub(super) fn on_message(
        &mut self,
        from: NodeId,
        msg: Message,
        fx: &mut impl Effects<Server<Q>>,
    ) {
        let is_leader = self.journal.term.leader() == Some(from);
        let is_now = |epoch| epoch == self.journal.term.epoch;
        match (msg, &mut self.leading) {
            (Either::Left(msg), Some(leading)) => {
                leading.on_message(Arrival { from, msg }, &mut self.journal, &self.settings, fx);
            }
            // The controller tells who leads now.
            (Either::Left(_), None) => (),
            (Either::Right(Replication::Leads(term)), _) if from == self.settings.controller => {
                self.on_term(term, fx);
            }
            (
                Either::Right(Replication::Fetch {
                    epoch,
                    from: upto,
                    last,
                }),
                leading,
            ) => {
                if epoch > self.journal.term.epoch {
                    self.early.insert(from, (epoch, upto, last));
                } else if let (Some(leading), true) = (leading, is_now(epoch)) {
                    leading.on_fetch(from, upto, last, &mut self.journal, &self.settings, fx);
                }
            }
            (
                Either::Right(Replication::Append {
                    epoch,
                    from,
                    changes,
                }),
                None,
            ) => {
                if is_leader && is_now(epoch) && from == self.journal.len() {
                    self.write(Entry::Appended(changes), fx);
                    self.fetch(fx);
                }
            }
            (Either::Right(Replication::Truncate { epoch, upto, of }), None) => {
                // A late copy would cut off changes that this follower has fetched and confirmed since.
                let len = self.journal.len();
                let is_current = of == (len, self.journal.epoch_before(len));
                if is_leader && is_now(epoch) && is_current && upto < len {
                    fx.mark("truncated");
                    self.write(Entry::Truncated(upto), fx);
                    self.fetch(fx);
                }
            }
            _ => fx.mark("broker_message_refused"),
        }
    }

    pub(super) fn on_heartbeat(&mut self, fx: &mut impl Effects<Server<Q>>) {
        let incarnation = self.incarnation;
        fx.send(
            self.settings.controller,
            Either::Right(Replication::Alive { incarnation }),
        );
        match &mut self.leading {
            Some(leading) => leading.on_heartbeat(&self.journal, &self.settings, fx),
            None => self.fetch(fx),
        }
    }

    /// Writes down what is in memory alone.
    pub(super) fn on_flush(&mut self, fx: &mut impl Effects<Server<Q>>) {
        let changes = self.journal.next(self.flushed, usize::MAX);
        if !changes.is_empty() {
            fx.persist(Entry::Appended(changes.to_vec()));
            self.flushed = self.journal.len();
        }
        if let Some(flush) = self.settings.flush {
            fx.arm(ServerTimer::Flush, flush);
        }
    }

    /// A consumer was silent for too long.
    pub(super) fn on_session(&mut self, member: BrokerTimer, fx: &mut impl Effects<Server<Q>>) {
        if let Some(leading) = &mut self.leading {
            let event = Event::Timer(member);
            leading.drive(event, &mut self.journal, &self.settings, fx);
        }
    }

    fn on_term(&mut self, term: Term, fx: &mut impl Effects<Server<Q>>) {
        let known = self.journal.term.place();
        if term.place() <= known {
            return;
        }
        let is_elected = term.leader == Some((fx.me(), self.incarnation));
        let is_new = term.epoch > known.0;
        self.write(Entry::Term(term), fx);
        if !is_new {
            if let Some(leading) = &mut self.leading {
                leading.on_in_sync(&self.journal, &self.settings, fx);
            }
            return;
        }
        if let Some(leading) = self.leading.take() {
            leading.resign(fx);
        }
        if is_elected {
            fx.mark("elected");
            let mut leading = Leading::begin(&mut self.journal, &self.settings, fx);
            for (from, (epoch, upto, last)) in take(&mut self.early) {
                if epoch == self.journal.term.epoch {
                    leading.on_fetch(from, upto, last, &mut self.journal, &self.settings, fx);
                }
            }
            self.leading = Some(Box::new(leading));
        } else {
            self.fetch(fx);
        }
    }

    /// Tells the leader what it has, and asks for more.
    fn fetch(&self, fx: &mut impl Effects<Server<Q>>) {
        let leader = self.journal.term.leader();
        // It led itself in an earlier life.
        if let Some(leader) = leader.filter(|leader| *leader != fx.me()) {
            let from = self.journal.len();
            let msg = Replication::Fetch {
                epoch: self.journal.term.epoch,
                from,
                last: self.journal.epoch_before(from),
            };
            fx.send(leader, Either::Right(msg));
        }
    }

    fn write(&mut self, entry: Entry, fx: &mut impl Effects<Server<Q>>) {
        let can_wait = self.settings.flush.is_some()
            && match &entry {
                Entry::Term(_) => false,
                Entry::Appended(_) => true,
                Entry::Truncated(upto) => *upto >= self.flushed,
            };
        if !can_wait {
            fx.persist(entry.clone());
        }
        if let Entry::Truncated(upto) = entry {
            self.flushed = self.flushed.min(upto);
        }
        self.journal.apply(entry);
    }
}
