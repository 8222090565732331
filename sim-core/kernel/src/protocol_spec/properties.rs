//! Declares a property with a closure.

use std::fmt::Display;
use std::hash::Hash;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::id::NodeId;
use crate::port::Port;
use crate::port_spec::PropertySpec;
use crate::property::{
    CheckResult, Checker, Description, Judge, Ledger, Moment, Observation, Property,
};
use crate::property::{PropertyInfo, PropertyKind, RunEnd, Source, Violation, always, leads_to};
use crate::spelling::Spelling;

/// The list to which `Node::properties` or [`ProtocolSpec::properties`] adds the properties of a protocol.
///
/// [`ProtocolSpec::properties`]: crate::protocol_spec::ProtocolSpec::properties
pub struct Properties<P: Port>(Vec<PropertySpec<P>>);

impl<P: Port> Properties<P> {
    /// Returns the properties that `declare` adds to an empty list.
    pub fn collect(declare: impl FnOnce(&mut Properties<P>)) -> Vec<PropertySpec<P>> {
        let mut properties = Properties(Vec::new());
        declare(&mut properties);
        properties.0
    }

    /// Adds a property that has its own checker.
    pub fn add(&mut self, property: PropertySpec<P>) {
        self.0.push(property);
    }

    /// Declares a safety property, asserted as `always name`.
    ///
    /// `rule` receives its own state, which starts as `state` in each run, and the requests, outputs
    /// and faults of all nodes, in their order. It does not receive the outputs of Byzantine nodes.
    /// It states its conditions with [`Checks::assert`]. A run without any is inconclusive.
    ///
    /// # Examples
    ///
    /// ```
    /// use std::collections::BTreeSet;
    ///
    /// use stormglass::prelude::*;
    ///
    /// # #[payload]
    /// # enum Request { Take }
    /// fn properties(properties: &mut Properties<Interface<Request, u32>>) {
    ///     let description = "No two tickets have the same number.";
    ///     properties.safety("distinct", description, BTreeSet::new(), |seen, event, check| {
    ///         if let Indicated(_, Response(_, n)) = event {
    ///             check.assert(seen.insert(*n), format_args!("ticket {n} was issued twice"));
    ///         }
    ///     });
    /// }
    /// ```
    pub fn safety<S: Clone + Eq + Hash + 'static>(
        &mut self,
        name: &'static str,
        description: &'static str,
        state: S,
        rule: impl Fn(&mut S, Observation<'_, P>, &mut Checks) + Clone + 'static,
    ) {
        // The rule may compare the outputs of any nodes, so the first violation ends the check.
        let info = PropertyInfo::new(name, PropertyKind::Safety, description).cross_node();
        self.add(PropertySpec::new(info, move |overlay| {
            let (rule, nodes) = (rule.clone(), overlay.nodes());
            Guarded(always::<P, S>("check", state.clone(), move |state, context, &observation| {
                let mut checks =
                    Checks { has_checked: false, violation: None, subject: None, nodes };
                Spelling::of_rules().apply(|| rule(state, observation, &mut checks));
                context.count_if(checks.has_checked);
                let description = match (checks.violation, observation) {
                    (None, _) => return Ok(()),
                    (Some(text), Observation::Indicated(_, output)) => {
                        Description::about(output, text)
                    }
                    (Some(text), _) => match checks.subject {
                        Some(subject) => Description::about(subject, text),
                        None => text.into(),
                    },
                };
                context.violation(observation.node().as_slice(), description)
            }))
        }));
    }

    /// Declares a liveness property, asserted as `eventually name within 1s`.
    ///
    /// `rule` receives a state and the observations, as in [`Properties::safety`]. It opens and
    /// meets [`Obligations`]. The property holds if each one is met in time or waived.
    ///
    /// # Examples
    ///
    /// ```
    /// use stormglass::prelude::*;
    ///
    /// # #[payload]
    /// # enum Request { Elect }
    /// fn properties(properties: &mut Properties<Interface<Request, NodeId>>) {
    ///     let description = "A node that starts an election learns the leader.";
    ///     properties.liveness("elected", description, (), |(), event, pending| match event {
    ///         Requested(node, Request::Elect) => pending.require(node, "a leader"),
    ///         Indicated(node, Notification(_)) => pending.meet(node, "a leader"),
    ///         _ => (),
    ///     });
    /// }
    /// ```
    pub fn liveness<S: Clone + Eq + Hash + 'static, K: Clone + Ord + Hash + Display + 'static>(
        &mut self,
        name: &'static str,
        description: &'static str,
        state: S,
        rule: impl Fn(&mut S, Observation<'_, P>, &mut Obligations<'_, K>) + Clone + 'static,
    ) {
        let info = PropertyInfo::new(name, PropertyKind::Liveness, description);
        self.add(PropertySpec::new(info, move |overlay| {
            let (rule, nodes) = (rule.clone(), overlay.nodes());
            Guarded(leads_to::<P, (NodeId, K), (), S>(
                "obligation",
                state.clone(),
                move |ledger, state, &observation| {
                    let source = match observation {
                        Observation::Requested(node, _) => Source::Volatile(node),
                        Observation::Indicated(node, _) => Source::Correct(node),
                        _ => Source::None,
                    };
                    rule(state, observation, &mut Obligations { ledger, source, nodes });
                },
                |unmet| {
                    let (node, key) = unmet.key;
                    let status =
                        unmet.status.describe(&format!("got {key}"), &format!("did not get {key}"));
                    Description::about(key, format!("{} {status}", node.named()))
                },
            ))
        }));
    }

    /// Declares a liveness property of the whole system, asserted as `eventually name within 1s`.
    ///
    /// It is like [`Properties::liveness`], but no node owns its [obligations](SystemObligations),
    /// so no crash waives them. Limit the faults of the [roles](super::Role::correct) that must meet
    /// them.
    ///
    /// # Examples
    ///
    /// ```
    /// use stormglass::prelude::*;
    ///
    /// # #[payload]
    /// # enum Request { Submit }
    /// fn properties(properties: &mut Properties<Interface<Request, u32>>) {
    ///     let description = "Every acknowledged job ends.";
    ///     properties.system_liveness("job_ends", description, (), |(), event, pending| match event {
    ///         Indicated(_, Response(_, job)) => pending.require(*job),
    ///         Indicated(_, Notification(job)) => pending.meet(*job),
    ///         _ => (),
    ///     });
    /// }
    /// ```
    pub fn system_liveness<S, K>(
        &mut self,
        name: &'static str,
        description: &'static str,
        state: S,
        rule: impl Fn(&mut S, Observation<'_, P>, &mut SystemObligations<'_, K>) + Clone + 'static,
    ) where
        S: Clone + Eq + Hash + 'static,
        K: Clone + Ord + Hash + Display + 'static,
    {
        let info = PropertyInfo::new(name, PropertyKind::Liveness, description).cross_node();
        self.add(PropertySpec::new(info, move |overlay| {
            let (rule, nodes) = (rule.clone(), overlay.nodes());
            Guarded(leads_to::<P, K, (), S>(
                "obligation",
                state.clone(),
                move |ledger, state, &observation| {
                    let reporter = observation.reporter();
                    rule(state, observation, &mut SystemObligations { ledger, reporter, nodes });
                },
                |unmet| {
                    let key = unmet.key;
                    let status =
                        unmet.status.describe(&format!("got {key}"), &format!("did not get {key}"));
                    Description::about(key, format!("the system {status}"))
                },
            ))
        }));
    }
}

/// The conditions that a [safety property](Properties::safety) states about one observation.
#[derive(Debug)]
pub struct Checks {
    has_checked: bool,
    violation: Option<String>,
    /// The value that the violation is about, unless that is an output.
    subject: Option<String>,
    nodes: u32,
}

impl Checks {
    /// Violates the property unless `condition` is true. `message` is formatted only then, so
    /// `format_args!` costs nothing in a passing run.
    pub fn assert(&mut self, condition: bool, message: impl Display) {
        self.has_checked = true;
        if !condition {
            self.violation.get_or_insert_with(|| Spelling::Named.apply(|| message.to_string()));
        }
    }

    /// Names the value that a violation is about.
    pub(crate) fn concern(&mut self, subject: &dyn Display) {
        self.subject =
            self.violation.as_ref().map(|_| Spelling::Named.apply(|| subject.to_string()));
    }

    /// Returns all nodes of the cluster. Shrinking changes their number.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes).map(NodeId)
    }
}

/// The open obligations of a [liveness property](Properties::liveness).
///
/// A node and a key identify an obligation. The key names the awaited result, and completes the
/// report `node 2 did not get ..`. It is a string such as `"a leader"`, a number or a payload.
#[derive(Debug)]
pub struct Obligations<'a, K> {
    ledger: &'a mut Ledger<(NodeId, K)>,
    /// The node that caused the current observation.
    source: Source,
    nodes: u32,
}

impl<K: Clone + Ord> Obligations<'_, K> {
    /// Requires that `node` meets the obligation `key` after this observation. If it is already
    /// open, one result meets both.
    ///
    /// The obligation is waived if `node` is not correct, for example because it crashes
    /// permanently. It is also waived if its cause fails: the node that received the current request
    /// crashes, or the node that emitted the current output is not correct.
    pub fn require(&mut self, node: NodeId, key: K) {
        let key = (node, key);
        if !self.ledger.add_source(&key, self.source) {
            self.ledger.open(key, node, self.source, ());
        }
    }

    /// Meets an obligation. Does nothing if it is not open.
    pub fn meet(&mut self, node: NodeId, key: K) {
        self.ledger.meet(&(node, key));
    }

    /// Waives an obligation that is no longer required. Does nothing if it is not open.
    pub fn withdraw(&mut self, node: NodeId, key: K) {
        self.ledger.withdraw(&(node, key));
    }

    /// Returns all nodes of the cluster.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<K> {
        (0..self.nodes).map(NodeId)
    }
}

/// The open obligations of a [liveness property of the system](Properties::system_liveness).
///
/// A key identifies an obligation. It names the awaited result, and completes the report
/// `the system did not get ..`.
#[derive(Debug)]
pub struct SystemObligations<'a, K> {
    ledger: &'a mut Ledger<K>,
    reporter: NodeId,
    nodes: u32,
}

impl<K: Clone + Ord> SystemObligations<'_, K> {
    /// Requires that the obligation `key` is met after this observation. If it is already open, one
    /// result meets both.
    ///
    /// It is waived only if the node with the current request or output acts Byzantine.
    pub fn require(&mut self, key: K) {
        self.ledger.open_for_system(key, self.reporter, ());
    }

    /// Meets an obligation. Does nothing if it is not open.
    pub fn meet(&mut self, key: K) {
        self.ledger.meet(&key);
    }

    /// Waives an obligation that is no longer required. Does nothing if it is not open.
    pub fn withdraw(&mut self, key: K) {
        self.ledger.withdraw(&key);
    }

    /// Returns all nodes of the cluster.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<K> {
        (0..self.nodes).map(NodeId)
    }
}

/// A checker whose panic is a violation. If the panic ended the run, the events would depend on
/// which checkers are enabled.
#[derive(Clone, Hash)]
struct Guarded<C>(C);

impl<P: Port, C: Checker<P>> Property<P> for Guarded<C> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        let result = catch_unwind(AssertUnwindSafe(|| self.0.observe(moment, observation)));
        result.unwrap_or_else(|payload| {
            let formatted = payload.downcast_ref::<String>().map(String::as_str);
            let text = formatted.or_else(|| payload.downcast_ref::<&str>().copied());
            let message =
                format!("the property's closure panicked: {}", text.unwrap_or("unknown cause"));
            Err(Violation::new(moment, observation.node().as_slice(), message))
        })
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.0.finish(end)
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        self.0.judge()
    }
}
