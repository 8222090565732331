//! The I/O interface of a hosted node.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use kernel::env::Env;
use kernel::prelude::*;
use kernel::protocol::SampleValue;
use kernel::summary::summary;
use macros::payload;

use crate::kind::Kind;
use crate::storage::{Change, File, Storage};
use crate::{Indication, Packet, StateMachine};

/// A handle to a node's network, timers, storage, clocks and randomness.
///
/// Sends, indications and file operations take effect in the order of the calls, and the node can
/// crash between any two of them. Clones refer to the same node, so a library can keep one in its
/// implementation of a network trait.
pub struct Context<M: StateMachine> {
    state: Rc<RefCell<State<M>>>,
    storage: Storage,
    incarnation: u32,
}

struct State<M: StateMachine> {
    /// The driver's environment while a handler runs, and a stale copy otherwise.
    env: Env,
    outputs: Vec<Output<M>>,
    timers: BTreeMap<TimerKey, PendingTimer<M::Timer>>,
    tick_period: Option<SimDuration>,
}

struct PendingTimer<T> {
    /// The value for the state machine, or `None` if a background sync continues although its timer
    /// was canceled.
    value: Option<T>,
    /// The change that completes a background sync.
    completion: Option<Change>,
}

/// An effect of a hosted node. Unlike [`Effect`], the type does not depend on the guarantee of the
/// links.
pub(crate) enum Output<M: StateMachine> {
    Send(Transmit<Packet<M>>),
    Indicate(Indication<M>),
    Arm(TimerKey, SimDuration),
    Disarm(TimerKey),
    Persist(Change),
    Mark(&'static str),
    Gauge(&'static str, u64),
    Sample(&'static str, SampleValue),
}

/// The engine's ID for a timer of a hosted node.
#[payload(Copy)]
pub struct TimerKey {
    kind: Kind,
    /// A number that no other pending timer of this kind has, or `None` for the tick. It is 0
    /// whenever possible, so that it rarely changes when the shrinker removes earlier events.
    slot: Option<u64>,
}

impl TimerKey {
    pub(crate) const TICK: TimerKey = TimerKey { kind: Kind("tick"), slot: None };
}

impl fmt::Display for TimerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.kind.fmt(f)?;
        self.slot.map_or(Ok(()), |slot| write!(f, " {slot}"))
    }
}

impl<M: StateMachine> Context<M> {
    /// Returns the ID of this node. IDs start at 0.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.state.borrow().env.me
    }

    /// Returns the number of nodes, including this one.
    #[must_use]
    pub fn nodes(&self) -> u32 {
        self.state.borrow().env.nodes
    }

    /// Returns the IDs of all other nodes, in ascending order.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + use<M> {
        let me = self.me();
        (0..self.nodes()).map(NodeId).filter(move |node| *node != me)
    }

    /// Returns the number of times that this node has started before.
    #[must_use]
    pub const fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Returns whether the node runs over a real network, or in the replay of such a run.
    #[doc(hidden)]
    #[must_use]
    pub fn is_real_time(&self) -> bool {
        self.state.borrow().env.host.is_real_time
    }

    /// Returns the node's files.
    #[must_use]
    pub const fn storage(&self) -> &Storage {
        &self.storage
    }

    /// Sends a message to a node or a group.
    ///
    /// # Panics
    /// Panics if postcard cannot encode and decode the message.
    pub fn send(&self, to: impl Into<Group>, message: M::Message) {
        let to = to.into();
        let msg = Packet::encode(&message);
        self.emit(Output::Send(Transmit { to, msg }));
    }

    /// Reports an indication to the property checkers.
    pub fn indicate(&self, indication: Indication<M>) {
        self.emit(Output::Indicate(indication));
    }

    /// Records a named event in the trace. Declare the name with `#[marks(..)]` on the settings.
    pub fn mark(&self, name: &'static str) {
        self.emit(Output::Mark(name));
    }

    /// Adds a line to the trace. Only the number of lines affects the fingerprint.
    pub fn log(&self, line: impl Into<String>) {
        self.state().env.log.push(line.into());
    }

    /// Sets the current value of a gauge that [`ProtocolInfo::metrics`] declares.
    pub fn gauge(&self, name: &'static str, value: u64) {
        self.emit(Output::Gauge(name, value));
    }

    /// Records one sample of a distribution that [`ProtocolInfo::metrics`] declares.
    ///
    /// # Panics
    /// Panics if `value` is NaN, or if its magnitude exceeds 1e18.
    pub fn sample(&self, name: &'static str, value: impl Into<f64>) {
        self.emit(Output::Sample(name, SampleValue::new(name, value.into())));
    }

    /// Calls [`StateMachine::on_tick`] once per `period`, starting one period from now. A node that
    /// is paused or busy skips ticks.
    ///
    /// # Panics
    /// Panics if `period` is zero.
    pub fn tick_every(&self, period: impl Into<SimDuration>) {
        let period = period.into();
        assert!(period > SimDuration::ZERO, "the tick period must be positive");
        self.state().tick_period = Some(period);
        self.emit(Output::Arm(TimerKey::TICK, period));
    }

    /// Replaces the next tick with one after `delay`, or cancels it. Use this instead of
    /// [`Context::tick_every`] for a library that reports its next deadline.
    pub fn tick_after(&self, delay: Option<SimDuration>) {
        self.emit(match delay {
            Some(delay) => Output::Arm(TimerKey::TICK, delay),
            None => Output::Disarm(TimerKey::TICK),
        });
    }

    /// Calls [`StateMachine::on_timer`] with `timer` after `delay`. Several timers with equal
    /// values can be pending.
    pub fn set_timer(&self, delay: impl Into<SimDuration>, timer: M::Timer) {
        self.start_timer(delay.into(), timer, None);
    }

    /// Cancels all pending timers that equal `timer`.
    pub fn cancel_timer(&self, timer: &M::Timer)
    where
        M::Timer: PartialEq,
    {
        let mut canceled = Vec::new();
        self.state().timers.retain(|key, pending| {
            pending.value.take_if(|value| value == timer);
            let is_needed = pending.value.is_some() || pending.completion.is_some();
            canceled.extend((!is_needed).then_some(*key));
            is_needed
        });
        for key in canceled {
            self.emit(Output::Disarm(key));
        }
    }

    /// Starts to sync `file` without blocking the node. Calls [`StateMachine::on_timer`] with
    /// `timer` when the writes that precede this call are durable. Syncs can complete out of order.
    pub fn sync_in_background(&self, file: &File, timer: M::Timer) {
        let latency = {
            let env = &mut self.state().env;
            env.host.reads.get_mut().syncs += 1;
            env.host.sync_latency
        };
        self.start_timer(latency, timer, Some(file.sync_completion()));
    }

    /// Reads this node's monotonic clock, which starts at zero with the run and after a crash. It
    /// can drift, but does not advance during a handler.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        let env = &mut self.state().env;
        env.host.reads.get_mut().monotonic += 1;
        env.monotonic.since(LocalTime::default()).into()
    }

    /// Reads this node's wall clock, which can be skewed, drift or jump backward.
    #[must_use]
    pub fn now(&self) -> LocalTime {
        let env = &mut self.state().env;
        env.host.reads.get_mut().wall += 1;
        env.now
    }

    /// Returns a uniformly random integer in `0..n`. `label` names the purpose of the choice.
    ///
    /// # Panics
    /// Panics if `n` is 0.
    #[must_use]
    pub fn pick(&self, label: &'static str, n: u32) -> u32 {
        self.state().env.pick(label, n)
    }

    /// Returns a new seed for a library's random number generator.
    #[must_use]
    pub fn random_seed(&self) -> u64 {
        let [high, low] = [(); 2].map(|()| u64::from(self.pick("seed", u32::MAX)));
        high << 32 | low
    }
}

impl<M: StateMachine> Context<M> {
    pub(crate) fn new(env: Env, storage: Storage, incarnation: u32) -> Context<M> {
        let state = State { env, outputs: Vec::new(), timers: BTreeMap::new(), tick_period: None };
        Context { state: Rc::new(RefCell::new(state)), storage, incarnation }
    }

    /// Exchanges the node's environment with the driver's.
    pub(crate) fn swap_env(&self, env: &mut Env) {
        std::mem::swap(&mut self.state().env, env);
    }

    /// Moves the pending outputs to the end of `outputs`.
    pub(crate) fn take_outputs(&self, outputs: &mut Vec<Output<M>>) {
        outputs.append(&mut self.ordered_outputs());
    }

    /// Starts the timer for the next tick.
    pub(crate) fn schedule_tick(&self) {
        let period = self.state().tick_period;
        if let Some(period) = period {
            self.emit(Output::Arm(TimerKey::TICK, period));
        }
    }

    /// Removes a timer that has fired, completes its sync if it has one, and returns its value.
    pub(crate) fn expire_timer(&self, key: TimerKey) -> Option<M::Timer> {
        let PendingTimer { value, completion } = self.state().timers.remove(&key)?;
        if let Some(change) = completion {
            self.emit(Output::Persist(change));
        }
        value
    }

    fn start_timer(&self, delay: SimDuration, timer: M::Timer, completion: Option<Change>) {
        let kind = Kind::of(&summary(&format_args!("{timer:?}"))).unwrap_or(Kind("timer"));
        let key = {
            let timers = &mut self.state().timers;
            let key = |slot| TimerKey { kind, slot: Some(slot) };
            let last = timers.range(key(0)..=key(u64::MAX)).next_back();
            let key = match last.and_then(|(last, _)| last.slot) {
                Some(last) if timers.contains_key(&key(0)) => key(last + 1),
                _ => key(0),
            };
            let value = Some(timer);
            timers.insert(key, PendingTimer { value, completion });
            key
        };
        self.emit(Output::Arm(key, delay));
    }

    fn emit(&self, output: Output<M>) {
        self.ordered_outputs().push(output);
    }

    /// Returns the pending outputs, including the file operations since the last output.
    fn ordered_outputs(&self) -> RefMut<'_, Vec<Output<M>>> {
        let mut outputs = RefMut::map(self.state(), |state| &mut state.outputs);
        outputs.extend(self.storage.take_changes().into_iter().map(Output::Persist));
        outputs
    }

    fn state(&self) -> RefMut<'_, State<M>> {
        self.state.borrow_mut()
    }
}

impl<M: StateMachine> Clone for Context<M> {
    fn clone(&self) -> Self {
        Context {
            state: Rc::clone(&self.state),
            storage: self.storage.clone(),
            incarnation: self.incarnation,
        }
    }
}
