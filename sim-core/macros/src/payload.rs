//! The expansion of `#[payload]`.

use proc_macro2::{TokenStream, TokenTree};
use quote::quote;
use syn::parse::Parser;
use syn::{Data, DeriveInput, parse_quote};

use crate::floats::replace_floats;

/// The way in which the annotated crate reaches `serde` and `derive_more`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dependencies {
    /// The crate depends on both directly.
    Direct,
    /// The crate depends on `stormglass`, which re-exports both and provides the RON formatter.
    Stormglass,
}

/// Returns `item` with its derives and its `Display` implementation, or with a compile error.
pub(crate) fn expand(
    args: TokenStream,
    item: TokenStream,
    dependencies: Dependencies,
) -> TokenStream {
    try_expand(args, &item, dependencies).unwrap_or_else(|error| {
        let error = error.into_compile_error();
        quote!(#error #item)
    })
}

fn try_expand(
    args: TokenStream,
    item: &TokenStream,
    dependencies: Dependencies,
) -> syn::Result<TokenStream> {
    let mut has_display = false;
    let mut copy = None;
    let options = syn::meta::parser(|option| {
        if option.path.is_ident("Display") {
            has_display = true;
        } else if option.path.is_ident("Copy") {
            copy = Some(quote!(Copy,));
        } else {
            return Err(option.error("unknown `payload` option: expected `Copy` or `Display`"));
        }
        Ok(())
    });
    options.parse2(args)?;
    let mut input: DeriveInput = syn::parse2(item.clone()).map_err(|error| {
        let message = "`#[payload]` can only be applied to a struct or an enum";
        syn::Error::new(error.span(), message)
    })?;

    let float_error = (dependencies == Dependencies::Stormglass)
        .then(|| replace_floats(&mut input))
        .flatten()
        .map(syn::Error::into_compile_error);
    let item = if float_error.is_some() { quote!(#input) } else { item.clone() };

    let (root, serde_path) = match dependencies {
        Dependencies::Direct => (None, None),
        Dependencies::Stormglass => {
            (Some(quote!(::stormglass)), Some(quote!(#[serde(crate = "::stormglass::serde")])))
        }
    };
    // Only the standard derive can read the fields of a packed struct.
    let has_standard_debug = dependencies == Dependencies::Direct || is_packed(&input);
    let mut derived_display = None;
    let mut ron_display = None;
    if !has_display && has_display_attribute(&input) {
        derived_display = Some(quote!(#root::derive_more::Display));
    } else if !has_display && dependencies == Dependencies::Stormglass {
        ron_display = Some(display_as_ron(input));
    }
    let debug = if has_standard_debug { quote!(Debug) } else { quote!(::stormglass::PayloadDebug) };
    let own_display =
        (!has_standard_debug && ron_display.is_none()).then(|| quote!(#[own_display]));
    Ok(quote! {
        #float_error
        #[derive(
            #copy Clone, #debug, PartialEq, Eq, PartialOrd, Ord, Hash,
            #root::serde::Serialize, #root::serde::Deserialize, #derived_display
        )]
        #serde_path
        #own_display
        #item
        #ron_display
    })
}

/// Returns whether the type or one of its variants has a `#[display(..)]` attribute.
fn has_display_attribute(input: &DeriveInput) -> bool {
    let mut attributes: Vec<_> = input.attrs.iter().collect();
    if let Data::Enum(data) = &input.data {
        attributes.extend(data.variants.iter().flat_map(|variant| &variant.attrs));
    }
    attributes.iter().any(|it| it.path().is_ident("display"))
}

fn is_packed(input: &DeriveInput) -> bool {
    let lists = input.attrs.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    let mut hints =
        lists.filter(|list| list.path.is_ident("repr")).flat_map(|list| list.tokens.clone());
    hints.any(|hint| matches!(hint, TokenTree::Ident(name) if name == "packed"))
}

fn display_as_ron(mut input: DeriveInput) -> TokenStream {
    let bounds = &mut input.generics.make_where_clause().predicates;
    bounds.push(parse_quote!(Self: ::stormglass::serde::Serialize + ::core::fmt::Debug));
    let (impl_generics, type_generics, where_clause) = input.generics.split_for_impl();
    let name = &input.ident;
    quote! {
        impl #impl_generics ::core::fmt::Display for #name #type_generics #where_clause {
            fn fmt(&self, f: &mut ::core::fmt::Formatter<'_>) -> ::core::fmt::Result {
                ::stormglass::in_ron(self, f)
            }
        }
    }
}
