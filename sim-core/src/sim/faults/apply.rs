//! What a fault does when it begins, and what is undone when it ends.

use super::fault::{Action, DiskFault, Fault, Lasting, Trigger, newcomers};
use super::{Dormant, Phase};
use crate::kernel::id::NodeId;
use crate::kernel::time::SimTime;
use crate::sim::cluster::PlainFact;
use crate::sim::engine::AnyEngine;
use crate::sim::journal::EventKind;
use crate::sim::live::Output;
use crate::sim::processes::impairment::{Impairments, Omission};
use crate::sim::schedule::Due;
use crate::trace::What;

impl AnyEngine<'_> {
    /// Schedules a phase of a fault. What is planned for after the end would only keep the run waiting.
    pub(super) fn plan(&mut self, phase: Phase, at: SimTime) {
        if at.as_nanos() <= self.limits.at.as_nanos() {
            self.faults.flaps_planned += usize::from(matches!(phase, Phase::Flap(_)));
            self.schedule.push(at, NodeId(0), Due::Fault(phase.row()));
        }
    }

    pub(crate) fn begin_faults_from_the_start(&mut self) {
        for (node, number) in newcomers(&self.faults.list) {
            if self.is_here(node) && self.since() == SimTime::ZERO {
                self.start_absent(node, number);
            }
        }
        for row in self.faults.places() {
            let fault = &self.faults.list[row as usize];
            if fault.trigger == Trigger::Start && self.concerns_us(fault) {
                self.begin_fault(row, 0);
            }
        }
    }

    /// What these faults have waited for has happened in the event `cause`.
    pub(crate) fn begin_faults(&mut self, due: Vec<u32>, cause: u64) {
        due.into_iter()
            .for_each(|fault| self.begin_fault(fault, cause));
    }

    /// A phase of a fault is due; what was due before it was so at `last`.
    pub(crate) fn fault_is_due(&mut self, row: u32, last: SimTime) {
        let before = self.journal.events();
        match Phase::of(row) {
            Phase::Begin(fault) => {
                self.begin_fault(fault, 0);
                let action = &self.faults.list[fault as usize].action;
                let stops_or_starts = matches!(
                    action,
                    Action::Crash { .. } | Action::Leave(_) | Action::Join(_)
                );
                if !stops_or_starts || self.journal.events() == before {
                    self.lull.extend(last, before, self.journal.events());
                }
            }
            Phase::End(fault) => {
                self.end_fault(fault);
                if !matches!(
                    self.faults.list[fault as usize].action,
                    Action::Crash { .. }
                ) {
                    self.extend_lull_if_idle(last, before);
                }
            }
            Phase::Flap(fault) => {
                self.flap(fault);
                self.extend_lull_if_idle(last, before);
            }
        }
    }

    /// Keeps the system idle if the only event since event number `before` is a fault's own announcement.
    fn extend_lull_if_idle(&mut self, last: SimTime, before: u64) {
        let after = self.journal.events();
        if after <= before + 1 {
            self.lull.extend(last, before, after);
        }
    }

    fn begin_fault(&mut self, row: u32, cause: u64) {
        let Fault {
            number,
            action,
            lasting,
            trigger,
        } = self.faults.list[row as usize].clone();
        let Some(action) = self.faults.aim(row, action) else {
            return; // Nobody has left the mark yet.
        };
        // In real time it may begin late; it ends when it was to end.
        let begun = match trigger {
            Trigger::At(at) => SimTime::ZERO.after(at),
            _ => self.schedule.now(),
        };
        let end = match lasting {
            Lasting::Forever => None,
            Lasting::Until(at) => Some(SimTime::ZERO.after(at).max(self.schedule.now())),
            Lasting::For(span) | Lasting::Again(span) => {
                Some(begun.after(span).max(self.schedule.now()))
            }
        };
        let until = match (&action, lasting) {
            // A fault that recurs forever never ends, or no deadline would ever expire.
            (Action::Leave(_), _) | (_, Lasting::Again(_)) => None,
            (Action::Join(_), _) => Some(self.schedule.now()),
            _ => end,
        };
        if let Some(until) = until {
            let blocks = matches!(action, Action::Crash { .. } | Action::Cut { .. });
            self.faults
                .dormant
                .insert(number, Dormant { until, blocks });
        }
        let has_begun = match action {
            Action::Crash { node, disk_lost } => {
                let has_begun = self.crash(node, number, cause);
                if let Some(at) = end.filter(|_| has_begun) {
                    self.tell(|| Output::Returns {
                        node,
                        at,
                        disk_lost,
                    });
                }
                has_begun
            }
            Action::Pause(node) => self.pause(node, number, cause, end),
            Action::Leave(node) => {
                self.leave(node, number, cause);
                false
            }
            Action::Join(node) => {
                self.faults.comes_again = matches!(lasting, Lasting::Again(_));
                self.join(node, number, cause);
                false
            }
            action => {
                self.apply_fault(row, number, action, cause);
                true
            }
        };
        if !has_begun {
            self.faults.dormant.remove(&number);
        } else if let Some(end) = end {
            self.plan(Phase::End(row), end);
        }
    }

    /// A fault strikes that finds its victim whatever state it is in.
    fn apply_fault(&mut self, row: u32, number: u32, action: Action, cause: u64) {
        let now = self.schedule.now();
        match action {
            Action::Crash { .. } | Action::Leave(_) | Action::Join(_) | Action::Pause(_) => {
                unreachable!("these depend on whether the process is up")
            }
            Action::Aimed { .. } => unreachable!("it has found its victim"),
            Action::Slow { node, processing } => {
                self.processes
                    .impaired(node)
                    .slow
                    .add((processing, 0), number);
                self.impair(node, Impairments::SLOW, number, cause);
            }
            Action::BrownOut { node, permille } => {
                self.processes.impaired(node).pace.add(permille, number);
                self.impair(node, Impairments::STRETCHED, number, cause);
            }
            Action::Omit {
                node,
                send,
                receive,
            } => {
                let omission = Omission { send, receive };
                self.processes
                    .impaired(node)
                    .omissions
                    .add(omission, number);
                self.impair(node, Impairments::OMITS, number, cause);
            }
            Action::Turn { node, behaviour } => {
                self.processes.impaired(node).active |= 1 << behaviour;
                self.impair(node, Impairments::BYZANTINE, number, cause);
            }
            Action::Delay { node, by } => {
                self.processes.impaired(node).late.add(by, number);
                self.impair(node, Impairments::SENDS_FALSELY, number, cause);
            }
            Action::Forge { node, sender } => {
                self.processes.impaired(node).forges.add(sender, number);
                self.impair(node, Impairments::SENDS_FALSELY, number, cause);
            }
            Action::Disk { node, flaw } => {
                let disk = &mut self.processes.impaired(node).disk;
                match flaw {
                    DiskFault::Slow(latency) => disk.latency.add(latency, number),
                    DiskFault::LosesWrites(count) => disk.loses.add(count, number),
                    DiskFault::Tears => disk.tears.add((), number),
                    DiskFault::Full(capacity) => {
                        disk.full.add(disk.used.saturating_add(capacity), number)
                    }
                    DiskFault::Fails(p) => disk.fails.add(p, number),
                }
                self.impair(node, Impairments::DISK, number, cause);
            }
            Action::Skew { node, by } => {
                let clock = &mut self.processes.impaired(node).clock;
                clock.ahead = clock.ahead.saturating_add(by);
                // A draw may have come out at nothing, which nobody can notice.
                if by != 0 {
                    clock.skews.push(number);
                }
                self.impair(node, Impairments::CLOCK, number, cause);
            }
            Action::Drift { node, ppm } => {
                let clock = &mut self.processes.impaired(node).clock;
                if ppm != 0 {
                    clock.drifts.add(ppm, number);
                }
                clock.runs(now);
                self.impair(node, Impairments::CLOCK, number, cause);
            }
            Action::Step { node, by } => {
                let clock = &mut self.processes.impaired(node).clock;
                clock.ahead = clock.ahead.saturating_add(by);
                self.impair(node, Impairments::CLOCK, number, cause);
                self.fire(number, self.journal.events());
            }
            Action::Cut { flap, .. } => {
                self.faults.cuts.push((row, true));
                self.announce(EventKind::Fault, NodeId::ALL, number, cause);
                if let Some((closed, _)) = flap {
                    self.plan(Phase::Flap(row), self.schedule.now().after(closed));
                }
            }
        }
    }

    fn end_fault(&mut self, row: u32) {
        let Fault {
            number,
            action,
            lasting,
            ..
        } = self.faults.list[row as usize].clone();
        self.faults.comes_again = matches!(lasting, Lasting::Again(_));
        match action {
            Action::Crash { node, disk_lost } => self.recover(node, number, disk_lost),
            Action::Pause(node) => {
                let event = self.announce(EventKind::Over, node, number, 0);
                // A crash or a longer pause may have overtaken it.
                let until = self.processes.impaired(node).paused_until;
                if self.processes.is_up(node) && until <= self.schedule.now().as_nanos() {
                    self.repaired(event, number);
                }
                self.resume(node);
            }
            Action::Cut { .. } => {
                let closed = self.faults.cuts.contains(&(row, true));
                self.faults.cuts.retain(|(cut, _)| *cut != row);
                // A flapping one may have opened for the last time before.
                if closed {
                    self.announce(EventKind::Over, NodeId::ALL, number, 0);
                    self.release();
                }
                self.repaired(self.journal.events(), number);
            }
            Action::Slow { node, .. } => {
                let slow = &mut self.processes.impaired(node).slow;
                slow.lift(number);
                let is_last = slow.is_empty();
                self.over(node, is_last.then_some(Impairments::SLOW), number);
            }
            Action::BrownOut { node, .. } => {
                let pace = &mut self.processes.impaired(node).pace;
                pace.lift(number);
                let is_last = pace.is_empty();
                self.over(node, is_last.then_some(Impairments::STRETCHED), number);
            }
            Action::Omit { node, .. } => {
                let omissions = &mut self.processes.impaired(node).omissions;
                omissions.lift(number);
                let is_last = omissions.is_empty();
                self.over(node, is_last.then_some(Impairments::OMITS), number);
            }
            Action::Turn { node, behaviour } => {
                self.processes.impaired(node).active &= !(1 << behaviour);
                self.over(node, None, number);
            }
            Action::Delay { node, .. } => {
                self.processes.impaired(node).late.lift(number);
                self.over(node, None, number);
            }
            Action::Forge { node, .. } => {
                self.processes.impaired(node).forges.lift(number);
                self.over(node, None, number);
            }
            Action::Disk { node, flaw } => {
                let disk = &mut self.processes.impaired(node).disk;
                match flaw {
                    DiskFault::Slow(_) => disk.latency.lift(number),
                    DiskFault::LosesWrites(_) => disk.loses.lift(number),
                    DiskFault::Tears => disk.tears.lift(number),
                    DiskFault::Full(_) => disk.full.lift(number),
                    DiskFault::Fails(_) => disk.fails.lift(number),
                }
                self.sync(node);
                self.over(node, None, number);
            }
            Action::Drift { node, .. } => {
                let now = self.schedule.now();
                let clock = &mut self.processes.impaired(node).clock;
                clock.drifts.lift(number);
                clock.runs(now);
                self.over(node, None, number);
            }
            // A clock that is off stays off until it is set, and whoever has left until it joins.
            Action::Skew { .. } | Action::Step { .. } | Action::Leave(_) | Action::Join(_) => (),
            Action::Aimed { .. } => unreachable!("it has found its victim"),
        }
    }

    /// A fault befell a process.
    fn impair(&mut self, node: NodeId, kind: Impairments, fault: u32, cause: u64) {
        self.processes.set(node, kind, true);
        self.announce(EventKind::Fault, node, fault, cause);
    }

    /// A fault of a process is over, and with it perhaps an impairment.
    fn over(&mut self, node: NodeId, kind: Option<Impairments>, fault: u32) {
        if let Some(kind) = kind {
            self.processes.set(node, kind, false);
        }
        let event = self.announce(EventKind::Over, node, fault, 0);
        self.repaired(event, fault);
    }

    /// Something begins or ends that is no message and no step of a protocol.
    pub(crate) fn announce(
        &mut self,
        kind: EventKind,
        node: NodeId,
        fault: u32,
        cause: u64,
    ) -> u64 {
        let event = self.event(kind, node, u64::from(fault));
        self.note(event, cause, node, |_| match kind {
            EventKind::Over => What::Over(fault),
            _ => What::Fault(fault),
        });
        event
    }

    /// Suspends deadlines if a temporary fault has just fired for the first time since it began.
    pub(crate) fn activate(&mut self, fault: u32, event: u64) {
        let dormant = self.faults.dormant.remove(&fault);
        if let Some(Dormant { until, blocks }) =
            dormant.filter(|it| it.until >= self.schedule.now())
        {
            self.faults.outlasts |= blocks && until.as_nanos() > self.limits.at.as_nanos();
            self.disrupt(event, until);
        }
    }

    /// Suspends deadlines from now to `until`.
    pub(crate) fn disrupt(&mut self, event: u64, until: SimTime) {
        self.faults.disruptions.add(self.schedule.now(), until);
        self.observe(event, PlainFact::Disrupted(until));
    }

    /// Reports a node's first Byzantine deviation to the properties.
    pub(crate) fn deviates(&mut self, node: NodeId, event: u64) {
        if self.faults.byzantine.insert(node) {
            self.observe(event, PlainFact::Failed(node));
        }
    }

    /// Reports a node's first omission to the properties.
    pub(crate) fn omits(&mut self, node: NodeId, event: u64) {
        if self.faults.omitting.insert(node) {
            self.observe(event, PlainFact::Omitted(node));
        }
    }

    /// A fault is over that lasted for a while. One that comes and goes without an end never is: else nothing would ever be due.
    pub(crate) fn repaired(&mut self, event: u64, fault: u32) {
        if self.journal.faults()[fault as usize].fired == 0 {
            return;
        }
        self.faults.repaired_at(self.schedule.now(), fault);
        if !self.faults.comes_again {
            self.observe(event, PlainFact::Healed);
        }
    }
}
