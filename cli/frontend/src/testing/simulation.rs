//! The interface through which a test controls a run.

use std::fmt;

use kernel::id::NodeId;
use kernel::port::Ind;
use kernel::protocol::StateSummary;
use kernel::protocol_spec::{HasSpec, ProtocolSpec};
use kernel::time::{SimDuration, SimTime};
use kernel::wire;
use run::EncodedObservation;
use search::script::{FaultHandle, ScriptError, Session};

/// The type of the outputs of the protocol `P`.
type Indication<P> = Ind<<<P as HasSpec>::Spec as ProtocolSpec>::Port>;

/// An output of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output<T> {
    /// The virtual time.
    pub at: SimTime,
    /// The node.
    pub node: NodeId,
    /// The indication at the protocol's port.
    pub value: T,
}

/// A paused run of the protocol `P`. See [`simulate`](super::simulate()).
///
/// Time passes only in the methods that take `&mut self`. A request or a fault takes effect in the
/// next nanosecond in which no other event is due.
///
/// # Panics
/// Methods panic if an action is invalid, a wait times out or the run passes `stop.at`. The test
/// then fails at the caller's line.
pub struct Simulation<'a, P: HasSpec> {
    session: &'a mut Session,
    outputs: Vec<Output<Indication<P>>>,
    /// The positions of the outputs that `wait_for_output` has not selected.
    unselected: Vec<usize>,
}

impl<'a, P: HasSpec> Simulation<'a, P> {
    pub(super) fn new(session: &'a mut Session) -> Self {
        let mut simulation = Simulation { session, outputs: Vec::new(), unselected: Vec::new() };
        simulation.act(|_| Ok(()));
        simulation
    }

    /// Returns the virtual time.
    #[must_use]
    pub const fn now(&self) -> SimTime {
        self.session.now()
    }

    /// Returns all nodes, including those that are down.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<P> {
        (0..self.session.scenario().nodes).map(NodeId)
    }

    /// Returns whether a node is a member of the cluster and has not crashed.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        self.session.is_up(node)
    }

    /// Returns the summary of a node, which the viewer also shows. Returns `None` if the node is
    /// down or has no summary.
    #[must_use]
    pub fn summary(&self, node: NodeId) -> Option<StateSummary> {
        self.session.summary(node)
    }

    /// Returns the number of messages that a node has sent to other nodes, including those of its
    /// links.
    #[must_use]
    pub fn messages_from(&self, node: NodeId) -> u64 {
        self.session.traffic(node).messages_sent
    }

    /// Returns the size of a node's state in bytes, as in the `memory` gauge. Returns `None` if the
    /// node is down or its state is opaque.
    #[must_use]
    pub fn state_size(&self, node: NodeId) -> Option<u64> {
        self.session.state_size(node)
    }

    /// Returns all outputs so far, oldest first.
    #[must_use]
    pub fn outputs(&self) -> &[Output<Indication<P>>] {
        &self.outputs
    }

    /// Returns one of the items. The choice depends only on the seed and on the number of earlier
    /// choices.
    #[track_caller]
    pub fn choose<T>(&mut self, items: impl IntoIterator<Item = T>) -> T {
        let mut items = Vec::from_iter(items);
        assert!(!items.is_empty(), "`choose` needs at least one item");
        items.swap_remove(self.session.choose(items.len()))
    }

    /// Lets time pass.
    #[track_caller]
    pub fn run_for(&mut self, duration: SimDuration) {
        self.act(|it| it.run_until(it.now().after(duration)));
    }

    /// Runs until a condition holds, which must happen `within` the given time. It is tested now
    /// and after each instant with an event.
    #[track_caller]
    pub fn wait_until(&mut self, within: SimDuration, mut condition: impl FnMut(&Self) -> bool) {
        self.wait_for(within, |it| condition(it).then_some(()));
    }

    /// Like [`Simulation::wait_until`], but waits until `select` returns a value.
    #[track_caller]
    pub fn wait_for<T>(
        &mut self,
        within: SimDuration,
        mut select: impl FnMut(&Self) -> Option<T>,
    ) -> T {
        let Some(value) = self.poll(within, |it| select(it)) else {
            panic!("the condition did not hold within {within}")
        };
        value
    }

    /// Returns the first value that `select` returns for an output, and waits for further outputs
    /// if necessary.
    ///
    /// Earlier outputs count too, unless they have been selected or
    /// [skipped](Simulation::skip_outputs).
    #[track_caller]
    pub fn wait_for_output<T>(
        &mut self,
        within: SimDuration,
        mut select: impl FnMut(NodeId, &Indication<P>) -> Option<T>,
    ) -> T {
        let mut next = 0;
        let found = self.poll(within, |it| {
            while let Some(&position) = it.unselected.get(next) {
                let Output { node, value, .. } = &it.outputs[position];
                if let Some(selected) = select(*node, value) {
                    it.unselected.remove(next);
                    return Some(selected);
                }
                next += 1;
            }
            None
        });
        let Some(value) = found else { panic!("no matching output occurred within {within}") };
        value
    }

    /// Makes [`Simulation::wait_for_output`] ignore all outputs so far.
    pub fn skip_outputs(&mut self) {
        self.unselected.clear();
    }

    /// Passes an operation in scenario syntax, such as `Append("x")`, to a node. A node that is
    /// down misses it.
    ///
    /// As in a workload, a payload that was used before gets a suffix: `x #2`.
    #[track_caller]
    pub fn request(&mut self, node: NodeId, operation: impl AsRef<str>) {
        self.act(|it| it.request(node, operation.as_ref()));
    }

    /// Starts a fault in scenario syntax and without a start time, such as
    /// `Pause(node: 1, for: "2s")`. A fault without `for` lasts until [`Simulation::end`]. `Pause`
    /// requires `for`, and `Leave` and `Step` have no end.
    ///
    /// `Byzantine`, `Join`, `Churn`, `Eavesdrop`, `Skew`, `TimersFirst` and targets that depend on
    /// a mark are available only in the scenario.
    #[track_caller]
    pub fn inject(&mut self, fault: impl AsRef<str>) -> FaultHandle {
        self.act(|it| it.inject(fault.as_ref()))
    }

    /// Crashes a node, which restarts from its disk when the fault ends.
    #[track_caller]
    pub fn crash(&mut self, node: NodeId) -> FaultHandle {
        self.inject(format!("Crash(node: {})", node.0))
    }

    /// Partitions some nodes from all others.
    #[track_caller]
    pub fn partition(&mut self, group: impl IntoIterator<Item = NodeId>) -> FaultHandle {
        let group = Vec::from_iter(group.into_iter().map(|it| it.0));
        let others = Vec::from_iter(self.nodes().map(|it| it.0).filter(|it| !group.contains(it)));
        self.inject(format!("Partition(groups: [{group:?}, {others:?}])"))
    }

    /// Ends a fault. For example, a crashed node restarts and a partition heals.
    #[track_caller]
    pub fn end(&mut self, fault: FaultHandle) {
        self.act(|it| it.end(fault));
    }

    #[track_caller]
    fn poll<T>(
        &mut self,
        within: SimDuration,
        mut select: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<T> {
        let deadline = self.now().after(within);
        loop {
            let selected = select(self);
            if selected.is_some() || self.now() >= deadline {
                return selected;
            }
            self.act(|it| it.step(deadline));
        }
    }

    /// Performs an action, and collects the new outputs.
    #[track_caller]
    fn act<T>(&mut self, action: impl FnOnce(&mut Session) -> Result<T, ScriptError>) -> T {
        let result = action(self.session);
        for recorded in self.session.take_observations() {
            if let EncodedObservation::Indicated(node, bytes) = recorded.observation {
                let value = wire::decode(&bytes).expect("an output should survive its encoding");
                self.unselected.push(self.outputs.len());
                self.outputs.push(Output { at: recorded.moment.at, node, value });
            }
        }
        match result {
            Ok(value) => value,
            Err(error) => panic!("{error}"),
        }
    }
}

impl<P: HasSpec> fmt::Debug for Simulation<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Simulation").field("now", &self.now()).finish_non_exhaustive()
    }
}
