//! Correct nodes and calm periods.
//!
//! The scenario supplies the kind and the schedule of each fault. The trace supplies only first
//! effects, and the start of a fault that an event triggers.

use std::collections::BTreeSet;
use std::ops::Range;

use engine::trace::{DropReason, FaultNumber, Trace, TraceEvent, TraceEventKind as Kind};
use format::{
    BehaviorSpec, FaultDefinition, FaultDuration, FaultKind, NodeSet, Scenario, Timing, TriggerSpec,
};
use kernel::id::NodeId;
use kernel::time::SimDuration;

use super::history::{Moment, NEVER, Time};

/// An assumption about the effects of faults that a trace does not show, such as a clock reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HiddenEffects {
    /// There are none, which gives the earliest deadlines.
    None,
    /// Each occurs when its fault starts, which gives the latest deadlines.
    Immediate,
}

/// The time during which one crash covers a node.
struct Outage {
    node: NodeId,
    during: Range<Moment>,
}

/// The faults of a run.
#[derive(Default)]
pub struct Faults {
    outages: Vec<Outage>,
    /// The moments at which nodes crashed permanently.
    pub permanent_crashes: Vec<(NodeId, Moment)>,
    omissions: Vec<(NodeId, Moment)>,
    byzantine: Vec<(NodeId, Moment)>,
    /// The times during which nodes are not members.
    absences: Vec<Outage>,
    /// The periods that are not calm for any obligation.
    disruptions: Vec<Range<Time>>,
    /// The periods that are not calm if their fault had an effect that the trace does not show.
    hidden_disruptions: Vec<Range<Time>>,
    /// The global stabilization time, and the ends of the temporary faults other than crashes that
    /// have had an effect.
    pub repairs: Vec<Moment>,
}

/// One activation of a fault.
struct Activation<'a> {
    number: FaultNumber,
    kind: &'a FaultKind,
    during: Range<Moment>,
    is_temporary: bool,
}

impl Faults {
    /// Derives the faults of a run that ends at `end`.
    pub fn new(scenario: &Scenario, trace: &Trace, end: Time) -> Faults {
        let mut faults = Faults::default();
        if let Timing::PartiallySynchronous { gst, .. } = scenario.timing {
            faults.disruptions.push(0..gst.as_nanos());
            faults.repairs.push(Moment::before(gst.as_nanos()));
        }
        faults.add_membership(trace);
        let numbered = (0..).map(FaultNumber).zip(&scenario.faults);
        let all =
            numbered.flat_map(|(number, fault)| activations(scenario, number, fault, trace, end));
        let mut all = Vec::from_iter(all);
        // The effect of a temporary crash depends on the permanent ones.
        all.sort_by_key(|it| (it.during.end != Moment::NEVER, it.during.start));
        let mut effective = BTreeSet::new();
        for activation in &all {
            let effect = faults.add(activation, &all, scenario.nodes, trace);
            effective.extend(effect.is_some().then_some(activation.number));
            if activation.is_temporary
                && effective.contains(&activation.number)
                && !matches!(activation.kind, FaultKind::Crash { .. })
            {
                faults.repairs.push(activation.during.end);
            }
            faults.disruptions.extend(effect.filter(|_| activation.is_temporary));
        }
        faults
    }

    fn add_membership(&mut self, trace: &Trace) {
        for (index, event) in trace.events.iter().enumerate() {
            let is_join =
                |it: &&TraceEvent| it.node == event.node && matches!(it.kind, Kind::Join(_));
            let moment = Moment::of(event);
            match event.kind {
                Kind::Absent(_) => {
                    let start = if moment.at == 0 { Moment::before(0) } else { moment };
                    let end = trace.events[index..].iter().find(is_join);
                    let during = start..end.map_or(Moment::NEVER, Moment::of);
                    self.absences.push(Outage { node: event.node, during });
                }
                Kind::Join(_) => self.disruptions.push(moment.at..moment.at),
                _ => {}
            }
        }
    }

    /// Records the nodes that an activation affects, and returns the time from its first effect
    /// until its effects end.
    fn add(
        &mut self,
        activation: &Activation<'_>,
        all: &[Activation<'_>],
        nodes: u32,
        trace: &Trace,
    ) -> Option<Range<Time>> {
        let Activation { number, kind, ref during, is_temporary } = *activation;
        let (start, end) = (during.start.at, during.end.at);
        let members = |set: &NodeSet| set.resolve(nodes, || panic!("unsupported random set"));
        let target = |set: &NodeSet| match members(set)[..] {
            [node] => node,
            _ => panic!("the reference supports only one target of {kind:?}"),
        };
        let events = trace.events.iter();
        let mut events = events.filter(|it| (start..=end).contains(&it.at.as_nanos()));
        let is_own_drop = |event: &&TraceEvent| match event.kind {
            Kind::Drop { reason, .. } => reason.fault() == Some(number),
            Kind::Hold { fault, .. } => fault == number,
            _ => false,
        };
        match kind {
            FaultKind::Crash { node, .. } => {
                let node = target(node);
                let permanent = first(&self.permanent_crashes, node);
                if permanent < during.start {
                    return None;
                }
                self.outages.push(Outage { node, during: during.clone() });
                if end == NEVER {
                    self.permanent_crashes.push((node, during.start));
                }
                // A crash at the instant of a permanent one may have had no effect.
                (permanent.at != start || events.any(|it| it.kind == Kind::Crash(number)))
                    .then_some(start..end)
            }
            FaultKind::Pause { .. } => {
                // A node that is down cannot pause, and then the trace has no event.
                events.any(|it| it.kind == Kind::Fault(number)).then_some(start..end)
            }
            FaultKind::Omission { node, .. } => {
                let moment = Moment::of(events.find(is_own_drop)?);
                self.omissions.push((target(node), moment));
                Some(moment.at..end)
            }
            FaultKind::Byzantine { node, behavior } => {
                let node = target(node);
                let deviation = match behavior[..] {
                    [BehaviorSpec::Forge { .. }] => {
                        events.find(|it| it.node == node && matches!(it.kind, Kind::Send { .. }))
                    }
                    [BehaviorSpec::Delay { .. }] | [] | [_, _, ..] => {
                        panic!("the reference does not support {behavior:?}")
                    }
                    // The first event is the start of the fault, and the others are its effects.
                    [_] => events.filter(|it| it.kind == Kind::Fault(number)).nth(1),
                };
                self.byzantine.push((node, Moment::of(deviation?)));
                None
            }
            FaultKind::Partition { .. } | FaultKind::OneWay { .. } | FaultKind::Isolate { .. } => {
                // The trace names only one of the partitions that block a message.
                let overlaps = |it: &Activation<'_>| {
                    it.number != number
                        && it.kind.traits().is_partition
                        && it.during.start.at <= end
                        && start <= it.during.end.at
                };
                if is_temporary && all.iter().any(overlaps) {
                    self.hidden_disruptions.push(start..end);
                }
                Some(events.find(is_own_drop)?.at.as_nanos()..end)
            }
            FaultKind::Degrade { delay: None, .. } => {
                Some(events.find(is_own_drop)?.at.as_nanos()..end)
            }
            FaultKind::Degrade { from, to, loss, .. } if loss.is_never() => {
                let (senders, receivers) = (members(from), members(to));
                let fates = events.filter_map(|send| match send.kind {
                    Kind::Send { to, .. }
                        if to != send.node
                            && senders.contains(&send.node)
                            && receivers.contains(&to) =>
                    {
                        Some((send.at.as_nanos(), arrival(trace, send)))
                    }
                    _ => None,
                });
                let fates = Vec::from_iter(fates);
                let arrived = fates.iter().filter_map(|&(sent, arrival)| Some((sent, arrival?)));
                let last = arrived.clone().map(|it| it.1).fold(end, Time::max);
                // A message that was lost may have been delayed first.
                if is_temporary && let Some(&(sent, _)) = fates.first() {
                    self.hidden_disruptions.push(sent..last);
                }
                Some(arrived.map(|it| it.0).min()?..last)
            }
            FaultKind::Drift { node, .. } => {
                if is_temporary {
                    self.hidden_disruptions.push(start..end);
                }
                let node = target(node);
                let timer = events.find(|it| it.node == node && matches!(it.kind, Kind::Arm(..)));
                Some(timer?.at.as_nanos()..end)
            }
            FaultKind::Skew { .. } => {
                if is_temporary {
                    self.hidden_disruptions.push(start..end);
                }
                None
            }
            // A step is permanent, and the trace has the changes of the membership.
            FaultKind::Step { .. }
            | FaultKind::Eavesdrop { .. }
            | FaultKind::Join { .. }
            | FaultKind::Leave { .. } => None,
            _ => panic!("the reference does not support {kind:?}"),
        }
    }

    /// Returns the first moment from `since` on at which a node is not correct.
    pub fn faulty_from(&self, node: NodeId, since: Moment) -> Moment {
        let lists = [&self.permanent_crashes, &self.omissions, &self.byzantine];
        let absences = self.absences.iter().filter(|it| it.node == node && since < it.during.end);
        let starts = absences.map(|it| it.during.start).chain(lists.map(|it| first(it, node)));
        starts.fold(Moment::NEVER, Moment::min).max(since)
    }

    pub fn is_correct(&self, node: NodeId, moment: Moment) -> bool {
        self.faulty_from(node, moment) > moment
    }

    pub fn byzantine_from(&self, node: NodeId) -> Moment {
        first(&self.byzantine, node)
    }

    pub fn is_byzantine(&self, node: NodeId, moment: Moment) -> bool {
        self.byzantine_from(node) <= moment
    }

    pub fn is_down(&self, node: NodeId, moment: Moment) -> bool {
        self.outages.iter().any(|it| it.node == node && it.during.contains(&moment))
    }

    /// Returns the first moment from `since` on at which a node crashes or leaves.
    pub fn next_stop(&self, node: NodeId, since: Moment) -> Moment {
        let stops = self.outages.iter().chain(&self.absences).filter(|it| it.node == node);
        let starts = stops.map(|it| it.during.start).filter(|it| *it >= since);
        starts.fold(Moment::NEVER, Moment::min)
    }

    /// Returns the moments at which a node stops, first omits a message or first acts Byzantine.
    pub fn failures(&self, node: NodeId) -> impl Iterator<Item = Moment> {
        let stops = self.outages.iter().chain(&self.absences).filter(move |stop| stop.node == node);
        // Another temporary crash of a node that is down has no effect.
        let is_effective = move |stop: &&Outage| {
            stop.during.end == Moment::NEVER
                || !self.outages.iter().any(|other| {
                    other.node == node
                        && other.during.start < stop.during.start
                        && stop.during.start < other.during.end
                })
        };
        let starts = stops.filter(is_effective).map(|stop| stop.during.start);
        starts.chain([first(&self.omissions, node), self.byzantine_from(node)])
    }

    /// Returns whether a node has crashed, has left, or has not joined yet.
    pub fn has_stopped(&self, node: NodeId, moment: Moment) -> bool {
        self.next_stop(node, Moment::START) <= moment || self.joined(node, Moment::START) > moment
    }

    /// Returns the first moment from `since` on at which a node is a member.
    pub fn joined(&self, node: NodeId, since: Moment) -> Moment {
        let absence = self.absences.iter().find(|it| it.node == node && it.during.contains(&since));
        absence.map_or(since, |it| it.during.end)
    }

    /// Returns the moments at which a node joins.
    pub fn joins(&self, node: NodeId) -> impl Iterator<Item = Moment> {
        let ends = self.absences.iter().filter(move |it| it.node == node).map(|it| it.during.end);
        ends.filter(|it| *it != Moment::NEVER)
    }

    /// Returns the moments at which a node restarts or joins.
    pub fn starts(&self, node: NodeId) -> impl Iterator<Item = Moment> {
        let ends = self.outages.iter().filter(move |outage| outage.node == node);
        let restarts = ends.map(|outage| outage.during.end);
        restarts
            .filter(move |end| *end != Moment::NEVER && !self.is_down(node, *end))
            .chain(self.joins(node))
    }

    /// Returns the moments at which crashes end.
    pub fn restarts(&self) -> impl Iterator<Item = Moment> {
        self.outages.iter().map(|it| it.during.end).filter(|it| *it != Moment::NEVER)
    }

    /// Returns the calm periods from `since` on, for an obligation that needs `nodes` to be up.
    pub fn calm_periods(
        &self,
        since: Time,
        nodes: &[NodeId],
        hidden: HiddenEffects,
    ) -> Vec<Range<Time>> {
        let outages = self.outages.iter().filter(|it| nodes.contains(&it.node));
        let mut disruptions =
            Vec::from_iter(outages.map(|it| it.during.start.at..it.during.end.at));
        disruptions.extend_from_slice(&self.disruptions);
        if hidden == HiddenEffects::Immediate {
            disruptions.extend_from_slice(&self.hidden_disruptions);
        }
        disruptions.sort_by_key(|it| it.start);
        let mut periods = Vec::new();
        let mut start = since;
        for disruption in disruptions {
            if start < disruption.start {
                periods.push(start..disruption.start);
            }
            start = start.max(disruption.end);
        }
        periods.push(start..NEVER);
        periods
    }
}

fn first(list: &[(NodeId, Moment)], node: NodeId) -> Moment {
    list.iter().filter(|it| it.0 == node).map(|it| it.1).fold(Moment::NEVER, Moment::min)
}

/// Returns the time at which the last copy of a message reached its receiver, even a crashed one.
fn arrival(trace: &Trace, send: &TraceEvent) -> Option<Time> {
    let Kind::Send { msg: number, to, .. } = send.kind else { return None };
    let is_arrival = |event: &&TraceEvent| match event.kind {
        Kind::Recv { .. } => event.cause == send.id,
        Kind::Drop {
            msg, peer, reason: DropReason::Down(_) | DropReason::NotReceived(_), ..
        } => (event.node, peer, msg) == (to, send.node, number),
        _ => false,
    };
    trace.events.iter().rfind(is_arrival).map(|it| it.at.as_nanos())
}

fn is_endless_series(fault: &FaultDefinition) -> bool {
    fault.repetition.is_some_and(|it| it.count.is_none() && it.until.is_none())
}

/// Returns whether nodes keep crashing, so that the system is never idle.
pub fn has_endless_crashes(scenario: &Scenario) -> bool {
    let mut faults = scenario.faults.iter();
    faults.any(|it| is_endless_series(it) && matches!(it.kind, FaultKind::Crash { .. }))
}

/// Returns the periods of a fault that first starts at `first`, up to the time `end`.
fn schedule(fault: &FaultDefinition, first: Time, end: Time) -> Vec<Range<Time>> {
    let period = |start: Time| match fault.end {
        FaultDuration::Forever => start..NEVER,
        FaultDuration::Until(until) => start..until.as_nanos(),
        _ => {
            let length = fault.fixed_end().expect("the fault should end").as_nanos();
            start..start + length - fault.earliest_start().as_nanos()
        }
    };
    let Some(series) = fault.repetition else { return vec![period(first)] };
    let until = series.until.map_or(NEVER, SimDuration::as_nanos);
    let starts =
        (0..series.count.unwrap_or(u64::MAX)).map(|it| first + it * series.every.as_nanos());
    let periods = starts.take_while(|start| *start < until.min(end)).map(period);
    periods.map(|it| it.start..it.end.min(until)).collect()
}

fn activations<'a>(
    scenario: &Scenario,
    number: FaultNumber,
    fault: &'a FaultDefinition,
    trace: &Trace,
    end: Time,
) -> Vec<Activation<'a>> {
    let starts = trace.events.iter();
    // Crashes of one node with the same trigger share one event.
    let is_twin = |other: &FaultDefinition| {
        matches!(
            (&fault.kind, &other.kind, &fault.trigger),
            (FaultKind::Crash { node, .. }, FaultKind::Crash { node: twin, .. }, Some(TriggerSpec::When(_)))
                if node == twin && fault.trigger == other.trigger
        )
    };
    let starts = starts.filter(|it| match it.kind {
        Kind::Crash(other) => {
            other == number || scenario.faults.get(other.index()).is_some_and(|it| is_twin(it))
        }
        kind => kind == Kind::Fault(number),
    });
    let starts = Vec::from_iter(starts.map(Moment::of));
    let first = match (&fault.trigger, starts.first()) {
        (None | Some(TriggerSpec::At(_)), _) => fault.earliest_start().as_nanos(),
        (_, Some(start)) => start.at,
        (_, None) => return Vec::new(),
    };
    let activation = |period: Range<Time>| {
        let start = starts.iter().copied().find(|it| it.at == period.start);
        Activation {
            number,
            kind: &fault.kind,
            during: start.unwrap_or(Moment::before(period.start))..Moment::before(period.end),
            is_temporary: period.end != NEVER && !is_endless_series(fault),
        }
    };
    schedule(fault, first, end).into_iter().map(activation).collect()
}

/// Returns the last time at which a fault starts or ends, apart from endless series. A fault that
/// an event triggers counts as starting at `stop.at`.
pub fn last_scheduled_change(scenario: &Scenario) -> SimDuration {
    let finite = scenario.faults.iter().filter(|it| !is_endless_series(it));
    let periods = finite.flat_map(|fault| {
        let first = match fault.trigger {
            None => SimDuration::ZERO,
            Some(TriggerSpec::At(at) | TriggerSpec::Between(_, at)) => at,
            Some(TriggerSpec::When(_)) => scenario.stop.at,
        };
        schedule(fault, first.as_nanos(), NEVER)
    });
    let gst = match scenario.timing {
        Timing::PartiallySynchronous { gst, .. } => gst.as_nanos(),
        _ => 0,
    };
    let changes = periods.map(|it| if it.end == NEVER { it.start } else { it.end });
    SimDuration::from_nanos(changes.fold(gst, Time::max))
}
