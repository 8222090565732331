//! The throughput or the utilization of a part of a service graph, while the workload runs.

use kernel::prelude::*;
use kernel::property::{Measurement, Moment, Observation, Rate, RunEnd};
use kernel::time::SimTime;
use rpc::{CallEvent, CallOutcome};

use crate::{Indication, ServiceGraph, Usage};

/// A rate whose operations are the calls of the workload and the messages in queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct GraphRate {
    pub(super) rate: Rate,
    open: u64,
}

impl GraphRate {
    pub(super) fn observe(&mut self, now: Moment, observation: &Observation<'_, ServiceGraph>) {
        if let Observation::Requested(..) = observation {
            self.rate.request(now.at);
        }
        let Observation::Indicated(_, indication) = observation else { return };
        match indication {
            Indication::Rpc(Either::Left(CallEvent::Started { .. })) | Indication::Enqueued(_) => {
                self.open += 1;
            }
            Indication::Rpc(Either::Left(CallEvent::Finished { .. }))
            | Indication::Acknowledged(_) => {
                self.open = self.open.saturating_sub(1);
                if !is_failed_call(indication) {
                    self.rate.end_operation(now.at);
                }
            }
            _ => (),
        }
    }

    /// Adds the busy time of a usage report.
    pub(super) fn add_usage(&mut self, now: SimTime, busy: SimDuration) {
        let since = now.as_nanos().saturating_sub(Usage::INTERVAL.as_nanos());
        self.rate.add_busy_time([SimTime::from_nanos(since), now], busy);
    }

    pub(super) fn throughput(
        &self,
        name: &'static str,
        calls: u64,
        end: &RunEnd,
    ) -> impl Iterator<Item = Measurement> {
        self.rate.per_second(name, calls, self.open > 0, end)
    }

    pub(super) fn utilization(&self, name: &'static str, end: &RunEnd) -> Option<Measurement> {
        // A busy node has yet to report its current interval.
        let unreported = match end.idle_since {
            Some(_) => 0,
            None => end.at.as_nanos() % Usage::INTERVAL.as_nanos(),
        };
        let reported_until = SimTime::from_nanos(end.at.as_nanos() - unreported);
        self.rate.utilization(name, reported_until, self.open > 0, end)
    }
}

fn is_failed_call(indication: &Indication) -> bool {
    matches!(
        indication,
        Indication::Rpc(Either::Left(CallEvent::Finished { outcome, .. }))
            if !matches!(outcome, CallOutcome::Success(_))
    )
}
