//! Online checkers for the safety and liveness properties of an abstraction.
//!
//! A checker observes the requests and indications at a port, and the faults that occur. It never
//! reads protocol state, so one checker works for every implementation of the port, in simulation
//! and on real sockets. Checkers keep their memory bounded: they store, for example, one bit per
//! message and node rather than the full history.
//!
//! # Writing a custom checker
//!
//! Most properties fit one of two combinators: [`always`] for safety and [`leads_to`] for liveness.
//! A larger liveness checker implements [`Liveness`], and any other checker implements
//! [`Property`]. These helpers cover the common needs:
//!
//! * [`Ledger`] holds the obligations of a liveness property, and decides them.
//! * [`FailurePattern`] tracks which nodes are correct and which are Byzantine.
//! * [`CheckResult::held`] reports that a safety property held, and [`Violation::new`] reports a
//!   violation.
//! * [`Operations`] measures latencies and ratios.
//! * [`Ignored`] keeps event numbers and times out of the logical state.
//! * [`Adapted`] runs a checker on a port other than the one it was written for.
//!
//! The following checker verifies that every request for a number gets a response with the same
//! number:
//!
//! ```
//! use stormglass::kernel::id::NodeId;
//! use stormglass::kernel::port::Port;
//! use stormglass::kernel::property::{
//!     CheckResult, Moment, Observation, Property, RunEnd, Source, Violation, leads_to,
//! };
//! use stormglass::kernel::time::{SimDuration, SimTime};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Echo;
//!
//! impl Port for Echo {
//!     type Request = u64;
//!     type Indication = u64;
//! }
//!
//! let mut checker = leads_to::<Echo, (NodeId, u64), (), _>(
//!     "request",
//!     (),
//!     |ledger, (), observation| match *observation {
//!         Observation::Requested(node, n) => {
//!             ledger.open((node, *n), node, Source::Volatile(node), ())
//!         }
//!         Observation::Indicated(node, n) => ledger.meet(&(node, *n)),
//!         _ => (),
//!     },
//!     |unmet| {
//!         let (node, n) = unmet.key;
//!         let outcome = unmet.status.describe("got a response", "got no response");
//!         format!("request {n} at node {} {outcome}", node.0).into()
//!     },
//! );
//!
//! // In a simulation, the engine sets the limit and supplies the observations.
//! checker.set_limit(SimDuration::from_millis(100));
//! let ms = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
//! for (event, n) in [(1, 7), (2, 8), (3, 9)] {
//!     checker
//!         .observe(Moment { at: ms(event), event }, &Observation::Requested(NodeId(0), &n))?;
//! }
//! checker.observe(Moment { at: ms(5), event: 4 }, &Observation::Indicated(NodeId(0), &7))?;
//! let mut end = RunEnd { at: ms(20), complete: true, idle_since: None, inactive_since: None };
//! let message = "request 8 at node 0 got no response before the run ended";
//! assert_eq!(checker.finish(&end), CheckResult::Pending(message.into()));
//! end.idle_since = Some(ms(5)); // The system is idle, so no response can arrive.
//! let CheckResult::Violated(violation) = checker.finish(&end) else { panic!() };
//! assert_eq!(violation.message, "request 8 at node 0 got no response (and 1 more request)");
//! # Ok::<(), Violation>(())
//! ```

mod adapted;
mod checker;
mod disruptions;
mod failures;
mod ignored;
mod info;
mod ledger;
mod liveness;
mod metric;
mod node_set;
mod observation;
mod operations;
mod quiescence;
mod result;
mod run_end;
mod safety;
mod scope;
mod scoped;
mod totals;
mod waiver;

pub use super::time::Moment;
pub use adapted::Adapted;
pub use checker::{Checker, Fork, Property};
pub use disruptions::Disruptions;
pub use failures::{FailurePattern, NodeFault};
pub use ignored::Ignored;
pub use info::{Attribution, PropertyInfo, PropertyKind};
pub use ledger::{
    Extension, Judge, Ledger, ObligationReport, ObligationStatus, OpenTrigger, Source, Unmet,
};
pub use liveness::{Eventually, Liveness, eventually, leads_to};
pub use metric::{MeasuredValue, Measurement, Metric, MetricKind, MetricUnit, Windowing};
pub use observation::{CrashKind, Delayer, Observation};
pub use operations::Operations;
pub use quiescence::Quiescence;
pub use result::{Caveat, CheckResult, Deadline, Description, Violation, ViolationKind, Wait};
pub use run_end::RunEnd;
pub use safety::{Context, always};
pub use scope::Scope;
pub use scoped::Scoped;
pub use totals::{Column, Sample, Totals};
pub use waiver::Waiver;
