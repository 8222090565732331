//! Declares a fault or a Byzantine behavior once, and derives its type, its parser, its serializer
//! and its reductions.

use kernel::id::NodeId;
use kernel::random::{Delay, Probability};
use kernel::time::SimDuration;
use serde::Serialize;
use serde::ser::SerializeStructVariant;

use crate::syntax::expr::format_number;
use crate::syntax::node_names::NodeNames;
use crate::syntax::serialize::{Literal, Quoted};
use crate::syntax::units::Offset;
use crate::values::delay::Distribution;
use crate::values::nodes::NodeSet;
use crate::values::reduce::{Reduce, Selector, irreducible, rounded_down};

/// The serializer of a fault's fields.
pub(crate) struct FaultFields<'n, S> {
    pub(crate) out: S,
    /// The names that replace the IDs of the fault's targets.
    pub(crate) names: &'n NodeNames,
}

impl<S: SerializeStructVariant> FaultFields<'_, S> {
    pub(crate) fn add(
        &mut self,
        name: &'static str,
        value: impl Serialize,
    ) -> Result<(), S::Error> {
        self.out.serialize_field(name, &value)
    }
}

/// A callback that receives the name of a field and a node set in it. It may edit the set, and
/// returns whether to keep it.
pub(crate) type NodeFilter<'f> = dyn FnMut(&'static str, &mut NodeSet) -> bool + 'f;

/// The type of a field of a fault.
pub(crate) trait FaultValue: Reduce {
    /// Serializes the value, usually as the field `name`.
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error>;

    /// Passes each node set in the value to the filter. Returns `false` if the value is meaningless
    /// without the sets that the filter rejects. Every type that contains node IDs must override
    /// this method.
    fn retain_nodes(&mut self, _name: &'static str, _filter: &mut NodeFilter<'_>) -> bool {
        true
    }
}

/// Implements [`FaultValue`] for types without node IDs, given the value to serialize for each.
macro_rules! plain_values {
    ($($type:ty => |$value:ident| $serialized:expr,)+) => {$(
        impl FaultValue for $type {
            fn write<S: SerializeStructVariant>(
                &self,
                name: &'static str,
                out: &mut FaultFields<'_, S>,
            ) -> Result<(), S::Error> {
                let $value = self;
                out.add(name, $serialized)
            }
        }
    )+};
}
pub(crate) use plain_values;

plain_values! {
    u64 => |number| number,
    f64 => |number| Literal(format_number(*number)),
    Probability => |probability| Literal(probability),
    SimDuration => |duration| duration,
    Offset => |offset| Quoted(offset),
    Delay => |delay| Distribution(delay),
    String => |text| text,
    [String; 2] => |texts| texts.as_slice(),
}

irreducible!(Probability, NodeId, String, [String; 2]);

impl Reduce for f64 {
    fn reduce(&mut self, selector: &mut Selector) {
        let factor = *self;
        let candidates = [2.0, 3.0, (factor / 2.0).floor(), factor.floor()];
        selector.replace(self, candidates.into_iter().filter(|it| *it < factor));
    }
}

impl Reduce for Offset {
    fn reduce(&mut self, selector: &mut Selector) {
        let sign = self.as_nanos().signum();
        let sizes = rounded_down(self.as_nanos().unsigned_abs());
        selector.replace(self, sizes.map(|it| Offset::from_nanos(sign * it.cast_signed())));
    }
}

impl FaultValue for Vec<String> {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        if self.is_empty() { Ok(()) } else { out.add(name, self) }
    }
}

impl<T: FaultValue + PartialEq> FaultValue for Option<T> {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        self.as_ref().map_or(Ok(()), |value| value.write(name, out))
    }

    fn retain_nodes(&mut self, name: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        self.as_mut().is_none_or(|it| it.retain_nodes(name, filter))
    }
}

impl FaultValue for NodeSet {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        match out.names.name_of_set(self) {
            Some(set) => out.add(name, set),
            None => out.add(name, self),
        }
    }

    fn retain_nodes(&mut self, name: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        filter(name, self)
    }
}

impl FaultValue for NodeId {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        NodeSet::One(self.0).write(name, out)
    }

    fn retain_nodes(&mut self, name: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        let mut set = NodeSet::One(self.0);
        let is_kept = filter(name, &mut set);
        if let NodeSet::One(node) = set {
            self.0 = node;
        }
        is_kept
    }
}

/// Declares an enum whose variants are keywords of the scenario format, and the table of their
/// examples and parsers.
///
/// A variant is written as `Name("example", metadata) { fields }`. A field is written as
/// `name: Type = form` or `name: Type = form; or default`, or as `name: Type => parser` if a custom
/// parser declares its syntax. Each docstring is the help text.
///
/// The order of the fields is that of the positional arguments.
macro_rules! declare_keywords {
    (
        $(#[$about:meta])*
        pub enum $name:ident in $table:ident: $metadata_type:ty = $vocabulary:tt
        $(
            $(#[doc = $help:literal])+
            $variant:ident($example:literal $(, $metadata:expr)?) {$(
                $(#[doc = $field_help:literal])+
                $field:ident: $type:ty $(= $form:expr $(; or $default:expr)?)? $(=> $parser:expr)?,
            )*}
        )+
    ) => {
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq)]
        pub enum $name {$(
            $(#[doc = $help])+
            $variant {$(
                $(#[doc = $field_help])+
                $field: $type,
            )*},
        )+}

        options! {
            pub(crate) $table: ($metadata_type, OptionParser<$name>) = $vocabulary
            $($(#[doc = $help])+ $example => (($($metadata)?), |_fields| $name::$variant {$(
                $field: {
                    let _help = concat!($($field_help),+).trim_ascii_start();
                    $(_fields.field(stringify!($field), $form$(.or($default))?, _help))?
                    $({ let parse: OptionParser<$type> = $parser; parse(_fields) })?
                },
            )*}),)+
        }

        impl $name {
            /// Returns the keyword in scenario files, which is the name of the enum variant.
            #[must_use]
            pub const fn name(&self) -> &'static str {
                match self {
                    $($name::$variant { .. } => stringify!($variant),)+
                }
            }

            /// Parses the fields of the variant that `f` names.
            pub(crate) fn parse(f: &mut Fields<'_>) -> $name {
                $table.value_of(f.name()).1(f)
            }

            /// Serializes the fields that differ from their defaults.
            pub(crate) fn write_fields<S: SerializeStructVariant>(
                &self,
                out: &mut FaultFields<'_, S>,
            ) -> Result<(), S::Error> {
                match self {
                    $($name::$variant { $($field),* } => {$(
                        $($(if *$field != $default)?)? {
                            $field.write(stringify!($field), out)?;
                        }
                    )*})+
                }
                Ok(())
            }

            /// Calls `filter` on the node sets of each field until a call returns `false`.
            pub fn retain_nodes(&mut self, filter: &mut NodeFilter<'_>) -> bool {
                match self {
                    $($name::$variant { $($field),* } => true $(&& $field.retain_nodes(stringify!($field), filter))*,)+
                }
            }
        }

        impl Reduce for $name {
            fn reduce(&mut self, selector: &mut Selector) {
                match self {
                    $($name::$variant { $($field),* } => {$(
                        $($(selector.reset($field, $default);)?)?
                        $($(if *$field != $default)?)? {
                            $field.reduce(selector);
                        }
                    )*})+
                }
            }
        }
    };
}
pub(crate) use declare_keywords;
