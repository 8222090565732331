//! The values that `check --vary-settings` samples for protocol settings and workload operations.

use super::fields::{FieldContext, FieldType};
use super::forms::Form;
use super::overrides::Node;
use super::resolved::RonValue;

/// Alternative values for a setting, or sample operations for a workload. Each one is written in RON.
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

    /// Names the properties that these values can violate by design. The values are not sampled if the scenario asserts
    /// one of these properties.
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

    fn notation(&self) -> FieldType {
        FieldType {
            variation: Some(self.variation).filter(|it| !it.values.is_empty()),
            ..self.form.notation()
        }
    }

    fn read<'r>(
        &mut self,
        at: FieldContext<'_, 'r>,
        node: Node<'r>,
    ) -> Option<(F::Value, RonValue)> {
        self.form.read(at, node)
    }

    fn fallback(&mut self, at: FieldContext<'_, '_>) -> (F::Value, Option<RonValue>) {
        self.form.fallback(at)
    }
}

/// A setting that `--vary-settings` may change: it declares a [`Variation`], and the scenario does not set it.
#[derive(Clone, Debug)]
pub(crate) struct FreeSetting {
    /// Path of the enclosing struct, such as `scenario.protocol.QuorumLog.raft`.
    pub(crate) parent: String,
    pub(crate) name: &'static str,
    pub(crate) variation: Variation,
}
