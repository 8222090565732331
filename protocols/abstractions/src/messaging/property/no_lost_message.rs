//! No lost message: every message that a producer reports as accepted is eventually processed, expired, dropped or dead-lettered.
//!
//! The obligation outlasts a crash of the producer. Deleting or compacting a record of a log does not discharge it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};

use crate::messaging::MessageId;
use crate::messaging::Producing;
use crate::messaging::port::{End as Ending, Messaging, Progress};
use crate::seen::Seen;

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct NoLostMessage {
    failures: FailurePattern,
    /// Published, neither accepted nor done: the message, and the number of the queue in which this copy of it is.
    published: BTreeSet<(MessageId, u8)>,
    /// Accepted, and not done.
    accepted: Obligations<MessageId>,
    /// The numbers of the queues that messages went to.
    queues: BTreeSet<u8>,
    /// Copies that a consumer has processed. An inbox silently drops a second arrival in the same queue.
    processed: Seen<Producing>,
    /// The queues to which each dead-lettered copy moved.
    moved: BTreeMap<MessageId, Vec<u8>>,
    done: u64,
}

impl NoLostMessage {
    /// It is in these queues now, and each of them owes it, if anybody has to answer for it. What is said of a copy is where that went;
    /// what is said of the message itself holds for all its copies.
    fn on_route(&mut self, id: MessageId, queues: &[u8], moment: Moment) {
        self.queues.extend(queues);
        let from: Vec<u8> = match id.producer.queue {
            0 => self.queues.iter().copied().chain([0]).collect(),
            queue => Vec::from([queue]),
        };
        // A deposed leader may say again where a message goes. A copy that is done since is not owed anew.
        let mut is_open = |queue: u8| {
            let id = id.in_queue(queue);
            self.published.contains(&copy(id)) || self.accepted.note(&id).is_some()
        };
        let moves = |queue: &u8| {
            is_open(*queue) && (*queue == id.producer.queue || !queues.contains(queue))
        };
        if !from.iter().any(moves) {
            return;
        }
        if id.producer.queue != 0 {
            self.moved.insert(id, queues.to_vec());
        }
        let mut was_published = false;
        // Moving to another queue does not restart the deadline.
        let mut accepted_since = None;
        for queue in from {
            let id = id.in_queue(queue);
            was_published |= self.published.remove(&copy(id));
            let since = self.accepted.take(&id).map(|pending| pending.since);
            accepted_since = accepted_since.into_iter().chain(since).min();
        }
        let mut is_pending = false;
        for queue in queues {
            let id = id.in_queue(*queue);
            if self.processed.contains_from(id.producer, id.number) {
                continue;
            }
            is_pending = true;
            if let Some(since) = accepted_since {
                self.accepted.owe(id, since, id.producer.node, ());
            } else if was_published {
                self.published.insert(copy(id));
            }
        }
        // The message has reached its end, which may have been too late.
        if let Some(since) = accepted_since.filter(|_| !is_pending) {
            self.accepted.owe(id, since, id.producer.node, ());
            self.accepted.discharge(&id, moment);
        }
    }

    /// Marks a copy as done, and returns whether it was pending.
    ///
    /// After a failover, the deposed broker may report moving a copy that the new broker still
    /// delivers from its original queue. The copies that it moved to are then done too.
    fn complete(&mut self, id: MessageId, moment: Moment) -> bool {
        if self.published.remove(&copy(id)) | self.accepted.discharge(&id, moment) {
            return true;
        }
        let mut was_pending = false;
        for queue in self.moved.remove(&id).unwrap_or_default() {
            was_pending |= self.complete(id.in_queue(queue), moment);
        }
        was_pending
    }

    /// Takes out all copies of a message that was published.
    fn answer(&mut self, id: MessageId) -> Vec<MessageId> {
        let mut copies = Vec::new();
        while let Some(copy) = self
            .published
            .range((id, 0)..=(id, u8::MAX))
            .next()
            .copied()
        {
            self.published.remove(&copy);
            copies.push(id.in_queue(copy.1));
        }
        copies
    }
}

const fn copy(id: MessageId) -> (MessageId, u8) {
    (id.in_queue(0), id.producer.queue)
}

impl Property<Messaging> for NoLostMessage {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(node, said) => match said {
                Progress::Published(id) => {
                    self.published.insert(copy(*id));
                }
                // It may have been processed before its producer hears of it.
                Progress::Accepted(id) => {
                    for copy in self.answer(*id) {
                        self.accepted.owe(copy, moment, node, ());
                    }
                }
                Progress::Refused(id) => {
                    self.answer(*id);
                }
                Progress::Routed { id, queues } => self.on_route(*id, queues, moment),
                // A log deletes what is old, and does not ask who has read it.
                Progress::Ended {
                    why: Ending::Deleted | Ending::Replaced,
                    ..
                } => (),
                Progress::Processed { id, .. }
                | Progress::Read { id, .. }
                | Progress::Ended { id, .. } => {
                    self.done += u64::from(self.complete(*id, moment));
                    if !matches!(said, Progress::Ended { .. }) {
                        self.processed.insert_from(id.producer, id.number);
                    }
                }
                Progress::Replayed(_)
                | Progress::Announced(_)
                | Progress::Committed(_)
                | Progress::Requested(_)
                | Progress::Replied(_)
                | Progress::Counted { .. }
                | Progress::Learned { .. }
                | Progress::TookOver(_) => (),
            },
            Fact::Failed(node) | Fact::Excused(node) => {
                self.published.retain(|(id, _)| id.producer.node != node);
                self.accepted.forgive(node);
            }
            Fact::Disrupted(until) => self.accepted.suspend(moment, until),
            // Who crashes may publish in its next life what is in its outbox.
            Fact::Omitted(_)
            | Fact::Recovered(_)
            | Fact::Healed
            | Fact::Away(_)
            | Fact::Crashed(_)
            | Fact::Requested(..) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let held = Finding::held(self.done, "message");
        self.accepted.settle(end, "message", held, |id, _, fate| {
            let fate = fate.told("what became of it was known", "nobody has processed it");
            format!("{id} was accepted, and {fate}")
        })
    }
}
