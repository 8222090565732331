//! Declares the properties of a port together with their checkers.

use alloc::boxed::Box;
use alloc::vec::Vec;

use kernel::overlay::Overlay;
use kernel::port::Port;
use kernel::port_spec::PropertySpec;
use kernel::property::{Checker, Property, PropertyInfo};

/// Defines the list of a port's properties, and the function that returns a property's checker.
///
/// Each entry has the kind and name of a property, its checker and its description. The name may be
/// followed by the property's label in the literature, by modifiers of `PropertyInfo` as in
/// `[timed]`, and by `as CONSTANT` to define a constant for the entry.
/// The function takes the property's name before the declared parameters.
#[macro_export]
macro_rules! properties {
    (
        $(#[$doc:meta])*
        $list_vis:vis const $list:ident;
        $vis:vis fn $function:ident $(<$($generic:ident: $bound:ident),+>)?
            ($($parameter:ident: $type:ty),*) -> $port:ty;
        $(
            $kind:ident $name:ident $(($label:literal))? $([$($flag:ident),+])? $(as $constant:ident)? => $checker:expr,
            $description:literal;
        )+
    ) => {
        $(#[$doc])*
        $list_vis const $list: &[kernel::property::PropertyInfo] =
            &[$(properties!(@info $kind $name $description [$($($flag)+)?] $($label)?)),+];

        $(properties!(@constant $($constant)? = $kind $name $description [$($($flag)+)?] $($label)?);)+

        /// Returns the checker for the property `name`, or `None` if the name is unknown.
        #[must_use]
        $vis fn $function $(<$($generic: $bound),+>)? (
            name: &str,
            $($parameter: $type),*
        ) -> Option<alloc::boxed::Box<dyn kernel::property::Property<$port>>> {
            match name {
                $(stringify!($name) => Some($crate::property_table::boxed::<$port>($checker)),)+
                _ => None,
            }
        }
    };
    (@info $kind:ident $name:ident $description:literal [$($flag:ident)*] $($label:literal)?) => {
        kernel::property::PropertyInfo::new(
            stringify!($name),
            kernel::property::PropertyKind::$kind,
            $description,
        )$(.numbered($label))?$(.$flag())*
    };
    (@constant = $($info:tt)+) => {};
    (@constant $constant:ident = $($info:tt)+) => {
        const $constant: kernel::property::PropertyInfo = properties!(@info $($info)+);
    };
}

pub use properties;

/// Boxes a checker. The bound ensures that the state of every listed checker is `Eq + Hash`.
pub fn boxed<P: Port>(checker: impl Checker<P>) -> Box<dyn Property<P>> {
    Box::new(checker)
}

/// Returns whether the property `name` is guaranteed rather than only assertable. A property that
/// is not listed in `assertable`, such as `quiescent`, is common to all ports and counts as
/// guaranteed.
pub fn is_guaranteed(
    name: &str,
    guaranteed: &[PropertyInfo],
    mut assertable: impl Iterator<Item = PropertyInfo>,
) -> bool {
    guaranteed.iter().any(|info| info.name == name) || !assertable.any(|info| info.name == name)
}

/// A function that creates a property's checker by name.
type CheckerByName<P> = fn(&str, &Overlay) -> Option<Box<dyn Property<P>>>;

/// Returns a spec for each of `properties`. `checker` creates a property's checker from its name.
pub fn build_property_specs<P: Port>(
    properties: impl Iterator<Item = PropertyInfo>,
    checker: CheckerByName<P>,
) -> Vec<PropertySpec<P>> {
    let to_spec = |info: PropertyInfo| PropertySpec {
        info,
        checker: Box::new(move |overlay| {
            checker(info.name, overlay).expect("every listed property should have a checker")
        }),
    };
    properties.map(to_spec).collect()
}
