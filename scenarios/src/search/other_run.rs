//! Looks for a shorter run that fails in the same way.
//!
//! In a long run every message may depend on all before it, so that nothing can be left out although a short run would do. Scott et al.
//! 2016 explore other schedules for this reason.

use sim_core::kernel::time::Span;

use super::shrink::Shrinker;
use crate::format::{Layer, Links};
use crate::reader::resolved::Ron;

/// A run is long if more messages arrive in it.
const LONG: u64 = 30;

/// So many other seeds are tried.
const SEEDS: u64 = 200;

impl Shrinker<'_> {
    /// The same with a seed under which fewer messages break the promise, if it is long; with half of the requests if that will do.
    pub(super) fn with_another_seed(&mut self, tree: &Ron) -> Option<Ron> {
        self.deliveries(tree).filter(|count| *count > LONG)?;
        let jobs = self.surroundings.read(tree)?.workload.len();
        let calmer = (0..jobs).filter_map(|job| half_as_often(tree, job));
        calmer
            .chain([tree.clone()])
            .find_map(|other| self.shorter_than(tree, other))
    }

    /// The same without acknowledgements and retransmissions, if the links are not to blame.
    pub(super) fn over_assumed_links(&mut self, tree: &Ron) -> Option<Ron> {
        let links = self.surroundings.read(tree)?.links;
        let Links::Built(Layer::Reliable(_) | Layer::Fifo(_) | Layer::Authenticated(_)) = links
        else {
            return None;
        };
        // Faults may wait for an acknowledgement.
        let mut other = self
            .at_their_times(tree, "when")
            .unwrap_or_else(|| tree.clone());
        other.set(
            "links",
            Ron::Leaf(format!("Assumed({})", links.promise().name())),
        );
        if let Ron::Struct(_, fields) = other.field("network")? {
            fields.retain(|(name, _)| !matches!(*name, "loss" | "duplicate" | "corrupt"));
        }
        self.shorter_than(tree, other)
    }

    /// `other` with the seed under which the fewest messages break the promise, if they are fewer than in the `long` run.
    fn shorter_than(&mut self, long: &Ron, mut other: Ron) -> Option<Ron> {
        // No event breaks these, so none does it sooner.
        if self.failure.is_owed || self.failure.is_figure {
            return None;
        }
        let mut fewest = self.deliveries(long)?;
        let mut best = None;
        let own = self.surroundings.read(long)?.seed;
        for seed in [own].into_iter().chain(0..SEEDS) {
            if self.is_over() {
                break;
            }
            other.set("seed", Ron::Leaf(seed.to_string()));
            if let Some(failed) = self.fails(&other)
                && let Some(count) = self.deliveries(&failed).filter(|count| *count < fewest)
            {
                other = self.cut_off(&failed).unwrap_or(failed);
                (fewest, best) = (count, Some(other.clone()));
            }
        }
        best
    }
}

/// The same with twice the period of a job; none if it has no period.
fn half_as_often(tree: &Ron, job: usize) -> Option<Ron> {
    let mut tree = tree.clone();
    let Ron::List(jobs) = tree.field("workload")? else {
        return None;
    };
    let every = jobs.get_mut(job)?.field("every")?;
    let period: Span = every.line().trim_matches('"').parse().ok()?;
    *every = Ron::text(&period.saturating_mul(2).to_string());
    Some(tree)
}
