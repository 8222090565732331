//! Comparisons with published results.

mod rpc;
