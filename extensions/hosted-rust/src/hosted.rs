//! The protocol layer that runs a state machine.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};

use kernel::prelude::*;

use crate::context::{Output, TimerKey};
use crate::incarnation::{Incarnation, Input};
use crate::node_thread::NodeThread;
use crate::storage::DiskImage;
use crate::{Packet, StateMachine};

/// Returns the protocol layer that runs the state machine `M`. Call it in [`ProtocolSpec::layers`].
#[must_use]
pub const fn host<M: StateMachine>(settings: M::Settings) -> Hosted<M> {
    Hosted { settings, execution: None, outputs: Vec::new() }
}

/// A protocol layer with [opaque state](crate#opaque-state). Created by [`host`].
///
/// Cloning or comparing the layer panics once its node has started.
pub struct Hosted<M: StateMachine> {
    settings: M::Settings,
    execution: Option<Execution<M>>,
    /// An empty buffer, which is kept for its allocation.
    outputs: Vec<Output<M>>,
}

/// The thread on which the state machine runs.
enum Execution<M: StateMachine> {
    Inline(Incarnation<M>),
    Separate(NodeThread<M>),
}

impl<M: StateMachine> Protocol for Hosted<M> {
    type Offers = <M::Settings as ProtocolSpec>::Port;
    type Needs = Link<Packet<M>, <M::Settings as ProtocolSpec>::Links>;
    type Timer = TimerKey;
    type Disk = DiskImage;

    const IS_OPAQUE: bool = true;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let input = match event {
            Event::Boot(boot) => Input::Boot(self.settings.clone(), boot),
            Event::Request(request) => Input::Request(request),
            Event::Indication(arrival) => Input::Message(arrival),
            Event::Timer(key) => Input::Timer(key),
        };
        self.handle(input, fx);
    }

    fn is_tick(timer: Self::Timer) -> bool {
        timer == TimerKey::TICK
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.handle(Input::Leave, fx);
    }
}

impl<M: StateMachine> Hosted<M> {
    fn handle(&mut self, input: Input<M>, fx: &mut dyn Emit<Self>) {
        let env = fx.env();
        let needs_thread = || env.host.is_real_time && self.settings.hosting().interposer.is_some();
        let execution = self.execution.get_or_insert_with(|| {
            if needs_thread() {
                Execution::Separate(NodeThread::spawn())
            } else {
                Execution::Inline(Incarnation::new())
            }
        });
        match execution {
            Execution::Inline(incarnation) => incarnation.handle(input, env, &mut self.outputs),
            Execution::Separate(thread) => self.outputs = thread.handle(input, env),
        }
        for output in self.outputs.drain(..) {
            fx.emit(match output {
                Output::Send(transmit) => Effect::Request(transmit),
                Output::Indicate(indication) => Effect::Indicate(indication),
                Output::Arm(key, delay) => Effect::Arm(key, delay),
                Output::Disarm(key) => Effect::Disarm(key),
                Output::Persist(change) => Effect::Persist(change),
                Output::Mark(name) => Effect::Mark(name),
                Output::Gauge(name, value) => Effect::Gauge(name, value),
                Output::Sample(name, value) => Effect::Sample(name, value),
            });
        }
    }
}

impl<M: StateMachine> Clone for Hosted<M> {
    fn clone(&self) -> Self {
        assert!(
            self.execution.is_none(),
            "the state of a hosted node is opaque, so it cannot be cloned for a step invariant"
        );
        host(self.settings.clone())
    }
}

impl<M: StateMachine> PartialEq for Hosted<M> {
    fn eq(&self, _: &Self) -> bool {
        panic!("the state of a hosted node is opaque, so it cannot be compared")
    }
}

impl<M: StateMachine> Eq for Hosted<M> {}

/// Hashes nothing. The engine hashes states to estimate their size.
impl<M: StateMachine> Hash for Hosted<M> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<M: StateMachine> fmt::Debug for Hosted<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let machine = match &self.execution {
            Some(Execution::Separate(_)) => return f.write_str("(on another thread)"),
            Some(Execution::Inline(incarnation)) => incarnation.machine(),
            None => None,
        };
        let Some(machine) = machine else {
            return f.write_str("(not started)");
        };
        // After a handler has panicked, the state can be inconsistent.
        let description = catch_unwind(AssertUnwindSafe(|| machine.describe_state()));
        f.write_str(description.as_deref().unwrap_or("(`describe_state` panicked)"))
    }
}
