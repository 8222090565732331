//! The values that `check --vary-settings` samples for protocol settings and workload operations.

use super::fields::{At, Notation};
use super::forms::Form;
use super::resolved::RonValue;
use super::sets::Node;

/// Alternative values of a setting, or operations of a workload, each written in RON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Variation {
    pub(crate) values: &'static [&'static str],
    pub(crate) forfeits: &'static [&'static str],
}

impl Variation {
    /// Declares values that preserve every guarantee of the protocol.
    #[must_use]
    pub const fn of(values: &'static [&'static str]) -> Variation {
        let forfeits = &[];
        Variation { values, forfeits }
    }

    /// Names the properties that these values can violate by design. They are not sampled for a scenario
    /// that asserts one of them.
    #[must_use]
    pub const fn forfeits(self, forfeits: &'static [&'static str]) -> Variation {
        Variation { forfeits, ..self }
    }
}

/// A field that declares a [`Variation`]; see [`Form::vary`].
#[derive(Debug)]
pub struct Varied<F> {
    pub(super) form: F,
    pub(super) variation: Variation,
}

impl<F> Varied<F> {
    /// See [`Variation::forfeits`].
    #[must_use]
    pub fn forfeits(mut self, properties: &'static [&'static str]) -> Varied<F> {
        self.variation = self.variation.forfeits(properties);
        self
    }
}

impl<F: Form> Form for Varied<F> {
    type Value = F::Value;

    fn notation(&self) -> Notation {
        Notation {
            variation: Some(self.variation).filter(|it| !it.values.is_empty()),
            ..self.form.notation()
        }
    }

    fn read<'r>(&mut self, at: At<'_, 'r>, node: Node<'r>) -> Option<(F::Value, RonValue)> {
        self.form.read(at, node)
    }

    fn instead(&mut self, at: At<'_, '_>) -> (F::Value, Option<RonValue>) {
        self.form.instead(at)
    }
}

/// A setting that declares a [`Variation`] and that the scenario leaves at its default.
#[derive(Clone, Debug)]
pub(crate) struct FreeSetting {
    /// Path of the enclosing struct, such as `scenario.protocol.QuorumLog.raft`.
    pub(crate) parent: String,
    pub(crate) name: &'static str,
    pub(crate) variation: Variation,
}
