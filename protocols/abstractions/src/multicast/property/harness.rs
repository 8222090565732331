//! A test harness that feeds observations to a checker one at a time.

use alloc::string::String;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{CheckResult, Disruptions, Moment, Observation, Property, RunEnd};
use sim_core::kernel::time::{SimDuration, SimTime};

use crate::multicast::port::{Broadcast, Deliver};

type Port = super::Port<u32>;

/// A checker under test, with integer payloads.
pub(super) struct Harness<T> {
    pub(super) checker: T,
    /// The virtual time of the next observations.
    pub(super) at: SimTime,
    event: u64,
}

impl<T: Property<Port>> Harness<T> {
    pub(super) fn new(checker: T) -> Self {
        let at = SimTime::ZERO;
        Harness {
            checker,
            at,
            event: 0,
        }
    }

    /// Passes an observation to the checker. Returns the violation message as an error, if there is one.
    pub(super) fn fact(&mut self, fact: &Observation<'_, Port>) -> Result<(), String> {
        self.event += 1;
        let moment = Moment {
            at: self.at,
            event: self.event,
        };
        let seen = self.checker.observe(moment, fact);
        seen.map_err(|violation| violation.message)
    }

    /// Ends the run at the current time and returns the checker's result.
    pub(super) fn finish(&mut self) -> CheckResult {
        self.checker.finish(&RunEnd {
            at: self.at,
            complete: true,
            idle_since: Some(self.at),
            within: SimDuration::from_secs(1),
            disruptions: Disruptions::new(),
        })
    }

    pub(super) fn cast(&mut self, node: u32, payload: u32) {
        let fact = Observation::Requested(NodeId(node), &Broadcast(payload));
        assert_eq!(self.fact(&fact), Ok(()));
    }

    pub(super) fn deliver(&mut self, node: u32, origin: u32, payload: u32) -> Result<(), String> {
        let origin = NodeId(origin);
        self.fact(&Observation::Indicated(
            NodeId(node),
            &Deliver { origin, payload },
        ))
    }

    /// Delivers each `(origin, payload)` pair at `node`, and asserts that there is no violation.
    pub(super) fn delivers(&mut self, node: u32, messages: &[(u32, u32)]) {
        for (origin, payload) in messages {
            assert_eq!(self.deliver(node, *origin, *payload), Ok(()));
        }
    }

    /// Runs about a million deliveries at four nodes, and returns the maximum of `size` during the run.
    ///
    /// The deliveries satisfy FIFO, causal and total order, and some messages are identical. Each node lags a few
    /// messages behind the previous one. Node 3 crashes halfway through.
    pub(super) fn a_million_deliveries(&mut self, held: impl Fn(&T) -> usize) -> usize {
        let (mut most, casts, lag) = (0, 250_000, 10);
        for cast in 0..casts + 3 * lag {
            if cast < casts {
                self.cast(cast % 3, cast % 1_000);
            }
            if cast == casts / 2 {
                assert_eq!(self.fact(&Observation::Crashed(NodeId(3))), Ok(()));
            }
            for node in 0..4 {
                let crashed = node == 3 && cast >= casts / 2;
                let due = cast.checked_sub(node * lag);
                if let Some(due) = due.filter(|due| *due < casts && !crashed) {
                    assert_eq!(self.deliver(node, due % 3, due % 1_000), Ok(()));
                }
            }
            most = most.max(held(&self.checker));
        }
        most
    }
}
