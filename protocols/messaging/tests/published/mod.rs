//! Comparisons with published results.

mod batches;
