//! The effects and the environment of a node's handler.

use core::cell::{RefCell, RefMut};
use core::fmt::Debug;
use core::ops::Range;

use super::layer::{Configuration, Layer};
use super::{Measured, Node, Recipients};
use crate::disk::{Boot, Disk};
use crate::either::Either;
use crate::id::{MsgId, MsgIdGenerator, NodeId};
use crate::interface::InterfaceOutput;
use crate::port::{Group, Ind, Port, Req, Transmit};
use crate::protocol::{Effects, Emit};
use crate::random::{Probability, Sampler};
use crate::time::{LocalTime, SimDuration};

/// The effects and the environment of a handler of `N`.
///
/// Every method takes `&self`, so calls nest, as in `cx.send(next, Election(cx.me()))`. The effects
/// happen in the order of the calls.
pub struct Context<'a, N: Node> {
    configuration: &'a Configuration<N>,
    ids: RefCell<&'a mut MsgIdGenerator>,
    fx: RefCell<&'a mut dyn Emit<Layer<N>>>,
}

impl<'a, N: Node> Context<'a, N> {
    pub(super) fn new(
        configuration: &'a Configuration<N>,
        ids: &'a mut MsgIdGenerator,
        fx: &'a mut dyn Emit<Layer<N>>,
    ) -> Self {
        Context { configuration, ids: RefCell::new(ids), fx: RefCell::new(fx) }
    }

    /// Each borrow ends before any code of the node runs, so the next one cannot fail.
    fn fx(&self) -> RefMut<'_, &'a mut dyn Emit<Layer<N>>> {
        self.fx.borrow_mut()
    }

    #[track_caller]
    fn members(&self, role: &str) -> Range<u32> {
        self.configuration.members(role, self.nodes())
    }

    /// Returns the protocol's settings.
    pub fn settings(&self) -> &'a N::Settings {
        &self.configuration.settings
    }

    /// Returns the ID of this node.
    #[doc(alias("id", "node_id"))]
    pub fn me(&self) -> NodeId {
        self.fx().me()
    }

    /// Returns the number of nodes, including this one. Their IDs start at `NodeId(0)`.
    #[doc(alias = "node_count")]
    pub fn nodes(&self) -> u32 {
        self.fx().nodes()
    }

    /// Returns all nodes except this one.
    #[doc(alias = "others")]
    pub fn peers(&self) -> Vec<NodeId> {
        let me = self.me();
        (0..self.nodes()).map(NodeId).filter(|node| *node != me).collect()
    }

    /// Returns the adjacent nodes in the scenario's `topology`, in ascending order.
    pub fn neighbors(&self) -> Vec<NodeId> {
        (0..self.degree()).map(|index| self.neighbor(index)).collect()
    }

    /// Returns the number of [neighbors](Context::neighbors).
    pub fn degree(&self) -> u32 {
        self.fx().degree()
    }

    /// Returns one of the [neighbors](Context::neighbors), without building their list.
    ///
    /// # Panics
    /// Panics unless `index` is less than the [degree](Context::degree).
    pub fn neighbor(&self, index: u32) -> NodeId {
        self.fx().neighbor(index)
    }

    /// Returns whether `node` was a member at the start of the run, and does not join later.
    pub fn is_initial_member(&self, node: NodeId) -> bool {
        self.fx().is_initial_member(node)
    }

    /// Returns whether this node has a [role](Node::roles).
    ///
    /// # Panics
    /// Panics if the protocol has no such role.
    #[doc(alias("is", "role"))]
    #[track_caller]
    pub fn has_role(&self, role: &str) -> bool {
        self.members(role).contains(&self.me().0)
    }

    /// Returns the nodes that have a role.
    ///
    /// # Panics
    /// Panics if the protocol has no such role.
    #[track_caller]
    pub fn nodes_of(&self, role: &str) -> Vec<NodeId> {
        self.members(role).map(NodeId).collect()
    }

    /// Returns the only node that has a role.
    ///
    /// # Panics
    /// Panics unless exactly one node has it.
    #[track_caller]
    pub fn node_of(&self, role: &str) -> NodeId {
        self.configuration.only_member(role, self.nodes())
    }

    /// Returns whether this node has restarted with its disk.
    pub fn is_recovery(&self) -> bool {
        Boot { disk: (), incarnation: self.ids.borrow().incarnation() }.is_recovery()
    }

    /// Returns an ID that no node of this protocol has had before, even before a restart.
    #[doc(alias("next_id", "new_id"))]
    pub fn unique_id(&self) -> MsgId {
        self.ids.borrow_mut().next(self.me())
    }

    /// Sends a message to a [`NodeId`], a [`Group`], the nodes of a role, or a list of nodes.
    ///
    /// A message to this node itself arrives without delay, in a separate step.
    ///
    /// # Panics
    /// Panics if the protocol has no such role.
    #[doc(alias("broadcast", "multicast"))]
    pub fn send<Kind>(&self, to: impl Recipients<Kind>, message: N::Message) {
        let transmit = |to: Group, msg| self.fx().request(Either::Left(Transmit { to, msg }));
        let mut groups = to.groups(|role| self.members(role));
        let Some(mut group) = groups.next() else { return };
        for next in groups {
            transmit(core::mem::replace(&mut group, next), message.clone());
        }
        transmit(group, message);
    }

    /// Passes a request to the [layers below](Node::layers).
    pub fn request(&self, request: Req<N::Uses>) {
        self.fx().request(Either::Right(request));
    }

    /// Emits an indication of the port, such as a delivery or a decision.
    #[doc(alias("deliver", "decide"))]
    pub fn indicate(&self, indication: Ind<N::Port>) {
        self.fx().indicate(indication);
    }

    /// Completes a request of an [`Interface`](crate::interface::Interface): the oldest outstanding
    /// one at this node that equals `request`.
    ///
    /// Two equal requests that overlap can therefore swap their outputs. To distinguish them, give
    /// them different arguments.
    #[doc(alias = "reply")]
    pub fn respond<R, O>(&self, request: R, output: O)
    where
        N::Port: Port<Indication = InterfaceOutput<R, O>>,
    {
        self.indicate(InterfaceOutput::Response(request, output));
    }

    /// Emits an output of an [`Interface`](crate::interface::Interface) that completes no request.
    #[doc(alias("output", "emit"))]
    pub fn notify<R, O>(&self, output: O)
    where
        N::Port: Port<Indication = InterfaceOutput<R, O>>,
    {
        self.indicate(InterfaceOutput::Notification(output));
    }

    /// Starts a timer that fires once, after a [`SimDuration`] or a [`core::time::Duration`]. It
    /// replaces a pending timer that is equal. A crash cancels all timers.
    #[doc(alias("set_timer", "start_timer", "after", "schedule"))]
    pub fn arm(&self, timer: N::Timer, delay: impl Into<SimDuration>) {
        let delay = delay.into();
        self.fx().arm(timer, delay);
    }

    /// Like [`Context::arm`], for a time of the [monotonic clock](Context::monotonic). If that time
    /// has passed, the timer fires at once.
    pub fn arm_at(&self, timer: N::Timer, deadline: LocalTime) {
        self.fx().arm_at(timer, deadline);
    }

    /// Cancels a timer, if it is pending.
    #[doc(alias("cancel_timer", "cancel"))]
    pub fn disarm(&self, timer: N::Timer) {
        self.fx().disarm(timer);
    }

    /// Writes to the disk. Later effects wait until the write is durable.
    #[doc(alias("write", "store", "save"))]
    pub fn persist(&self, write: <N::Disk as Disk>::Write) {
        self.fx().persist(write);
    }

    /// Reads the wall clock, which can be skewed, drift or jump backward.
    pub fn now(&self) -> LocalTime {
        self.fx().now()
    }

    /// Reads the monotonic clock, which timers use. It can drift, and restarts at zero after a crash.
    pub fn monotonic(&self) -> LocalTime {
        self.fx().monotonic()
    }

    /// Returns a random integer in `0..n`. `label` names the purpose of the choice.
    ///
    /// # Panics
    /// Panics if `n` is 0.
    #[doc(alias("random", "rng"))]
    pub fn pick(&self, label: &'static str, n: u32) -> u32 {
        self.fx().pick(label, n)
    }

    /// Like [`Context::pick`], for a value that only scales a timeout. An exploration tries only the
    /// smallest and the largest value.
    pub fn jitter(&self, label: &'static str, n: u32) -> u32 {
        self.fx().jitter(label, n)
    }

    /// Returns `true` with a probability, which is a [`Probability`] or an `f64`.
    ///
    /// # Panics
    /// Panics unless the number is between 0 and 1.
    #[track_caller]
    pub fn chance(
        &self,
        label: &'static str,
        probability: impl TryInto<Probability, Error: Debug>,
    ) -> bool {
        let probability = probability.try_into().expect("a probability must be between 0 and 1");
        self.fx().chance(label, probability)
    }

    /// Samples a duration, such as a service time, from a distribution in the settings.
    pub fn draw(&self, label: &'static str, sampler: &Sampler) -> SimDuration {
        self.fx().draw(label, sampler)
    }

    /// Records an event for `sometimes name`. Declare it in the `#[marks(..)]` of the settings.
    pub fn mark(&self, name: &'static str) {
        self.fx().mark(name);
    }

    /// Sets the level of a [gauge](crate::property::Metric::gauge) in `INFO`.
    pub fn gauge(&self, name: &'static str, value: u64) {
        self.fx().gauge(name, value);
    }

    /// Records one value of a [metric](crate::property::Metric::samples) in `INFO`. For
    /// [`Metric::durations`](crate::property::Metric::durations), pass a duration.
    ///
    /// # Panics
    /// Panics if `value` is NaN, or if its magnitude exceeds 1e18.
    pub fn sample(&self, name: &'static str, value: impl Measured) {
        let value = value.value();
        self.fx().sample(name, value);
    }
}
