//! The `#[payload]` attribute, which implements all traits that a payload needs, `#[defaults]`, which
//! completes a `Node`, and `#[derive(Settings)]`, which declares a protocol's parameters and marks.
//! The `stormglass` prelude re-exports them.

mod defaults;
mod floats;
mod payload;
mod settings;
mod structure;

use proc_macro::TokenStream;

use payload::Dependencies;

/// Completes an `impl Node`, and lets a registry accept its type.
///
/// It adds the associated types that the `impl` omits: no `Port`, `Timer` and `Uses`, and `()` for
/// `Disk` and `Settings`. If the `impl` states a type but omits its handler, it does not compile.
#[proc_macro_attribute]
pub fn defaults(_: TokenStream, item: TokenStream) -> TokenStream {
    defaults::expand(item.into()).into()
}

/// Implements the traits required of a message, request, indication, timer ID or disk write.
///
/// The attribute derives `Clone`, `Debug`, `PartialEq`, `Eq`, `PartialOrd`, `Ord`, `Hash`,
/// `Serialize` and `Deserialize`. The type may be generic. The attribute also implements `Display`,
/// which prints the value in RON, the scenario file format. Traces and reports print each nested
/// payload with its own `Display` instead. The attribute accepts two options:
///
/// * `#[payload(Display)]` omits the generated `Display`, so that you can implement it yourself.
/// * `#[payload(Copy)]` also derives `Copy`, which timer IDs require.
///
/// If the type or one of its variants has a format such as `#[display("Ack {seq}")]`, then
/// [`derive_more`](https://docs.rs/derive_more/2/derive_more/derive.Display.html) derives `Display`
/// instead. A variant without a format then prints its name if it has no fields, or its only field.
/// Formats require `use stormglass::prelude::*`.
///
/// A payload has `Float` in place of `f64`, which has no total order.
#[proc_macro_attribute]
pub fn stormglass_payload(args: TokenStream, item: TokenStream) -> TokenStream {
    payload::expand(args.into(), item.into(), Dependencies::Stormglass).into()
}

/// Implements the `Debug` of a [`macro@stormglass_payload`].
#[doc(hidden)]
#[proc_macro_derive(PayloadDebug, attributes(own_display))]
pub fn derive_payload_debug(item: TokenStream) -> TokenStream {
    syn::parse(item).map_or_else(syn::Error::into_compile_error, structure::expand).into()
}

/// The form of [`macro@stormglass_payload`] for crates that do not depend on `stormglass`, such as
/// `no_std` crates.
///
/// The crate must depend on `serde`, and on `derive_more` if it uses `#[display(..)]`. There is no
/// RON default: a type without a `#[display(..)]` attribute gets no `Display` implementation.
#[proc_macro_attribute]
pub fn payload(args: TokenStream, item: TokenStream) -> TokenStream {
    payload::expand(args.into(), item.into(), Dependencies::Direct).into()
}

/// Declares the scenario parameters and the marks of a protocol.
///
/// Each field of a struct is a parameter, and the first paragraph of its docstring is the help
/// text. An `Option` may be omitted, a `Vec` is a list, and a `Named` is a map. Both are empty by
/// default. Any other parameter without a default is required. Every parameter needs a docstring.
/// Defaults are parsed when a scenario is read, not by the compiler.
///
/// ```
/// use stormglass::prelude::*;
///
/// #[derive(Clone, Debug, Settings)]
/// #[marks(retried = "a node retransmitted a request")]
/// struct PingSettings {
///     /// Retransmission timeout.
///     #[setting(name = "retry_every", default = "500ms", positive, vary = ["100ms", "1s"])]
///     retry_interval: SimDuration,
///     /// Maximum number of retries. Default: unlimited.
///     #[setting(range = 0..=100)]
///     retries: Option<u32>,
/// }
/// ```
///
/// | `#[setting(..)]` on a field | Meaning |
/// | --- | --- |
/// | `name = "retry_every"` | The keyword, if it differs from the field's name. |
/// | `default = "500ms"` | The default, written as in a scenario. For a scalar, `{ expression }` computes it. |
/// | `range = 1..=20` | The range of a number. |
/// | `positive` | The duration or the integer must not be zero. |
/// | `size` | The `u64` is a size with a unit, such as `"2KiB"`. |
/// | `options = [A, B]` | The accepted variants of an enum, if not all. |
/// | `vary = [1, 2]` | The values that `check --vary-settings` may choose. |
/// | `forfeits = &["name"]` | The properties that those values can violate by design. |
/// | `flatten` | The parameters of the field's type are read as if they were declared here. |
/// | `value = expression` | The field is computed and is not a parameter. |
/// | `from = Type, map = expression` | The parameter is read as `Type` (default: the field's type), then converted. |
/// | `when = condition, otherwise = expression` | The parameter exists only if the condition holds. |
/// | `fields = expression` | The expression reads the nested struct, for example with `read_with`. |
///
/// An expression can use `reader` and the earlier fields. In `map`, the field's own name is the
/// unconverted value.
///
/// | On a struct | Meaning |
/// | --- | --- |
/// | `#[marks(name = "description", MARK, ..MARKS)]` | The marks: new ones, shared constants and shared slices. |
/// | `#[settings(validate = path)]` | A `fn(&mut Self, &dyn Reader)` that checks the fields against each other. |
/// | `#[settings(expect_duplicates = path)]` | A `fn(&mut Self)` that adapts the settings to links that can duplicate messages. |
/// | `#[settings(context = name: Type = expression)]` | A variable for expressions, which `read_with` can override. |
///
/// An enum with this derive is a parameter type whose options are its variants. Named fields of a
/// variant are parameters, and unnamed fields are flattened. A variant accepts
/// `#[setting(name = "..")]`, and `#[setting(omit_names)]` to be printed without the names of its
/// arguments. Positional arguments follow the order of the fields. If an enum has
/// `#[settings(example = "protocol: Raft(bug: ..)")]`, `stormglass explain` shows the docstring of
/// each variant. The example may be empty.
///
/// The generated code needs `kernel` in scope. The `stormglass` prelude provides it.
#[proc_macro_derive(Settings, attributes(marks, setting, settings))]
pub fn derive_settings(item: TokenStream) -> TokenStream {
    let expanded = syn::parse(item).and_then(|input| settings::expand(&input));
    expanded.unwrap_or_else(syn::Error::into_compile_error).into()
}
