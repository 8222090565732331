//! The availability of the system to its clients. Safety checks cannot fail if no operation
//! succeeds.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::property::{
    Caveat, CheckResult, Description, Eventually, Judge, Ledger, Liveness, Moment, Observation,
    Property, RunEnd, Source, Unmet, Violation, eventually,
};
use kernel::summary::pluralize;
use kernel::time::{SimTime, format_instant};

use super::history::{Call, History};
use super::outage::{Class, Evidence, Outage, Outages};
use super::{is_served, newly_faulty};
use crate::maelstrom::{MaelstromPort, Outcome};

/// Maximum number of clients whose counts a report lists.
const LISTED_MAX: usize = 8;

/// Returns the completed operations of each client that are in a class.
fn by_client(history: &History, class: Class) -> BTreeMap<NodeId, Vec<&Call>> {
    let mut clients = BTreeMap::<_, Vec<_>>::new();
    for call in history.completed().filter(|it| class.includes(it)) {
        clients.entry(call.node).or_default().push(call);
    }
    clients
}

/// Returns whether an operation in a class has started at or after `since`, and has succeeded.
fn is_served_since(history: &History, class: Class, since: SimTime) -> bool {
    history.completed().any(|it| class.includes(it) && is_served(it) && it.invoked.at >= since)
}

/// Finds a client whose reads or writes end with failures for which `is_unexcused` holds. A stale
/// connection can cause one failure, so one is tolerated if any client has succeeded in that class
/// since the last fault and the time `stable`.
fn find_partial_outage(
    history: &History,
    stable: SimTime,
    is_unexcused: impl Fn(&Call) -> bool,
) -> Option<(NodeId, Class)> {
    let since = stable.max(history.last_fault());
    Class::ALL.into_iter().find_map(|class| {
        let tolerated = usize::from(is_served_since(history, class, since));
        by_client(history, class).into_iter().find_map(|(node, calls)| {
            let failures = calls.into_iter().rev().take_while(|it| !is_served(it));
            (failures.filter(|it| is_unexcused(it)).count() > tolerated).then_some((node, class))
        })
    })
}

/// Returns the caveats for clients whose last write or last read has failed, which a fault or a
/// stale connection may excuse.
pub fn last_failure_caveats(history: &History, is_checked: impl Fn(NodeId) -> bool) -> Vec<Caveat> {
    let has_failed = |call: &Call| !is_served(call) && is_checked(call.node);
    let mut caveats = Vec::new();
    for (class, text) in [
        (Class::Write, "a client's last write failed, so writes may still be unavailable"),
        (Class::Read, "a client's last read failed, so reads may still be unavailable"),
    ] {
        // This is the order of invocations, because a timeout can follow later successes.
        let mut last = BTreeMap::new();
        for call in history.calls.iter().filter(|it| class.includes(it)) {
            if call.completion.is_some() || call.is_discarded {
                last.insert(call.node, call);
            }
        }
        if last.into_values().any(has_failed) {
            caveats.push(Caveat(text));
        }
    }
    caveats
}

/// Lists the successes, errors and timeouts of each client, those with the most failures first.
/// Returns nothing if no operation has failed.
pub fn describe_clients(history: &History) -> Option<String> {
    let mut counts = BTreeMap::<NodeId, [u64; 3]>::new();
    for call in history.completed() {
        let column = if is_served(call) {
            0
        } else {
            1 + usize::from(call.outcome() == Some(&Outcome::TimedOut))
        };
        counts.entry(call.node).or_default()[column] += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, [_, errors, timeouts])| std::cmp::Reverse(errors + timeouts));
    counts.first().filter(|it| it.1[1..] != [0, 0])?;
    let line = |(node, [ok, errors, timeouts]): &(NodeId, [u64; 3])| {
        format!(
            "{}: {ok} ok, {}, {}",
            node.named(),
            pluralize(*errors, "error"),
            pluralize(*timeouts, "timeout")
        )
    };
    let more =
        (counts.len() > LISTED_MAX).then(|| format!("and {} more", counts.len() - LISTED_MAX));
    Some(Vec::from_iter(counts.iter().take(LISTED_MAX).map(line).chain(more)).join("; "))
}

/// Replaces a result that claims to have held if some client has failed without a fault, and has
/// never been served.
pub fn require_service(
    history: &History,
    result: CheckResult,
    is_checked: impl Fn(NodeId) -> bool,
) -> CheckResult {
    let is_unserved = |calls: &[&Call]| {
        !calls.iter().any(|it| is_served(it)) && calls.iter().any(|it| history.is_undisturbed(it))
    };
    let mut clients = by_client(history, Class::Any).into_iter();
    match clients.find(|(node, calls)| is_checked(*node) && is_unserved(calls)) {
        Some((node, _)) if matches!(result, CheckResult::Held(_)) => CheckResult::Pending(format!(
            "no operation at {} succeeded ({})",
            node.named(),
            describe_clients(history).unwrap_or_default()
        )),
        _ => result,
    }
}

/// Finds a client that ends the run without service, although no fault is in effect. This needs no
/// deadline, and therefore proves no violation. Also returns the class of the failed operations.
pub fn find_unrecovered(history: &History, end: &RunEnd) -> Option<(NodeId, Class)> {
    if !history.are_all_running() {
        return None;
    }
    let clients = by_client(history, Class::Any);
    let stable = history.stable_since(end.at);
    let is_unrecovered = |node: &NodeId| {
        let last = clients.get(node).and_then(|calls| calls.last());
        let is_waiting =
            || history.calls.iter().any(|it| it.node == *node && it.completion.is_none());
        match last {
            Some(call) if is_served(call) => call.end().at < stable && is_waiting(),
            Some(call) => call.end().at >= stable || is_waiting(),
            None => is_waiting(),
        }
    };
    let total = (0..history.nodes).map(NodeId).find(is_unrecovered).map(|it| (it, Class::Any));
    total.or_else(|| find_partial_outage(history, stable, |it| it.invoked.at >= stable))
}

/// The checker of `availability`: every outage of a correct client ends by its deadline.
#[derive(Clone, Hash)]
pub struct AvailabilityChecker(Eventually<Availability, Option<Outage>>);

impl AvailabilityChecker {
    pub fn new(nodes: u32) -> AvailabilityChecker {
        AvailabilityChecker(eventually(Availability {
            history: History::new(nodes),
            outages: Outages::default(),
            violated: BTreeMap::new(),
        }))
    }

    /// Finds a read or a write that is overdue, and that no later one of its kind has overtaken.
    /// Only its timeout would show that it has failed. A crash cancels the timeout, so any success
    /// overtakes an operation that a crash discarded.
    fn find_stuck(&self, end: &RunEnd) -> Option<&Call> {
        let rule = self.0.rule();
        let ledger = self.0.ledger();
        let mut overtaking = BTreeSet::new();
        let mut oldest = None;
        for call in rule.history.calls.iter().rev() {
            let has_success = |is_write| overtaking.contains(&(call.node, is_write));
            let is_overtaken =
                has_success(call.is_write()) || call.is_discarded && has_success(!call.is_write());
            if is_served(call) {
                overtaking.insert((call.node, call.is_write()));
            } else if call.completion.is_none()
                && !call.is_final
                && !is_overtaken
                && rule.is_awaited(ledger, call.node)
                && ledger.is_overdue(call.invoked.at, end.at, call.node)
            {
                oldest = Some(call);
            }
        }
        oldest
    }
}

impl Property<MaelstromPort> for AvailabilityChecker {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Result<(), Violation> {
        self.0.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        match (self.0.finish(end), self.find_stuck(end)) {
            (result @ CheckResult::Violated(_), _) | (result, None) => result,
            (_, Some(call)) => CheckResult::Pending(format!(
                "{call} has had no response since {}; a shorter `timeout` would decide this",
                format_instant(call.invoked.at)
            )),
        }
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        self.0.judge()
    }

    fn caveats(&self) -> Vec<Caveat> {
        let rule = self.0.rule();
        let ledger = self.0.ledger();
        let history = &rule.history;
        let mut caveats = last_failure_caveats(history, |node| rule.is_awaited(ledger, node));
        for (class, text) in [
            (Class::Write, "the availability of writes was not shown after the last fault"),
            (Class::Read, "the availability of reads was not shown after the last fault"),
        ] {
            if history.calls.iter().any(|it| !it.is_final && class.includes(it))
                && !is_served_since(history, class, history.last_fault())
            {
                caveats.push(Caveat(text));
            }
        }
        caveats
    }
}

#[derive(Clone, Hash)]
struct Availability {
    history: History,
    outages: Outages,
    /// For each client with a violation, the outages that are violations and have not ended.
    violated: BTreeMap<NodeId, BTreeSet<Outage>>,
}

impl Availability {
    /// Returns whether a pass requires the client to be served at the end of the run.
    fn is_awaited(&self, ledger: &Ledger<Option<Outage>>, node: NodeId) -> bool {
        ledger.can_own(node) && !self.violated.contains_key(&node)
    }

    fn on_completion(&mut self, ledger: &mut Ledger<Option<Outage>>, index: usize) {
        let call = &self.history.calls[index];
        let node = call.node;
        let was_served = self.outages.is_served(node);
        // The client may depend on a node that stays down. Only a success shows that it does not.
        let is_evidence = is_served(call) || self.history.are_all_running();
        let mut is_violated = false;
        for Evidence { outage, since, until } in self.outages.on_completion(&self.history, index) {
            is_violated |= self.violated.get(&node).is_some_and(|it| it.contains(&outage));
            // An outage of all operations is not counted again for the reads or the writes.
            if !is_violated && is_evidence && ledger.refute(Some(outage), since, until, node, ()) {
                self.violated.entry(node).or_default().insert(outage);
                is_violated = true;
            }
            if is_served(call) && self.violated.get_mut(&node).is_some_and(|it| it.remove(&outage))
            {
                ledger.meet(&Some(outage));
            }
        }
        if is_served(call) && !was_served && !is_violated && ledger.can_own(node) {
            ledger.count_met();
        }
    }
}

impl Liveness<MaelstromPort> for Availability {
    /// An outage, or `None` for the service that a faulty client no longer needs.
    type Key = Option<Outage>;
    type Data = ();

    const ROLES: [&'static str; 2] = ["the client", ""];

    fn noun(&self) -> &'static str {
        "outage"
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key>,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Result<(), Violation> {
        let now = ledger.now();
        if let Some(index) = self.history.observe(now, observation) {
            self.on_completion(ledger, index);
        } else if let Observation::Recovered(_) = observation {
            self.outages.on_restart(&self.history, now);
        } else if let Some(node) = newly_faulty(&self.history, now, observation)
            && self.history.calls.iter().any(|it| it.node == node)
        {
            // The ledger waives this obligation immediately, and reports the cause.
            ledger.open(None, node, Source::None, ());
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, Self::Key>) -> Description {
        let outage = unmet.key.expect("only an outage should be a violation");
        outage.describe(&self.history).into()
    }

    fn summarize(&self, ledger: &Ledger<Self::Key>, _: u64) -> CheckResult {
        let stable = self.history.stable_since(ledger.now().at);
        let is_awaited = |node| self.is_awaited(ledger, node);
        let mut clients = by_client(&self.history, Class::Any);
        clients.retain(|node, _| is_awaited(*node));
        let is_recovered =
            |calls: &[&Call]| calls.last().is_some_and(|it| is_served(it) && it.end().at >= stable);
        let total = clients.iter().find(|(_, calls)| !is_recovered(calls));
        let total = total.map(|(node, _)| (*node, Class::Any));
        // A later fault does not excuse a failure.
        let is_unexcused = |call: &Call| is_awaited(call.node) && self.history.is_undisturbed(call);
        match total.or_else(|| find_partial_outage(&self.history, stable, is_unexcused)) {
            Some((node, class)) => CheckResult::Pending(format!(
                "the last {class} at {} failed, or preceded the end of a fault; later {class}s at \
                 that client would decide this",
                node.named()
            )),
            None => CheckResult::held(clients.len() as u64, "client"),
        }
    }
}
