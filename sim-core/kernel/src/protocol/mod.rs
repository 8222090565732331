//! The [`Protocol`] trait: a state machine that handles events and emits effects.
//!
//! A protocol layer is a plain value. It handles one [`Event`] at a time and emits [`Effect`]s into
//! a buffer. It never accesses a system clock, socket, thread or random number generator directly.
//! A *driver* owns the buffer and performs the I/O, so the same code runs in the simulator, on real
//! sockets and in a replay. The driver can also log, alter and compare effects, or discard the
//! remaining ones to simulate a crash.
//!
//! # Execution model
//!
//! Every driver repeats the same steps:
//!
//! 1. Take the next event.
//! 2. Update the [`Env`] with the node's clocks and its source of random choices.
//! 3. Call [`Protocol::on`].
//! 4. Execute the effects **in order**.
//!
//! `Persist` is a barrier: later effects become visible only after the write is durable. A node can
//! crash between any two effects, and between any two messages of a group send.
//!
//! # Examples
//!
//! ```
//! use stormglass::prelude::*;
//! use stormglass::testing::TestHarness;
//!
//! const PERIOD: SimDuration = SimDuration::from_millis(100);
//!
//! /// Multicasts a numbered heartbeat once per period.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Heartbeats {
//!     count: u64,
//! }
//!
//! impl Protocol for Heartbeats {
//!     type Offers = Silent;
//!     type Needs = Net<u64>;
//!     type Timer = u8;
//!     type Disk = ();
//!
//!     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//!         if matches!(event, Event::Boot(_) | Event::Timer(_)) {
//!             self.count += 1;
//!             fx.send(Group::Others, self.count);
//!             fx.arm(0, PERIOD);
//!         }
//!     }
//! }
//!
//! let effects = TestHarness::new(Heartbeats { count: 0 }).boot().effects();
//! assert_eq!(
//!     effects,
//!     [Effect::Request(Transmit { to: Group::Others, msg: 1 }), Effect::Arm(0, PERIOD)]
//! );
//! ```

mod hooks;

use core::any::TypeId;
use core::fmt::{Debug, Display};
use core::hash::Hash;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::beside::Beside;
use super::disk::{Boot, Disk};
use super::driver::Probe;
use super::env::Env;
use super::id::NodeId;
use super::interface::InterfaceOutput;
use super::invariant::{Invariant, LayerRef};
use super::nested::MappedEffects;
use super::offering::Offering;
use super::port::{Group, Ind, Net, Payload, Port, Req, Transmit};
use super::random::{Probability, Sampler};
use super::stack::Stack;
use super::time::{LocalTime, SimDuration};

#[doc(hidden)]
pub use hooks::Hooks;

/// A short description of a node's state. See [`Protocol::state_summary`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct StateSummary {
    /// One of a few names, such as `leader`, or empty. Each phase has its own color.
    pub phase: &'static str,
    /// A value that may change often, such as `term 3` or a vector clock.
    pub detail: String,
    /// A short list, such as the end of a log. The viewer draws the last 12 items as boxes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<String>,
}

/// A protocol layer: a deterministic state machine with a single event handler.
///
/// The `Clone + Eq + Hash` bounds let drivers fork, compare and explore states. They also rule out
/// `HashMap` fields, whose iteration order is nondeterministic.
///
/// A whole protocol is simpler as a [`Node`](crate::node::Node). The [module](crate::protocol)
/// describes the execution model. [`Effects`] lists what a handler
/// can do, and [`ProtocolSpec`](crate::protocol_spec::ProtocolSpec) makes a protocol available to
/// scenarios.
///
/// # Examples
///
/// ```
/// use stormglass::prelude::*;
/// use stormglass::testing::TestHarness;
///
/// /// Returns each number to its sender.
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// struct Echo;
///
/// impl Protocol for Echo {
///     type Offers = Silent;
///     type Needs = Net<u32>;
///     type Timer = Never;
///     type Disk = ();
///
///     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
///         if let Event::Indication(Arrival { from, msg }) = event {
///             fx.send(from, msg);
///         }
///     }
/// }
///
/// let arrival = Arrival { from: NodeId(1), msg: 7 };
/// let effects = TestHarness::new(Echo).indication(arrival).effects();
/// assert_eq!(effects, [Effect::Request(Transmit { to: NodeId(1).into(), msg: 7 })]);
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not implement `Protocol`",
    label = "not a protocol",
    note = "add `impl Protocol for {Self}`, and derive `Clone, Debug, PartialEq, Eq, Hash`"
)]
pub trait Protocol: Clone + Eq + Hash + Debug + 'static {
    /// The port that this layer provides to the layer above.
    type Offers: Port;
    /// The port that this layer requires from the layer below.
    type Needs: Port;
    /// The type that identifies this layer's timers, or [`Never`](super::either::Never) if it has
    /// none. At most one timer per ID is pending.
    type Timer: TimerId;
    /// The layer's stable storage, or `()` if it has none.
    type Disk: Disk;

    /// Whether the state contains values that cannot be cloned, compared or hashed, such as those
    /// of a third-party crate. An opaque state can be neither forked nor measured.
    const IS_OPAQUE: bool = false;

    /// Handles one event and emits the resulting effects.
    ///
    /// The handler must be deterministic: the same state, event, clocks and random choices must
    /// produce the same effects. It must not panic on input from the network. Drop invalid input
    /// and record a mark instead. Check internal invariants with `assert!`, so that release builds
    /// check them too.
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>);

    /// Handles a graceful departure from the group, for example by sending a final message.
    ///
    /// The node receives no further events until it rejoins, and then it boots again. The default
    /// implementation does nothing.
    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        let _ = fx;
    }

    /// Returns whether a timer is a tick, which drives the protocol's logical clock at a fixed
    /// period.
    ///
    /// A report shows a tick only if it has effects, and a search assumes that a timeout lasts ten.
    fn is_tick(_timer: Self::Timer) -> bool {
        false
    }

    /// Returns the invariants over this layer's state. See [`invariant`](super::invariant).
    #[must_use]
    fn invariants() -> Vec<Invariant> {
        Vec::new()
    }

    /// Returns a short description of this layer's state, for the animation in the trace viewer.
    /// The viewer shows the topmost layer that has one. It never affects a run.
    fn state_summary(&self) -> Option<StateSummary> {
        None
    }

    /// Passes this layer to the invariant checker. A composite protocol overrides this method to
    /// visit each of its layers.
    fn visit_layers<'a>(&'a self, disk: &'a Self::Disk, visit: &mut dyn FnMut(LayerRef<'a>)) {
        visit(LayerRef::of(self, disk));
    }

    #[doc(hidden)] // For the engine and the adapters.
    #[must_use]
    fn hooks() -> Hooks<Self> {
        Hooks::default()
    }

    /// Stacks this layer on top of `lower`. Calls can be chained from top to bottom:
    /// `a.over(b).over(c)`.
    fn over<L: Protocol<Offers = Self::Needs>>(self, lower: L) -> Stack<Self, L> {
        Stack { upper: self, lower }
    }

    /// Runs this layer and `other` side by side on one node, sharing one link.
    fn beside<B: Protocol>(self, other: B) -> Beside<Self, B> {
        Beside { left: self, right: other }
    }

    /// Offers the port `P`, which must have the same requests and indications as this protocol's
    /// port. A crate can implement `PortSpec` only for its own types, so this connects a `Link` or
    /// an `Either` of roles to such a type.
    fn offering<P: Port>(self) -> Offering<Self, P> {
        Offering(self, core::marker::PhantomData)
    }
}

/// A small value that identifies a timer. Traces show its `Display` output.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be used as a timer ID",
    label = "not a timer ID",
    note = "add `#[payload(Copy)]` to the type definition, or use `Never` if the protocol has no \
        timers"
)]
pub trait TimerId:
    Copy + Ord + Hash + Debug + Display + Serialize + DeserializeOwned + 'static
{
}

#[diagnostic::do_not_recommend]
impl<T: Copy + Ord + Hash + Debug + Display + Serialize + DeserializeOwned + 'static> TimerId
    for T
{
}

/// An input to a protocol layer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Event<P: Protocol> {
    /// The node started or restarted. This is always the first event of an incarnation.
    Boot(Boot<P::Disk>),
    /// A request from the layer above.
    Request(Req<P::Offers>),
    /// An indication from the layer below.
    Indication(Ind<P::Needs>),
    /// A timer fired.
    Timer(P::Timer),
}

/// An output of a protocol layer, which the driver executes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect<P: Protocol> {
    /// Sends a request to the layer below.
    Request(Req<P::Needs>),
    /// Sends an indication to the layer above.
    Indicate(Ind<P::Offers>),
    /// Starts a timer with a duration on the local monotonic clock. Replaces a pending timer with
    /// the same ID.
    Arm(P::Timer, SimDuration),
    /// Cancels a timer. Does nothing if the timer is not pending.
    Disarm(P::Timer),
    /// Writes to stable storage. Later effects wait until the write is durable.
    Persist(<P::Disk as Disk>::Write),
    /// Records a named event in the trace. Marks are counted, and a scenario can assert that one is
    /// reached.
    Mark(&'static str),
    /// Sets the current value of a named gauge.
    Gauge(&'static str, u64),
    /// Adds a value to a named distribution.
    Sample(&'static str, SampleValue),
    /// Shows a message or the value of a predicate to a property. Pass it on unchanged.
    Probe(Box<Probe>),
}

/// The value of an [`Effect::Sample`]: a finite number.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct SampleValue(u64);

impl SampleValue {
    /// The largest magnitude of a sample. Sums of samples therefore stay finite.
    pub const MAX: f64 = 1e18;

    /// Creates a sample of the metric `name`.
    ///
    /// # Panics
    /// Panics if `value` is NaN, or if its magnitude exceeds [`SampleValue::MAX`].
    #[must_use]
    pub fn new(name: &str, value: f64) -> SampleValue {
        assert!(
            value.abs() <= SampleValue::MAX,
            "a sample of `{name}` must be between -1e18 and 1e18, but it is {value}"
        );
        // Adding zero turns -0.0 into 0.0.
        SampleValue((value + 0.0).to_bits())
    }

    /// Returns the number.
    #[must_use]
    pub const fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

impl Debug for SampleValue {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        Debug::fmt(&self.get(), f)
    }
}

/// A sink for a layer's effects, implemented by drivers and enclosing layers.
///
/// The trait is dyn compatible, so a handler that uses `dyn Emit<P>` is compiled once for all
/// sinks.
pub trait Emit<P: Protocol> {
    /// Appends an effect.
    fn emit(&mut self, effect: Effect<P>);

    /// Returns the node's environment.
    fn env(&mut self) -> &mut Env;

    /// Returns the node's environment for reading.
    fn env_ref(&self) -> &Env;
}

impl<P: Protocol, E: Emit<P> + ?Sized> Emit<P> for &mut E {
    #[inline]
    fn emit(&mut self, effect: Effect<P>) {
        (**self).emit(effect);
    }

    #[inline]
    fn env(&mut self) -> &mut Env {
        (**self).env()
    }

    #[inline]
    fn env_ref(&self) -> &Env {
        (**self).env_ref()
    }
}

#[diagnostic::do_not_recommend]
impl<P: Protocol, E: Emit<P>> Effects<P> for E {}

/// The API that an event handler uses to emit effects and to read its environment.
pub trait Effects<P: Protocol>: Emit<P> {
    /// Sends a request to the layer below.
    fn request(&mut self, request: Req<P::Needs>) {
        // The probe comes first, because a crash can stop the send after any copy.
        if self.env_ref().probes.reads_requests() {
            let probes = self.env_ref().probes.of_request(TypeId::of::<P>(), &request);
            emit_probes::<P>(&mut &mut *self, probes);
        }
        self.emit(Effect::Request(request));
    }

    /// Sends `msg` to a node or a group over the link below: `<pl, Send | q, m>`.
    fn send<M: Payload>(&mut self, to: impl Into<Group>, msg: M)
    where
        P::Needs: Port<Request = Transmit<M>>,
    {
        self.request(Transmit { to: to.into(), msg });
    }

    /// Sends an indication to the layer above.
    fn indicate(&mut self, indication: Ind<P::Offers>) {
        self.emit(Effect::Indicate(indication));
    }

    /// Completes `request`, which this node has received through its [`Interface`], with `output`.
    ///
    /// [`Interface`]: crate::interface::Interface
    fn respond<R, O>(&mut self, request: R, output: O)
    where
        P::Offers: Port<Indication = InterfaceOutput<R, O>>,
    {
        self.indicate(InterfaceOutput::Response(request, output));
    }

    /// Emits an output of an [`Interface`] that completes no request.
    ///
    /// [`Interface`]: crate::interface::Interface
    fn notify<R, O>(&mut self, output: O)
    where
        P::Offers: Port<Indication = InterfaceOutput<R, O>>,
    {
        self.indicate(InterfaceOutput::Notification(output));
    }

    /// Starts a timer that fires after `duration` on the monotonic clock. Replaces a pending timer
    /// with the same ID.
    fn arm(&mut self, timer: P::Timer, duration: SimDuration) {
        self.emit(Effect::Arm(timer, duration));
    }

    /// Like [`Effects::arm`], for a time of the [monotonic clock](Effects::monotonic). If that time
    /// has passed, the timer fires at once.
    fn arm_at(&mut self, timer: P::Timer, deadline: LocalTime) {
        self.arm(timer, deadline - self.monotonic());
    }

    /// Cancels a timer. Does nothing if the timer is not pending.
    fn disarm(&mut self, timer: P::Timer) {
        self.emit(Effect::Disarm(timer));
    }

    /// Writes to stable storage. Later effects become visible only after the write is durable.
    fn persist(&mut self, write: <P::Disk as Disk>::Write) {
        self.emit(Effect::Persist(write));
    }

    /// Returns the ID of this node.
    fn me(&self) -> NodeId {
        self.env_ref().me
    }

    /// Returns the number of nodes, including this one.
    fn nodes(&self) -> u32 {
        self.env_ref().nodes
    }

    /// Returns whether `node` was a member of the group at the start of the run. If `node` joins
    /// later, a protocol should wait for it only after receiving a message from it.
    fn is_initial_member(&self, node: NodeId) -> bool {
        self.env_ref().late_joiners.binary_search(&node).is_err()
    }

    /// Returns the number of this node's neighbors in the overlay.
    fn degree(&self) -> u32 {
        let env = self.env_ref();
        env.overlay.degree(env.me)
    }

    /// Returns this node's neighbor at `index`, with neighbors sorted by ID.
    ///
    /// # Panics
    /// Panics if `index` is not less than the node's degree.
    fn neighbor(&self, index: u32) -> NodeId {
        let env = self.env_ref();
        env.overlay.neighbor(env.me, index)
    }

    /// Reads this node's wall clock, which can be skewed, drift or jump backward.
    fn now(&self) -> LocalTime {
        let env = self.env_ref();
        env.host.count(|reads| reads.wall += 1);
        env.now
    }

    /// Reads this node's monotonic clock, which can drift but never jumps. Timers use this clock.
    /// It restarts at zero after a crash, so a reading has no meaning in another incarnation.
    fn monotonic(&self) -> LocalTime {
        let env = self.env_ref();
        env.host.count(|reads| reads.monotonic += 1);
        env.monotonic
    }

    /// Returns a uniformly random integer in `0..n`. `label` names the purpose of the choice.
    /// Choices with different labels are independent.
    ///
    /// # Panics
    /// Panics if `n` is 0.
    fn pick(&mut self, label: &'static str, n: u32) -> u32 {
        self.env().pick(label, n)
    }

    /// Like [`Effects::pick`], but for a value that only scales the duration of a timer, such as a
    /// randomized timeout. An exhaustive exploration fires timers in any order, so it tries only
    /// the smallest and the largest value.
    ///
    /// # Panics
    /// Panics if `n` is 0.
    fn jitter(&mut self, label: &'static str, n: u32) -> u32 {
        self.env().jitter(label, n)
    }

    /// Samples a duration, such as a service time, from a distribution.
    fn draw(&mut self, label: &'static str, sampler: &Sampler) -> SimDuration {
        self.env().draw(label, sampler)
    }

    /// Returns `true` with probability `p`.
    fn chance(&mut self, label: &'static str, p: Probability) -> bool {
        self.env().chance(label, p)
    }

    /// Records a named event in the trace.
    fn mark(&mut self, name: &'static str) {
        self.emit(Effect::Mark(name));
    }

    /// Sets the current value of a gauge, such as a queue length.
    ///
    /// Scenarios can plot a gauge over time and assert on it, as in `max(queue) <= 100`. Gauges do
    /// not affect the run.
    fn gauge(&mut self, name: &'static str, value: u64) {
        self.emit(Effect::Gauge(name, value));
    }

    /// Records one sample of a metric that [`Metric::samples`](super::property::Metric::samples)
    /// declares, such as the hops of a lookup.
    ///
    /// The samples of all nodes form one distribution, as in `p99(hops) <= 8`. Samples do not
    /// affect the run.
    ///
    /// # Panics
    /// Panics if `value` is NaN, or if its magnitude exceeds [`SampleValue::MAX`].
    fn sample(&mut self, name: &'static str, value: impl Into<f64>) {
        self.emit(Effect::Sample(name, SampleValue::new(name, value.into())));
    }

    /// Returns an effect sink for a [nested](super::nested) protocol. `outer` converts each of the
    /// nested protocol's effects into an effect of this protocol.
    ///
    /// Prefer a named function to a closure. A closure's type includes the type of `self`, so the
    /// type of the sink would grow with every nested layer.
    #[inline]
    fn map_effects<I: Protocol, M: Fn(Effect<I>) -> Effect<P>>(
        &mut self,
        outer: M,
    ) -> MappedEffects<'_, Self, M>
    where
        Self: Sized,
    {
        MappedEffects { fx: self, outer }
    }
}

#[cold]
#[inline(never)]
fn emit_probes<P: Protocol>(fx: &mut dyn Emit<P>, probes: Vec<Probe>) {
    for probe in probes {
        fx.emit(Effect::Probe(Box::new(probe)));
    }
}

/// A complete program for one node: a protocol stack that needs only the raw network.
pub trait NetworkStack: Protocol<Needs = Net<Self::Wire>> {
    /// The type of the messages sent over the network.
    type Wire: Payload;
}

impl<W: Payload, P: Protocol<Needs = Net<W>>> NetworkStack for P {
    type Wire = W;
}
