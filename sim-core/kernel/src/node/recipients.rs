//! The destinations of a node's message.

use core::borrow::Borrow;
use core::ops::Range;

use crate::id::NodeId;
use crate::port::Group;

/// The destination of [`Context::send`](super::Context::send): a [`NodeId`], a [`Group`], the name
/// of a role, or any list of nodes.
///
/// The compiler infers `Kind`, which only keeps the implementations apart.
#[diagnostic::on_unimplemented(
    message = "cannot send a message to `{Self}`",
    label = "not a destination",
    note = "send to a `NodeId`, to a `Group` such as `Group::Others`, to a role's name, or to a \
        list of `NodeId`s"
)]
pub trait Recipients<Kind> {
    /// Returns the destination of each send. `members` returns the nodes of a role.
    #[doc(hidden)]
    fn groups(self, members: impl FnOnce(&str) -> Range<u32>) -> impl Iterator<Item = Group>;
}

/// The kind of a destination that is one value.
pub struct Single;
/// The kind of a list of nodes.
pub struct List;

impl Recipients<Single> for Group {
    fn groups(self, _: impl FnOnce(&str) -> Range<u32>) -> impl Iterator<Item = Group> {
        core::iter::once(self)
    }
}

impl Recipients<Single> for NodeId {
    fn groups(self, _: impl FnOnce(&str) -> Range<u32>) -> impl Iterator<Item = Group> {
        core::iter::once(Group::One(self))
    }
}

impl Recipients<Single> for &NodeId {
    fn groups(self, _: impl FnOnce(&str) -> Range<u32>) -> impl Iterator<Item = Group> {
        core::iter::once(Group::One(*self))
    }
}

impl Recipients<Single> for &str {
    fn groups(self, members: impl FnOnce(&str) -> Range<u32>) -> impl Iterator<Item = Group> {
        members(self).map(|id| Group::One(NodeId(id)))
    }
}

#[diagnostic::do_not_recommend]
impl<I: IntoIterator<Item: Borrow<NodeId>>> Recipients<List> for I {
    fn groups(self, _: impl FnOnce(&str) -> Range<u32>) -> impl Iterator<Item = Group> {
        self.into_iter().map(|node| Group::One(*node.borrow()))
    }
}
