//! The values that `check --vary-settings` samples for protocol settings and workload operations.

use super::fields::{FieldContext, FieldType};
use super::forms::Form;
use super::overrides::Node;
use super::resolved::RonValue;

pub use sim_core::kernel::settings::Variation;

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
