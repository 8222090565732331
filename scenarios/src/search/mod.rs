//! Search for what breaks a promise, and what is left of a failure that is made small.
//!
//! ```text
//!              ┌─ seeds, and trouble that is drawn ─┐
//! Scenario ──▶ hunt ──▶ each different Failure once ──▶ shrink ──▶ a small scenario that fails in the same way
//! ```
//!
//! Both change scenarios as trees of fields (`Ron`): whatever a file can say can be put in, and taken out again. A change that makes
//! no sense is one that cannot be read.

mod calm;
mod chaos;
mod dice;
mod draw;
mod failure;
mod hunt;
mod other_run;
mod perturbation;
mod requests;
mod runs;
mod schedule;
mod settings;
mod shrink;
mod simpler;
mod storm;
mod without_node;
mod written;

use crate::format::{Entry, Scenario, Sources, read_tree};
use crate::reader::resolved::Ron;

pub use crate::format::FaultFamily;
pub use chaos::Chaos;
pub use failure::Failure;
pub use hunt::{Hunt, Tried};
pub use runs::Runs;
pub use shrink::{Progress, Shrunk, shrink, smallest};

/// What a changed scenario is read with.
#[derive(Clone, Copy)]
pub struct Surroundings<'s> {
    /// The files that scenarios can name, besides those on the disk.
    pub sources: &'s Sources,
    /// Where the scenario comes from: what it names is beside that.
    pub path: &'s str,
    /// The protocols.
    pub registry: &'s [&'s dyn Entry],
}

impl Surroundings<'_> {
    /// Reads a scenario; none if it makes no sense.
    fn read(&self, tree: &Ron) -> Option<Scenario> {
        read_tree(self.sources, self.path, tree, self.registry)
    }
}
