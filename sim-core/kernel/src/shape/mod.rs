//! The shapes of types in the [`wire`](crate::wire) encoding.
//!
//! That encoding has no names, so the bytes of one type can decode as wrong values of another. Stored
//! data keeps the shape of its type, which shows whether another type reads it correctly.

mod trace;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::disk::Disk;

/// The structure of a type's encoding. Databases store it, so variants can only be appended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shape {
    /// A part that repeats an enclosing type, or that follows a value which could not be made up.
    #[default]
    Unknown,
    /// A value without parts.
    Scalar(Scalar),
    /// An `Option`.
    Optional(Box<Shape>),
    /// A sequence, a string or a map.
    List(Box<Shape>),
    /// The fields of a struct or a tuple. Those of a tuple have empty names.
    Fields(Vec<(String, Shape)>),
    /// The variants of an enum.
    Variants(Vec<(String, Shape)>),
}

/// The types whose values have the same encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scalar {
    /// `bool`.
    Bool,
    /// `u8`.
    Byte,
    /// `i8`.
    SignedByte,
    /// A wider unsigned integer.
    Unsigned,
    /// A wider signed integer.
    Signed,
    /// `f32`.
    Single,
    /// `f64`.
    Double,
}

impl Shape {
    /// Returns the shape of a type.
    #[must_use]
    pub fn of<T: DeserializeOwned>() -> Shape {
        trace::shape(|tracer| T::deserialize(tracer).map(drop))
    }

    /// Returns the shape of a disk's writes and of its snapshots.
    #[must_use]
    pub fn of_disk<D: Disk>() -> Shape {
        let parts = [("write", Shape::of::<D::Write>()), ("disk", Shape::of::<D>())];
        Shape::Fields(parts.map(|(name, shape)| (name.to_owned(), shape)).into())
    }

    /// Describes the first place at which this type would misread the values of `stored`, if any.
    ///
    /// Anything can be renamed or wrapped in a newtype. An enum can have more or fewer final
    /// variants, and a wide integer another width, because a value that does not fit fails to decode.
    #[must_use]
    pub fn conflict_with(&self, stored: &Shape) -> Option<String> {
        self.conflict_at("", stored)
    }

    fn conflict_at(&self, path: &str, stored: &Shape) -> Option<String> {
        use Shape::{Fields, List, Optional, Unknown, Variants};
        match (self, stored) {
            (Unknown, _) | (_, Unknown) => None,
            (Fields(own), Fields(old)) if own.len() == old.len() => compare_members(path, own, old),
            (Fields(own), _) if own.len() == 1 => own[0].1.conflict_at(path, stored),
            (_, Fields(old)) if old.len() == 1 => self.conflict_at(path, &old[0].1),
            (Variants(own), Variants(old)) => compare_members(path, own, old),
            (Optional(own), Optional(old)) | (List(own), List(old)) => own.conflict_at(path, old),
            _ if self == stored => None,
            _ => Some(format!("`{path}` was {}, and is {}", stored.describe(), self.describe())),
        }
    }

    fn describe(&self) -> String {
        let text = match self {
            Shape::Unknown => "unknown",
            Shape::Scalar(Scalar::Bool) => "a `bool`",
            Shape::Scalar(Scalar::Byte) => "a `u8`",
            Shape::Scalar(Scalar::SignedByte) => "an `i8`",
            Shape::Scalar(Scalar::Unsigned) => "an unsigned integer",
            Shape::Scalar(Scalar::Signed) => "a signed integer",
            Shape::Scalar(Scalar::Single) => "an `f32`",
            Shape::Scalar(Scalar::Double) => "an `f64`",
            Shape::Optional(_) => "an `Option`",
            Shape::List(_) => "a string or a collection",
            Shape::Fields(fields) => return format!("a value with {} fields", fields.len()),
            Shape::Variants(_) => "an enum",
        };
        text.to_owned()
    }
}

/// Compares the fields or the variants that two types have at the same positions.
fn compare_members(
    path: &str,
    own: &[(String, Shape)],
    stored: &[(String, Shape)],
) -> Option<String> {
    let path_of = |position: usize| match own[position].0.as_str() {
        "" => format!("{path}.{position}"),
        name if path.is_empty() => name.to_owned(),
        name => format!("{path}.{name}"),
    };
    for (position, (name, _)) in own.iter().enumerate().filter(|(_, (name, _))| !name.is_empty()) {
        let earlier = stored.iter().position(|(stored_name, _)| stored_name == name);
        if let Some(earlier) = earlier.filter(|earlier| *earlier != position) {
            let path = path_of(position);
            return Some(format!("`{path}` has moved from position {earlier} to {position}"));
        }
    }
    let mut pairs = own.iter().zip(stored).enumerate();
    pairs.find_map(|(position, ((_, own), (_, old)))| own.conflict_at(&path_of(position), old))
}

#[cfg(test)]
mod tests;
