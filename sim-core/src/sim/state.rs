//! The state of a run as a whole: to begin again with it, and to compare it with another.

use std::rc::Rc;

use crate::kernel::canonical::Fold;
use crate::kernel::id::NodeId;
use crate::kernel::time::SimTime;

use super::cluster::{PlainEffect, Value};
use super::engine::{AnyEngine, environment, node_id};
use super::faults::Faults;
use super::lull::Lull;
use super::processes::Processes;
use super::processes::busy::{Waiting, Work};
use super::processes::impairment::InForce;
use super::run::{FIRST_LOOK, Progress};
use super::schedule::Due;
use super::setup::Setup;

impl AnyEngine<'_> {
    /// Goes back to the beginning, for a run with another seed, other faults or whatever else the setup says, of as many processes.
    /// Programs are built anew. The workload and the properties stay, and so does the memory that the run has taken: that is
    /// quicker than to build another one. A recorder has to be given again.
    ///
    /// # Panics
    /// If a fault of the setup names a process or a number that is not there, if the number of processes is another one, or in
    /// real time: what was real does not begin again.
    pub fn restart(&mut self, setup: Setup) {
        assert!(self.live.is_none(), "what was real does not begin again");
        assert!(
            setup.nodes as usize == self.processes.len(),
            "a run is started again with as many processes"
        );
        self.cluster.restart(setup.nodes, setup.limits.memory);
        self.state = 0;
        self.lull = Lull::default();
        self.look_at = FIRST_LOOK;
        self.limits = setup.limits;
        self.progress = Progress::Ready;
        self.wire.restart(&setup);
        self.schedule.restart(self.wire.network());
        self.processes = Processes::new(setup.nodes, setup.seed, setup.timers_first.clone());
        self.timers.clear();
        self.expiries = setup.expiries.clone().map(Rc::new);
        self.workload.restart(setup.seed);
        self.journal.restart(setup.counted);
        self.step.env = environment(&setup, setup.seed);
        self.step.effects.clear();
        self.faults = Faults::new(
            setup.faults,
            setup.counted,
            self.wire.network().stabilises(),
        );
        self.plan_faults();
        (0..self.workload.len()).for_each(|row| self.begin_job(row));
    }

    /// 64 bits over the state: programs, disks, who is down, what is in flight and armed, and how long until it is due. What has
    /// happened before plays no part, nor does the time of day: two states with equal hashes have the same futures, as far as no
    /// draw decides. Only good for comparing within one process.
    #[must_use]
    pub fn state_hash(&self) -> u64 {
        let mut hash = Fold::default();
        self.hash_state(&mut hash);
        hash.digest()
    }

    /// Takes the state into a hash. Numbers of rows, events and draws play no part, and times count from now.
    fn hash_state(&self, hash: &mut Fold) {
        let now = self.schedule.now();
        for node in (0..self.processes.len()).map(node_id) {
            self.cluster.hash_process(node, hash);
            hash.word(self.processes.incarnation(node).into());
            hash.word(self.processes.impairment_bits(node).into());
            self.hash_impaired(node, hash);
        }
        let mut schedule = self.schedule.clone();
        while schedule.next_at().is_some() {
            let Some((at, node, due)) = schedule.pop() else {
                break;
            };
            // A timer that was stopped does not fire.
            if matches!(due, Due::Timer(row) if !self.timers.is_armed(row)) {
                continue;
            }
            hash.word(at.as_nanos().saturating_sub(now.as_nanos()));
            hash.word(node.0.into());
            self.hash_due(due, node, at, hash);
        }
        for (message, to, delay) in self.wire.held_messages() {
            hash.word(to.0.into());
            hash.word(delay.as_nanos());
            self.hash_due(message, to, SimTime::ZERO, hash);
        }
        self.wire.hash_channels(now, hash);
        self.faults.hash(hash);
    }

    fn hash_due(&self, due: Due, node: NodeId, at: SimTime, hash: &mut Fold) {
        match due {
            Due::Message(_) | Due::Unicast(_) => {
                let (from, sender, body) = self.wire.message(due);
                hash.word(u64::from(from.0) << 32 | u64::from(sender.0));
                self.hash_value(body, hash);
            }
            Due::Timer(row) => self.hash_value(Value::Timer(row), hash),
            Due::Job(row) => {
                let n = self.workload.asked_before(row, node, at.as_nanos());
                hash.word(row.into());
                hash.word(n);
            }
            Due::Fault(row) => hash.word(row.into()),
            Due::Resume => hash.word(0),
        }
    }

    fn hash_value(&self, value: Value, hash: &mut Fold) {
        hash.word(self.cluster.value(value).hash());
    }

    /// What impairs a process, and what waits for it meanwhile.
    fn hash_impaired(&self, node: NodeId, hash: &mut Fold) {
        let Some(impaired) = self.processes.get_impaired(node) else {
            return;
        };
        let now = self.schedule.now();
        hash.word(impaired.active);
        hash.word(match impaired.paused_until {
            u64::MAX => u64::MAX,
            until => until.saturating_sub(now.as_nanos()),
        });
        let clock = &impaired.clock;
        for shown in [clock.monotonic(now), clock.wall(now)] {
            let ahead = i128::from(shown.as_nanos()) - i128::from(now.as_nanos());
            hash.bytes(&ahead.to_le_bytes());
        }
        numbers(&impaired.slow, hash);
        numbers(&impaired.pace, hash);
        numbers(&impaired.omissions, hash);
        numbers(&impaired.late, hash);
        numbers(&impaired.forges, hash);
        numbers(&clock.drifts, hash);
        let disk = &impaired.disk;
        numbers(&disk.latency, hash);
        numbers(&disk.loses, hash);
        numbers(&disk.tears, hash);
        numbers(&disk.full, hash);
        numbers(&disk.fails, hash);
        hash.word(disk.used);
        for write in &disk.unsynced {
            self.hash_value(Value::Write(*write), hash);
        }
        match &impaired.work {
            Work::Idle => (),
            Work::Handling(what, _) => self.hash_waiting(*what, node, hash),
            Work::Writing(effects, ..) => {
                for effect in effects {
                    self.hash_effect(*effect, hash);
                }
            }
        }
        for what in &impaired.backlog {
            self.hash_waiting(*what, node, hash);
        }
    }

    fn hash_waiting(&self, what: Waiting, node: NodeId, hash: &mut Fold) {
        match what {
            Waiting::Event(due) => self.hash_due(due, node, SimTime::ZERO, hash),
            Waiting::Job(row, n) => {
                hash.word(row.into());
                hash.word(n);
            }
            Waiting::Request(_, request) => hash.word(request),
        }
    }

    fn hash_effect(&self, effect: PlainEffect, hash: &mut Fold) {
        match effect {
            PlainEffect::Send(sent) => hash.bytes(format!("{:?}", sent.to).as_bytes()),
            PlainEffect::Arm { span, .. } => hash.word(span.as_nanos()),
            PlainEffect::Mark(name) => hash.bytes(name.as_bytes()),
            PlainEffect::Indicate { .. }
            | PlainEffect::Disarm { .. }
            | PlainEffect::Level(..)
            | PlainEffect::Persist { .. } => (),
        }
        if let Some(value) = effect.value() {
            self.hash_value(value, hash);
        }
    }
}

/// Which faults of one kind are in force.
fn numbers<T>(in_force: &InForce<T>, hash: &mut Fold) {
    for (_, fault) in in_force.iter() {
        hash.word(fault.into());
    }
    hash.word(u64::MAX);
}

#[cfg(test)]
mod tests;
