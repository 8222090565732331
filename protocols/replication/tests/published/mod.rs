//! Comparisons with published results.

mod registers_and_bursts;
