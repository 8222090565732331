//! Failures whose messages and timers are written out, so that no chance plays a part any more.
//!
//! Most of what goes on in a run keeps something else from going on: a leader's messages put off the next election. So little can be
//! left out as long as timers run by themselves. Once it is written out when each of them runs out, all can go that the failure does not
//! need (Scott et al. 2016 do so with the timers of a real system).

use std::collections::{BTreeMap, BTreeSet};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::Span;
use sim_core::trace::{Record, Trace, What};

use super::requests::{asked_at_receiver, requests};
use super::schedule::{Left, Schedule};
use super::shrink::Shrinker;
use crate::format::{Scenario, Trace as Level};
use crate::reader::resolved::Ron;

/// More steps are not written out.
const STEPS_MAX: usize = 20_000;

/// A schedule is given up if after so many runs ..
const FIRST_RUNS: u64 = 600;

/// .. more steps than these are left.
const STUCK: usize = 400;

/// Of so few steps, each two are left out together.
const PAIRS_MAX: usize = 24;

/// In so few steps, something else is tried in the place of each message.
const OTHERS_MAX: usize = 48;

/// A run that is written out may be stretched by this factor, so that longer timers can run out in it too.
pub(super) const SLOWER: u64 = 4;

/// Faults that do more than delay something. They are kept when a run is written out event by event; mere delays are in the times of the
/// events.
const LASTING: [&str; 9] = [
    "Leave",
    "Join",
    "Churn",
    "Byzantine",
    "LostWrites",
    "TornWrite",
    "FullDisk",
    "FailingDisk",
    "Skew",
];

impl Shrinker<'_> {
    /// The run of a scenario, and all of it until the promise was broken; none if no event broke it: who waits in vain for messages that
    /// nobody lets arrive shows nothing.
    fn schedule(&mut self, scenario: &mut Scenario) -> Option<(Schedule, Trace, u64)> {
        scenario.trace = Level::Full;
        let run = self.run(scenario, true)?;
        let until = self.broken_at(&run)?.event;
        let trace = run.trace?;
        let schedule = Schedule::of(&trace, until);
        (schedule.len() <= STEPS_MAX).then_some((schedule, trace, until))
    }

    /// The same with all messages written out that arrived before the promise was broken; none if it then holds. Without times they take
    /// as long as the network says.
    fn written_out(&mut self, tree: &Ron, with_times: bool) -> Option<Ron> {
        let mut scenario = self.surroundings.read(tree)?;
        let (schedule, ..) = self.schedule(&mut scenario)?;
        let mut messages = schedule.without(&BTreeSet::new(), 1).messages;
        if let Ron::List(messages) = &mut messages
            && !with_times
        {
            for message in messages {
                let text = message.line();
                let text = text.trim_matches('"');
                *message = Ron::text(text.split(" at ").next().unwrap_or(text));
            }
        }
        let mut tree = scenario.tree.clone();
        let network = tree.field("network")?;
        let laws = ["latency", "between", "fifo"];
        let kept = laws.map(|law| Some((law, network.field(law)?.clone())));
        let kept = kept.into_iter().flatten();
        *network.written() =
            Ron::Struct(String::new(), kept.chain([("deliver", messages)]).collect());
        tree.set("trace", Ron::Leaf("Off".to_owned()));
        self.fails(&tree)
    }

    /// Writes out the messages, if that makes no difference, and leaves out what can go.
    pub(super) fn thin_messages(&mut self, tree: &mut Ron) {
        // What waited for a process that was paused came earlier than it was received, and only the network knows when. Once no pause is
        // left, times can be written down.
        for with_times in [true, false, true] {
            if let Some(exact) = self.written_out(tree, with_times) {
                *tree = exact;
                self.thin(tree);
                if with_times {
                    return;
                }
            }
        }
    }

    /// Writes out messages and timers, and leaves out what can go. That stays if fewer messages are left; says whether it does. A run with
    /// fewer than `least` steps is left as it is. Time is stretched by the first of the `stretches` with which the run still fails.
    pub(super) fn thin_schedule(
        &mut self,
        tree: &mut Ron,
        least: usize,
        stretches: &[u64],
    ) -> bool {
        let Some(mut written) = self.all_written(tree, least, stretches) else {
            return false;
        };
        // If little can go at first, all depends on all, and thousands of runs would not change that.
        self.within(FIRST_RUNS, |shrinker| shrinker.thin_steps(&mut written));
        if self.steps_of(&written).is_some_and(|it| it.len() > STUCK) {
            self.goes_back();
            return false;
        }
        self.thin_steps(&mut written);
        loop {
            self.thin(&mut written);
            if !self.thin_steps(&mut written)
                && !self.exchange(&mut written)
                && !self.ask_directly(&mut written)
            {
                break;
            }
        }
        self.replaces(tree, written)
    }

    /// The same with everything written out: messages, timers, requests and crashes, each with its time. None unless timers may be late.
    pub(super) fn all_written(
        &mut self,
        tree: &Ron,
        least: usize,
        stretches: &[u64],
    ) -> Option<Ron> {
        if !self.may_be_late {
            return None;
        }
        let mut scenario = self.surroundings.read(tree)?;
        let (schedule, trace, until) = self.schedule(&mut scenario)?;
        if schedule.len() < least {
            return None;
        }
        let records = trace.records.iter();
        let records: Vec<&Record> = records.take_while(|record| record.id <= until).collect();
        for &slower in stretches {
            // A crash in the middle of a step is one before it or behind it.
            for crash in [Some(1), Some(0), None] {
                let mut tree = scenario.tree.clone();
                let written = schedule.without(&BTreeSet::new(), slower);
                put(&mut tree, written);
                // The last try leaves faults and workload as they are.
                if slower > 1 || crash.is_some() {
                    let Some(asked) = requests(&scenario, &trace, until, slower) else {
                        continue;
                    };
                    tree.set("workload", asked);
                }
                if let Some(behind) = crash {
                    let crashes = crashes(&mut tree, &records, slower, behind);
                    tree.set("faults", crashes);
                } else if let Some(faults) = tree.field("faults") {
                    slow_down(faults, slower);
                }
                if let Some(stop) = tree.field("stop") {
                    slow_down(stop, slower);
                }
                tree.set("trace", Ron::Leaf("Off".to_owned()));
                if let Some(written) = self.fails(&tree) {
                    return Some(written);
                }
            }
        }
        None
    }

    /// Puts something else in the place of messages, and leaves out what can go then. That stays if fewer messages are left; says whether
    /// it does.
    fn exchange(&mut self, tree: &mut Ron) -> bool {
        let mut other = tree.clone();
        let Some(mut schedule) = self.steps_of(tree) else {
            return false;
        };
        let mut place = 0;
        while schedule.len() <= OTHERS_MAX
            && let Some(change) = schedule.others().get(place)
        {
            let left = schedule.with(change);
            place = match self.takes(&mut other, &mut schedule, left) {
                true => 0,
                false => place + 1,
            };
        }
        self.thin_steps(&mut other);
        self.replaces(tree, other)
    }

    /// Asks the receiver of a message what its sender was asked: a request that is only passed on needs no message then. Says whether
    /// that has saved one.
    fn ask_directly(&mut self, tree: &mut Ron) -> bool {
        let Some(schedule) = self.steps_of(tree).filter(|it| it.len() <= OTHERS_MAX) else {
            return false;
        };
        let mut timed = tree.clone();
        let left = schedule.without(&BTreeSet::new(), 1);
        let (messages, jobs) = (left.messages.item_lines().len(), left.requests.len());
        put(&mut timed, left);
        let all = (0..messages).flat_map(|message| (0..jobs).map(move |job| (message, job)));
        for other in all
            .rev()
            .filter_map(|(message, job)| asked_at_receiver(&timed, message, job))
        {
            if !self.is_over()
                && let Some(other) = self.fails(&other)
            {
                *tree = other;
                return true;
            }
        }
        false
    }

    /// Takes this for the tree if fewer messages arrive in it. Says whether it does.
    fn replaces(&mut self, tree: &mut Ron, other: Ron) -> bool {
        let is_better = self.deliveries(&other) < self.deliveries(tree);
        match is_better {
            true => *tree = other,
            false => self.goes_back(),
        }
        is_better
    }

    /// Leaves out steps as long as any can go. Says whether one could.
    fn thin_steps(&mut self, tree: &mut Ron) -> bool {
        let mut has_changed = false;
        while let Some(mut schedule) = self.steps_of(tree)
            && self.thin_steps_once(tree, &mut schedule)
        {
            has_changed = true;
        }
        has_changed
    }

    fn thin_steps_once(&mut self, tree: &mut Ron, schedule: &mut Schedule) -> bool {
        let mut leave_out = |tree: &mut Ron, schedule: &mut Schedule, gone: BTreeSet<usize>| {
            let left = schedule.without(&gone, 1);
            self.takes(tree, schedule, left)
        };
        let mut has_changed = false;
        let mut groups = schedule.alike().into_iter();
        while let Some(group) = groups.next() {
            if leave_out(tree, schedule, group) {
                has_changed = true;
                groups = schedule.alike().into_iter();
            }
        }
        let mut size = schedule.len().div_ceil(2);
        while size > 0 {
            // What is last is needed least by others.
            let mut end = schedule.len();
            while end > 0 {
                let gone = (end.saturating_sub(size)..end).collect();
                has_changed |= leave_out(tree, schedule, gone);
                end = end.saturating_sub(size).min(schedule.len());
            }
            size /= 2;
        }
        if has_changed || schedule.len() > PAIRS_MAX {
            return has_changed;
        }
        let mut pairs = (0..schedule.len()).flat_map(|one| (0..one).map(move |other| [one, other]));
        pairs.any(|pair| leave_out(tree, schedule, pair.into()))
    }

    /// Lets only this happen, if it fails then as well.
    fn takes(&mut self, tree: &mut Ron, schedule: &mut Schedule, left: Left) -> bool {
        if self.is_over() {
            return false;
        }
        let mut other = tree.clone();
        put(&mut other, left);
        let Some(other) = self.fails(&other) else {
            return false;
        };
        let Some(now) = self.steps_of(&other) else {
            return false;
        };
        (*tree, *schedule) = (other, now);
        true
    }

    fn steps_of(&mut self, tree: &Ron) -> Option<Schedule> {
        let mut scenario = self.surroundings.read(tree)?;
        self.schedule(&mut scenario).map(|(schedule, ..)| schedule)
    }
}

/// Lets only these messages arrive and only these timers run out, and leaves out the requests that are gone.
fn put(tree: &mut Ron, left: Left) {
    // Messages on one way stay in their order, if the network keeps it.
    let network = tree.field("network");
    let fifo = network.and_then(|network| Some(("fifo", network.field("fifo")?.clone())));
    let said = fifo.into_iter().chain([("deliver", left.messages)]);
    let network = Ron::Struct(String::new(), said.collect());
    let timing = Ron::Struct("Written".to_owned(), vec![("timers", left.timers)]);
    tree.set("network", network);
    tree.set("timing", timing);
    if let Some(Ron::List(jobs)) = tree.field("workload").map(Ron::written)
        && jobs.len() == left.requests.len()
    {
        let mut stays = left.requests.into_iter();
        jobs.retain(|_| stays.next().unwrap_or(true));
    }
}

fn time(at: Span, slower: u64) -> Ron {
    Ron::text(&at.saturating_mul(slower).to_string())
}

/// Makes all times longer that are in a value.
fn slow_down(value: &mut Ron, slower: u64) {
    match value {
        Ron::Leaf(text) => {
            let quoted = text.trim_matches('"');
            if quoted.len() < text.len()
                && let Ok(at) = quoted.parse::<Span>()
            {
                *value = time(at, slower);
            }
        }
        Ron::Struct(_, fields) => fields
            .iter_mut()
            .for_each(|(_, value)| slow_down(value, slower)),
        Ron::Tuple(_, items) | Ron::List(items) => {
            items.iter_mut().for_each(|value| slow_down(value, slower));
        }
        Ron::File(_) | Ron::Map(_) | Ron::Default(_) => {}
    }
}

/// All crashes as they were, and what else is more than the time that something takes.
fn crashes(tree: &mut Ron, records: &[&Record], slower: u64, behind: u64) -> Ron {
    let Some(Ron::List(faults)) = tree.field("faults").map(Ron::written) else {
        return Ron::List(Vec::new());
    };
    let is_lasting =
        |fault: &&Ron| matches!(fault, Ron::Struct(name, _) if LASTING.contains(&name.as_str()));
    let mut all: Vec<Ron> = faults.iter().filter(is_lasting).cloned().collect();
    all.iter_mut().for_each(|fault| slow_down(fault, slower));
    let mut down: BTreeMap<NodeId, (usize, Span)> = BTreeMap::new();
    for record in records {
        let at = Span::from_nanos(record.at.as_nanos());
        match record.what {
            What::Crash(_) => {
                let fields = vec![
                    ("node", Ron::Leaf(record.node.0.to_string())),
                    (
                        "at",
                        time(at.saturating_add(Span::from_nanos(behind)), slower),
                    ),
                ];
                down.insert(record.node, (all.len(), at));
                all.push(Ron::Struct("Crash".to_owned(), fields));
            }
            What::Recover(_) => {
                if let Some((place, since)) = down.remove(&record.node) {
                    let long = (at.as_nanos() - since.as_nanos()).saturating_sub(behind);
                    let long = Span::from_nanos(long);
                    all[place].set("for", time(long, slower));
                }
            }
            _ => {}
        }
    }
    Ron::List(all)
}
