//! The `#[payload]` attribute, which implements all traits that a payload needs. The `stormglass` prelude re-exports
//! it.

mod payload;

use payload::Dependencies;
use proc_macro::TokenStream;

/// Implements the traits required of a message, request, indication, timer ID or disk write.
///
/// The attribute derives `Clone`, `Debug`, `PartialEq`, `Eq`, `PartialOrd`, `Ord`, `Hash`, `Serialize` and
/// `Deserialize`. The type may be generic. The attribute also implements `Display`, so that traces show the value in
/// RON, the scenario file format. It accepts two options:
///
/// * `#[payload(Display)]` omits the generated `Display`, so that you can implement it yourself.
/// * `#[payload(Copy)]` also derives `Copy`, which timer IDs require.
///
/// If the type or one of its variants has a format such as `#[display("Ack {seq}")]`, then
/// [`derive_more`](https://docs.rs/derive_more/2/derive_more/derive.Display.html) derives `Display` instead. A variant
/// without a format then prints its name if it has no fields, or its only field. Formats require
/// `use stormglass::prelude::*`.
#[proc_macro_attribute]
pub fn stormglass_payload(args: TokenStream, item: TokenStream) -> TokenStream {
    payload::expand(args.into(), item.into(), Dependencies::Stormglass).into()
}

/// The form of [`macro@stormglass_payload`] for crates that do not depend on `stormglass`, such as `no_std` crates.
///
/// The crate must depend on `serde`, and on `derive_more` if it uses `#[display(..)]`. There is no RON default: a type
/// without a `#[display(..)]` attribute gets no `Display` implementation.
#[proc_macro_attribute]
pub fn payload(args: TokenStream, item: TokenStream) -> TokenStream {
    payload::expand(args.into(), item.into(), Dependencies::Direct).into()
}
