//! A test harness that feeds observations to a checker one at a time.

use alloc::string::String;

use kernel::id::NodeId;
use kernel::property::{CheckResult, CrashKind, Moment, Observation, Property, RunEnd};
use kernel::time::{SimDuration, SimTime};

use crate::port::{Deliver, Multicast};

type Port = super::common::Port<u32>;

/// A checker under test, with integer payloads.
pub(super) struct Harness<T> {
    pub(super) checker: T,
    /// The virtual time of the next observations.
    pub(super) at: SimTime,
    event: u64,
}

impl<T: Property<Port>> Harness<T> {
    pub(super) fn new(mut checker: T) -> Self {
        checker.set_limit(SimDuration::from_secs(1));
        Harness { checker, at: SimTime::ZERO, event: 0 }
    }

    /// Passes an observation to the checker. Returns the violation message as an error, if there is
    /// one.
    pub(super) fn observe(&mut self, observation: &Observation<'_, Port>) -> Result<(), String> {
        self.event += 1;
        let moment = Moment { at: self.at, event: self.event };
        let result = self.checker.observe(moment, observation);
        result.map_err(|violation| violation.message)
    }

    /// Ends the run at the current time and returns the checker's result.
    pub(super) fn finish(&mut self) -> CheckResult {
        self.checker.finish(&RunEnd {
            at: self.at,
            complete: true,
            idle_since: Some(self.at),
            inactive_since: None,
        })
    }

    pub(super) fn multicast(&mut self, node: u32, payload: u32) {
        let observation = Observation::Requested(NodeId(node), &Multicast(payload));
        assert_eq!(self.observe(&observation), Ok(()));
    }

    pub(super) fn deliver(&mut self, node: u32, origin: u32, payload: u32) -> Result<(), String> {
        let origin = NodeId(origin);
        self.observe(&Observation::Indicated(NodeId(node), &Deliver { origin, payload }))
    }

    /// Delivers each `(origin, payload)` pair at `node`, and asserts that there is no violation.
    pub(super) fn deliver_all(&mut self, node: u32, messages: &[(u32, u32)]) {
        for (origin, payload) in messages {
            assert_eq!(self.deliver(node, *origin, *payload), Ok(()));
        }
    }

    /// Runs about a million deliveries at four nodes, and returns the maximum of `size` during the
    /// run.
    ///
    /// The deliveries satisfy FIFO, causal and total order, and some messages are identical. Each
    /// node lags a few messages behind the previous one. Node 3 crashes halfway through.
    pub(super) fn peak_size_in_long_run(&mut self, size: impl Fn(&T) -> usize) -> usize {
        let mut peak = 0;
        let multicasts = 20_000;
        let lag = 10;
        for step in 0..multicasts + 3 * lag {
            if step < multicasts {
                self.multicast(step % 3, step % 1_000);
            }
            if step == multicasts / 2 {
                assert_eq!(
                    self.observe(&Observation::Crashed(NodeId(3), CrashKind::Permanent)),
                    Ok(())
                );
            }
            for node in 0..4 {
                let crashed = node == 3 && step >= multicasts / 2;
                let seq = step.checked_sub(node * lag);
                if let Some(seq) = seq.filter(|seq| *seq < multicasts && !crashed) {
                    assert_eq!(self.deliver(node, seq % 3, seq % 1_000), Ok(()));
                }
            }
            peak = peak.max(size(&self.checker));
        }
        peak
    }
}
