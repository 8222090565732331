//! Declares the properties of a port together with their checkers.

use alloc::boxed::Box;

use sim_core::kernel::port::Port;
use sim_core::kernel::property::{Checker, Property};

/// Defines the list of a port's properties, and the function that returns a property's checker.
///
/// Each entry has the kind and name of a property, its checker and its description. The name may be
/// followed by the property's label in the literature, and by `as CONSTANT` to define a constant
/// for the entry. The function takes the property's name before the declared parameters.
macro_rules! properties {
    (
        $(#[$doc:meta])*
        $list_vis:vis const $list:ident;
        $vis:vis fn $function:ident $(<$($generic:ident: $bound:ident),+>)?
            ($($parameter:ident: $type:ty),*) -> $port:ty;
        $(
            $kind:ident $name:ident $(($label:literal))? $(as $constant:ident)? => $checker:expr,
            $description:literal;
        )+
    ) => {
        $(#[$doc])*
        $list_vis const $list: &[sim_core::kernel::property::PropertyInfo] =
            &[$(properties!(@info $kind $name $description $($label)?)),+];

        $(properties!(@constant $($constant)? = $kind $name $description $($label)?);)+

        /// Returns the checker for the property `name`, or `None` if the name is unknown.
        #[must_use]
        $vis fn $function $(<$($generic: $bound),+>)? (
            name: &str,
            $($parameter: $type),*
        ) -> Option<alloc::boxed::Box<dyn sim_core::kernel::property::Property<$port>>> {
            match name {
                $(stringify!($name) => Some($crate::property_table::boxed::<$port>($checker)),)+
                _ => None,
            }
        }
    };
    (@info $kind:ident $name:ident $description:literal $($label:literal)?) => {
        sim_core::kernel::property::PropertyInfo::new(
            stringify!($name),
            sim_core::kernel::property::PropertyKind::$kind,
            $description,
        )$(.numbered($label))?
    };
    (@constant = $($info:tt)+) => {};
    (@constant $constant:ident = $($info:tt)+) => {
        const $constant: sim_core::kernel::property::PropertyInfo = properties!(@info $($info)+);
    };
}

pub(crate) use properties;

/// Boxes a checker. The bound ensures that the state of every listed checker is `Eq + Hash`.
pub(crate) fn boxed<P: Port>(checker: impl Checker<P>) -> Box<dyn Property<P>> {
    Box::new(checker)
}
