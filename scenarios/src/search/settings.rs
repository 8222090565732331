//! Random protocol settings and workload operations, for `check --vary-settings`.

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::Span;

use super::Surroundings;
use super::dice::Dice;
use super::draw::rounded;
use crate::format::{Scenario, Schedule, Sentence, Variation};
use crate::reader::resolved::Ron;
use crate::reader::variation::FreeSetting;

/// Maximum number of operations that are added to a workload.
const MAX_OPERATIONS: u64 = 6;

/// The random stream of this module. Streams 0 to 2 select faults.
const STREAM: u64 = 3;

impl Scenario {
    /// Returns the names of the settings that `check --vary-settings` samples.
    #[must_use]
    pub fn varied_settings(&self) -> Vec<&'static str> {
        self.eligible_settings().map(|it| it.name).collect()
    }

    /// Returns the settings that this scenario sets and `base` leaves to the search, as arguments of `--set`.
    #[must_use]
    pub fn sampled_settings(&self, base: &Scenario) -> Vec<String> {
        let mut tree = self.tree.clone();
        let assignment = |setting: &FreeSetting| {
            let value = parent(&mut tree, setting)?.field(setting.name)?;
            let path: Vec<&str> = parent_fields(setting).chain([setting.name]).collect();
            (!value.is_default()).then(|| format!("{}={}", path.join("."), value.line()))
        };
        base.free_settings.iter().filter_map(assignment).collect()
    }

    fn eligible_settings(&self) -> impl Iterator<Item = &FreeSetting> {
        let settings = self.free_settings.iter();
        settings.filter(|setting| self.admits(&setting.variation))
    }

    /// Returns whether the variation preserves all properties that the scenario asserts.
    fn admits(&self, variation: &Variation) -> bool {
        !self.expect.iter().any(|it| match &it.sentence {
            Sentence::Always { property } | Sentence::Eventually { property, .. } => {
                variation.forfeits.contains(&property.as_str())
            }
            _ => false,
        })
    }
}

/// Returns the scenario with the settings and operations of this combination, which is a seed.
///
/// Each combination changes only some of the settings, as in swarm testing (Groce et al. 2012). A change
/// is skipped if the protocol rejects it, for example because it conflicts with an earlier one.
pub(super) fn sample(
    surroundings: Surroundings<'_>,
    base: &Scenario,
    combination: u64,
) -> Option<Scenario> {
    let mut dice = Dice::of(combination, STREAM);
    let mut varied = surroundings.read(&base.tree)?;
    let mut apply = |change: &dyn Fn(&mut Ron) -> Option<()>| {
        let mut tree = varied.tree.clone();
        if let Some(changed) = change(&mut tree).and_then(|()| surroundings.read(&tree)) {
            varied = changed;
        }
    };
    let percent = *dice.one_of(&[25, 50, 75]);
    for setting in base.eligible_settings() {
        if dice.below(100) < percent && !setting.variation.values.is_empty() {
            let value = dice.one_of(setting.variation.values);
            apply(&|tree| set(tree, setting, value));
        }
    }
    for job in jobs(base, &mut dice) {
        apply(&|tree| {
            let Ron::List(jobs) = tree.field("workload")?.written() else {
                return None;
            };
            jobs.push(Ron::Leaf(job.clone()));
            Some(())
        });
    }
    Some(varied)
}

/// Resets each sampled setting of `varied` to its default, as long as `still_fails` holds.
pub(super) fn reset_unneeded(
    surroundings: Surroundings<'_>,
    base: &Scenario,
    mut varied: Scenario,
    still_fails: impl Fn(&Scenario) -> bool,
) -> Scenario {
    // A later setting may require an earlier one.
    for setting in base.free_settings.iter().rev() {
        let mut tree = varied.tree.clone();
        if let Some(Ron::Struct(_, fields)) = parent(&mut tree, setting) {
            fields.retain(|(name, value)| *name != setting.name || value.is_default());
        }
        if tree != varied.tree
            && let Some(simpler) = surroundings.read(&tree).filter(&still_fails)
        {
            varied = simpler;
        }
    }
    varied
}

/// Returns the fields that lead to a setting. Its path also contains variant names, such as `Raft`.
fn parent_fields(setting: &FreeSetting) -> impl Iterator<Item = &str> {
    let names = setting.parent.split('.').skip(1);
    names.filter(|name| !name.starts_with(char::is_uppercase))
}

fn parent<'t>(tree: &'t mut Ron, setting: &FreeSetting) -> Option<&'t mut Ron> {
    parent_fields(setting).try_fold(tree, |parent, name| parent.field(name))
}

fn set(tree: &mut Ron, setting: &FreeSetting, value: &str) -> Option<()> {
    let parent = parent(tree, setting)?.written();
    if let Ron::Tuple(name, items) = parent
        && items.is_empty()
    {
        *parent = Ron::Struct(std::mem::take(name), Vec::new());
    }
    parent.set(setting.name, Ron::Leaf(value.to_owned()));
    Some(())
}

/// Returns random jobs, in RON, at about the time of the scenario's own.
fn jobs(base: &Scenario, dice: &mut Dice) -> Vec<String> {
    let variations = base.protocol.sample_operations().iter();
    let operations: Vec<&str> = variations
        .filter(|variation| base.admits(variation))
        .flat_map(|variation| variation.values.iter().copied())
        .collect();
    let takes_requests = |node: &u32| base.protocol.takes_requests(NodeId(*node));
    let clients: Vec<u32> = (0..base.nodes).filter(takes_requests).collect();
    if operations.is_empty() || clients.is_empty() {
        return Vec::new();
    }
    let starts = base.workload.iter().map(|job| match job.schedule {
        Schedule::Once { at } => at,
        Schedule::Repeated { from, .. } => from,
    });
    let last_start = starts.fold(Span::from_millis(10), Span::max);
    let window = last_start
        .saturating_mul(2)
        .as_nanos()
        .min(base.stop.at.as_nanos() / 2);
    let count = dice.below(MAX_OPERATIONS + 1);
    let job = |number: u64| {
        let operation = dice
            .one_of(&operations)
            .replace("{n}", &number.to_string())
            .replace("{node}", &dice.below(base.nodes.into()).to_string());
        let (at, node) = (rounded(dice.below(window)), dice.one_of(&clients));
        format!("(at: \"{at}\", node: {node}, do: {operation})")
    };
    (1..=count).map(job).collect()
}
