//! Independent replications: one scenario, run with one seed after another.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use abstractions::byzantine::Behaviour;
use abstractions::link::Keyring;
use sim_core::kernel::id::NodeId;
use sim_core::sim::AnyEngine;

use super::cluster::{Latency, cluster};
use super::{Options, Run, plan, run_on};
use crate::format::Scenario;

/// Runs a scenario with many seeds on one engine. Each run is the same as one on a new engine; its failures come without reasons.
pub struct Replications {
    scenario: Scenario,
    /// The seed of which the engine makes the keys of its processes.
    seed: Rc<Cell<u64>>,
    last: Option<(Roles, Box<AnyEngine<'static>>)>,
}

/// What a seed may decide, and an engine keeps when it restarts.
#[derive(PartialEq)]
struct Roles {
    traitors: BTreeMap<NodeId, Vec<Behaviour>>,
    /// Whom each job of the workload asks.
    asked: Vec<Vec<NodeId>>,
}

impl Replications {
    /// Begins with the seed of the scenario.
    #[must_use]
    pub fn of(scenario: Scenario) -> Replications {
        Replications {
            scenario,
            seed: Rc::default(),
            last: None,
        }
    }

    /// The scenario, with its present seed.
    #[must_use]
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Goes on with another seed. `None` if the graph is drawn: then the file has to be read again.
    #[must_use]
    pub fn with_seed(mut self, seed: u64) -> Option<Replications> {
        self.scenario.reseed(seed).then_some(self)
    }

    /// Runs the scenario with its present seed, and judges it.
    pub fn run(&mut self) -> Run {
        let (roles, mut engine) = self.restarted().unwrap_or_else(|| self.built());
        let options = Options {
            without_reasons: true,
            ..Options::default()
        };
        let run = run_on(&mut *engine, &self.scenario, options, None);
        // A panic leaves the engine in the middle of a step.
        self.last = run.panicked.is_none().then_some((roles, engine));
        run
    }

    /// The last engine at the beginning of this run, if the nodes have the same roles in it.
    fn restarted(&mut self) -> Option<(Roles, Box<AnyEngine<'static>>)> {
        let (before, mut engine) = self.last.take()?;
        let scenario = &self.scenario;
        let faults = plan::faults(scenario);
        let jobs = (0..scenario.workload.len()).map(|place| plan::order(scenario, place));
        let roles = Roles {
            traitors: faults.behaviours,
            asked: jobs.map(|it| it.job.nodes).collect(),
        };
        (roles == before).then(|| {
            self.seed.set(scenario.seed);
            engine.restart(plan::setup(scenario, faults.list, Latency::AsWritten));
            (roles, engine)
        })
    }

    fn built(&self) -> (Roles, Box<AnyEngine<'static>>) {
        self.seed.set(self.scenario.seed);
        let seed = Rc::clone(&self.seed);
        let keys = Rc::new(move |node| Keyring::of_seed(seed.get(), node));
        let experiment = cluster(&self.scenario, Latency::AsWritten, keys);
        let asked = experiment.jobs.iter().map(|it| it.job.nodes.clone());
        let roles = Roles {
            traitors: experiment.behaviours.clone(),
            asked: asked.collect(),
        };
        (roles, self.scenario.protocol.stage(experiment))
    }
}
