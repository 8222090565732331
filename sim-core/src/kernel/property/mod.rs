//! Online checkers for the safety and liveness properties of an abstraction.
//!
//! A checker observes the requests and indications at a port, and the faults that occur. It never reads protocol state,
//! so one checker works for every implementation of the port, in simulation and on real sockets. Checkers keep their
//! memory bounded: they store, for example, one bit per message and node rather than the full history.
//!
//! # Writing a custom checker
//!
//! A checker is a type that implements [`Property`] for a port. These helpers cover the common needs:
//!
//! * [`FailurePattern`] tracks which nodes are correct and which are Byzantine.
//! * [`Obligations`] tracks pending liveness obligations and reports missed deadlines. If the obligations depend on
//!   which nodes are correct at the end of the run, use [`RunEnd::obligation_status`] and [`ObligationSummary`]
//!   instead.
//! * [`CheckResult::held`] reports that a safety property held, and [`Violation::new`] reports a violation.
//! * [`Adapted`] runs a checker on a port other than the one it was written for.
//!
//! The following checker verifies that every request for a number gets a response with the same number:
//!
//! ```
//! use sim_core::kernel::id::NodeId;
//! use sim_core::kernel::port::Port;
//! use sim_core::kernel::property::{
//!     Disruptions, RunEnd, Observation, FailurePattern, CheckResult, Moment, Obligations, Property, Violation,
//! };
//! use sim_core::kernel::time::{SimTime, SimDuration};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Echo;
//!
//! impl Port for Echo {
//!     type Request = u64;
//!     type Indication = u64;
//! }
//!
//! /// Every request at a correct node gets a response, and there are no unsolicited responses.
//! #[derive(Clone, Default, Hash)]
//! struct EchoChecker {
//!     failures: FailurePattern,
//!     requests: Obligations<(NodeId, u64)>,
//!     responses: u64,
//! }
//!
//! impl Property<Echo> for EchoChecker {
//!     fn observe(&mut self, moment: Moment, observation: &Observation<'_, Echo>) -> Result<(), Violation> {
//!         self.failures.observe(moment, observation);
//!         match *observation {
//!             Observation::Requested(node, _) | Observation::Indicated(node, _)
//!                 if self.failures.is_untrusted(node) => {}
//!             Observation::Requested(node, n) => self.requests.add((node, *n), moment, node, ()),
//!             Observation::Indicated(node, n) => {
//!                 if !self.requests.discharge(&(node, *n), moment) {
//!                     let message = format!("node {} got an unsolicited response {n}", node.0);
//!                     return Err(Violation::new(moment, &[node], message));
//!                 }
//!                 self.responses += 1;
//!             }
//!             Observation::Crashed(node) | Observation::Byzantine(node) | Observation::Excluded(node) => self.requests.cancel_for_node(node),
//!             Observation::Omitted(node) => self.requests.exempt(node),
//!             Observation::Disrupted(until) => self.requests.suspend(moment, until),
//!             Observation::Absent(_) | Observation::Recovered(_) | Observation::Healed => (),
//!         }
//!         Ok(())
//!     }
//!
//!     fn finish(&mut self, end: &RunEnd) -> CheckResult {
//!         let held = CheckResult::held(self.responses, "response");
//!         self.requests.finish(end, "request", held, |(node, n), _, status| {
//!             let outcome = status.describe("got a response", "got no response");
//!             format!("request {n} at node {} {outcome}", node.0)
//!         })
//!     }
//! }
//!
//! // In a simulation, the engine supplies these observations.
//! let (mut checker, ms) = (EchoChecker::default(), |ms| SimTime::ZERO.after(SimDuration::from_millis(ms)));
//! for (event, n) in [(1, 7), (2, 8), (3, 9)] {
//!     checker.observe(Moment { at: ms(event), event }, &Observation::Requested(NodeId(0), &n))?;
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
mod disruptions;
mod exclude_nodes;
mod exemptions;
mod failures;
mod most_nodes;
mod obligations;

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::histogram::Histogram;
use super::id::NodeId;
use super::port::{Ind, Port, Req};
use super::summary::pluralize;
use super::time::{SimDuration, SimTime};

pub use super::time::Moment;
pub use adapted::Adapted;
pub use disruptions::Disruptions;
pub use exclude_nodes::ExcludeNodes;
pub use exemptions::ReportExemptions;
pub use failures::FailurePattern;
pub use most_nodes::MostNodes;
pub use obligations::{Obligation, ObligationStatus, ObligationSummary, Obligations};

/// An event that a checker observes.
#[derive(Debug)]
pub enum Observation<'a, P: Port> {
    /// The node received a request through the port.
    Requested(NodeId, &'a Req<P>),
    /// The node emitted an indication through the port.
    Indicated(NodeId, &'a Ind<P>),
    /// The node left the group or has not joined yet. A `Crashed` observation for the node always follows, but that
    /// observation does not count as a crash.
    Absent(NodeId),
    /// The node is down because it crashed or is [absent](Observation::Absent). It is not correct unless it recovers.
    Crashed(NodeId),
    /// The node recovered or joined. Its indications at this same instant are replayed from its log.
    Recovered(NodeId),
    /// The node deviated from its algorithm for the first time. Its indications can no longer be trusted.
    Byzantine(NodeId),
    /// For the first time, the node failed to send or receive a message because of an omission fault (Cachin, Guerraoui
    /// and Rodrigues, §2.2.3). The node is no longer correct. It still follows its algorithm, so properties about all
    /// processes continue to apply to it.
    Omitted(NodeId),
    /// The assertion does not cover this node. The node is not faulty, but the checker requires nothing of it and
    /// ignores its indications.
    Excluded(NodeId),
    /// A temporary fault fired and lasts until the given time. Deadlines that have not expired restart at that time.
    /// See [`Disruptions`].
    Disrupted(SimTime),
    /// A temporary fault that had fired ended, or the global stabilization time was reached.
    Healed,
}

/// The class of a property: safety or liveness (Alpern and Schneider 1985).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PropertyKind {
    /// Nothing bad ever happens. Asserted with `always`.
    Safety,
    /// Something good eventually happens. Asserted with `eventually … within T`.
    Liveness,
}

/// The name, kind and description of a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PropertyInfo {
    /// The name used in scenarios, such as `no_duplication`.
    pub name: &'static str,
    /// The property's label in the literature, such as `RB2`. Empty if it has none.
    pub number: &'static str,
    /// Whether this is a safety or a liveness property.
    pub kind: PropertyKind,
    /// A one-sentence statement of the property.
    pub description: &'static str,
}

impl PropertyInfo {
    /// Describes a property that has no label in the literature.
    #[must_use]
    pub const fn new(
        name: &'static str,
        kind: PropertyKind,
        description: &'static str,
    ) -> PropertyInfo {
        let number = "";
        PropertyInfo {
            name,
            number,
            kind,
            description,
        }
    }

    /// Returns a copy with a different literature label, for use in another abstraction.
    #[must_use]
    pub const fn numbered(self, number: &'static str) -> PropertyInfo {
        PropertyInfo { number, ..self }
    }

    /// Returns the properties that a scenario can assert: first those in `guaranteed`, then the remaining ones in
    /// `all`.
    pub fn assertable(
        guaranteed: &'static [PropertyInfo],
        all: &'static [PropertyInfo],
    ) -> impl Iterator<Item = PropertyInfo> {
        let is_guaranteed = |name| guaranteed.iter().any(|info| info.name == name);
        let others = all.iter().filter(move |info| !is_guaranteed(info.name));
        guaranteed.iter().chain(others).copied()
    }
}

/// A violation of a property.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    /// The event that violated the property, or that created the obligation that was not met.
    pub since: Moment,
    /// An earlier event that conflicts with this one, such as the first of two executions of the same call.
    pub conflicts_with: Option<Moment>,
    /// The event that introduced the affected item, such as the publication of a record. Explanations use this event
    /// when the causal chain of the violation does not include it, for example because records are batched.
    pub origin: Option<Moment>,
    /// A short description, such as `node 1 delivered {"hello"}`.
    pub message: String,
    /// The nodes that violated the property or were affected by the violation.
    pub nodes: Vec<NodeId>,
}

impl Violation {
    /// Creates a violation by `nodes`. `since` is the violating event, or the event that created the unmet obligation.
    #[must_use]
    pub fn new(since: Moment, nodes: &[NodeId], message: String) -> Self {
        Violation {
            since,
            conflicts_with: None,
            origin: None,
            message,
            nodes: nodes.to_vec(),
        }
    }
}

/// The state at the end of a run, which checkers use to decide liveness properties.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RunEnd {
    /// The virtual time at which the run ended.
    pub at: SimTime,
    /// Whether all events scheduled up to `at` were processed. An event or memory limit can stop a run partway through
    /// an instant.
    pub complete: bool,
    /// The time at which the system became idle, if it did: no messages in flight, no timers armed and nothing
    /// scheduled.
    pub idle_since: Option<SimTime>,
    /// The maximum time for which an obligation may be pending.
    pub within: SimDuration,
    /// The periods in which temporary faults were in effect. The last one may outlast the run.
    pub disruptions: Disruptions,
}

impl RunEnd {
    /// Returns the deadline of an obligation that arose at `since`.
    #[must_use]
    pub fn deadline(&self, since: SimTime) -> SimTime {
        self.disruptions.deadline(since, self.within)
    }

    /// Returns whether all events at or before `deadline` have been processed.
    #[must_use]
    pub fn has_passed(&self, deadline: SimTime) -> bool {
        self.at > deadline || (self.complete && self.at == deadline)
    }

    /// Returns whether a pending obligation that arose at `since` counts as violated, because the system is idle or the
    /// deadline has passed.
    #[must_use]
    pub fn is_final(&self, since: SimTime) -> bool {
        self.idle_since.is_some() || self.has_passed(self.deadline(since))
    }
}

/// The result of a checker at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum CheckResult {
    /// The property held. The string summarizes the evidence: `4 of 4 correct nodes delivered {"hello"}`.
    Held(String),
    /// The property was violated.
    Violated(Violation),
    /// The result is inconclusive: the run ended before the deadline of a pending obligation.
    Pending(String),
    /// The run contained no event that the property applies to.
    NotExercised,
    /// The measurements of an observer that collects metrics instead of checking a property. Empty if there was nothing
    /// to measure.
    Measured(Vec<Measurement>),
}

impl CheckResult {
    /// Returns `Held` with a count such as `2 deliveries`, or `NotExercised` if `count` is 0. `noun` is the singular
    /// form.
    #[must_use]
    pub fn held(count: u64, noun: &str) -> CheckResult {
        match count {
            0 => CheckResult::NotExercised,
            count => CheckResult::Held(pluralize(count, noun)),
        }
    }
}

/// The definition of a metric that is measured at a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metric {
    /// The name used in assertions, such as `residue`.
    pub name: &'static str,
    /// The type of value that the metric has in one run.
    pub kind: MetricKind,
    /// The meaning of the metric over a time window.
    pub windowing: Windowing,
    /// A short description.
    pub description: &'static str,
}

impl Metric {
    /// Defines a metric with one number per run: a count or a ratio.
    #[must_use]
    pub const fn number(name: &'static str, description: &'static str) -> Metric {
        Metric::new(name, MetricKind::Number, description)
    }

    /// Defines a metric with many duration samples per run, such as a latency.
    #[must_use]
    pub const fn durations(name: &'static str, description: &'static str) -> Metric {
        Metric::new(name, MetricKind::Durations, description)
    }

    /// Defines a gauge, which a protocol sets with [`Effects::gauge`](super::protocol::Effects::gauge).
    #[must_use]
    pub const fn gauge(name: &'static str, description: &'static str) -> Metric {
        Metric::new(name, MetricKind::Gauge, description)
    }

    const fn new(name: &'static str, kind: MetricKind, description: &'static str) -> Metric {
        let windowing = Windowing::Delta;
        Metric {
            name,
            kind,
            windowing,
            description,
        }
    }

    /// Returns a copy with a different meaning over time windows.
    #[must_use]
    pub const fn with_windowing(self, windowing: Windowing) -> Metric {
        Metric { windowing, ..self }
    }
}

/// The way a metric is evaluated over a time window, as in `success_ratio after 20s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Windowing {
    /// The metric counts only the events within the window.
    Delta,
    /// The metric takes its value at the end of the window.
    LastValue,
    /// The metric is defined only for a whole run.
    WholeRun,
}

/// The type of value that a metric has in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A single number: any [`MeasuredValue`] except [`MeasuredValue::Durations`].
    Number,
    /// A histogram of durations ([`MeasuredValue::Durations`]). Assertions select a statistic, as in
    /// `p99(delivery_latency)`.
    Durations,
    /// A value that changes over time. Assertions select its `min`, `mean` or `max`.
    Gauge,
}

/// The measured value of one metric.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Measurement {
    /// The name of the metric, such as `residue`.
    pub name: &'static str,
    /// The measured value.
    pub value: MeasuredValue,
}

/// The raw data of a measurement.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MeasuredValue {
    /// A count.
    Count(u64),
    /// A count for each ordered pair of nodes, such as the false suspicions of one node by another.
    CountPerPair(BTreeMap<(NodeId, NodeId), u64>),
    /// A ratio of two counts.
    Ratio {
        /// The numerator.
        numerator: u64,
        /// The denominator, which is never zero.
        denominator: u64,
    },
    /// A ratio over the nodes that are currently correct, such as the fraction of expected deliveries that occurred.
    ///
    /// When a node crashes, its earlier contributions are removed from both counts. The value for a time window
    /// therefore cannot be computed from the ratios at the window's start and end. Windows use `cumulative` instead.
    RatioOverCorrect {
        /// The numerator.
        numerator: u64,
        /// The denominator, which is never zero.
        denominator: u64,
        /// The numerator and denominator accumulated over the nodes that were correct at the time of each event.
        /// Neither ever decreases.
        cumulative: (u64, u64),
    },
    /// A histogram of durations.
    Durations(Histogram),
}

impl Measurement {
    /// Returns the average rate per second over the whole run, or `None` if the run took no time or the count is too
    /// large.
    #[must_use]
    pub fn per_second(name: &'static str, count: u64, end: &RunEnd) -> Option<Measurement> {
        let numerator = count.checked_mul(SimDuration::from_secs(1).as_nanos())?;
        let denominator = end.at.as_nanos();
        let value = MeasuredValue::Ratio {
            numerator,
            denominator,
        };
        (denominator > 0).then_some(Measurement { name, value })
    }
}

/// An online checker for one property of the port `P`.
///
/// A checker must implement `Clone`, so that a run can be forked, and `Hash`, so that its memory use can be measured.
pub trait Property<P: Port>: Fork<P> {
    /// Processes one observation.
    ///
    /// # Errors
    /// Returns a [`Violation`] as soon as the property is irrecoverably violated.
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation>;

    /// Returns the result at the end of the run. Not called if [`Property::observe`] has returned a violation.
    fn finish(&mut self, end: &RunEnd) -> CheckResult;
}

/// Object-safe versions of `Clone` and `Hash` for a boxed property. This trait is implemented for every property that
/// derives both.
#[diagnostic::on_unimplemented(note = "add `#[derive(Clone, Hash)]` to `{Self}`")]
pub trait Fork<P: Port> {
    /// Returns a copy with the same state.
    fn fork(&self) -> Box<dyn Property<P>>;

    /// Feeds the state to a hasher. The engine counts these bytes against the memory limit.
    fn hash_state(&self, hasher: &mut dyn Hasher);
}

impl<P: Port, T: Property<P> + Clone + Hash + 'static> Fork<P> for T {
    fn fork(&self) -> Box<dyn Property<P>> {
        Box::new(self.clone())
    }

    fn hash_state(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

impl<P: Port> Hash for dyn Property<P> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash_state(hasher);
    }
}

impl<P: Port> Clone for Box<dyn Property<P>> {
    fn clone(&self) -> Self {
        (**self).fork()
    }
}

/// The checker for `quiescent`: the system becomes idle after the last request and the last fault. Available on every
/// port.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Quiescence {
    /// The most recent request or fault.
    last_disturbance: Option<Moment>,
}

impl Quiescence {
    /// The name and description of the property.
    pub const INFO: PropertyInfo = PropertyInfo {
        name: "quiescent",
        number: "",
        kind: PropertyKind::Liveness,
        description: "Eventually no message is in flight and no timer is armed.",
    };
}

impl<P: Port> Property<P> for Quiescence {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if !matches!(observation, Observation::Indicated(..)) {
            self.last_disturbance = Some(moment);
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let since = self.last_disturbance.unwrap_or(Moment {
            at: SimTime::ZERO,
            event: 0,
        });
        let violated = |message| CheckResult::Violated(Violation::new(since, &[], message));
        let deadline = end.deadline(since.at);
        let end_time = end.at.rounded();
        match end.idle_since {
            Some(idle) if idle <= deadline => {
                CheckResult::Held(format!("idle at {}", idle.rounded()))
            }
            Some(idle) => violated(format!("went idle too late (at {})", idle.rounded())),
            None if end.has_passed(deadline) => violated(format!("still active at {end_time}")),
            None => CheckResult::Pending(format!("still active when the run ended at {end_time}")),
        }
    }
}
