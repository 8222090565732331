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
//! Any other checker is a type that implements [`Property`] for a port. These helpers cover the
//! common needs:
//!
//! * [`FailurePattern`] tracks which nodes are correct and which are Byzantine.
//! * [`Obligations`] tracks pending liveness obligations and reports missed deadlines. If the
//!   obligations depend on which nodes are correct at the end of the run, use
//!   [`RunEnd::obligation_status`] and [`ObligationSummary`] instead.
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
//! use kernel::id::NodeId;
//! use kernel::port::Port;
//! use kernel::property::{
//!     CheckResult, Disruptions, Exempt, Moment, Observation, Property, RunEnd, Violation,
//!     leads_to,
//! };
//! use kernel::time::{SimDuration, SimTime};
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
//!     Exempt::Faulty,
//!     (),
//!     |pending, (), cx, observation| match *observation {
//!         Observation::Requested(node, n) => pending.add((node, *n), cx.moment, node, ()),
//!         Observation::Indicated(node, n) => {
//!             cx.count_if(pending.discharge(&(node, *n), cx.moment))
//!         }
//!         _ => (),
//!     },
//!     |(node, n), _, status| {
//!         let outcome = status.describe("got a response", "got no response");
//!         format!("request {n} at node {} {outcome}", node.0).into()
//!     },
//! );
//!
//! // In a simulation, the engine supplies these observations.
//! let ms = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
//! for (event, n) in [(1, 7), (2, 8), (3, 9)] {
//!     checker
//!         .observe(Moment { at: ms(event), event }, &Observation::Requested(NodeId(0), &n))?;
//! }
//! checker.observe(Moment { at: ms(5), event: 4 }, &Observation::Indicated(NodeId(0), &7))?;
//! let mut end = RunEnd {
//!     at: ms(20),
//!     complete: true,
//!     idle_since: None,
//!     within: SimDuration::from_millis(100),
//!     disruptions: Disruptions::new(),
//! };
//! let message = "request 8 at node 0 got no response before the run ended";
//! assert_eq!(checker.finish(&end), CheckResult::Pending(message.into()));
//! end.idle_since = Some(ms(5)); // The system is idle, so no response can arrive.
//! let CheckResult::Violated(violation) = checker.finish(&end) else { panic!() };
//! assert_eq!(violation.message, "request 8 at node 0 got no response (and 1 more request)");
//! # Ok::<(), Violation>(())
//! ```

mod adapted;
mod checker;
mod combinators;
mod disruptions;
mod exclude_nodes;
mod exemptions;
mod failures;
mod ignored;
mod info;
mod metric;
mod most_nodes;
mod obligations;
mod observation;
mod operations;
mod quiescence;
mod result;
mod run_end;

pub use super::time::Moment;
pub use adapted::Adapted;
pub use checker::{Checker, Fork, Property};
pub use combinators::{Context, always, leads_to};
pub use disruptions::Disruptions;
pub use exclude_nodes::ExcludeNodes;
pub use exemptions::ReportExemptions;
pub use failures::FailurePattern;
pub use ignored::Ignored;
pub use info::{PropertyInfo, PropertyKind};
pub use metric::{MeasuredValue, Measurement, Metric, MetricKind, MetricUnit, Windowing};
pub use most_nodes::MostNodes;
pub use obligations::{Exempt, Obligation, ObligationStatus, ObligationSummary, Obligations};
pub use observation::Observation;
pub use operations::{Column, Operations, Sample, Totals};
pub use quiescence::Quiescence;
pub use result::{CheckResult, Description, Violation, ViolationKind};
pub use run_end::RunEnd;
