//! A harness for unit testing a single protocol layer without the simulator.

use super::disk::Boot;
use super::env::{ChoiceSource, Env};
use super::id::NodeId;
use super::overlay::Overlay;
use super::port::{Ind, Req};
use super::protocol::{Effect, Emit, Event, Protocol};
use super::time::SimDuration;

/// A test harness that passes events to one layer and collects its effects.
///
/// By default the layer runs as node 0 of 3. Its clocks stay at zero until you call
/// [`TestHarness::advance`]. [`harness`](crate::node::harness) creates one for a `Node`.
///
/// ```
/// use stormglass::prelude::*;
/// use stormglass::testing::TestHarness;
///
/// /// Replies to every number with its successor.
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// struct Increment;
///
/// impl Protocol for Increment {
///     type Offers = Silent;
///     type Needs = Net<u32>;
///     type Timer = Never;
///     type Disk = ();
///     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
///         if let Event::Indication(Arrival { from, msg }) = event {
///             fx.send(from, msg + 1);
///         }
///     }
/// }
///
/// let effects = TestHarness::new(Increment)
///     .boot()
///     .indication(Arrival { from: NodeId(2), msg: 7 })
///     .effects();
/// assert_eq!(effects, [Effect::Request(Transmit { to: Group::One(NodeId(2)), msg: 8 })]);
/// ```
#[derive(Clone, Debug)]
pub struct TestHarness<P: Protocol> {
    /// The layer under test.
    pub layer: P,
    fx: EffectCollector<P>,
}

/// An effect sink that collects the layer's effects and marks.
#[derive(Clone, Debug)]
struct EffectCollector<P: Protocol> {
    env: Env,
    effects: Vec<Effect<P>>,
    marks: Vec<&'static str>,
}

impl<P: Protocol> Emit<P> for EffectCollector<P> {
    fn emit(&mut self, effect: Effect<P>) {
        match effect {
            Effect::Mark(name) => self.marks.push(name),
            Effect::Gauge(..) | Effect::Sample(..) => (),
            effect => self.effects.push(effect),
        }
    }

    fn env(&mut self) -> &mut Env {
        &mut self.env
    }

    fn env_ref(&self) -> &Env {
        &self.env
    }
}

impl<P: Protocol> TestHarness<P> {
    /// Creates a harness that runs `layer` as node 0 of 3.
    pub fn new(layer: P) -> TestHarness<P> {
        let env = Env::new(NodeId(0), 3, ChoiceSource::scripted(&[]));
        TestHarness { layer, fx: EffectCollector { env, effects: Vec::new(), marks: Vec::new() } }
    }

    /// Runs the layer as node `me` in a fully connected cluster of `nodes` nodes.
    pub fn as_node(&mut self, me: NodeId, nodes: u32) -> &mut TestHarness<P> {
        self.fx.env.me = me;
        self.fx.env.nodes = nodes;
        self.fx.env.overlay = Overlay::complete(nodes);
        self
    }

    /// Returns the layer's environment for modification.
    pub fn env(&mut self) -> &mut Env {
        &mut self.fx.env
    }

    /// Scripts the results of the layer's next random choices, in order.
    pub fn choices(&mut self, values: &[u32]) -> &mut TestHarness<P> {
        self.fx.env.choices = ChoiceSource::scripted(values);
        self
    }

    /// Advances the wall clock and the monotonic clock. Does not fire timers.
    pub fn advance(&mut self, duration: SimDuration) -> &mut TestHarness<P> {
        self.fx.env.now = self.fx.env.now.after(duration);
        self.fx.env.monotonic = self.fx.env.monotonic.after(duration);
        self
    }

    /// Boots the layer with empty stable storage.
    pub fn boot(&mut self) -> &mut TestHarness<P> {
        self.boot_with(Boot { disk: P::Disk::default(), incarnation: 0 })
    }

    /// Boots the layer with the given stable storage and incarnation.
    pub fn boot_with(&mut self, boot: Boot<P::Disk>) -> &mut TestHarness<P> {
        self.on(Event::Boot(boot))
    }

    /// Passes a request from the layer above.
    pub fn request(&mut self, request: Req<P::Offers>) -> &mut TestHarness<P> {
        self.on(Event::Request(request))
    }

    /// Passes an indication from the layer below.
    pub fn indication(&mut self, indication: Ind<P::Needs>) -> &mut TestHarness<P> {
        self.on(Event::Indication(indication))
    }

    /// Fires a timer.
    pub fn timer(&mut self, timer: P::Timer) -> &mut TestHarness<P> {
        self.on(Event::Timer(timer))
    }

    /// Calls [`Protocol::leave`] on the layer.
    pub fn leave(&mut self) -> &mut TestHarness<P> {
        self.layer.leave(&mut self.fx);
        self
    }

    /// Passes an arbitrary event.
    pub fn on(&mut self, event: Event<P>) -> &mut TestHarness<P> {
        self.layer.on(event, &mut self.fx);
        self
    }

    /// Returns the effects emitted since the previous call, excluding marks, gauges and samples.
    pub fn effects(&mut self) -> Vec<Effect<P>> {
        std::mem::take(&mut self.fx.effects)
    }

    /// Removes the effects from which `select` makes a value, and returns those values.
    pub(crate) fn take_effects<T>(&mut self, select: impl Fn(&Effect<P>) -> Option<T>) -> Vec<T> {
        let selected = self.fx.effects.iter().filter_map(&select).collect();
        self.fx.effects.retain(|effect| select(effect).is_none());
        selected
    }

    /// Returns the marks recorded since the previous call.
    pub fn marks(&mut self) -> Vec<&'static str> {
        std::mem::take(&mut self.fx.marks)
    }
}
