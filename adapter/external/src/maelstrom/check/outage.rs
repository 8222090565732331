//! The sequences of failed operations of each client.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::property::Moment;
use kernel::time::format_instant;

use super::history::{Call, History};
use super::is_served;
use crate::maelstrom::Outcome;
use crate::maelstrom::outcome::TXN_CONFLICT;

/// A class of operations. Writes and reads also count alone, because a system can serve only one of
/// the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub enum Class {
    #[display("operation")]
    Any,
    #[display("write")]
    Write,
    #[display("read")]
    Read,
}

impl Class {
    pub const ALL: [Class; 3] = [Class::Any, Class::Write, Class::Read];

    /// Returns whether an operation is in this class. A conflict is in none, because it is
    /// neither service nor an outage.
    pub fn includes(self, call: &Call) -> bool {
        call.outcome() != Some(&Outcome::Failed(TXN_CONFLICT))
            && (self == Class::Any || call.is_write() == (self == Class::Write))
    }
}

/// The consecutive failures in one class of a client's operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Outage {
    /// The index of the operation that failed first.
    first: usize,
    pub class: Class,
}

impl Outage {
    /// Describes all failures, including those after the violation.
    pub fn describe(self, history: &History) -> String {
        let Outage { first, class } = self;
        let first = &history.calls[first];
        let calls = history.completed().filter(|it| it.node == first.node && class.includes(it));
        let calls = calls.skip_while(|it| it.invoked != first.invoked);
        let failures = Vec::from_iter(calls.take_while(|it| !is_served(it)));
        let from = failures.iter().map(|it| it.invoked.at).fold(first.invoked.at, Ord::min);
        format!(
            "all {} {class}s at {} failed from {} to {}",
            failures.len(),
            first.node.named(),
            format_instant(from),
            format_instant(failures.last().unwrap_or(&first).end().at)
        )
    }
}

/// The evidence that an outage that began at `since` lasted at least until `until`.
#[derive(Clone, Copy, Debug)]
pub struct Evidence {
    pub outage: Outage,
    pub since: Moment,
    pub until: Moment,
}

/// The current outages.
#[derive(Clone, Debug, Default, Hash)]
pub struct Outages {
    streaks: BTreeMap<(NodeId, Class), Streak>,
    last_successes: BTreeMap<(NodeId, Class), Moment>,
    /// The last restart that was not the end of a temporary fault.
    last_restart: Option<Moment>,
}

#[derive(Clone, Debug, Hash)]
struct Streak {
    first: usize,
    /// The earliest invocation.
    start: Moment,
    /// The completion of each failure, with the latest invocation among the failures up to it.
    failures: Vec<(Moment, Moment)>,
    /// The latest invocation of a failure whose completion preceded another failure's invocation. A
    /// single failure proves nothing, because it can be due to a stale connection.
    confirmed: Option<Moment>,
}

impl Outages {
    /// Records a restart. Any client may depend on the restarted node, so the time before it does
    /// not count, even in a series of crashes that extends no deadline.
    pub fn on_restart(&mut self, history: &History, moment: Moment) {
        if history.stable_since(moment.at) < moment.at {
            self.last_restart = Some(moment);
        }
    }

    /// Records a completed operation. Returns evidence for the outages that it continues or ends.
    pub fn on_completion(&mut self, history: &History, index: usize) -> Vec<Evidence> {
        let call = &history.calls[index];
        let mut evidence = Vec::new();
        for class in Class::ALL.into_iter().filter(|it| it.includes(call)) {
            let key = (call.node, class);
            if !is_served(call) {
                let new = || Streak {
                    first: index,
                    start: call.invoked,
                    failures: Vec::new(),
                    confirmed: None,
                };
                self.streaks.entry(key).or_insert_with(new).add(call);
            }
            if let Some(&Streak { first, start, confirmed: Some(until), .. }) =
                self.streaks.get(&key)
            {
                // An operation that times out can have started before the last success.
                let bounds = [self.last_successes.get(&key).copied(), self.last_restart];
                let since = bounds.into_iter().flatten().fold(start, Moment::max);
                evidence.push(Evidence { outage: Outage { first, class }, since, until });
            }
            if is_served(call) {
                self.streaks.remove(&key);
                self.last_successes.insert(key, call.end());
            }
        }
        evidence
    }

    /// Returns whether the last operation of a client has succeeded.
    pub fn is_served(&self, node: NodeId) -> bool {
        let key = (node, Class::Any);
        self.last_successes.contains_key(&key) && !self.streaks.contains_key(&key)
    }
}

impl Streak {
    fn add(&mut self, call: &Call) {
        let earlier = self.failures.partition_point(|(end, _)| *end < call.invoked);
        self.confirmed = self.confirmed.max(self.failures[..earlier].last().map(|it| it.1));
        let latest = self.failures.last().map_or(call.invoked, |it| it.1.max(call.invoked));
        self.failures.push((call.end(), latest));
        self.start = self.start.min(call.invoked);
    }
}
