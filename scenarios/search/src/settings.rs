//! Random protocol settings and workload operations, for `check --vary-settings`.

use format::{AssertionKind, FreeSetting, RequestSchedule, Scenario, Variation, WorkloadEntry};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::chaos::relaxed::{has_relaxed_runs, is_safety};
use super::chaos::sampler::round_duration;
use super::sampling::{Stream, one_of};

/// Maximum number of operations that are added to a workload.
const MAX_OPERATIONS: u64 = 6;

/// The percentage of the combinations whose durations are scaled.
const SCALED_PERCENT: u32 = 35;
/// The candidates for the factor of one duration, and for that of all together.
const SCALE_PERCENTS: [u64; 6] = [10, 30, 100, 100, 300, 1_000];
const LONGER_PERCENTS: [u64; 3] = [200, 300, 1_000];

/// Returns the names of the settings that `check --vary-settings` samples.
#[must_use]
pub fn varied_settings(scenario: &Scenario) -> Vec<&'static str> {
    eligible_settings(scenario).map(|it| it.name).collect()
}

fn eligible_settings(scenario: &Scenario) -> impl Iterator<Item = &FreeSetting> {
    let settings = scenario.free_settings.iter();
    settings.filter(|setting| match &setting.variation {
        Some(variation) => allows_variation(scenario, variation),
        None => {
            has_relaxed_runs(scenario) && scenario.expect.iter().any(|it| is_safety(scenario, it))
        }
    })
}

/// Multiplies the durations that declare no values. Returns `None` if they must stay as they are.
///
/// A protocol with timing assumptions gets one factor above 1, which amounts to a faster network.
fn scale_durations(base: &Scenario, varied: &Scenario, rng: &mut ChaCha8Rng) -> Option<Scenario> {
    let keeps_ratios = base.timing_assumption().is_some();
    if keeps_ratios && varied.settings.has_stated_duration() {
        return None;
    }
    let common = *one_of(rng, &LONGER_PERCENTS);
    let mut settings = varied.settings.clone();
    for setting in eligible_settings(base).filter(|it| it.variation.is_none()) {
        let Some(default) = settings.duration(setting) else { continue };
        let percent = if keeps_ratios { common } else { *one_of(rng, &SCALE_PERCENTS) };
        let scaled = SimDuration::from_nanos((default.as_nanos() / 100).saturating_mul(percent));
        if scaled != default {
            settings.set_duration(setting, scaled);
        }
    }
    if settings == varied.settings {
        return None;
    }
    varied.edited(|it| it.settings = settings).ok()
}

/// Returns whether the variation preserves all properties that the scenario asserts.
fn allows_variation(scenario: &Scenario, variation: &Variation) -> bool {
    !scenario.expect.iter().any(|it| match &it.kind {
        AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
            variation.forfeits.contains(&property.as_str())
        }
        _ => false,
    })
}

/// Returns the scenario with settings and operations sampled from the seed `combination`, and
/// whether its durations are scaled.
///
/// Each combination changes only some of the settings, as in swarm testing (Groce et al. 2012). A
/// change is skipped if the protocol rejects it, for example because it conflicts with an earlier
/// one.
pub(super) fn sample(base: &Scenario, combination: u64) -> (Scenario, bool) {
    let rng = &mut Stream::Settings.rng(combination);
    let mut varied = base.clone();
    let percent = *one_of(rng, &[25, 50, 75]);
    for setting in eligible_settings(base) {
        if let Some(variation) = setting.variation
            && rng.random_ratio(percent, 100)
        {
            let value = one_of(rng, variation.values);
            varied = varied.with_setting(setting, value).unwrap_or(varied);
        }
    }
    for entry in random_requests(base, &varied, rng) {
        varied = varied.edited(|it| it.workload.push(entry)).unwrap_or(varied);
    }
    // The first runs check every assertion.
    if combination > 0
        && rng.random_ratio(SCALED_PERCENT, 100)
        && let Some(scaled) = scale_durations(base, &varied, rng)
    {
        return (scaled, true);
    }
    (varied, false)
}

/// Resets each sampled setting of `varied` to its default, as long as `still_fails` holds.
pub(super) fn reset_unneeded(
    base: &Scenario,
    mut varied: Scenario,
    still_fails: impl Fn(&Scenario) -> bool,
) -> Scenario {
    // Go in reverse order, because a later setting may require an earlier one.
    for setting in base.free_settings.iter().rev() {
        let mut settings = varied.settings.clone();
        if settings.reset(setting)
            && let Ok(simpler) = varied.edited(|it| it.settings = settings)
            && still_fails(&simpler)
        {
            varied = simpler;
        }
    }
    varied
}

/// Returns random requests that `varied` accepts, at about the same time as those of `base`.
fn random_requests(base: &Scenario, varied: &Scenario, rng: &mut ChaCha8Rng) -> Vec<WorkloadEntry> {
    let variations = base.protocol.spec.sample_operations().iter();
    let operations: Vec<&str> = variations
        .filter(|variation| allows_variation(base, variation))
        .flat_map(|variation| variation.values.iter().copied())
        .collect();
    let takes_requests = |node: &u32| base.protocol.roles.accepts_requests(NodeId(*node));
    let clients: Vec<u32> = (0..base.nodes).filter(takes_requests).collect();
    if operations.is_empty() || clients.is_empty() {
        return Vec::new();
    }
    let starts = base.workload.iter().map(|job| match job.schedule {
        RequestSchedule::Once { at } => at,
        RequestSchedule::Repeated { from, until, .. } => until.map_or(from, |it| from.max(it / 2)),
    });
    let last_start = starts.fold(SimDuration::from_millis(10), SimDuration::max);
    let window = last_start.saturating_mul(2).as_nanos().min(base.stop.at.as_nanos() / 2);
    let count = rng.random_range(0..=MAX_OPERATIONS);
    let request = |number: u64| {
        let operation = one_of(rng, &operations)
            .replace("{n}", &number.to_string())
            .replace("{node}", &rng.random_range(0..base.nodes).to_string());
        let at = round_duration(rng.random_range(0..window.max(1)));
        let node = NodeId(*one_of(rng, &clients));
        varied.with_only_request(at, node, &operation).ok()?.environment.workload.pop()
    };
    (1..=count).filter_map(request).collect()
}
