//! Reuses engines between the runs of a search or a sweep.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use engine::sim::AnyRunner;
use format::Scenario;
use kernel::id::NodeId;
use links::byzantine::ByzantineBehavior;
use registry::engine_builder::{Keys, SharedHistory};

use super::cluster::{keys_from_seed, may_duplicate};
use super::{Execution, Probes, Variation, build_runner, execute, simulate};
use crate::plan::{self, LatencyMode};
use crate::policy::Policy;

/// The runs of a search alternate among a few [`Roles`]. This many engines wait for theirs, if their
/// events and nodes are at most [`LIGHT_RUN_SIZE`].
const SPARE_ENGINES: usize = 8;
const LIGHT_RUN_SIZE: u64 = 10_000;

/// Executes one scenario with many seeds, and reuses the engine where that gives the same events.
#[derive(Default)]
pub(crate) struct Executor {
    /// The engines of the latest runs, oldest first.
    previous: Vec<ReusableRunner>,
}

struct ReusableRunner {
    runner: Box<AnyRunner<'static>>,
    roles: Roles,
    /// The keys for the current seed, which the engine reads when it builds its nodes.
    keys: Rc<RefCell<Keys>>,
    /// Whether the engine holds so few resources that it may wait while others run.
    is_light: bool,
}

/// The node roles that can depend on the seed or the faults. Resetting an engine does not update
/// them.
#[derive(PartialEq)]
struct Roles {
    byzantine: BTreeMap<NodeId, Vec<ByzantineBehavior>>,
    /// The nodes that receive the requests of each workload job, and its number of repetitions.
    jobs: Vec<(Vec<NodeId>, Option<u64>)>,
    expects_duplicates: bool,
}

impl Executor {
    /// Like [`execute`]. The variation must only select checks, and must be the same in each call.
    pub(crate) fn execute(
        &mut self,
        scenario: &Scenario,
        variation: &Variation,
        probes: Probes<'static>,
    ) -> Execution {
        // A run with an interposer needs its own thread, and a final phase cannot be reset.
        if scenario.protocol.hosting.interposer.is_some() || scenario.has_final_phase() {
            return execute(scenario, variation, probes);
        }
        let faults = plan::plan_faults(scenario);
        let _names = scenario.names.enter();
        let roles = Roles {
            byzantine: faults.behaviors,
            jobs: plan::scheduled_jobs(scenario)
                .map(|it| (it.job.nodes, it.job.repeat.map(|it| it.count)))
                .collect(),
            expects_duplicates: may_duplicate(scenario),
        };
        let position = self.previous.iter().rposition(|it| it.roles == roles);
        let mut current = match position.map(|it| self.previous.remove(it)) {
            Some(mut previous) => {
                previous.keys.replace(keys_from_seed(scenario.seed));
                previous.runner.reset(plan::setup(scenario, faults.list, LatencyMode::Configured));
                previous
            }
            None => {
                self.previous.retain(|it| it.is_light);
                self.previous.drain(..self.previous.len().saturating_sub(SPARE_ENGINES));
                let keys = Rc::new(RefCell::new(keys_from_seed(scenario.seed)));
                let shared = Rc::clone(&keys);
                let runner = build_runner(scenario, variation, |experiment| {
                    experiment.keys = Rc::new(move |node| shared.borrow()(node));
                });
                ReusableRunner { runner, roles, keys, is_light: true }
            }
        };
        let simulation = simulate(
            &mut current.runner,
            scenario,
            variation,
            probes.interruptible(),
            &SharedHistory::default(),
        );
        current.is_light &= Policy::of(scenario).has_state_machines
            && !Policy::of(scenario).has_remote_states
            && current.runner.position().event + u64::from(scenario.nodes) <= LIGHT_RUN_SIZE;
        // A panic leaves the engine in the middle of a step, so it cannot be reused.
        self.previous.extend(simulation.is_reusable.then_some(current));
        simulation.measure(scenario, variation)
    }
}
