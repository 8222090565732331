//! A horizontal autoscaler, which runs on its own node.
//!
//! Source: the Kubernetes Horizontal Pod Autoscaler. Replicas report their busy time. Periodically,
//! the autoscaler computes the number of replicas that would reach the target utilization, and
//! announces the replicas that are ready.

use alloc::collections::VecDeque;

use kernel::prelude::*;

use super::graph::ServiceInfo;
use super::settings::AutoscaleSettings;

/// The state of an autoscaler.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Autoscaler {
    /// The number of replicas that serve requests.
    pub ready: u32,
    /// The busy time that the replicas have reported since the last decision.
    pub busy: SimDuration,
    /// The times at which further replicas will be ready, each with the total number of replicas at
    /// that time.
    starting: VecDeque<(LocalTime, u32)>,
    /// The recent results of the utilization formula, and their times.
    recommendations: VecDeque<(LocalTime, u32)>,
}

impl Autoscaler {
    /// Adopts the number of replicas from before a restart.
    pub(super) fn restore(&mut self, replicas: u32, now: LocalTime) {
        if replicas > self.ready && self.recommendations.is_empty() {
            self.ready = replicas;
            self.recommendations.push_back((now, replicas));
        }
    }

    /// Decides how many replicas are needed.
    pub(super) fn decide(
        &mut self,
        service: &ServiceInfo,
        settings: &AutoscaleSettings,
        now: LocalTime,
    ) {
        let cores = service.model.cores;
        let per_replica =
            u128::from(settings.every.as_nanos()) * u128::from(cores) * u128::from(settings.target);
        let busy = u128::from(core::mem::take(&mut self.busy).as_nanos()) * 1000;
        let desired = u32::try_from(busy.div_ceil(per_replica)).unwrap_or(u32::MAX);
        let desired = desired.clamp(service.settings.replicas, settings.max);

        let is_recent = |(at, _): &(LocalTime, u32)| now.since(*at) < settings.stabilization;
        self.recommendations.retain(|it| is_recent(it) && it.1 > desired);
        self.recommendations.push_back((now, desired));
        let planned = self.starting.back().map_or(self.ready, |(_, count)| *count);
        if desired > planned {
            self.starting.push_back((now.after(settings.startup), desired));
        } else if self.starting.is_empty() {
            self.ready = self.ready.min(self.recommendations[0].1);
        }
    }

    /// Adds the replicas that have finished starting. Returns the time until the next ones do.
    pub(super) fn finish_startups(&mut self, now: LocalTime) -> Option<SimDuration> {
        while let Some(&(at, count)) = self.starting.front() {
            if at > now {
                return Some(at.since(now));
            }
            self.ready = count;
            self.starting.pop_front();
        }
        None
    }
}
