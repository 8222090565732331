//! A thread that runs a single incarnation.
//!
//! In real time, the event loop also runs a database and other code that uses thread-local state,
//! such as the keys of `HashMap`. A replay does not run that code, so the state machine must not
//! share a thread with it.

use std::panic::resume_unwind;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};

use kernel::env::Env;

use crate::StateMachine;
use crate::context::Output;
use crate::incarnation::{Incarnation, Input};

/// The stack size in bytes. It equals that of a simulation's thread.
const STACK_BYTES: usize = 8 << 20;

/// A handle to the thread, which ends when the handle is dropped.
pub(crate) struct NodeThread<M: StateMachine> {
    inputs: Sender<(Input<M>, Env)>,
    results: Receiver<(Vec<Output<M>>, Env)>,
    thread: Option<JoinHandle<()>>,
}

impl<M: StateMachine> NodeThread<M> {
    pub(crate) fn spawn() -> Self {
        let (inputs, pending_inputs) = channel();
        let (pending_results, results) = channel();
        let serve = move || {
            let mut incarnation = Incarnation::new();
            for (input, mut env) in pending_inputs {
                let mut outputs = Vec::new();
                incarnation.handle(input, &mut env, &mut outputs);
                // The handle waits for every result, so it still exists.
                let _ = pending_results.send((outputs, env));
            }
        };
        let thread = thread::Builder::new().stack_size(STACK_BYTES).spawn(serve);
        NodeThread { inputs, results, thread: Some(thread.expect("a thread should be available")) }
    }

    /// Waits for [`Incarnation::handle`] on the thread, and propagates its panic.
    pub(crate) fn handle(&mut self, input: Input<M>, env: &mut Env) -> Vec<Output<M>> {
        // If the thread has panicked, `recv` fails too.
        let _ = self.inputs.send((input, env.clone()));
        let Ok((outputs, updated)) = self.results.recv() else {
            let payload = self.thread.take().and_then(|thread| thread.join().err());
            resume_unwind(payload.expect("the thread should end early only in a panic"));
        };
        *env = updated;
        outputs
    }
}
