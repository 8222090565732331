//! Idiomatic implementations of the workloads on other simulators. README.md lists how their work differs.

pub mod anysystem;
pub mod desru;
pub mod nexosim;
pub mod simcore;
