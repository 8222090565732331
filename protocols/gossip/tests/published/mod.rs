//! Comparisons with published results.

mod gossip;
mod swim;
