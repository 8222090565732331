//! Online checkers for the safety and liveness properties of an abstraction.
//!
//! A checker observes the requests and indications at a port, and the faults that occur. It never
//! reads protocol state, so one checker works for every implementation of the port, in simulation
//! and on real sockets. Checkers keep their memory bounded: they store, for example, one bit per
//! message and node rather than the full history.
//!
//! # Writing a property
//!
//! Most properties are a closure: see [`Properties`](crate::protocol_spec::Properties). A checker
//! that needs times or other waivers implements [`Property`] or [`Liveness`]. These helpers cover
//! the common needs:
//!
//! * [`Ledger`] holds the obligations of a liveness property, and decides them.
//! * [`FailurePattern`] tracks which nodes are correct and which are Byzantine.
//! * [`CheckResult::held`] reports that a safety property held, and [`Violation::new`] reports a
//!   violation.
//! * [`Operations`] measures latencies and ratios, and [`Rate`] throughput and utilization.
//! * [`Ignored`] keeps event numbers and times out of the logical state.
//! * [`Adapted`] runs a checker on a port other than the one it was written for.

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
mod rate;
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
pub use metric::{
    MeasuredValue, Measurement, MessagesPer, Metric, MetricKind, MetricUnit, Windowing,
    WorkloadRate,
};
pub use observation::{CrashKind, Delayer, Observation};
pub use operations::Operations;
pub use quiescence::Quiescence;
pub use rate::Rate;
pub use result::{Caveat, CheckResult, Deadline, Description, Violation, ViolationKind, Wait};
pub use run_end::RunEnd;
pub use safety::{Context, always};
pub use scope::Scope;
pub use scoped::Scoped;
pub use totals::{Column, Sample, Totals};
pub use waiver::Waiver;
