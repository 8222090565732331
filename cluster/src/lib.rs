//! The cluster of a scenario over real sockets: started, killed where it crashes, recorded, put together and judged.
//!
//! A [`RealRun`] has all nodes in one process, or a process for each: then a crash is a SIGKILL, and a recovery is a new process
//! that finds its database. Whoever has a cluster on several hosts runs a [`Deployment`] on each, and gives their recordings to
//! [`gather`].
//!
//! The caller of [`RealRun::in_processes`] supplies the command that starts a child process. That
//! program must call [`run_child`].

#![forbid(unsafe_code)]

mod deployment;
mod keys;
mod member;
mod processes;
mod recordings;
mod run;
mod supervisor;
mod talk;

pub use deployment::{Deployment, DeploymentOutcome, Start};
pub use keys::{KeysError, NodeKeys, keys_of_files, keys_of_recording};
pub use member::run_child;
pub use processes::NODES_MAX;
pub use recordings::{RecordingFile, gather, mixed, read_all};
pub use run::{RealOutcome, RealRun, addresses, fresh_folder, group_of};
pub use supervisor::{Stop, Supervisor};
