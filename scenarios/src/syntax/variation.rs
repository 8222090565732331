//! The values that `check --vary-settings` samples for protocol settings and workload operations.

pub use kernel::settings::Variation;

/// A setting that `--vary-settings` may change: it declares a [`Variation`], and the scenario does not set it.
#[derive(Clone, Debug)]
pub(crate) struct FreeSetting {
    /// Path of the enclosing struct, such as `scenario.protocol.QuorumLog.raft`.
    pub(crate) parent: String,
    pub(crate) name: &'static str,
    pub(crate) variation: Variation,
}
