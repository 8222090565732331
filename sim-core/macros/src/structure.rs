//! The `Debug` of a payload, which describes its fields to the kernel.
//!
//! It is a derive, because only a derive receives its item without the parts that `cfg` removes.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::ext::IdentExt;
use syn::{Data, DeriveInput, Fields, Ident, parse_quote};

/// The helper attribute of a payload whose `Display` is not the generated one.
const OWN_DISPLAY: &str = "own_display";

pub(crate) fn expand(mut input: DeriveInput) -> TokenStream {
    for parameter in input.generics.type_params_mut() {
        parameter.bounds.push(parse_quote!(::core::fmt::Debug));
    }
    let own = if input.attrs.iter().any(|attribute| attribute.path().is_ident(OWN_DISPLAY)) {
        quote!({
            use ::stormglass::kernel::spelling::{HasDisplay as _, LacksDisplay as _};
            (&::stormglass::kernel::spelling::OwnDisplay(self)).own_display()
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
        #path { #(#members: ref #bindings),* } => ::stormglass::kernel::spelling::Structure {
            type_name: ::core::any::type_name::<Self>(),
            name: #name,
            is_newtype: #is_newtype,
            fields: &[#(::stormglass::kernel::spelling::Field::new(#names, #bindings)),*],
            own: #own,
        }
        .debug(__formatter),
    }
}
