//! End-to-end tests of the commands that simulate, save and present runs. They share one binary, because every test
//! binary is compiled and linked separately.

#[path = "../common/mod.rs"]
mod common;
mod continuous_integration;
mod contract;
mod engines;
mod explore;
mod export;
mod external;
mod files;
mod own_crate;
mod pictures;
mod sweep;
mod verdicts;
