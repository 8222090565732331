//! Named options, each declared once with its description, an example and its value.

use super::fields::Fields;
use super::forms::{Built, Leaf};
use super::scalars::choice;
use super::vocabulary::Vocabulary;

/// A parser for the arguments of an option.
pub(crate) type Reader<T> = fn(&mut Fields<'_>) -> T;

/// A vocabulary that maps each name to a value or to a [`Reader`].
#[derive(Debug)]
pub(crate) struct Words<T: 'static> {
    pub(crate) vocabulary: Vocabulary,
    pub(crate) meant: &'static [T],
}

impl<T> Words<T> {
    /// Returns the option names.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.vocabulary.words.iter().map(|word| word.name)
    }

    /// Returns the value of option `name`, or that of the first option if `name` is unknown.
    pub(crate) fn meant(&self, name: &str) -> &'static T {
        let place = self.names().position(|known| known == name);
        &self.meant[place.unwrap_or(0)]
    }

    /// Returns a form for these options whose arguments are parsed by `read`.
    pub(crate) fn built<V, R>(&'static self, read: R) -> Built<R>
    where
        R: FnMut(&mut Fields<'_>) -> V,
    {
        Built::new(self.names().collect(), Some(&self.vocabulary), read)
    }
}

impl<V> Words<Reader<V>> {
    /// Returns a form for these options that parses the arguments with each option's own reader.
    pub(crate) fn form(&'static self) -> Built<impl FnMut(&mut Fields<'_>) -> V> {
        self.built(|f| self.meant(f.name())(f))
    }
}

impl<T: Copy + PartialEq> Words<T> {
    /// Returns a form for options that take no arguments.
    pub(crate) fn choice(&'static self) -> Leaf<T> {
        let names = self.names().map(str::to_owned);
        choice(
            names.zip(self.meant.iter().copied()),
            Some(&self.vocabulary),
        )
    }
}

/// Declares a vocabulary. Each option has a one-line description, an example that starts with its name, and a value.
macro_rules! words {
    (
        $(#[$about:meta])*
        $vis:vis $name:ident: $kind:ty = { $($field:ident: $value:expr),+ $(,)? }
        $(#[doc = $meaning:literal] $example:literal => $meant:expr,)+
    ) => {
        $(#[$about])*
        $vis static $name: $crate::reader::choices::Words<$kind> = $crate::reader::choices::Words {
            vocabulary: $crate::reader::vocabulary::Vocabulary {
                words: &[$($crate::reader::vocabulary::Word::new($meaning, $example)),+],
                $($field: $value,)+
                ..$crate::reader::vocabulary::NOTHING
            },
            meant: &[$($meant),+],
        };
    };
}
pub(crate) use words;
