//! The engine: execution semantics, layers, the network model and traces.

mod bandwidth;
mod conformance;
mod draws;
mod event_loop;
mod invariants;
pub mod live;
mod network_model;
mod playback;
mod replications;
mod restarts;
mod stacks;
mod traces;
