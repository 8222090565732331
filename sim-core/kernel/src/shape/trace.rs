//! Finds the shape of a type by deserializing made-up values.
//!
//! One value has only one variant of each enum, so the type is deserialized repeatedly. Each pass
//! descends into a part that is not finished, and gives the others their smallest values.

use std::any::type_name;
use std::cell::{Cell, RefCell};

use serde::de::value::{Error, U32Deserializer};
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

use super::{Scalar, Shape};

/// The number of passes after which the remaining parts stay unknown.
const PASSES_MAX: usize = 20_000;
/// The number of times that a recursive type is entered. Its second level can take a base case,
/// which lets the first level go on to its later fields.
const REPETITIONS_MAX: usize = 2;

/// Returns the shape of the type that `deserialize` reads.
pub(super) fn shape(deserialize: fn(Tracer<'_>) -> Result<(), Error>) -> Shape {
    let mut root = Part::default();
    let progress = Progress::default();
    for _ in 0..PASSES_MAX {
        let _ = root.visit(&progress, deserialize);
        if root.state != State::Unfinished {
            break;
        }
    }
    root.into_shape()
}

#[derive(Default)]
struct Progress {
    finished_parts: Cell<usize>,
    /// The types that enclose the current part.
    enclosing: RefCell<Vec<Option<&'static str>>>,
}

/// The known shape of one part of a type.
#[derive(Default)]
struct Part {
    kind: Kind,
    children: Vec<Part>,
    state: State,
}

#[derive(Clone, Copy, Default)]
enum Kind {
    #[default]
    Unknown,
    Scalar(Scalar),
    Text,
    Optional,
    List,
    Map,
    /// Fields with these names, or without any.
    Fields(&'static [&'static str]),
    Variants(&'static [&'static str]),
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Unfinished,
    HasValue,
    /// The type rejects the made-up value, or has none.
    HasNoValue,
}

impl Part {
    /// Deserializes this part. It is finished once that finishes nothing within it.
    fn visit<T>(
        &mut self,
        progress: &Progress,
        deserialize: impl FnOnce(Tracer<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let before = progress.finished_parts.get();
        let result = deserialize(Tracer { part: self, progress });
        self.finish_if_unchanged(progress, before, result.is_ok());
        result
    }

    fn finish_if_unchanged(&mut self, progress: &Progress, before: usize, has_value: bool) {
        if self.state == State::Unfinished && progress.finished_parts.get() == before {
            self.state = if has_value { State::HasValue } else { State::HasNoValue };
            progress.finished_parts.set(before + 1);
        }
    }

    fn into_shape(self) -> Shape {
        let mut children = self.children.into_iter().map(Part::into_shape);
        let named = |names: &[&str], (position, shape): (usize, Shape)| {
            (names.get(position).copied().unwrap_or_default().to_owned(), shape)
        };
        match self.kind {
            Kind::Unknown => Shape::Unknown,
            Kind::Scalar(scalar) => Shape::Scalar(scalar),
            Kind::Text => Shape::List(Box::new(Shape::Scalar(Scalar::Byte))),
            Kind::Optional => Shape::Optional(Box::new(children.next().unwrap_or_default())),
            Kind::List => Shape::List(Box::new(children.next().unwrap_or_default())),
            Kind::Map => {
                let entry = children.map(|shape| (String::new(), shape)).collect();
                Shape::List(Box::new(Shape::Fields(entry)))
            }
            Kind::Fields(names) => {
                Shape::Fields(children.enumerate().map(|field| named(names, field)).collect())
            }
            Kind::Variants(names) => {
                Shape::Variants(children.enumerate().map(|variant| named(names, variant)).collect())
            }
        }
    }
}

/// A deserializer that records what a type asks of it.
pub(super) struct Tracer<'a> {
    part: &'a mut Part,
    progress: &'a Progress,
}

/// The children of a part that a visitor has yet to read.
struct Children<'a> {
    parts: std::slice::IterMut<'a, Part>,
    progress: &'a Progress,
}

impl Drop for Children<'_> {
    fn drop(&mut self) {
        self.progress.enclosing.borrow_mut().pop();
    }
}

impl<'a> Tracer<'a> {
    /// Records that the part has `count` children, and returns those that this pass reads. `name` is
    /// its type, unless it is a variant.
    fn enter(
        self,
        name: Option<&'static str>,
        kind: Kind,
        count: usize,
    ) -> Result<Children<'a>, Error> {
        let Tracer { part, progress } = self;
        let mut enclosing = progress.enclosing.borrow_mut();
        let repetitions = enclosing.iter().filter(|outer| **outer == name).count();
        if name.is_some() && repetitions == REPETITIONS_MAX {
            return Err(Error::custom("the type is recursive"));
        }
        enclosing.push(name);
        part.kind = kind;
        part.children.resize_with(count, Part::default);
        let is_optional = matches!(kind, Kind::Optional | Kind::List | Kind::Map);
        // A value is out of reach if its key is.
        let reachable = part.children.iter().find(|child| child.state != State::HasValue);
        let is_finished = reachable.is_none_or(|child| child.state == State::HasNoValue);
        let read = if is_optional && is_finished { 0 } else { count };
        Ok(Children { parts: part.children[..read].iter_mut(), progress })
    }

    fn fields<'de, V: Visitor<'de>>(
        self,
        names: &'static [&'static str],
        count: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(self.enter(Some(type_name::<V::Value>()), Kind::Fields(names), count)?)
    }
}

/// Implements the methods for values without parts. The integers are 1, which `NonZero` accepts.
macro_rules! leaves {
    ($($method:ident: $kind:expr => $visit:ident($($value:expr)?),)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.part.kind = $kind;
            visitor.$visit($($value)?)
        })*
    };
}

impl<'de> Deserializer<'de> for Tracer<'_> {
    type Error = Error;

    leaves! {
        deserialize_bool: Kind::Scalar(Scalar::Bool) => visit_bool(false),
        deserialize_u8: Kind::Scalar(Scalar::Byte) => visit_u8(1),
        deserialize_u16: Kind::Scalar(Scalar::Unsigned) => visit_u16(1),
        deserialize_u32: Kind::Scalar(Scalar::Unsigned) => visit_u32(1),
        deserialize_u64: Kind::Scalar(Scalar::Unsigned) => visit_u64(1),
        deserialize_u128: Kind::Scalar(Scalar::Unsigned) => visit_u128(1),
        deserialize_i8: Kind::Scalar(Scalar::SignedByte) => visit_i8(1),
        deserialize_i16: Kind::Scalar(Scalar::Signed) => visit_i16(1),
        deserialize_i32: Kind::Scalar(Scalar::Signed) => visit_i32(1),
        deserialize_i64: Kind::Scalar(Scalar::Signed) => visit_i64(1),
        deserialize_i128: Kind::Scalar(Scalar::Signed) => visit_i128(1),
        deserialize_f32: Kind::Scalar(Scalar::Single) => visit_f32(1.0),
        deserialize_f64: Kind::Scalar(Scalar::Double) => visit_f64(1.0),
        deserialize_char: Kind::Text => visit_char('1'),
        deserialize_str: Kind::Text => visit_borrowed_str("1"),
        deserialize_string: Kind::Text => visit_borrowed_str("1"),
        deserialize_bytes: Kind::Text => visit_borrowed_bytes(b""),
        deserialize_byte_buf: Kind::Text => visit_borrowed_bytes(b""),
        deserialize_unit: Kind::Fields(&[]) => visit_unit(),
    }

    serde::forward_to_deserialize_any! { identifier ignored_any }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("the wire encoding does not describe itself"))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let mut children = self.enter(Some(type_name::<V::Value>()), Kind::Optional, 1)?;
        match children.parts.next() {
            Some(part) => part.visit(children.progress, |tracer| visitor.visit_some(tracer)),
            None => visitor.visit_none(),
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.enter(Some(type_name::<V::Value>()), Kind::List, 1)?)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(self.enter(Some(type_name::<V::Value>()), Kind::Map, 2)?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        count: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.fields(&[], count, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        count: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.fields(&[], count, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.fields(names, names.len(), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut children =
            self.enter(Some(type_name::<V::Value>()), Kind::Variants(names), names.len())?;
        let first = |state| children.parts.as_slice().iter().position(|part| part.state == state);
        let index = first(State::Unfinished).or_else(|| first(State::HasValue));
        let chosen = index.and_then(|index| Some((index, children.parts.nth(index)?)));
        let (index, part) = chosen.ok_or_else(|| Error::custom("no variant has a value"))?;
        let index = u32::try_from(index).map_err(Error::custom)?;
        part.visit(children.progress, |tracer| visitor.visit_enum(Variant { index, tracer }))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl<'de> SeqAccess<'de> for Children<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let next = self.parts.next();
        next.map(|part| part.visit(self.progress, |tracer| seed.deserialize(tracer))).transpose()
    }
}

impl<'de> MapAccess<'de> for Children<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.next_element_seed(seed)?.ok_or_else(|| Error::custom("the value has no key"))
    }
}

/// The variant of an enum that this pass reads.
struct Variant<'a> {
    index: u32,
    tracer: Tracer<'a>,
}

impl<'de, 'a> EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Tracer<'a>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Tracer<'a>), Error> {
        Ok((seed.deserialize(U32Deserializer::new(self.index))?, self.tracer))
    }
}

impl<'de> VariantAccess<'de> for Tracer<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.part.kind = Kind::Fields(&[]);
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.enter(None, Kind::Fields(&[]), count)?)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(self.enter(None, Kind::Fields(names), names.len())?)
    }
}
