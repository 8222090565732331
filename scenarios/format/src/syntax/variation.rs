//! The values that `check --vary-settings` samples for protocol settings and workload operations.

pub use kernel::settings::Variation;

/// A setting that `--vary-settings` may change: it declares a [`Variation`] or is a duration of the
/// protocol, and the scenario does not set it.
#[derive(Clone, Debug)]
pub struct FreeSetting {
    /// Path of the enclosing struct, such as `scenario.protocol.QuorumLog.raft`.
    pub(crate) parent: String,
    /// The keyword of the setting.
    pub name: &'static str,
    /// The values that a search may sample, or `None` for a duration that it may scale.
    pub variation: Option<Variation>,
}

impl FreeSetting {
    /// Returns the fields that enclose the setting, without variant names such as `QuorumLog`.
    pub(crate) fn parent_fields(&self) -> impl Iterator<Item = &str> {
        let names = self.parent.split('.').skip(1);
        names.filter(|name| !name.starts_with(char::is_uppercase))
    }
}
