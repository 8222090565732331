//! Named options, each declared once with its description, an example and its value.

use super::fields::Fields;
use super::forms::{Constructor, Leaf};
use super::scalars::choice;
use super::vocabulary::Vocabulary;

/// A parser for the arguments of an option.
pub(crate) type OptionParser<T> = fn(&mut Fields<'_>) -> T;

/// A table of named options. Each option has a description in `vocabulary` and, at the same index
/// in `values`, either a value or an [`OptionParser`].
#[derive(Debug)]
pub(crate) struct OptionTable<T: 'static> {
    pub(crate) vocabulary: Vocabulary,
    pub(crate) values: &'static [T],
}

impl<T> OptionTable<T> {
    /// Returns the option names.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.vocabulary.words.iter().map(|word| word.name)
    }

    /// Returns the value of option `name`, or that of the first option if `name` is unknown.
    pub(crate) fn value_of(&self, name: &str) -> &'static T {
        let index = self.names().position(|option| option == name);
        &self.values[index.unwrap_or(0)]
    }

    /// Returns a [`Form`](super::forms::Form) that accepts these options. `read` parses their
    /// arguments.
    pub(crate) fn form_with<V, R>(&'static self, read: R) -> Constructor<R>
    where
        R: FnMut(&mut Fields<'_>) -> V,
    {
        Constructor::new(self.names().collect(), Some(&self.vocabulary), read)
    }
}

impl<V> OptionTable<OptionParser<V>> {
    /// Returns a form that accepts these options and parses the arguments with the selected
    /// option's [`OptionParser`].
    pub(crate) fn form(&'static self) -> Constructor<impl FnMut(&mut Fields<'_>) -> V> {
        self.form_with(|f| self.value_of(f.name())(f))
    }
}

impl<T: Copy + PartialEq> OptionTable<T> {
    /// Returns a form for options that take no arguments.
    pub(crate) fn choice(&'static self) -> Leaf<T> {
        let names = self.names().map(str::to_owned);
        choice(names.zip(self.values.iter().copied()), Some(&self.vocabulary))
    }
}

/// Declares an [`OptionTable`]. Each option has a description, an example that starts with its
/// name, and a value.
macro_rules! options {
    (
        $(#[$about:meta])*
        $vis:vis $name:ident: $kind:ty = { $($field:ident: $value:expr),+ $(,)? }
        $($(#[doc = $meaning:literal])+ $example:literal => $values:expr,)+
    ) => {
        $(#[$about])*
        $vis static $name: $crate::syntax::choices::OptionTable<$kind> = $crate::syntax::choices::OptionTable {
            vocabulary: $crate::syntax::vocabulary::Vocabulary {
                words: &[$($crate::syntax::vocabulary::Word::new(concat!($($meaning),+), $example)),+],
                $($field: $value,)+
                ..$crate::syntax::vocabulary::NOTHING
            },
            values: &[$($values),+],
        };
    };
}
pub(crate) use options;
