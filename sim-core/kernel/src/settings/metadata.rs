//! The descriptions of parameters that `#[derive(Settings)]` generates and a [`Reader`] interprets.

use core::any::{Any, type_name};
use core::fmt::Display;
use core::ops::RangeInclusive;
use std::path::PathBuf;

use super::{MarkInfo, Named, Reader, SpannedText, Variation};
use crate::either::Never;
use crate::float::Float;
use crate::id::NodeId;
use crate::random::{Delay, Probability, Sampler};
use crate::text::Text;
use crate::time::SimDuration;

/// The description of one field of a settings struct.
pub struct Parameter<'a> {
    /// The keyword in scenarios.
    pub name: &'static str,
    /// The help text.
    pub help: &'static str,
    /// The accepted values or, for a list, the accepted items.
    pub kind: Kind<'a>,
    /// Whether an omitted parameter has no value.
    pub is_optional: bool,
    /// Whether the value is a list.
    pub is_list: bool,
    /// Whether the value is a map. If so, `kind` and `is_list` describe the value of each entry.
    pub is_map: bool,
    /// The default value, in RON.
    pub default: Option<&'static str>,
    /// The default value of a scalar, if it is computed at run time.
    pub computed_default: Option<&'a dyn Display>,
    /// The accepted options of a [`Kind::Choice`]. If empty, all options are accepted.
    pub only: &'static [&'static str],
    /// The values that `check --vary-settings` may choose.
    pub variation: Variation,
}

/// The expected type of a [`Kind::Json`], as far as it determines the meaning of a string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
pub enum TypeHint {
    /// A string is an expression.
    Number,
    /// A string is literal.
    Str,
    /// A string is literal, but is rejected if it could be an expression.
    Other,
}

/// The values that a parameter accepts. Each variant names the type that the reader returns for it.
pub enum Kind<'a> {
    /// A `bool`.
    Flag,
    /// A `u64` in a range.
    Integer(RangeInclusive<u64>),
    /// An `i32` in a range.
    SignedInteger(RangeInclusive<i32>),
    /// An `f64` in a range.
    Number(RangeInclusive<f64>),
    /// A number of bytes with a unit, as a `u64`.
    Size,
    /// A [`Probability`].
    Probability,
    /// A [`SimDuration`].
    Duration,
    /// A [`SimDuration`] above zero.
    PositiveDuration,
    /// A duration that can be negative, as a type of the reader.
    SignedDuration,
    /// A [`Delay`] distribution.
    Delay,
    /// A [`PathBuf`] that names a directory. It is relative to the scenario file, whose directory
    /// is the default.
    Directory,
    /// The [`NodeId`] of an existing node.
    Node,
    /// A set of nodes, as a type of the reader.
    NodeSet,
    /// A [`SpannedText`].
    Text,
    /// Any value that JSON can represent, as a type of the reader.
    Json(TypeHint),
    /// One of several names, as its `usize` index.
    Choice(&'static Choices),
    /// A struct, as the value that the function returns.
    Struct(&'a dyn Fn(&mut dyn Reader) -> Value),
    /// A struct with one of several names, as the value that the function returns.
    Variants(&'static Choices, fn(&mut dyn Reader) -> Value),
}

/// The options of an enum.
#[derive(Debug, PartialEq, Eq)]
pub struct Choices {
    /// The name and description of each option.
    pub options: &'static [(&'static str, &'static str)],
    /// A scenario fragment with `..` in place of the option. If it is set, `stormglass explain`
    /// describes each option.
    pub example: Option<&'static str>,
}

/// A value of the type that its [`Kind`] specifies. An optional parameter yields an
/// `Option<Value>`, a list yields a `Vec<Value>`, and a map yields a `Named<Value>`.
pub struct Value(Box<dyn Any>);

impl Value {
    /// Wraps a value.
    pub fn new<T: 'static>(value: T) -> Value {
        Value(Box::new(value))
    }

    /// Returns the wrapped value.
    ///
    /// # Panics
    /// Panics if the value is not a `T`, which means that a `#[setting]` attribute does not fit its
    /// field.
    #[must_use]
    pub fn take<T: 'static>(self) -> T {
        match self.0.downcast() {
            Ok(value) => *value,
            Err(_) => panic!("a `#[setting]` attribute does not fit `{}`", type_name::<T>()),
        }
    }
}

/// A type that a parameter can have.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the type of a parameter",
    note = "add `#[derive(Settings)]` to the type definition, or convert the value with \
        `#[setting(from = .., map = ..)]`",
    note = "for a number, use `u32`, `u64` or `i32`"
)]
pub trait ParameterType: Sized + 'static {
    /// The accepted values, unless an attribute restricts them.
    const KIND: Kind<'static>;
    /// See [`Parameter::is_optional`].
    const IS_OPTIONAL: bool = false;
    /// See [`Parameter::is_list`].
    const IS_LIST: bool = false;
    /// See [`Parameter::is_map`].
    const IS_MAP: bool = false;

    /// Converts the value that the reader returned.
    #[must_use]
    fn from_value(value: Value) -> Self {
        value.take()
    }

    /// Returns the field with `#[setting(unique)]`, if this variant has one.
    fn unique_text(&mut self) -> Option<&mut crate::text::Text> {
        None
    }
}

impl<T: ParameterType> ParameterType for Option<T> {
    const KIND: Kind<'static> = T::KIND;
    const IS_OPTIONAL: bool = true;
    const IS_LIST: bool = T::IS_LIST;
    const IS_MAP: bool = T::IS_MAP;

    fn from_value(value: Value) -> Self {
        value.take::<Option<Value>>().map(T::from_value)
    }
}

impl<T: ParameterType> ParameterType for Vec<T> {
    const KIND: Kind<'static> = T::KIND;
    const IS_LIST: bool = {
        assert!(!T::IS_MAP, "a parameter cannot be a list of maps");
        true
    };

    fn from_value(value: Value) -> Self {
        let items: Vec<Value> = value.take();
        items.into_iter().map(T::from_value).collect()
    }
}

impl<T: ParameterType> ParameterType for Named<T> {
    const KIND: Kind<'static> = T::KIND;
    const IS_LIST: bool = T::IS_LIST;
    const IS_MAP: bool = {
        assert!(!T::IS_MAP, "a parameter cannot be a map of maps");
        true
    };

    fn from_value(value: Value) -> Self {
        let entries = value.take::<Named<Value>>().0.into_iter();
        Named(entries.map(|(key, value)| (key, T::from_value(value))).collect())
    }
}

/// Implements [`ParameterType`] for each type, with an optional conversion from the reader's type.
macro_rules! parameter_types {
    ($($type:ty: $kind:expr $(=> $convert:expr)?;)+) => {$(
        impl ParameterType for $type {
            const KIND: Kind<'static> = $kind;

            $(fn from_value(value: Value) -> Self {
                $convert(value.take())
            })?
        }
    )+};
}

parameter_types! {
    Never: Kind::Choice(&Choices { options: &[], example: None });
    bool: Kind::Flag;
    u8: Kind::Integer(0..=u8::MAX as u64) => narrow;
    u16: Kind::Integer(0..=u16::MAX as u64) => narrow;
    u32: Kind::Integer(0..=u32::MAX as u64) => narrow;
    u64: Kind::Integer(0..=u64::MAX);
    i32: Kind::SignedInteger(i32::MIN..=i32::MAX);
    f64: Kind::Number(f64::MIN..=f64::MAX);
    Float: Kind::Number(f64::MIN..=f64::MAX) => Float;
    Probability: Kind::Probability;
    SimDuration: Kind::Duration;
    Delay: Kind::Delay;
    Sampler: Kind::Delay => sampler;
    PathBuf: Kind::Directory;
    NodeId: Kind::Node;
    SpannedText: Kind::Text;
    Text: Kind::Text => |spanned: SpannedText| spanned.text;
    String: Kind::Text => |spanned: SpannedText| spanned.text.as_str().to_owned();
}

fn narrow<T: TryFrom<u64>>(value: u64) -> T {
    let value = T::try_from(value).ok();
    value.expect("the range of a parameter should fit its type")
}

/// Returns the sampler of `delay`, or a placeholder if the reader has reported `delay` as invalid.
fn sampler(delay: Delay) -> Sampler {
    let placeholder = |_| Delay::Fixed(SimDuration::from_millis(1)).sampler();
    let sampler = delay.sampler().or_else(placeholder);
    sampler.expect("a fixed delay should be valid")
}

/// A numeric type for `#[setting(range = ..)]`, or an `Option` or `Vec` of such a type.
#[diagnostic::on_unimplemented(message = "`{Self}` cannot have a `range`")]
pub trait Ranged {
    /// The type of the bounds.
    type Bound;

    /// Returns the kind that accepts only the values in `range`.
    fn kind(range: RangeInclusive<Self::Bound>) -> Kind<'static>;
}

macro_rules! ranged {
    ($($type:ty: $kind:ident),+; $($wrapper:ident),+) => {
        $(impl Ranged for $type {
            type Bound = $type;

            fn kind(range: RangeInclusive<$type>) -> Kind<'static> {
                Kind::$kind((*range.start()).into()..=(*range.end()).into())
            }
        })+
        $(impl<T: Ranged> Ranged for $wrapper<T> {
            type Bound = T::Bound;

            fn kind(range: RangeInclusive<T::Bound>) -> Kind<'static> {
                T::kind(range)
            }
        })+
    };
}

ranged!(u8: Integer, u16: Integer, u32: Integer, u64: Integer, i32: SignedInteger, f64: Number; Option, Vec);

/// A type that can have `#[setting(positive)]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be `positive`",
    note = "that is for durations and unsigned integers; use `range = 0.1..=10.0` for other numbers"
)]
pub trait Positive {
    /// The kind of its values above zero.
    const POSITIVE: Kind<'static>;
}

macro_rules! positive {
    ($($type:ty),+; $($wrapper:ident),+) => {
        $(impl Positive for $type {
            const POSITIVE: Kind<'static> = Kind::Integer(1..=<$type>::MAX as u64);
        })+
        $(impl<T: Positive> Positive for $wrapper<T> {
            const POSITIVE: Kind<'static> = T::POSITIVE;
        })+
    };
}

positive!(u8, u16, u32, u64; Option, Vec, Named);

impl Positive for SimDuration {
    const POSITIVE: Kind<'static> = Kind::PositiveDuration;
}

impl Ranged for Float {
    type Bound = f64;

    fn kind(range: RangeInclusive<f64>) -> Kind<'static> {
        Kind::Number(range)
    }
}

/// Concatenates lists of marks. `N` must be their total length.
#[must_use]
pub const fn concat_marks<const N: usize>(lists: &[&[MarkInfo]]) -> [MarkInfo; N] {
    let mut all = [MarkInfo { name: "", description: "" }; N];
    let mut list = 0;
    let mut index = 0;
    let mut count = 0;
    while count < N {
        if index < lists[list].len() {
            all[count] = lists[list][index];
            index = index + 1;
            count = count + 1;
        } else {
            list = list + 1;
            index = 0;
        }
    }
    all
}
