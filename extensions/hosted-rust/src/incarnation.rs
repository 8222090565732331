//! One incarnation of a state machine, and the dispatch of events to it.

use std::panic::{AssertUnwindSafe, catch_unwind};

use kernel::canonical::StableHasher;
use kernel::env::Env;
use kernel::interposer::SystemInputs;
use kernel::prelude::*;

use crate::context::{Context, Output, TimerKey};
use crate::storage::{DiskImage, Storage};
use crate::{Packet, Request, StateMachine};

/// An event of a hosted node.
pub(crate) enum Input<M: StateMachine> {
    Boot(M::Settings, Boot<DiskImage>),
    Request(Request<M>),
    Message(Arrival<Packet<M>>),
    Timer(TimerKey),
    Leave,
}

/// A state machine and its context. Both are created by the first input, which is `Boot`.
pub(crate) struct Incarnation<M: StateMachine> {
    machine: Option<M>,
    cx: Option<Context<M>>,
    /// The source of each handler's seed. Some libraries request entropy once per process, and so
    /// only in the first run. Separate seeds keep such a request from shifting the entropy of later
    /// handlers.
    entropy: StableHasher,
    interposer: Option<&'static dyn Interposer>,
}

impl<M: StateMachine> Incarnation<M> {
    pub(crate) fn new() -> Self {
        Incarnation { machine: None, cx: None, entropy: StableHasher::default(), interposer: None }
    }

    pub(crate) const fn machine(&self) -> Option<&M> {
        self.machine.as_ref()
    }

    /// Handles one input, and appends the resulting outputs to `outputs`.
    pub(crate) fn handle(&mut self, input: Input<M>, env: &mut Env, outputs: &mut Vec<Output<M>>) {
        if let Input::Boot(settings, boot) = &input {
            self.interposer = settings.hosting().interposer;
            let (storage, has_lost_writes) = Storage::recover(&boot.disk, env);
            outputs.extend(has_lost_writes.then_some(Output::Mark("unsynced_writes_lost")));
            self.cx = Some(Context::new(env.clone(), storage, boot.incarnation));
            // Sampled with or without an interposer, so that adding one does not change the node's
            // other choices.
            for _ in 0..2 {
                self.entropy.write_word(env.pick("entropy", u32::MAX).into());
            }
        }
        let cx = self.cx.as_ref().expect("the first event should be `Boot`");
        self.entropy.write_word(0);
        let inputs =
            SystemInputs { seed: self.entropy.finish(), wall: env.now, monotonic: env.monotonic };
        let mut input = Some(input);
        let mut handler = || {
            if let Some(input) = input.take() {
                dispatch(&mut self.machine, input, cx);
            }
        };
        cx.swap_env(env);
        let reads = match self.interposer {
            Some(interposer) => interposer.call(inputs, &mut handler),
            None => {
                handler();
                Default::default()
            }
        };
        cx.swap_env(env);
        env.host.reads.get_mut().wall += reads.wall;
        env.host.reads.get_mut().monotonic += reads.monotonic;
        cx.take_outputs(outputs);
    }
}

/// Ignores a panic in the state machine's destructor, because a process that crashes runs no
/// destructors.
impl<M: StateMachine> Drop for Incarnation<M> {
    fn drop(&mut self) {
        let _ = catch_unwind(AssertUnwindSafe(|| drop(self.machine.take())));
    }
}

fn dispatch<M: StateMachine>(machine: &mut Option<M>, input: Input<M>, cx: &Context<M>) {
    if let Input::Boot(settings, _) = &input {
        *machine = Some(M::start(settings, cx));
    }
    let machine = machine.as_mut().expect("the first event should be `Boot`");
    match input {
        Input::Boot(..) => (),
        Input::Request(request) => machine.on_request(request, cx),
        Input::Message(Arrival { from, msg }) => machine.on_message(from, msg.decode(), cx),
        Input::Timer(TimerKey::TICK) => {
            cx.schedule_tick();
            machine.on_tick(cx);
        }
        Input::Timer(key) => match cx.expire_timer(key) {
            Some(timer) => machine.on_timer(timer, cx),
            None => return,
        },
        Input::Leave => machine.on_leave(cx),
    }
    machine.poll(cx);
}
