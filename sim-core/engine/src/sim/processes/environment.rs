//! Exposes clock faults, brownouts, slow disks and Byzantine behaviors to a handler, and afterward
//! determines which of these faults had an effect.

use kernel::driver::Adversary;
use kernel::env::Env;
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::Processes;
use crate::trace::FaultNumber;

/// The faults that influenced one call of a handler.
pub(crate) struct FiredFaults {
    /// The faults that changed a time or a duration that the handler read.
    pub(crate) timing: Vec<FaultNumber>,
    /// The Byzantine behaviors that fired.
    pub(crate) byzantine: Vec<FaultNumber>,
    /// Whether the second of two twins handled the request.
    pub(crate) is_alternative_request: bool,
    /// Whether the node has become able to invent requests.
    pub(crate) starts_inventing: bool,
}

impl Processes {
    /// Sets up the environment with the node's local clocks, adversary state, brownout factor and
    /// disk latency. If `is_keyed` is set, the adversary's choices are keyed draws of its own.
    #[cold]
    pub(crate) fn expose_faults(
        &mut self,
        node: NodeId,
        now: SimTime,
        is_keyed: bool,
        env: &mut Env,
    ) {
        let key = is_keyed.then(|| self.keys.adversary.get());
        let ordinal = self.writes.get(node);
        let storage_key = self.keys.storage.get();
        let state = self.fault_state(node);
        env.monotonic = state.clock.monotonic(now);
        env.now = state.clock.wall(now);
        env.host.adversary = Adversary {
            active: state.active_behaviors,
            fired: 0,
            is_alternative_request: false,
            starts_inventing: false,
            key,
            choice_count: state.adversary_choices,
            forged_sender: state.forged_senders.last().map(|(sender, _)| *sender),
        };
        env.host.kills = state.kills;
        env.host.version = state.version;
        env.host.corruptions.clone_from(&state.corruptions);
        env.host.reads = Default::default();
        let factors = state.brownouts.iter().map(|(permille, _)| *permille);
        env.host.slowdown_permille = factors.reduce(multiply_permille);
        let draws = storage_key.at(u64::from(node.0), u64::from(ordinal));
        env.host.sync_latency = state.disk.total_latency(draws).unwrap_or_default();
    }

    /// Removes the node's faults from the environment after a handler, and returns those that
    /// fired.
    #[cold]
    pub(crate) fn take_fired_faults(&mut self, node: NodeId, env: &mut Env) -> FiredFaults {
        let reads = env.host.reads.get();
        let adversary = std::mem::take(&mut env.host.adversary);
        (env.host.slowdown_permille, env.host.sync_latency, env.host.kills, env.host.version) =
            Default::default();
        env.host.corruptions.clear();
        let state = self.fault_state(node);
        state.adversary_choices = adversary.choice_count;
        let mut timing = Vec::new();
        if reads.wall > 0 {
            timing.extend(&state.clock.skews);
        }
        if reads.wall + reads.monotonic > 0 {
            timing.extend(state.clock.drifts.iter().map(|(_, fault)| fault));
        }
        if reads.durations > 0 {
            timing.extend(state.brownouts.iter().map(|(_, fault)| fault));
        }
        if reads.syncs > 0 {
            timing.extend(state.disk.latency.iter().map(|(_, fault)| fault));
        }
        let byzantine = (0..)
            .zip(&state.behaviors)
            .filter(|(bit, _)| adversary.fired >> bit & 1 == 1)
            .map(|(_, fault)| *fault)
            .collect();
        let Adversary { is_alternative_request, starts_inventing, .. } = adversary;
        FiredFaults { timing, byzantine, is_alternative_request, starts_inventing }
    }

    /// Returns the fault of the first Byzantine behavior in a nonempty bitmask.
    pub(crate) fn first_behavior_fault(&self, node: NodeId, behaviors: u64) -> FaultNumber {
        self.fault_state[&node].behaviors[behaviors.trailing_zeros() as usize]
    }
}

/// Multiplies two factors that are given in thousandths.
fn multiply_permille(first: u32, second: u32) -> u32 {
    u32::try_from(u64::from(first) * u64::from(second) / 1_000).unwrap_or(u32::MAX)
}
