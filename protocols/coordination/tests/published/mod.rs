//! Comparisons with published results.

mod exclusion;
