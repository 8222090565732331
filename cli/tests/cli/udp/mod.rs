//! End-to-end tests of the UDP runtime. They run scenarios over loopback, kill and interrupt the
//! command, pass it invalid files, and replay its recordings.

mod connections;
mod cost;
mod encryption;
mod hosted;
mod library;
mod metrics;
mod pause;
mod real_time;
mod replay;
mod restart;
mod state;
pub mod workspace;

// These tests stop nodes with signals.
#[cfg(unix)]
mod broker;
#[cfg(unix)]
mod by_hand;
#[cfg(unix)]
mod cluster;
#[cfg(unix)]
mod demonstration;
#[cfg(unix)]
mod input;
#[cfg(unix)]
mod kill;
#[cfg(unix)]
mod leader;
#[cfg(unix)]
mod real_faults;
#[cfg(unix)]
mod shutdown;
