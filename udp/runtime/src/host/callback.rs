//! The callback that receives the indications of a hosted node.

use kernel::wire;
use serde::de::DeserializeOwned;

/// A callback that takes an encoded indication.
pub(super) type ErasedCallback = Box<dyn FnMut(&[u8]) + Send>;

/// The argument of [`Host::on_indication`](super::Host::on_indication), or [`NoCallback`].
#[diagnostic::on_unimplemented(
    message = "the callback does not take the indications of this protocol",
    label = "expected a callback that takes `{I}`"
)]
pub trait Callback<I> {
    /// Returns the callback without its type.
    #[doc(hidden)]
    fn erase(self) -> Option<ErasedCallback>;
}

/// The absence of a callback. The [`NodeHandle`](super::NodeHandle) receives the indications.
#[derive(Clone, Copy, Debug)]
pub struct NoCallback;

impl<I> Callback<I> for NoCallback {
    fn erase(self) -> Option<ErasedCallback> {
        None
    }
}

impl<I: DeserializeOwned, F: FnMut(I) + Send + 'static> Callback<I> for F {
    fn erase(mut self) -> Option<ErasedCallback> {
        Some(Box::new(move |bytes| self(decode_indication(bytes))))
    }
}

pub(super) fn decode_indication<I: DeserializeOwned>(bytes: &[u8]) -> I {
    wire::decode(bytes).expect("an indication encoded by this port should decode")
}
