//! The checks that `#[defaults]` puts in place of an omitted method. Each compiles only if no event
//! needs that method.

pub use super::below::NoLayers;
use crate::either::Never;
use crate::interface::Interface;
use crate::port::{Port, Silent};

pub type NoPort = Interface<Never, Never>;

#[diagnostic::on_unimplemented(
    message = "this node has requests, but no `fn on_request`",
    label = "the requests have the type `{Self}`",
    note = "add `fn on_request(&mut self, request: {Self}, cx: &Context<Self>)`"
)]
pub trait NoRequest {}

#[diagnostic::on_unimplemented(
    message = "this node has `type Timer`, but no `fn on_timer`",
    label = "the timers have the type `{Self}`",
    note = "add `fn on_timer(&mut self, timer: {Self}, cx: &Context<Self>)`"
)]
pub trait NoTimer {}

#[diagnostic::on_unimplemented(
    message = "this node has `type Uses`, but no `fn on_indication`",
    label = "the indications have the type `{Self}`",
    note = "add `fn on_indication(&mut self, indication: {Self}, cx: &Context<Self>)`"
)]
pub trait NoIndication {}

#[diagnostic::on_unimplemented(
    message = "this node has `type Uses`, but no `fn layers`",
    label = "no layer offers `{Self}`",
    note = "add `fn layers(settings: Self::Settings, node: NodeId) -> impl Below<Self>`"
)]
pub trait NoLowerPort: Port {}

#[diagnostic::do_not_recommend]
impl NoRequest for Never {}
#[diagnostic::do_not_recommend]
impl NoTimer for Never {}
#[diagnostic::do_not_recommend]
impl NoIndication for Never {}
#[diagnostic::do_not_recommend]
impl NoLowerPort for Silent {}

pub fn on_request(_: impl NoRequest) {}

pub fn on_timer(_: impl NoTimer) {}

pub fn on_indication(_: impl NoIndication) {}

pub const fn layers<P: NoLowerPort>() -> NoLayers {
    NoLayers
}
