//! Searches for property violations and shrinks them to minimal scenarios.
//!
//! ```text
//! Scenario ──search (seeds, random faults)──▶ distinct Failures ──shrink──▶ minimized scenario for each Failure
//! ```
//!
//! Both steps generate and edit faults as typed values (`FaultDefinition`), and write them into the scenario's syntax
//! tree (`RonValue`). Generic reductions edit that tree, so they can remove anything that a scenario file can express.
//! The scenario parser rejects invalid edits.

mod baseline;
mod chaos;
mod constraints;
mod exhaustive;
mod explicit_schedule;
mod failure;
mod generate;
mod perturbation;
mod reductions;
mod remove_node;
mod requests;
mod reseed;
mod rng;
mod runner;
mod schedule;
mod seeds;
mod settings;
mod shrink;
mod storm;

use crate::format::{RegistryEntry, Scenario, Sources, read_tree};
use crate::syntax::resolved::RonValue;

pub use crate::format::FaultFamily;
pub use chaos::Chaos;
pub use exhaustive::{ExploredScenario, ExploredStatus, default_bounds, explore};
pub use failure::Failure;
pub use runner::{Search, Trial};
pub use seeds::SearchSeeds;
pub use shrink::{MinimizedScenario, ProgressCallback, shrink, shrink_to_smallest};

/// The context needed to parse a modified scenario.
#[derive(Clone, Copy)]
pub struct ScenarioLoader<'s> {
    /// The files that scenarios can refer to in addition to those on disk.
    pub sources: &'s Sources,
    /// The path of the scenario. File references are resolved relative to it.
    pub path: &'s str,
    /// The available protocols.
    pub registry: &'s [RegistryEntry],
}

impl ScenarioLoader<'_> {
    /// Parses a scenario from its syntax tree. Returns `None` if it is invalid.
    fn read(&self, tree: &RonValue) -> Option<Scenario> {
        read_tree(self.sources, self.path, tree, self.registry)
    }
}
