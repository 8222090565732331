//! Idiomatic implementations of the workloads on other simulators. README.md lists how their work
//! differs.

pub mod anysystem;
#[cfg(madsim)]
pub mod madsim;
pub mod simcore;
pub mod turmoil;
