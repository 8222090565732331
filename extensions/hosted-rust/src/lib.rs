//! Runs code that was not written for Stormglass as a protocol.
//!
//! * Implement [`StateMachine`] for a sans-IO library, which receives its inputs through method
//!   calls and returns its outputs.
//! * Implement [`AsyncProtocol`] to write a node as an `async fn`.
//!
//! Both perform I/O through a [`Context`], and keep their data in the files of a [`Storage`].
//! [`host`] turns either into a protocol layer.
//!
//! # Opaque state
//!
//! The state of a hosted node need not be `Clone`, `Eq` or `Hash`. In return, these features are
//! unavailable:
//!
//! * Invariants over node states. Check indications with a property, or use `assert!`.
//! * The `memory` metric. The state does not count toward the memory limit either.
//! * Exhaustive exploration, and step invariants of other layers on the same node.
//! * The state in the trace viewer, unless [`StateMachine::describe_state`] describes it.

mod context;
mod executor;
mod hosted;
mod incarnation;
mod kind;
mod node_thread;
mod packet;
mod storage;

use std::fmt::Debug;

use kernel::prelude::*;
use kernel::summary::summary;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use context::Context;
pub use executor::{Async, AsyncContext, AsyncProtocol, Elapsed, JoinHandle, select};
pub use hosted::{Hosted, host};
pub use packet::Packet;
pub use storage::{File, Log, Storage};

/// The requests that the state machine `M` receives from the workload.
pub type Request<M> = Req<<<M as StateMachine>::Settings as ProtocolSpec>::Port>;
/// The indications that the state machine `M` reports to the property checkers.
pub type Indication<M> = Ind<<<M as StateMachine>::Settings as ProtocolSpec>::Port>;

/// One incarnation of a node. After a crash, a restart calls [`StateMachine::start`] again.
///
/// A panic in a handler ends the run and is reported as a failure. The value is dropped at the
/// restart or at the end of the run, and its destructor has no effect on the run.
pub trait StateMachine: Sized + 'static {
    /// The protocol's settings in a scenario, which also declare its port and the guarantee of its
    /// links.
    type Settings: ProtocolSpec<Port: Port<Request: Send, Indication: Send>>;
    /// The message type. Use `Vec<u8>` if the library encodes its own messages.
    ///
    /// Other types are encoded with postcard, which does not support serde's `flatten`, `untagged`,
    /// `tag` or `skip_serializing_if`.
    type Message: Serialize + DeserializeOwned + Debug;
    /// The value that a timer passes to [`StateMachine::on_timer`], or `()`. The first word of its
    /// `Debug` output names the timer in traces.
    type Timer: Debug;

    /// Starts or restarts the node. [`Context::storage`] has the files that survived earlier
    /// incarnations.
    fn start(settings: &Self::Settings, cx: &Context<Self>) -> Self;

    /// Handles a message from another node, or from this one.
    fn on_message(&mut self, from: NodeId, message: Self::Message, cx: &Context<Self>);

    /// Handles a request from the workload.
    fn on_request(&mut self, _request: Request<Self>, _cx: &Context<Self>) {}

    /// Handles a timer that [`Context::set_timer`] or [`Context::sync_in_background`] started.
    fn on_timer(&mut self, _timer: Self::Timer, _cx: &Context<Self>) {}

    /// Handles a tick. See [`Context::tick_every`].
    fn on_tick(&mut self, _cx: &Context<Self>) {}

    /// Handles a graceful departure, which the `Leave` fault causes. The node stops after this call
    /// and one more [`StateMachine::poll`]. It does not wait for a slow disk, and a node that is
    /// paused or busy stops without this call.
    fn on_leave(&mut self, _cx: &Context<Self>) {}

    /// Processes the library's pending outputs. This method is called after each of the others.
    fn poll(&mut self, _cx: &Context<Self>) {}

    /// Describes a message in traces. The default is its `Debug` output.
    ///
    /// The first word is the *kind* of the message, which fault triggers, metrics and minimized
    /// scenarios refer to. Traces show the first 60 characters. The method must not panic, because
    /// faults can corrupt a message.
    fn describe_message(message: &Self::Message) -> String {
        summary(&format_args!("{message:?}"))
    }

    /// Describes the state in the trace viewer. The viewer highlights the lines that an event
    /// changes.
    fn describe_state(&self) -> String {
        "(opaque)".to_owned()
    }
}
