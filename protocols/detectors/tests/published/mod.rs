//! Comparisons with published results.

mod phi;
