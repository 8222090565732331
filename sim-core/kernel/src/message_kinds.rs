//! Lists the message kinds of a type by probing its `Deserialize` implementation. See
//! [`Digest::kind`](super::canonical::Digest::kind) for the definition of a kind.
//!
//! The type is deserialized from a probe that has no data but records the type and variant names
//! that serde passes to it. Each attempt follows one variant of every enum that it reaches.
//! Attempts are repeated, depth first, until all variants have been visited.

use std::collections::BTreeSet;

use serde::de::value::{BorrowedStrDeserializer, Error, U32Deserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, IntoDeserializer,
    MapAccess, VariantAccess, Visitor,
};
use serde::forward_to_deserialize_any;

use super::canonical::{MESSAGE_FIELD, TRANSPARENT_TYPE};

/// The maximum nesting depth of enums to explore.
const MAX_DEPTH: usize = 32;

/// The maximum number of attempts. A type with two recursive variants has exponentially many paths.
const MAX_ATTEMPTS: usize = 10_000;

/// Returns the sorted message kinds of the type `M`.
///
/// Returns `None` if the kind depends on the value, as for a tuple, or if the type has too many
/// paths to explore.
#[must_use]
pub fn message_kinds<M: DeserializeOwned>() -> Option<Vec<&'static str>> {
    let mut kinds = BTreeSet::new();
    let mut search = SearchState::default();
    for _ in 0..MAX_ATTEMPTS {
        // Deserialization always fails because the probe has no data. Only the recorded names
        // matter.
        let _ = M::deserialize(Probe(&mut search));
        if search.depends_on_value {
            return None;
        }
        kinds.extend(search.kind.take());
        if !search.backtrack() {
            return Some(kinds.into_iter().collect());
        }
    }
    None
}

/// The state of the depth-first search through a type.
#[derive(Debug, Default)]
struct SearchState {
    /// The variant chosen at each enum on the current path. Entries from `depth` onward are left
    /// over from the previous attempt, and this attempt follows them.
    choices: Vec<ChosenVariant>,
    /// The number of entries of `choices` that this attempt has used.
    depth: usize,
    /// The kind found so far in this attempt.
    kind: Option<&'static str>,
    /// Whether an attempt reached a type whose kind depends on the value.
    depends_on_value: bool,
}

/// The variant to follow at one enum.
#[derive(Debug)]
struct ChosenVariant {
    variant: u32,
    variant_count: u32,
}

impl SearchState {
    /// Records `name` as the kind, unless a kind is already known.
    fn record_kind(&mut self, name: &'static str) {
        self.kind.get_or_insert(name);
    }

    /// Returns the variant to follow at an enum with `variant_count` variants, or `None` if the
    /// enum is empty or nested too deeply.
    fn choose_variant(&mut self, variant_count: u32) -> Option<u32> {
        if self.depth == self.choices.len() {
            if variant_count == 0 || self.depth == MAX_DEPTH {
                return None;
            }
            self.choices.push(ChosenVariant { variant: 0, variant_count });
        }
        self.depth += 1;
        Some(self.choices[self.depth - 1].variant)
    }

    /// Advances to the next variant of the deepest enum that has one. Returns `false` if all
    /// variants have been visited.
    fn backtrack(&mut self) -> bool {
        self.depth = 0;
        while let Some(last) = self.choices.last_mut() {
            last.variant += 1;
            if last.variant < last.variant_count {
                return true;
            }
            self.choices.pop();
        }
        false
    }

    /// Probes the `msg` field of a frame. If the message has a kind, that kind replaces the frame's
    /// kind.
    fn probe_message_field<'de, V: Visitor<'de>>(
        &mut self,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if !fields.contains(&MESSAGE_FIELD) {
            return no_data();
        }
        let frame = self.kind.take();
        let result = visitor.visit_map(MessageField(self));
        self.kind = self.kind.or(frame);
        result
    }
}

/// Returns the error that ends an attempt.
fn no_data<T>() -> Result<T, Error> {
    Err(Error::custom("the probe has no data"))
}

/// A deserializer that has no data and only records names.
#[derive(Debug)]
struct Probe<'a>(&'a mut SearchState);

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        no_data()
    }

    fn deserialize_seq<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        self.0.depends_on_value |= self.0.kind.is_none();
        no_data()
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _: V,
    ) -> Result<V::Value, Error> {
        self.0.record_kind(name);
        no_data()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.record_kind(name);
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _: usize,
        _: V,
    ) -> Result<V::Value, Error> {
        self.0.record_kind(name);
        no_data()
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.record_kind(name);
        self.0.probe_message_field(fields, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let count = u32::try_from(variants.len()).unwrap_or(u32::MAX);
        let Some(variant) = self.0.choose_variant(count) else {
            return no_data();
        };
        if name != TRANSPARENT_TYPE {
            self.0.record_kind(variants[variant as usize]);
        }
        let search = self.0;
        visitor.visit_enum(VariantProbe { search, variant })
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit identifier ignored_any
    }
}

/// An enum access that selects one given variant.
#[derive(Debug)]
struct VariantProbe<'a> {
    search: &'a mut SearchState,
    variant: u32,
}

impl<'a, 'de> EnumAccess<'de> for VariantProbe<'a> {
    type Error = Error;
    type Variant = Probe<'a>;

    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Probe<'a>), Error> {
        let index: U32Deserializer<Error> = self.variant.into_deserializer();
        Ok((seed.deserialize(index)?, Probe(self.search)))
    }
}

impl<'de> VariantAccess<'de> for Probe<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        no_data()
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.probe_message_field(fields, visitor)
    }
}

/// A map access that yields only the `msg` field of a frame.
#[derive(Debug)]
struct MessageField<'a>(&'a mut SearchState);

impl<'de> MapAccess<'de> for MessageField<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        seed.deserialize(BorrowedStrDeserializer::new(MESSAGE_FIELD)).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        seed.deserialize(Probe(self.0))
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::super::either::Either;
    use super::super::text::Text;
    use super::*;

    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only the type definition is inspected")]
    enum Wire {
        Ask,
        Answer { of: u32, by: Inner },
        Data(Inner),
    }

    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only the type definition is inspected")]
    enum Inner {
        Deep,
        Deeper(Box<Inner>),
    }

    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only the type definition is inspected")]
    enum Frame<M> {
        Msg { seq: u32, msg: M },
        Ack(u32),
    }

    #[derive(Deserialize)]
    #[serde(rename = "Tick")]
    struct Alive;

    #[test]
    fn kinds_of_an_enum_are_its_variants() {
        assert_eq!(message_kinds::<Wire>(), Some(vec!["Answer", "Ask", "Data"]));
        assert_eq!(message_kinds::<Alive>(), Some(vec!["Tick"]));
    }

    /// As in digests, `Either` and frames are transparent: the kinds come from their contents.
    #[test]
    fn frames_and_either_are_transparent() {
        let all = Some(vec!["Ack", "Answer", "Ask", "Data", "Tick"]);
        assert_eq!(message_kinds::<Frame<Frame<Either<Wire, Alive>>>>(), all);
        assert_eq!(message_kinds::<Frame<Text>>(), Some(vec!["Ack", "Msg"]));
    }

    #[test]
    fn unnamed_types_have_no_kind() {
        assert_eq!(message_kinds::<Text>(), Some(vec![]));
        assert_eq!(message_kinds::<Option<Wire>>(), message_kinds::<Wire>());
        assert_eq!(
            message_kinds::<(u8, Wire)>(),
            None,
            "the kind of a tuple depends on its elements"
        );
    }
}
