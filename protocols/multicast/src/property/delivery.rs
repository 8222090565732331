//! The `validity` (BEB1), `agreement` (RB4) and `uniform_agreement` (URB4) properties.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Description, Ledger, Liveness, ObligationStatus, Observation, Source, Unmet,
    Violation,
};
use kernel::summary::{node_list, pluralize, summary};

use super::common::Port;
use super::message_table::{Delivery, Message, MessageTable};
use crate::port::{Deliver, Multicast};

/// A message: its sender, its payload, and its position among identical multicasts, from 1.
pub(super) type MessageKey<P> = (NodeId, P, u32);

/// Checks that if a correct process multicasts a message, every correct process eventually delivers
/// it.
///
/// A sender can crash before its first write, so even a temporary crash waives the multicasts that
/// no process has delivered yet.
///
/// A delivery that precedes its multicast violates `no_creation` or `no_duplication`, not validity.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Validity<P> {
    table: MessageTable<P>,
    /// The multicasts that no process has delivered, and whose senders have not crashed since.
    volatile: BTreeSet<MessageKey<P>>,
}

impl<P: Payload> Validity<P> {
    pub(super) const fn new(nodes: u32) -> Self {
        Validity { table: MessageTable::new(nodes), volatile: BTreeSet::new() }
    }

    fn on_multicast(&mut self, origin: NodeId, payload: &P, ledger: &mut Ledger<MessageKey<P>>) {
        let record = &self.table.records[&Message::new(origin, payload)];
        let number = record.multicast_count;
        let receivers = (0..self.table.nodes).map(NodeId);
        let receivers = receivers.filter(|node| !record.has_delivered(*node, number - 1));
        let key = (origin, payload.clone(), number);
        ledger.open_for_all(key.clone(), receivers, Source::Volatile(origin), ());
        self.volatile.insert(key);
    }

    /// Keeps the multicasts that the ledger has just waived from taking the deliveries of later
    /// identical ones.
    fn on_crash(&mut self, node: NodeId) {
        let lost = self.volatile.extract_if(.., |(origin, ..)| *origin == node);
        for (origin, payload, number) in lost {
            self.table.records.entry(Message::new(origin, &payload)).or_default().waive(number - 1);
        }
    }
}

impl<P: Payload> Liveness<Port<P>> for Validity<P> {
    type Key = MessageKey<P>;
    type Data = ();

    const ROLES: [&'static str; 2] = ["a receiver", "the sender"];

    fn noun(&self) -> &'static str {
        "message"
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key>,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        let delivery = self.table.observe(ledger.now(), observation).map(|(_, delivery)| delivery);
        match (observation, delivery) {
            (&Observation::Requested(origin, Multicast(payload)), _) => {
                self.on_multicast(origin, payload, ledger);
            }
            (&Observation::Indicated(node, Deliver { origin, payload }), Some(delivery)) => {
                let key = (*origin, payload.clone(), delivery.index + 1);
                if self.volatile.remove(&key) {
                    ledger.make_durable(&key);
                }
                ledger.meet_at(&key, node);
            }
            (&Observation::Crashed(node, _), _) => self.on_crash(node),
            _ => (),
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, Self::Key>) -> Description {
        let (origin, ..) = *unmet.key;
        describe(&unmet, origin, "multicast")
    }

    fn summarize(&self, _: &Ledger<Self::Key>, completed: u64) -> CheckResult {
        summarize(&self.table, completed, "no node multicast a message")
    }
}

/// Checks that if a correct process delivers a message, every correct process eventually delivers
/// it. Uniform agreement also requires this if a faulty process delivers the message.
///
/// Duplicates create no obligation. Processes that joined after the multicast have none either.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Agreement<P> {
    /// Whether to check uniform agreement, in which a delivery by any non-Byzantine process creates
    /// an obligation. In regular agreement, only deliveries by correct processes create one.
    pub(super) uniform: bool,
    pub(super) table: MessageTable<P>,
}

impl<P: Payload> Liveness<Port<P>> for Agreement<P> {
    type Key = MessageKey<P>;
    type Data = ();

    const ROLES: [&'static str; 2] = ["a receiver", "the node that delivered the message"];

    fn noun(&self) -> &'static str {
        "message"
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key>,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        let now = ledger.now();
        let delivery = self.table.observe(now, observation).map(|(_, delivery)| delivery);
        let (&Observation::Indicated(node, Deliver { origin, payload }), Some(delivery)) =
            (observation, delivery)
        else {
            return Ok(());
        };
        // A process that has joined may have delivered any of the identical multicasts. The others
        // only have to deliver as many.
        let Delivery { times, index } = delivery;
        let key = (*origin, payload.clone(), times);
        let source = if self.uniform { Source::Honest(node) } else { Source::Correct(node) };
        let MessageTable { nodes, failures, records } = &self.table;
        if !ledger.add_source(&key, source) && (self.uniform || failures.is_correct(node)) {
            let record = &records[&Message::new(*origin, payload)];
            let multicast = record.multicast(times - 1).unwrap_or(now);
            let members = failures.correct_members_since(*nodes, multicast);
            let receivers = members.filter(|member| {
                *member == node && index == times - 1 || !record.has_delivered(*member, times - 1)
            });
            if times <= record.max_deliveries() {
                ledger.open_for_all(key.clone(), receivers, source, ());
            }
        }
        ledger.meet_at(&(*origin, payload.clone(), index + 1), node);
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, Self::Key>) -> Description {
        let (origin, ..) = *unmet.key;
        describe(&unmet, unmet.source.unwrap_or(origin), "delivered")
    }

    fn summarize(&self, _: &Ledger<Self::Key>, completed: u64) -> CheckResult {
        summarize(&self.table, completed, "no correct node delivered a message")
    }
}

/// Describes the missing deliveries of a message. `verb` is the action of `trigger` that required
/// them.
fn describe<P: Payload>(
    unmet: &Unmet<'_, MessageKey<P>>,
    trigger: NodeId,
    verb: &str,
) -> Description {
    let (origin, subject, number) = unmet.key;
    let payload = match number {
        1 => summary(subject),
        _ => format!("{} (multicast {number})", summary(subject)),
    };
    let nodes = node_list(unmet.owners);
    let trigger = trigger.named();
    let message = match unmet.status {
        ObligationStatus::Pending => format!("{nodes} had not delivered when the run ended"),
        ObligationStatus::Late(at) => {
            format!("{trigger} {verb} {payload}; {nodes} delivered {payload} only at {at}ms")
        }
        ObligationStatus::Violated => format!(
            "{trigger} {verb} {payload}; {nodes} never delivered {payload} from {}",
            origin.named()
        ),
    };
    Description::about(subject, message)
}

/// Summarizes a run in which `completed` messages reached every correct process. `reason` applies
/// if none did.
fn summarize<P: Payload>(table: &MessageTable<P>, completed: u64, reason: &str) -> CheckResult {
    if completed == 0 {
        return CheckResult::NotExercised(reason.into());
    }
    let correct = table.correct().count() as u64;
    let only_message = table
        .records
        .iter()
        .next()
        .filter(|(_, record)| table.records.len() == 1 && record.multicast_count <= 1);
    let Some((Message { payload, .. }, record)) = only_message else {
        let messages = pluralize(completed, "message");
        return CheckResult::Held(format!("{messages}, {}", pluralize(correct, "correct node")));
    };
    let was_member = |node: &NodeId| {
        record.multicast(0).is_none_or(|it| table.failures.is_member_since(*node, it))
    };
    let members = table.correct().filter(was_member).count() as u64;
    let members_with_message = table.correct().filter(was_member);
    let delivered = members_with_message.filter(|it| record.delivery_count(*it) > 0).count();
    let later = match correct - members {
        0 => String::new(),
        later => format!("; {later} joined later"),
    };
    let payload = summary(payload);
    CheckResult::Held(format!("{delivered} of {members} correct nodes delivered {payload}{later}"))
}
