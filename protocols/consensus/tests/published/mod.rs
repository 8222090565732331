//! Comparisons with published results.

mod raft;
