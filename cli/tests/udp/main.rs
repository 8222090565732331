//! End-to-end tests of the UDP runtime. They run scenarios over loopback, kill and interrupt the command, pass it
//! invalid files, and replay its recordings.

#[path = "../common/mod.rs"]
mod common;
mod cost;
mod library;
mod metrics;
mod recorded;
mod restart;
mod stage;
mod state;
mod wakes;

// These tests stop nodes with signals.
#[cfg(unix)]
mod broker;
#[cfg(unix)]
mod cluster;
#[cfg(unix)]
mod end;
#[cfg(unix)]
mod kill;
#[cfg(unix)]
mod leader;
