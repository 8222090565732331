//! Real sockets, seen from outside: the command runs scenarios over loopback, is killed, interrupted and given the wrong
//! files, and what it recorded is replayed.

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
