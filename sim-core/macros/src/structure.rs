//! The `Debug` of a payload, which describes its fields to the kernel.
//!
//! It is a derive, because only a derive receives its item without the parts that `cfg` removes.

use proc_macro2::{TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::ext::IdentExt;
use syn::{Data, DeriveInput, Fields, Ident, WherePredicate, parse_quote};

/// The helper attribute of a payload whose `Display` is not the generated one.
const OWN_DISPLAY: &str = "own_display";

pub(crate) fn expand(mut input: DeriveInput) -> TokenStream {
    add_bounds(&mut input);
    let own = if input.attrs.iter().any(|attribute| attribute.path().is_ident(OWN_DISPLAY)) {
        quote!({
            use ::stormglass::kernel::structure::{HasDisplay as _, LacksDisplay as _};
            (&::stormglass::kernel::structure::OwnDisplay(self)).own_display()
        })
    } else {
        quote!(::core::option::Option::None)
    };
    let name = &input.ident;
    let arms = match &input.data {
        Data::Struct(data) => {
            let is_newtype = matches!(&data.fields, Fields::Unnamed(all) if all.unnamed.len() == 1);
            vec![arm(&quote!(Self), name, &data.fields, is_newtype, &own)]
        }
        Data::Enum(data) => Vec::from_iter(data.variants.iter().map(|variant| {
            let name = &variant.ident;
            arm(&quote!(Self::#name), name, &variant.fields, false, &own)
        })),
        Data::Union(_) => Vec::new(),
    };
    let (impl_generics, type_generics, where_clause) = input.generics.split_for_impl();
    quote! {
        #[automatically_derived]
        impl #impl_generics ::core::fmt::Debug for #name #type_generics #where_clause {
            fn fmt(&self, __formatter: &mut ::core::fmt::Formatter<'_>) -> ::core::fmt::Result {
                match *self { #(#arms)* }
            }
        }
    }
}

/// Requires `Debug` of each type parameter and of each field with an associated type, as the
/// standard derive does.
fn add_bounds(input: &mut DeriveInput) {
    let parameters =
        Vec::from_iter(input.generics.type_params().map(|parameter| parameter.ident.clone()));
    let fields = match &input.data {
        Data::Struct(data) => Vec::from_iter(&data.fields),
        Data::Enum(data) => data.variants.iter().flat_map(|variant| &variant.fields).collect(),
        Data::Union(_) => Vec::new(),
    };
    let types = fields.into_iter().map(|field| field.ty.to_token_stream());
    let associated = types.filter(|tokens| has_associated_type(tokens.clone(), &parameters));
    let bounded = parameters.iter().map(ToTokens::to_token_stream).chain(associated);
    let bounds =
        bounded.map(|bounded| -> WherePredicate { parse_quote!(#bounded: ::core::fmt::Debug) });
    input.generics.make_where_clause().predicates.extend(bounds);
}

/// Returns whether a type has a path that starts with one of the `parameters`, such as `A::Command`.
fn has_associated_type(tokens: TokenStream, parameters: &[Ident]) -> bool {
    let mut follows_parameter = false;
    tokens.into_iter().any(|token| {
        let is_parameter = matches!(&token, TokenTree::Ident(name) if parameters.contains(name));
        let is_continued = std::mem::replace(&mut follows_parameter, is_parameter);
        match token {
            TokenTree::Group(group) => has_associated_type(group.stream(), parameters),
            TokenTree::Punct(punctuation) => is_continued && punctuation.as_char() == ':',
            TokenTree::Ident(_) | TokenTree::Literal(_) => false,
        }
    })
}

/// Returns the arm that formats the struct or the variant at `path`.
fn arm(
    path: &TokenStream,
    name: &Ident,
    fields: &Fields,
    is_newtype: bool,
    own: &TokenStream,
) -> TokenStream {
    let members = fields.members();
    let bindings = Vec::from_iter((0..fields.len()).map(|index| format_ident!("__field{index}")));
    let names = fields.iter().map(|field| match &field.ident {
        Some(name) => {
            let name = name.unraw().to_string();
            quote!(::core::option::Option::Some(#name))
        }
        None => quote!(::core::option::Option::None),
    });
    let name = name.unraw().to_string();
    quote! {
        #path { #(#members: ref #bindings),* } => ::stormglass::kernel::structure::Structure {
            type_name: ::core::any::type_name::<Self>(),
            name: #name,
            is_newtype: #is_newtype,
            fields: &[#(::stormglass::kernel::structure::Field::new(#names, #bindings)),*],
            own: #own,
        }
        .debug(__formatter),
    }
}
