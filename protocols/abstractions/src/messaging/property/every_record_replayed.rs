//! Every record replayed: what a log has accepted can be read again, until the log says that it keeps it no longer.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
};

use crate::messaging::port::{Messaging, Progress};
use crate::messaging::{MessageId, Producing, Replay};
use crate::seen::Seen;

/// The checker. It judges replays from the beginning.
#[derive(Clone, Debug, Default, Hash)]
pub struct EveryRecordReplayed {
    failures: FailurePattern,
    /// Accepted, and not deleted.
    kept: BTreeSet<MessageId>,
    /// Deleted, perhaps before its producer heard that it was accepted.
    ended: Seen<Producing>,
    /// Who reads, if there are several groups.
    groups: Vec<u8>,
    /// What has to be read again, and by whom.
    owed: Obligations<MessageId>,
    replayed: u64,
}

impl EveryRecordReplayed {
    fn on_replay(&mut self, replay: Replay, broker: NodeId, moment: Moment) {
        let groups = if self.groups.is_empty() {
            &[0][..]
        } else {
            &self.groups
        };
        for id in &self.kept {
            let copies = groups.iter().map(|group| id.in_queue(*group));
            for copy in copies.filter(|copy| replay.is_for(copy.producer.group())) {
                self.owed.owe(copy, moment, broker, ());
            }
        }
    }
}

impl Property<Messaging> for EveryRecordReplayed {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Indicated(node, _) if self.failures.has_failed(node) => (),
            Fact::Indicated(node, said) => match said {
                Progress::Accepted(id) if !self.ended.contains_from(id.producer, id.number) => {
                    self.kept.insert(*id);
                }
                Progress::Routed { queues, .. } => self.groups.clone_from(queues),
                Progress::Replayed(replay) if replay.from == 0 => {
                    self.on_replay(*replay, node, moment);
                }
                Progress::Processed { id, .. } | Progress::Read { id, .. } => {
                    self.replayed += u64::from(self.owed.discharge(id, moment));
                }
                Progress::Ended { id, .. } => {
                    self.ended.insert_from(id.producer, id.number);
                    self.kept.remove(id);
                    for group in self.groups.iter().copied().chain([0]) {
                        self.owed.discharge(&id.in_queue(group), moment);
                    }
                }
                _ => (),
            },
            Fact::Failed(node) | Fact::Excused(node) => self.owed.forgive(node),
            Fact::Disrupted(until) => self.owed.suspend(moment, until),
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
        let held = Finding::held(self.replayed, "record");
        self.owed.settle(end, "record", held, |id, _, fate| {
            let fate = fate.told("was processed again", "nobody has processed it again");
            format!("{id} was accepted and not deleted, the log was replayed, and {fate}")
        })
    }
}
