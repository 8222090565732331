//! Idiomatic implementations of the workloads on other simulators. README.md lists how their work differs.

pub mod anysystem;
pub mod desru;
#[cfg(madsim)]
pub mod madsim;
pub mod nexosim;
pub mod simcore;
pub mod turmoil;
