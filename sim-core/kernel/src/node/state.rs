//! The traits that the state of a node derives.

use core::fmt::{self, Debug};
use core::hash::{Hash, Hasher};

/// A type with `#[derive(Clone, Debug, PartialEq, Eq, Hash)]`, so that drivers can copy, print and
/// compare it.
// The compiler would report each missing supertrait on its own, so this trait has functions instead.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the state of a node",
    label = "its derives are incomplete",
    note = "add `#[derive(Clone, Debug, PartialEq, Eq, Hash)]` to `{Self}`"
)]
pub trait State: Sized + 'static {
    #[doc(hidden)]
    fn clone_state(state: &Self) -> Self;
    #[doc(hidden)]
    fn states_are_equal(left: &Self, right: &Self) -> bool;
    #[doc(hidden)]
    fn hash_state(state: &Self, hasher: &mut impl Hasher);
    #[doc(hidden)]
    fn format_state(state: &Self, f: &mut fmt::Formatter<'_>) -> fmt::Result;
}

#[diagnostic::do_not_recommend]
impl<T: Clone + Debug + Eq + Hash + 'static> State for T {
    fn clone_state(state: &T) -> T {
        state.clone()
    }

    fn states_are_equal(left: &T, right: &T) -> bool {
        left == right
    }

    fn hash_state(state: &T, hasher: &mut impl Hasher) {
        state.hash(hasher);
    }

    fn format_state(state: &T, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        state.fmt(f)
    }
}
