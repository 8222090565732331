//! The user's consent to start programs.

/// The origin of a scenario's text, which determines whether the scenario may start a program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Trust {
    /// The text may come from someone else, as a saved run, a bundle or a saved failure does.
    #[default]
    Received,
    /// The user named the file, or consented to the programs of received files.
    NamedByUser,
}

impl Trust {
    /// Returns the permit for the programs of a scenario with this origin.
    #[must_use]
    pub const fn permit(self) -> Option<Permit> {
        match self {
            Trust::Received => None,
            Trust::NamedByUser => Some(Permit(())),
        }
    }
}

/// The user's consent to start an [`ExternalProgram`](crate::protocol_spec::ExternalProgram).
/// Only [`Trust::permit`] creates one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permit(());
