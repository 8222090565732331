//! Carries out runs on several cores, and hands over what came of them in the order of the plan.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::plan::{Plan, Planned};
use super::row::Row;
use crate::format::{Entry, Sources};
use crate::pool::in_order;
use crate::run::Replications;

/// Carries out the runs at these places of the plan, at most `jobs` at a time. `take` gets their rows in the order of
/// `places`, never in that of completion, and may end it; what has begun then is finished and forgotten.
///
/// # Errors
/// If a run could not be read, what is wrong with it, for people.
pub fn execute(
    sources: &Sources,
    plan: &Plan,
    registry: &[&dyn Entry],
    places: &[usize],
    jobs: usize,
    take: &mut dyn FnMut(Row) -> ControlFlow<()>,
) -> Result<(), String> {
    let mut ended = Ok(());
    let worker = || {
        // Runs of a point differ in their seeds: what else there is to read is read once.
        let mut last: Option<(&Planned, Replications)> = None;
        let mut names = Arc::default();
        move |turn: u64| {
            let place = usize::try_from(turn).ok().and_then(|turn| places.get(turn));
            let planned = &plan.runs[*place.expect("a place a turn")];
            let like =
                |other: &Planned| (other.point, other.variant) == (planned.point, planned.variant);
            let again = last.take().filter(|(other, _)| like(other));
            let mut replications = match again.and_then(|(_, last)| last.with_seed(planned.seed)) {
                Some(replications) => replications,
                None => Replications::of(plan.scenario(sources, planned, registry)?),
            };
            let run = replications.run();
            let row = Row::of(planned, replications.scenario(), &run, plan.theory(planned));
            last = Some((planned, replications));
            Ok(row.sharing(&mut names))
        }
    };
    in_order(places.len() as u64, jobs, worker, |done| match done {
        Ok(row) => take(row),
        Err(error) => {
            ended = Err(error);
            ControlFlow::Break(())
        }
    });
    ended
}
