//! The data that a ledger reports.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::NodeId;
use crate::property::{Delayer, Moment, Waiver};
use crate::time::{SimDuration, SimTime};

/// The obligations of one trigger that were not met in time, for a checker to describe.
#[derive(Debug)]
pub struct Unmet<'a, K, D = ()> {
    /// The key of the obligations.
    pub key: &'a K,
    /// The checker's data.
    pub data: &'a D,
    /// The owners without a result in time. There is at least one.
    pub owners: &'a [NodeId],
    /// The source, if there is one.
    pub source: Option<NodeId>,
    /// The way in which the obligations were not met.
    pub status: ObligationStatus,
}

/// The way in which an obligation was not met in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ObligationStatus {
    /// The obligation was met after its deadline, at the given time.
    Late(SimTime),
    /// The obligation was not met, and either its deadline passed or the system went idle.
    Violated,
    /// The obligation was not met, but the run ended before its deadline.
    Pending,
}

impl ObligationStatus {
    /// Describes the status, given phrases for success and failure. For example, `"decided"` and
    /// `"did not decide"` produce `decided too late (at 17ms)`, `did not decide` or
    /// `did not decide before the run ended`.
    #[must_use]
    pub fn describe(self, done: &str, not_done: &str) -> String {
        match self {
            ObligationStatus::Late(at) => format!("{done} too late (at {})", at.rounded()),
            ObligationStatus::Violated => not_done.to_owned(),
            ObligationStatus::Pending => format!("{not_done} before the run ended"),
        }
    }
}

/// The extensions of deadlines without which a property would have been violated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Extension {
    /// The longest time from a trigger to the end of an obligation that needed an extension.
    pub longest: SimDuration,
    /// The reasons for the extensions.
    pub delayers: BTreeSet<Delayer>,
    /// Whether an obligation was later than the suspensions of processes account for. It was in time
    /// only if a suspension restarts a deadline, as other faults do.
    pub exceeds_suspensions: bool,
}

/// The outcomes of the obligations of an assertion. Each owner of a trigger has one obligation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObligationReport {
    /// The number of obligations, which is the sum of the next four counts.
    pub opened: u64,
    /// The number that were met in time.
    pub met: u64,
    /// The number that missed their deadline.
    pub violated: u64,
    /// The number that were waived.
    pub waived: u64,
    /// The number that the run did not decide.
    pub open: u64,
    /// The waived obligations by cause.
    pub waivers: BTreeMap<Waiver, u64>,
    /// The number of nodes that were not correct at the end.
    pub faulty_nodes: usize,
    /// The extensions that were needed, if any.
    pub extension: Option<Extension>,
    /// The end of the last temporary fault that obligations outlasted, and the time from then until
    /// they were met.
    pub recovery: Option<(SimTime, SimDuration)>,
    /// The triggers that still had open obligations at the end, overdue or not. These are the
    /// oldest, and at most [`ObligationReport::LISTED_MAX`].
    pub open_triggers: Vec<OpenTrigger>,
    /// The number of further such triggers.
    pub unlisted_triggers: u64,
}

/// A trigger that had open obligations at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenTrigger {
    /// The event that opened the obligations.
    pub since: Moment,
    /// The checker's description of the missing results.
    pub description: String,
}

impl ObligationReport {
    /// Maximum number of open triggers that a report lists.
    pub const LISTED_MAX: usize = 50;

    /// Lists the oldest of `count` open triggers, which the functions select by index.
    pub(super) fn list_oldest(
        &mut self,
        count: usize,
        since: &dyn Fn(usize) -> Moment,
        describe: &dyn Fn(usize) -> String,
    ) {
        let mut indices = Vec::from_iter(0..count);
        indices.sort_by_key(|index| since(*index));
        indices.truncate(Self::LISTED_MAX);
        self.unlisted_triggers = (count - indices.len()) as u64;
        let trigger = |index| OpenTrigger { since: since(index), description: describe(index) };
        self.open_triggers = indices.into_iter().map(trigger).collect();
    }
}
