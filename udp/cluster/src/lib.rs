//! Runs a scenario's cluster over real sockets, injects crashes, and merges the recordings for
//! checking.
//!
//! A [`RealRun`] runs either all nodes in one process or each node in its own process. With
//! separate processes, a crash is a SIGKILL, and a recovery starts a new process that reopens the
//! node's database. To run a cluster on several hosts, run a [`Deployment`] on each host and pass
//! the recordings to [`check_recordings`].
//!
//! The caller of [`RealRun::in_processes`] supplies the command that starts a child process. That
//! program must call [`run_child`].

#![forbid(unsafe_code)]

mod channel;
mod check;
mod child;
mod clock_bounds;
mod control;
mod deployment;
mod hosted;
mod membership;
mod merge;
mod network;
mod processes;
mod recordings;
mod run;
mod supervisor;
mod traffic;

pub use check::{CheckOptions, CheckedRun, check_recordings, simulate};
pub use child::run_child;
pub use deployment::{Deployment, DeploymentOutcome, PreviousRun, ScenarioFile, StartConditions};
pub use hosted::HostedRun;
pub use merge::ReplayError;
pub use processes::NODES_MAX;
pub use recordings::{RecordingFile, consistency_error, read_recordings};
pub use run::{RealRun, bind_addresses, multicast_group};
pub use supervisor::{StopFlag, Supervisor};
