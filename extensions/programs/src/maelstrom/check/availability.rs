//! The availability of the system after its faults: each client finishes its
//! [final operations](crate::maelstrom::final_operations).

use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Description, Ledger, Liveness, Moment, Observation, Source, Unmet, Violation,
};
use kernel::summary::pluralize;
use kernel::time::format_instant;

use super::history::{Call, History};
use super::newly_faulty;
use crate::maelstrom::port::ATTEMPTS;
use crate::maelstrom::{MaelstromPort, Operation, Outcome};

/// The reason why the final operations do not show that the system has recovered.
#[derive(derive_more::Display)]
pub enum Unfinished {
    /// No client has issued one.
    #[display("the run ended before its final operations")]
    NotStarted,
    /// A client has failed, and a permanent fault may be the cause.
    #[display("{_0}")]
    Excused(String),
    /// A client has failed or is still waiting.
    #[display("{_0}")]
    Unexcused(String),
}

/// Returns the reason why some client that `is_awaited` selects has not finished, if there is one.
pub fn find_unfinished(
    history: &History,
    is_awaited: impl Fn(NodeId) -> bool,
) -> Option<Unfinished> {
    if history.last_attempts().next().is_none() {
        return Some(Unfinished::NotStarted);
    }
    let call = history.last_attempts().find(|it| is_awaited(it.node) && !has_finished(it))?;
    let problem = match call.outcome() {
        _ if has_given_up(call) => describe_failure(call),
        Some(_) => format!("the run ended before {} had finished", call.node.named()),
        None => format!(
            "the final {call} has had no response since {}",
            format_instant(call.invoked.at)
        ),
    };
    Some(match permanent_fault(history, call) {
        Some(fault) => Unfinished::Excused(format!("{problem}, but {fault}")),
        None => Unfinished::Unexcused(problem),
    })
}

fn has_finished(call: &Call) -> bool {
    call.is_served() && call.attempt.as_ref().is_some_and(|it| it.is_last_operation)
}

fn has_given_up(call: &Call) -> bool {
    let has_failed = call.completion.is_some() && !call.is_served();
    has_failed && call.attempt.as_ref().is_some_and(|it| it.number == ATTEMPTS)
}

/// Describes a fault that is still in effect during a final operation.
fn permanent_fault(history: &History, call: &Call) -> Option<String> {
    let named = call.attempt.as_ref()?.permanent_fault.as_ref();
    let failures = &history.failures;
    let down = || failures.down().next().map(|(node, _)| format!("{} is down", node.named()));
    let absent = || failures.absent().next().map(|node| format!("{} is absent", node.named()));
    named.map(|it| format!("{it} never ends")).or_else(down).or_else(absent)
}

/// Reports a client that has given up without a permanent fault. Returns whether it has thereby
/// violated its obligation.
pub fn refute_recovery<K: Clone + Ord>(
    ledger: &mut Ledger<K>,
    key: K,
    history: &History,
    call: &Call,
) -> bool {
    if !has_given_up(call) || permanent_fault(history, call).is_some() {
        return false;
    }
    let last_success = history.workload().filter(|it| it.node == call.node && it.reply().is_some());
    let since = last_success.last().map_or(Moment::START, Call::end);
    ledger.refute(key, since, call.invoked, call.node, ())
}

/// Describes the last attempt of a client that has given up.
pub fn describe_failure(call: &Call) -> String {
    let outcome = call.outcome().unwrap_or(&Outcome::TimedOut);
    format!("the final {call} failed {ATTEMPTS} times, last with {outcome}")
}

/// The rule of `availability`.
#[derive(Clone, Default, Hash)]
pub struct Availability {
    history: History,
    /// The clients that have violated their obligations. A scope may tolerate them.
    violators: Vec<NodeId>,
}

impl Liveness<MaelstromPort> for Availability {
    /// The index of a client's last attempt, or `None` for the service that a faulty client no longer
    /// needs.
    type Key = Option<usize>;
    type Data = ();

    const ROLES: [&'static str; 2] = ["the client", ""];

    fn noun(&self) -> &'static str {
        "client"
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key>,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Result<(), Violation> {
        let now = ledger.now();
        if let Some(index) = self.history.observe(now, observation) {
            let call = &self.history.calls[index];
            if has_finished(call) && ledger.can_own(call.node) {
                ledger.count_met();
            } else if !self.violators.contains(&call.node)
                && refute_recovery(ledger, Some(index), &self.history, call)
            {
                self.violators.push(call.node);
            }
        } else if let Some(node) = newly_faulty(&self.history, now, observation)
            && self.history.calls.iter().any(|it| it.node == node)
        {
            // The ledger waives this obligation immediately, and reports the cause.
            ledger.open(None, node, Source::None, ());
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, Self::Key>) -> Description {
        let index = unmet.key.expect("only a failed attempt should be a violation");
        describe_failure(&self.history.calls[index]).into()
    }

    fn summarize(&self, ledger: &Ledger<Self::Key>, _: u64) -> CheckResult {
        let is_awaited = |node| ledger.can_own(node) && !self.violators.contains(&node);
        let clients = self.history.last_attempts().filter(|it| is_awaited(it.node));
        let count = clients.count() as u64;
        let has_read_only_round = self.history.calls.iter().any(|it| {
            has_finished(it) && matches!(it.operation, Operation::Read | Operation::Poll(..))
        });
        match find_unfinished(&self.history, is_awaited) {
            Some(reason) => CheckResult::Pending(reason.to_string()),
            None if has_read_only_round && count > 0 => {
                let clients = pluralize(count, "client");
                CheckResult::Held(format!("{clients}, which wrote only after the longest deadline"))
            }
            None => CheckResult::held(count, "client"),
        }
    }
}
