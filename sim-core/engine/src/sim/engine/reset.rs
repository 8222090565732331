//! Resetting the state of a run.

use super::interleaving::InterleavingState;
use super::run::{FIRST_MEMORY_CHECK, RunState};
use super::{AnyEngine, environment};
use crate::sim::closed_loop::ClosedLoops;
use crate::sim::early_stop::EarlyStop;
use crate::sim::faults::Faults;
use crate::sim::idle::IdlePeriod;
use crate::sim::interleaving::InterleavingOutcome;
use crate::sim::links::Links;
use crate::sim::processes::Processes;
use crate::sim::setup::Setup;

impl AnyEngine<'_> {
    /// Resets the engine for a new run with a different setup, such as another seed or other
    /// faults. The number of nodes must be the same. The programs are rebuilt, while the workload
    /// and the properties are kept. Allocations are reused, which is faster than creating a new
    /// engine. The recorder is dropped.
    ///
    /// # Panics
    /// Panics if a fault in `setup` refers to an unknown node or fault number, if the number of
    /// nodes differs, or if the engine is in real-time mode.
    pub fn reset(&mut self, setup: Setup) {
        assert!(!self.real_time.is_enabled(), "a real-time run cannot be reset");
        assert!(
            setup.nodes as usize == self.processes.len(),
            "a reset cannot change the number of nodes"
        );
        self.cluster.reset(setup.nodes, setup.limits.max_memory);
        self.state_bytes = 0;
        self.traffic.clear();
        self.idle_period = IdlePeriod::default();
        self.next_memory_check = FIRST_MEMORY_CHECK;
        self.limits = setup.limits;
        self.run_state = RunState::Ready;
        self.net.reset(&setup.network, setup.seed);
        if setup.needs_envelopes() {
            self.net.disable_compact_unicasts();
        }
        self.scheduler.reset(&setup.network.default_channel.latency);
        self.processes = Processes::new(setup.nodes, setup.seed);
        self.timers.clear();
        self.interleaving = setup.interleaving.clone().map(InterleavingState::new);
        self.interleaving_outcome = InterleavingOutcome::default();
        self.step_inputs = None;
        self.workload.reset(setup.seed);
        self.closed_loops = ClosedLoops::default();
        self.event_log.reset(setup.fault_count);
        self.step.env = environment(&setup, setup.seed);
        self.step.effects.clear();
        self.step.uplink = None;
        self.early_stop = EarlyStop::new(setup.violation_limit);
        self.links = Links::new(setup.link_role);
        self.faults = Faults::new(
            setup.faults,
            setup.fault_count,
            self.net.model().gst(),
            setup.recovery_mark,
        );
        self.schedule_faults();
        self.workload.jobs().for_each(|job| self.start_job(job));
    }
}
