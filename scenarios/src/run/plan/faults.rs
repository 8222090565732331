//! The faults of a scenario as the simulator takes them: sets of nodes resolved, random parts drawn.

use std::collections::BTreeMap;

use abstractions::byzantine;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::random::{Delay, Draws, Key, Purpose, Sampler};
use sim_core::kernel::time::Span;
use sim_core::sim::{self, Action, Cut, DiskFault, Nodes};

use super::{alike, name, number};
use crate::format::{
    Behaviour, DiskAfterCrash, Drift, Fault, FaultKind, Flap, Lasting, NodeSet, Scenario, Skew,
    Trigger, TriggerEvent, Wakes,
};

/// Who takes timers first after a pause.
pub(super) fn timers_first(scenario: &Scenario) -> Nodes {
    let mut all = Vec::new();
    for (place, fault) in scenario.faults.iter().enumerate() {
        if let FaultKind::Pause {
            node,
            wakes: Wakes::TimersFirst,
        } = &fault.kind
        {
            // Whoever it will befall.
            let node = match node {
                NodeSet::Marked(_) => &NodeSet::All,
                node => node,
            };
            all.extend(Planner::new(scenario, place).resolve(node, 0));
        }
    }
    all.into_iter().collect()
}

/// Everything that goes wrong with processes and partitions.
#[derive(Debug, Default)]
pub(in crate::run) struct Faults {
    /// For the engine.
    pub(in crate::run) list: Vec<sim::Fault>,
    /// For the programs of the processes that are Byzantine some time: what they do, in the order of the bits.
    pub(in crate::run) behaviours: BTreeMap<NodeId, Vec<byzantine::Behaviour>>,
}

/// The faults of a scenario. Their draws depend on what a fault says and on the process, not on its place in the list:
/// with another fault gone it strikes as before.
pub(in crate::run) fn faults(scenario: &Scenario) -> Faults {
    let mut all = Faults::default();
    for (place, fault) in scenario.faults.iter().enumerate() {
        Planner::new(scenario, place).plan(fault, &mut all);
    }
    all
}

struct Planner<'a> {
    scenario: &'a Scenario,
    number: u32,
    /// Tells this fault from others: what it says, and how many say the same before it.
    name: u64,
}

impl<'a> Planner<'a> {
    fn new(scenario: &'a Scenario, place: usize) -> Self {
        let text = &scenario.faults[place].text;
        let before = scenario.faults[..place].iter();
        let alike = alike(before.map(|other| other.text.as_str()), text);
        Planner {
            scenario,
            number: number(place),
            name: name(text, alike),
        }
    }

    fn draws(&self, purpose: Purpose, who: u64) -> Draws {
        Key::new(self.scenario.seed, purpose).at(who, self.name)
    }

    /// The processes of a set; sets of one fault are told apart by their place in it.
    fn resolve(&self, set: &NodeSet, place: u64) -> Vec<NodeId> {
        // Faults and jobs draw their nodes under one purpose: 0 is a fault, 1 a job, 2 and 3 a channel.
        let who = if place == 0 { 0 } else { 3 + place };
        set.resolve(self.scenario.nodes, self.draws(Purpose::Selection, who))
    }

    fn plan(&self, fault: &Fault, all: &mut Faults) {
        if fault.kind.chaos().is_some() {
            return;
        }
        let lasting = fault.end;
        let fault_of = |trigger, action| sim::Fault {
            number: self.number,
            trigger,
            action,
            lasting,
        };
        let aim = |action| match fault.kind.aim() {
            Some(mark) => Action::aimed_at(mark, action),
            None => action,
        };
        if let Some((cut, flap)) = self.cut(&fault.kind) {
            let flap = flap.map(|Flap { down, up }| (down, up));
            let action = aim(Action::Cut { cut, flap });
            all.list.push(fault_of(self.trigger(fault, None), action));
            return;
        }
        if fault.kind.aim().is_some() {
            let action = aim(self.action(NodeId(0), &fault.kind));
            self.add(fault, self.trigger(fault, None), action, &mut all.list);
            return;
        }
        let nodes = fault
            .kind
            .nodes()
            .expect("a fault that is no partition befalls nodes");
        for node in self.resolve(nodes, 0) {
            if let FaultKind::Churn { .. } = &fault.kind {
                self.churn(node, &fault.kind, &mut all.list);
                continue;
            }
            let trigger = self.trigger(fault, Some(node));
            if let FaultKind::Byzantine { behaviour, .. } = &fault.kind {
                for (place, behaviour) in (1..).zip(behaviour) {
                    let own = all.behaviours.entry(node).or_default();
                    let action = self.turn(node, place, behaviour, own);
                    all.list.push(fault_of(trigger.clone(), action));
                }
            } else {
                let action = self.action(node, &fault.kind);
                self.add(fault, trigger, action, &mut all.list);
            }
        }
    }

    /// A fault that strikes once, or again and again: until the run ends, or for some time.
    fn add(
        &self,
        fault: &Fault,
        trigger: sim::Trigger,
        action: Action,
        list: &mut Vec<sim::Fault>,
    ) {
        let (Some(every), sim::Trigger::At(first), Lasting::For(long)) =
            (fault.every, &trigger, fault.end)
        else {
            let (number, lasting) = (self.number, fault.end);
            list.push(sim::Fault {
                number,
                trigger,
                action,
                lasting,
            });
            return;
        };
        let stop = self.scenario.stop.at;
        let last = fault.last.filter(|last| *last <= stop);
        let is_due = |at: Span| at <= stop && last.is_none_or(|last| at < last);
        let mut at = *first;
        while is_due(at) {
            let next = at.saturating_add(every);
            // An endless series must not extend deadlines, or none would ever expire.
            let lasting = match last.is_some() {
                true => Lasting::For(long),
                false => Lasting::Again(long),
            };
            list.push(sim::Fault {
                number: self.number,
                trigger: sim::Trigger::At(at),
                action: action.clone(),
                lasting,
            });
            at = next;
        }
    }

    /// A node that comes and goes. What it draws is its own: how long the others stay changes nothing of it.
    fn churn(&self, node: NodeId, kind: &FaultKind, list: &mut Vec<sim::Fault>) {
        let FaultKind::Churn {
            stays,
            away,
            crashes,
            from,
            until,
            ..
        } = kind
        else {
            return;
        };
        let (stays, away) = (sampler(stays), sampler(away));
        let stop = self.scenario.stop.at;
        let end = until.unwrap_or(stop).min(stop);
        let draws = |time: u64| self.draws(Purpose::Fault, u64::from(node.0) | time << 32);
        // A law that gives nothing would never come to an end.
        let some = |long: Span| long.max(Span::from_nanos(1));
        let mut at = from.saturating_add(some(stays.sample(draws(0), 0)));
        for time in 0_u64.. {
            if at >= end {
                return;
            }
            let draws_now = draws(time);
            let long = some(away.sample(draws_now, 1));
            let back = at.saturating_add(long);
            let next = back.saturating_add(some(stays.sample(draws(time + 1), 0)));
            // Endless churn must not extend deadlines, or none would ever expire.
            let lasting = match until.is_some_and(|until| until <= stop) {
                true => Lasting::For(long),
                false => Lasting::Again(long),
            };
            let fault = |at, action| sim::Fault {
                number: self.number,
                trigger: sim::Trigger::At(at),
                action,
                lasting,
            };
            let crash = Action::Crash {
                node,
                disk_lost: false,
            };
            if draws_now.chance(2, *crashes) {
                list.push(fault(at, crash));
            } else {
                list.push(fault(at, Action::Leave(node)));
                list.push(fault(back, Action::Join(node)));
            }
            at = next;
        }
    }

    fn trigger(&self, fault: &Fault, node: Option<NodeId>) -> sim::Trigger {
        // A partition strikes once, so what it draws is nobody's.
        let who = node.map_or(u64::MAX, |node| u64::from(node.0));
        let own = || node.expect("the format lets partitions wait for nothing of one process");
        match fault.trigger.clone() {
            None => sim::Trigger::Start,
            Some(Trigger::At(at)) => sim::Trigger::At(at),
            Some(Trigger::Between(first, last)) => {
                let draws = self.draws(Purpose::Fault, who);
                let width = last.as_nanos() - first.as_nanos();
                let late = width
                    .checked_add(1)
                    .map_or_else(|| draws.word(0), |n| draws.below(0, n));
                sim::Trigger::At(first.saturating_add(Span::from_nanos(late)))
            }
            Some(Trigger::When(event)) => match event {
                TriggerEvent::AfterSends(copies) => sim::Trigger::AfterSends(own(), copies),
                TriggerEvent::AfterReceipts(count) => sim::Trigger::AfterReceipts {
                    node,
                    kind: None,
                    count,
                },
                TriggerEvent::AfterRecv { kind, count } => sim::Trigger::AfterReceipts {
                    node,
                    kind: Some(kind),
                    count,
                },
                TriggerEvent::AfterWrites(count) => sim::Trigger::AfterWrites(own(), count),
                TriggerEvent::AfterEffects(count) => sim::Trigger::AfterEffects(own(), count),
                TriggerEvent::Mark { name, count } => sim::Trigger::OnMark { node, name, count },
            },
        }
    }

    fn action(&self, node: NodeId, kind: &FaultKind) -> Action {
        let disk = |flaw| Action::Disk { node, flaw };
        let about = |width: u64| {
            let draws = self.draws(Purpose::Clock, u64::from(node.0));
            let drawn = draws.below(0, 2 * width + 1);
            i64::try_from(drawn).unwrap_or(0) - i64::try_from(width).unwrap_or(0)
        };
        match kind {
            FaultKind::Crash { disk, .. } => Action::Crash {
                node,
                disk_lost: *disk == DiskAfterCrash::Lost,
            },
            FaultKind::Leave { .. } => Action::Leave(node),
            FaultKind::Join { .. } => Action::Join(node),
            FaultKind::Pause { .. } => Action::Pause(node),
            FaultKind::Slow { processing, .. } => Action::Slow {
                node,
                processing: sampler(processing),
            },
            FaultKind::BrownOut { permille, .. } => Action::BrownOut {
                node,
                permille: *permille,
            },
            FaultKind::Omission { send, receive, .. } => Action::Omit {
                node,
                send: *send,
                receive: *receive,
            },
            FaultKind::SlowDisk { latency, .. } => disk(DiskFault::Slow(sampler(latency))),
            FaultKind::LostWrites { count, .. } => disk(DiskFault::LosesWrites(
                u32::try_from(*count).unwrap_or(u32::MAX),
            )),
            FaultKind::TornWrite { .. } => disk(DiskFault::Tears),
            FaultKind::FullDisk { capacity, .. } => disk(DiskFault::Full(*capacity)),
            FaultKind::FailingDisk { p, .. } => disk(DiskFault::Fails(*p)),
            FaultKind::Skew { offset, .. } => Action::Skew {
                node,
                by: match offset {
                    Skew::By(offset) => offset.as_nanos(),
                    Skew::Within(width) => about(width.as_nanos().min(1 << 61)),
                },
            },
            FaultKind::Drift { rate, .. } => Action::Drift {
                node,
                ppm: match rate {
                    Drift::Ppm(ppm) => i64::from(*ppm),
                    Drift::Within(width) => about(u64::from(*width)),
                },
            },
            FaultKind::Step { by, .. } => Action::Step {
                node,
                by: by.as_nanos(),
            },
            FaultKind::Byzantine { .. }
            | FaultKind::Chaos(_)
            | FaultKind::Churn { .. }
            | FaultKind::Partition { .. }
            | FaultKind::OneWay { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::MajorityRing { .. }
            | FaultKind::Isolate { .. } => unreachable!("these are planned apart"),
        }
    }

    /// One behaviour of a Byzantine process: the engine sees to what happens on the wire, the program to the rest.
    fn turn(
        &self,
        node: NodeId,
        place: u64,
        behaviour: &Behaviour,
        own: &mut Vec<byzantine::Behaviour>,
    ) -> Action {
        // All is what a behaviour is about if it names nobody.
        let some = |set: &NodeSet| match set {
            NodeSet::All => Vec::new(),
            set => self.resolve(set, place),
        };
        let of_the_program = match behaviour {
            Behaviour::Delay { by } => return Action::Delay { node, by: *by },
            Behaviour::Forge { sender } => {
                return Action::Forge {
                    node,
                    sender: NodeId(*sender),
                };
            }
            Behaviour::Silent { kinds, to } => byzantine::Behaviour::Silent {
                kinds: kinds.clone(),
                to: some(to),
            },
            Behaviour::Equivocate { kinds, values, to } => byzantine::Behaviour::Equivocate {
                kinds: kinds.clone(),
                values: values.clone(),
                to: some(to),
            },
            Behaviour::Mutate { kinds } => byzantine::Behaviour::Mutate {
                kinds: kinds.clone(),
            },
            Behaviour::Replay { kinds } => byzantine::Behaviour::Replay {
                kinds: kinds.clone(),
            },
            Behaviour::Flood { copies, kinds } => byzantine::Behaviour::Flood {
                kinds: kinds.clone(),
                copies: u32::try_from(copies - 1).unwrap_or(u32::MAX),
            },
        };
        own.push(of_the_program);
        Action::Turn {
            node,
            behaviour: u8::try_from(own.len() - 1).expect("the format allows 64 behaviours"),
        }
    }

    /// Who is cut from whom, if the fault is a partition.
    fn cut(&self, kind: &FaultKind) -> Option<(Cut, Option<Flap>)> {
        let nodes = self.scenario.nodes;
        let set =
            |set: &NodeSet, place| -> Nodes { self.resolve(set, place).into_iter().collect() };
        let cut = match kind {
            FaultKind::Partition { groups, .. } => {
                let mut of = vec![u32::MAX; nodes as usize];
                for (group, members) in (0_u32..).zip(groups) {
                    for node in self.resolve(members, u64::from(group)) {
                        of[node.index()] = group;
                    }
                }
                Cut::Groups(of)
            }
            FaultKind::OneWay { from, to, .. } => Cut::OneWay(set(from, 0), set(to, 1)),
            FaultKind::Bridge { node, .. } => {
                let half = (nodes - 1) / 2;
                let rank = |other: u32| other - u32::from(other > *node);
                let side = |other: u32| match other {
                    other if other == *node => u32::MAX,
                    other => u32::from(rank(other) >= half),
                };
                Cut::Groups((0..nodes).map(side).collect())
            }
            FaultKind::MajorityRing { .. } => Cut::MajorityRing((0..nodes).collect()),
            FaultKind::Isolate { node, .. } => Cut::Isolated(set(node, 0)),
            _ => return None,
        };
        Some((cut, kind.flap()))
    }
}

fn sampler(law: &Delay) -> Sampler {
    law.sampler()
        .expect("a scenario that was read has laws of delay")
}

/// What a fault does and when: `crash after 2 sends`.
pub(super) fn in_words(fault: &Fault) -> String {
    let mut words = fault.kind.words();
    match &fault.kind {
        FaultKind::Byzantine { behaviour, .. } => {
            let names: Vec<&str> = behaviour.iter().map(Behaviour::name).collect();
            words.push_str(&format!(" ({})", names.join(", ")));
        }
        FaultKind::Skew { offset, .. } => match offset {
            Skew::By(offset) => words.push_str(&format!(" of {offset}")),
            Skew::Within(width) => words.push_str(&format!(" within {width}")),
        },
        FaultKind::Drift { rate, .. } => match rate {
            Drift::Ppm(ppm) => words.push_str(&format!(" of {ppm} ppm")),
            Drift::Within(width) => words.push_str(&format!(" within {width} ppm")),
        },
        FaultKind::Chaos(_) => words.push_str(", which only `stormglass check` draws"),
        FaultKind::Step { by, .. } => words.push_str(&format!(" of {by}")),
        FaultKind::Churn { from, until, .. } => {
            if *from > Span::ZERO {
                words.push_str(&format!(" from {from}"));
            }
            if let Some(until) = until {
                words.push_str(&format!(" until {until}"));
            }
        }
        _ => (),
    }
    if let Some(mark) = fault.kind.aim() {
        words.push_str(&format!(" of who left {mark} last"));
    }
    match &fault.trigger {
        None => (),
        Some(Trigger::At(at)) => words.push_str(&format!(" at {at}")),
        Some(Trigger::Between(first, last)) => {
            words.push_str(&format!(" between {first} and {last}"));
        }
        Some(Trigger::When(event)) => {
            words.push(' ');
            words.push_str(&event_in_words(event));
        }
    }
    match fault.end {
        Lasting::Forever => (),
        Lasting::Until(at) => {
            let ends = match &fault.kind {
                FaultKind::Crash { .. } => "restart at",
                FaultKind::Partition { .. }
                | FaultKind::OneWay { .. }
                | FaultKind::Bridge { .. }
                | FaultKind::MajorityRing { .. }
                | FaultKind::Isolate { .. } => "heal at",
                _ => "until",
            };
            words.push_str(&format!(", {ends} {at}"));
        }
        Lasting::For(span) | Lasting::Again(span) => words.push_str(&format!(", for {span}")),
    }
    if let Some(every) = fault.every {
        words.push_str(&format!(", every {every}"));
        if let Some(last) = fault.last {
            words.push_str(&format!(" until {last}"));
        }
    }
    words
}

fn event_in_words(event: &TriggerEvent) -> String {
    let times = |n: u64, what: &str| {
        let s = if n == 1 { "" } else { "s" };
        format!("after {n} {what}{s}")
    };
    match event {
        TriggerEvent::AfterSends(n) => times(*n, "send"),
        TriggerEvent::AfterReceipts(n) => times(*n, "receipt"),
        TriggerEvent::AfterRecv { kind, count } => times(*count, &format!("{kind} receipt")),
        TriggerEvent::AfterWrites(n) => times(*n, "write"),
        TriggerEvent::AfterEffects(n) => times(*n, "effect"),
        TriggerEvent::Mark { name, count } => times(*count, &format!("{name} mark")),
    }
}
