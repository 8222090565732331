//! Why a promise was broken: a short story in causal order, with the lines of the scenario behind it.
//!
//! It is read off the trace alone and knows no protocol: what led to the event that made the debt (`words.rs`), what
//! became of the messages to those who were left out (`missed.rs`), what went wrong with those who took part
//! (`impairments.rs`), and who fell silent (`silences.rs`). Where a process drew a conclusion because a timer ran out, it is
//! told what it had waited for (`waits.rs`); where it counted messages, who had sent them (`votes.rs`). A fault is told if
//! it touched one of these, else not. A time that was too long has the story of the slowest (`slowest.rs`), and a quantity that was
//! too high that of the moment at which it was highest (`highest.rs`).

mod highest;
mod impairments;
mod missed;
mod silences;
mod slowest;
mod votes;
mod waits;
mod warnings;
mod whereabouts;
mod words;

use std::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Action, FaultCount};
use sim_core::trace::{Record, Trace, What, causes};

use super::judge::{Finding, Reason};
use super::{ms, plan};
use crate::format::{Behaviour, FaultKind, Place, Scenario};

/// Longest chain of causes that is told; the middle of a longer one is left out.
const CHAIN_MAX: usize = 12;
/// Longest end of a chain that is told of what happened before it.
const EARLIER_MAX: usize = 3;
/// Most things of one sort that are told one by one.
const TOLD_MAX: usize = 4;

/// The last event that can have mattered, where only a trace says why something was violated.
pub(super) fn last_that_matters(finding: &Finding) -> Option<u64> {
    match (&finding.violation, finding.slowest) {
        // Who breaks a promise for ever did so because of earlier events. What is owed could have been done until the end.
        (Some(violation), _) if finding.broken.is_some() || finding.kind == "always" => {
            Some(violation.since.event)
        }
        (Some(_), _) => Some(u64::MAX),
        (None, slowest) => slowest.or(finding.highest).map(|(_, end)| end.event),
    }
}

/// Gives violations their reasons, as far as nothing behind event `known` matters.
pub(super) fn explain(
    scenario: &Scenario,
    (trace, known): (&Trace, u64),
    counts: &[FaultCount],
    findings: &mut [Finding],
) {
    let evidence = Evidence::new(scenario, trace, counts);
    for finding in findings.iter_mut().filter(|finding| finding.is_violation()) {
        let Some(end) = last_that_matters(finding).filter(|end| *end <= known) else {
            continue;
        };
        if let Some(violation) = &finding.violation {
            let left_out = violation.nodes.iter().copied().collect();
            let chain = causes::of(trace, violation.since.event);
            let before = violation
                .before
                .map(|before| causes::of(trace, before.event));
            let begun = violation.begun.map(|begun| causes::of(trace, begun.event));
            let story = Story::new(&evidence, chain, left_out, end);
            let mut words = violation.what.split_whitespace();
            let name = words.find(|word| word.starts_with('#'));
            let name = name.map(|name| name.trim_end_matches(|c: char| !c.is_alphanumeric()));
            let (before, begun) = (before.unwrap_or_default(), begun.unwrap_or_default());
            finding.why = story.tell(&before, &begun, name);
        } else if let Some((since, _)) = finding.highest {
            finding.why = evidence.highest(since, end);
        } else if let Some((since, _)) = finding.slowest {
            finding.why = evidence.slowest(since, end, finding.subject == "virtual_time");
        }
    }
}

/// Returns the causal history of the panic that ends `trace`, or nothing if the trace ends earlier.
pub(super) fn panic(scenario: &Scenario, trace: &Trace, counts: &[FaultCount]) -> Vec<Reason> {
    let Some(panic) = trace.records.last().filter(|last| last.what == What::Panic) else {
        return Vec::new();
    };
    let evidence = Evidence::new(scenario, trace, counts);
    let chain = causes::of(trace, panic.id);
    Story::new(&evidence, chain, BTreeSet::from([panic.node]), panic.id).tell(&[], &[], None)
}

/// All that is known of a run.
struct Evidence<'a> {
    scenario: &'a Scenario,
    trace: &'a Trace,
    counts: &'a [FaultCount],
    /// Where each fault is written, by its number.
    places: Vec<Option<Place>>,
    /// The event with which each record's chain of causes begins.
    roots: Vec<u64>,
    /// What became of messages after they were sent: their numbers, in order, and the places of the records.
    fates: Vec<(u64, usize)>,
}

impl<'a> Evidence<'a> {
    fn new(scenario: &'a Scenario, trace: &'a Trace, counts: &'a [FaultCount]) -> Self {
        let mut roots: Vec<u64> = Vec::with_capacity(trace.records.len());
        for record in &trace.records {
            // A cause is older, so its root is known.
            let cause = trace.records[..roots.len()]
                .binary_search_by_key(&record.cause, |cause| cause.id)
                .ok();
            roots.push(cause.map_or(record.id, |place| roots[place]));
        }
        let fate = |(place, record): (usize, &Record)| match record.what {
            What::Recv { msg, .. } | What::Drop { msg, .. } | What::Hold { msg, .. } => {
                Some((msg, place))
            }
            _ => None,
        };
        let mut fates: Vec<(u64, usize)> =
            trace.records.iter().enumerate().filter_map(fate).collect();
        fates.sort();
        Evidence {
            scenario,
            trace,
            counts,
            places: plan::fault_places(scenario),
            roots,
            fates,
        }
    }

    /// Something that happened, with no fault behind it.
    fn event(&self, record: &Record, text: String) -> Reason {
        Reason {
            event: record.id,
            text: format!("{}  {text}", ms(record.at)),
            cause: None,
            place: None,
        }
    }

    /// Something that a fault did.
    fn fault(&self, record: &Record, fault: u32, text: String) -> Reason {
        Reason {
            cause: Some(self.trace.fault_id(fault).to_owned()),
            place: self.places.get(fault as usize).copied().flatten(),
            ..self.event(record, text)
        }
    }

    /// What the fault of this number is, if it is one of the scenario and not of its network.
    fn kind(&self, fault: u32) -> Option<&FaultKind> {
        let fault = self.scenario.faults.get(fault as usize)?;
        Some(&fault.kind)
    }

    /// The event with which the chain of causes of this one begins.
    fn root(&self, record: &Record) -> Option<u64> {
        let records = &self.trace.records;
        let place = records.binary_search_by_key(&record.id, |it| it.id).ok()?;
        self.roots.get(place).copied()
    }

    /// What became of a message after it was sent, in order.
    fn fates(&self, msg: u64) -> impl Iterator<Item = &'a Record> + '_ {
        let first = self.fates.partition_point(|(other, _)| *other < msg);
        let of_it = self.fates[first..].iter();
        let of_it = of_it.take_while(move |(other, _)| *other == msg);
        let trace = self.trace;
        of_it.map(|(_, place)| &trace.records[*place])
    }

    /// When a message got to its receiver, which may have been down.
    fn end(&self, msg: u64) -> Option<&'a Record> {
        let received = |record: &&Record| matches!(record.what, What::Recv { .. });
        let refused = |record: &&Record| matches!(record.what, What::Drop { why, .. } if why.is_at_receiver());
        let found = self.fates(msg).find(received);
        found.or_else(|| self.fates(msg).find(refused))
    }

    /// The fault that held up a message until it was received at `at`, if ever: its receiver was paused or busy, or its sender
    /// put it off.
    fn hindrance(&self, send: &Record, to: NodeId, at: Option<SimTime>) -> Option<u32> {
        let holds_up = |record: &Record, fault: u32| match self.kind(fault) {
            Some(
                FaultKind::Pause { .. }
                | FaultKind::Slow { .. }
                | FaultKind::BrownOut { .. }
                | FaultKind::SlowDisk { .. },
            ) => record.node == to,
            Some(FaultKind::Byzantine { behaviour, .. }) => {
                let delays = |it: &Behaviour| matches!(it, Behaviour::Delay { .. });
                record.node == send.node && behaviour.iter().any(delays)
            }
            _ => false,
        };
        let mut active = None;
        for record in &self.trace.records {
            if at.is_some_and(|at| record.at >= at) {
                break;
            }
            match record.what {
                What::Fault(fault) if holds_up(record, fault) => active = Some(fault),
                What::Over(fault) if record.at < send.at && active == Some(fault) => active = None,
                _ => (),
            }
        }
        active.filter(|fault| self.struck(*fault))
    }

    /// Did the fault make a difference?
    fn struck(&self, fault: u32) -> bool {
        self.counts
            .get(fault as usize)
            .is_some_and(|count| count.fired > 0)
    }
}

/// What led to one violation.
struct Story<'a> {
    evidence: &'a Evidence<'a>,
    /// What led to the event that broke the promise or made the debt.
    chain: Vec<&'a Record>,
    /// Where it began, and the last event that can have mattered.
    root: u64,
    end: u64,
    /// Who acted in it.
    actors: BTreeSet<NodeId>,
    /// Who was left out, or did something wrong.
    left_out: BTreeSet<NodeId>,
    /// Who else had a hand in it: who did not answer, who voted.
    others: BTreeSet<NodeId>,
}

impl<'a> Story<'a> {
    fn new(
        evidence: &'a Evidence<'a>,
        chain: Vec<&'a Record>,
        left_out: BTreeSet<NodeId>,
        end: u64,
    ) -> Self {
        Story {
            evidence,
            root: chain.first().map_or(u64::MAX, |first| first.id),
            end,
            actors: chain.iter().map(|record| record.node).collect(),
            chain,
            left_out,
            others: BTreeSet::new(),
        }
    }

    /// The records that may have mattered, each with where its chain of causes began.
    fn records(&self) -> impl Iterator<Item = (&'a Record, u64)> + '_ {
        let all = self.evidence.trace.records.iter();
        all.zip(self.evidence.roots.iter().copied())
            .take_while(|(record, _)| record.id <= self.end)
    }

    /// Does the process take part in this story?
    fn takes_part(&self, node: NodeId) -> bool {
        [&self.actors, &self.left_out, &self.others]
            .iter()
            .any(|some| some.contains(&node))
    }

    /// Tells the story. `earlier` is the chain of causes of an earlier event without which this would be no violation, `begun` how the
    /// operation began that this is about, and `name` its name in messages.
    fn tell(
        mut self,
        earlier: &[&'a Record],
        begun: &[&'a Record],
        name: Option<&str>,
    ) -> Vec<Reason> {
        let mut told = self.steps();
        let mut delayed = Vec::new();
        if let Some(first) = begun.first().filter(|first| first.id != self.root) {
            told.extend(begun.iter().flat_map(|record| self.happened(record)));
            delayed = self.told(&self.came_to_nothing(|_, root| root == first.id));
            let ends = delayed.iter().flat_map(|(it, _)| [it.from, it.to]);
            self.others.extend(ends);
        }
        let known: BTreeSet<u64> = (self.chain.iter().map(|step| step.id))
            .chain(told.iter().map(|reason| reason.event))
            .collect();
        let unknown = earlier.iter().filter(|record| !known.contains(&record.id));
        told.extend((unknown.rev().take(EARLIER_MAX)).flat_map(|record| self.happened(record)));

        let in_vain = self.in_vain();
        let concluded = !in_vain.is_empty() && self.is_a_conclusion();
        let mut missed = in_vain.missed;
        missed.extend(self.kept_from_them(earlier));
        missed.extend(delayed);
        told.extend(in_vain.others);
        self.others.extend(in_vain.of);
        if !concluded {
            let known: BTreeSet<u64> = missed.iter().map(|(it, _)| it.record.id).collect();
            let more = self.missed().into_iter();
            missed.extend(more.filter(|(it, _)| !known.contains(&it.record.id)));
        }
        told.extend(self.votes());
        if missed.is_empty() && self.end == u64::MAX {
            told.extend(self.last_exchange());
        }

        let impairments = self.impairments(&missed);
        told.extend(missed.into_iter().map(|(_, reason)| reason));
        told.extend(impairments);
        told.extend(name.into_iter().flat_map(|name| self.whereabouts(name)));
        told.extend(self.warnings(name));
        told.sort_by_key(|reason| reason.event);
        told.dedup();
        told.extend(self.silences());
        told
    }

    /// Was this broken because somebody had waited in vain, and not because others did not hear of it?
    fn is_a_conclusion(&self) -> bool {
        let last = self.chain.last();
        let cause = last.and_then(|last| self.evidence.trace.get(last.cause));
        self.end != u64::MAX || matches!(cause.map(|it| it.what), Some(What::Timer(_)))
    }

    /// The chain of causes, the middle of a long one left out.
    fn steps(&self) -> Vec<Reason> {
        let mut told: Vec<Reason> = self.before().into_iter().collect();
        let mut steps = self.chain.as_slice();
        while let Some((step, rest)) = steps.split_first() {
            let beats = Self::beats(steps);
            if beats > 1 {
                told.extend(self.beat(steps[1], steps[2 * beats - 1], beats));
                steps = &steps[2 * beats..];
            } else {
                told.extend(self.happened(step));
                told.extend(self.marked(step));
                steps = rest;
            }
        }
        if told.len() > CHAIN_MAX {
            let (first, left_out) = (CHAIN_MAX / 2, told.len() - CHAIN_MAX);
            let gap = Reason {
                text: format!("… {left_out} more steps"),
                cause: None,
                place: None,
                ..told[first]
            };
            told.splice(first..first + left_out, [gap]);
        }
        told
    }

    /// If the story ends with a repeated delivery: the first delivery of the same message.
    fn before(&self) -> Option<Reason> {
        let last = self.chain.last().filter(|last| last.id == self.end)?;
        let What::Deliver(text) = last.what else {
            return None;
        };
        let same = |record: &&Record| record.node == last.node && record.what == last.what;
        let mut earlier = self.records().map(|(record, _)| record);
        let first = earlier.find(same).filter(|first| first.id < last.id)?;
        let text = self.evidence.trace.text(text);
        let said = format!("node {} delivered {text}, for the first time", first.node.0);
        Some(self.evidence.event(first, said))
    }

    /// Who of those who were left out was cut from whom of the others by a partition; else who was on which side of it.
    fn parted(&self, fault: u32, others: &BTreeSet<NodeId>) -> (Vec<NodeId>, Vec<NodeId>) {
        let faults = plan::faults(self.evidence.scenario).list;
        let cut = faults.iter().find_map(|planned| match &planned.action {
            Action::Cut { cut, .. } if planned.number == fault => Some(cut),
            _ => None,
        });
        let Some(cut) = cut else {
            return (vec![], vec![]);
        };
        let apart = |a: &NodeId, b: &NodeId| cut.blocks(*a, *b) || cut.blocks(*b, *a);
        let of_others = || others.difference(&self.left_out).copied();
        let left_out = self.left_out.iter().copied();
        let left_out = left_out.filter(|node| of_others().any(|other| apart(&other, node)));
        let cut_from = |other: &NodeId| self.left_out.iter().any(|node| apart(other, node));
        let some = (left_out.collect(), of_others().filter(cut_from).collect());
        let is_so = |(a, b): &(Vec<NodeId>, Vec<NodeId>)| {
            !a.is_empty() && a.iter().all(|a| b.iter().all(|b| apart(a, b)))
        };
        if is_so(&some) {
            return some;
        }
        // There are some of them on both sides, as if two decide differently.
        let all: BTreeSet<NodeId> = others.union(&self.left_out).copied().collect();
        let first = all.first().copied();
        let sides = all.into_iter();
        let sides = sides.partition(|node| !first.is_some_and(|first| apart(&first, node)));
        Some(sides).filter(is_so).unwrap_or_default()
    }
}

/// Did a message to another process leave, and to whom?
fn sent(record: &Record) -> Option<NodeId> {
    match record.what {
        What::Send { to, .. } if to != record.node => Some(to),
        _ => None,
    }
}
