//! Runs a scenario's cluster over real sockets, injects crashes, and merges the recordings for
//! checking.
//!
//! A [`RealRun`] runs either all nodes in one process or each node in its own process. With
//! separate processes, a crash is a SIGKILL, and a recovery starts a new process that reopens the
//! node's database. To run a cluster on several hosts, run a [`Deployment`] on each host and pass
//! the recordings to [`replay_recordings`].
//!
//! The caller of [`RealRun::in_processes`] supplies the command that starts a child process. That
//! program must call [`run_child`].

#![forbid(unsafe_code)]

mod child;
mod control;
mod deployment;
mod processes;
mod recordings;
mod run;
mod supervisor;
mod timeline;

pub use child::run_child;
pub use deployment::{Deployment, DeploymentOutcome, StartConditions};
pub use processes::NODES_MAX;
pub use recordings::{RecordingFile, consistency_error, read_recordings, replay_recordings};
pub use run::{RealOutcome, RealRun, bind_addresses, create_run_directory, multicast_group};
pub use supervisor::{StopFlag, Supervisor};
pub use timeline::{clock_uncertainty, first_interruption, last_activity};
