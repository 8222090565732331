//! End-to-end tests of the command. They share one binary, so that it is linked once, and tests that wait for real time
//! overlap with tests that compute.

mod common;
mod continuous_integration;
mod contract;
mod documents;
mod engines;
mod explore;
mod export;
mod external;
mod files;
mod own_crate;
mod path;
mod pictures;
mod sweep;
mod udp;
mod verdicts;
