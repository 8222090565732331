//! The expansion of `#[derive(Settings)]`.

use proc_macro2::{Delimiter, Ident, TokenStream, TokenTree};
use quote::{ToTokens, quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Attribute, Data, DataEnum, DeriveInput, Error, Field, Fields, LitStr, Result};

const TYPE_KEYS: &[&str] = &["validate", "context", "example", "expect_duplicates"];
const VARIANT_KEYS: &[&str] = &["name", "omit_names"];
const FIELD_KEYS: &[&str] = &[
    "name",
    "default",
    "range",
    "positive",
    "size",
    "options",
    "vary",
    "forfeits",
    "flatten",
    "value",
    "from",
    "map",
    "when",
    "otherwise",
    "fields",
    "unique",
];

pub(crate) fn expand(input: &DeriveInput) -> Result<TokenStream> {
    if !input.generics.params.is_empty() {
        return Err(Error::new_spanned(&input.generics, "settings cannot be generic"));
    }
    let options = Options::parse(&input.attrs, "settings", TYPE_KEYS)?;
    let impls = match &input.data {
        Data::Struct(data) => expand_struct(input, &data.fields, &options)?,
        Data::Enum(data) => expand_enum(&input.ident, data, &options)?,
        Data::Union(_) => {
            return Err(Error::new_spanned(&input.ident, "expected a struct or an enum"));
        }
    };
    // The path is relative because the `stormglass` prelude provides `kernel` to other crates.
    Ok(quote! {
        const _: () = {
            use kernel::settings::{self as __settings, metadata as __metadata};
            #impls
        };
    })
}

fn expand_struct(input: &DeriveInput, fields: &Fields, options: &Options) -> Result<TokenStream> {
    let name = &input.ident;
    if let Some(field) = unique_field(fields)? {
        let message =
            "`unique` applies only to a field of a request, which is a variant of an enum";
        return Err(Error::new_spanned(&field.ident, message));
    }
    let marks = marks(&input.attrs)?;
    let indices = 0..marks.len();
    let mut body = read_fields(&quote!(#name), fields)?;
    if let Some(validate) = options.get("validate") {
        body = quote! {
            let mut settings = #body;
            #validate(&mut settings, &*reader);
            settings
        };
    }
    let mut read_with = TokenStream::new();
    if let Some(context) = options.get("context") {
        let mut tokens = context.clone().into_iter();
        let argument: TokenStream = tokens.by_ref().take_while(|it| !is_punct(it, '=')).collect();
        read_with = quote! {
            impl #name {
                /// Reads the parameters in another context than the default one.
                #[doc(hidden)]
                pub fn read_with(reader: &mut dyn __settings::Reader, #argument) -> Self { #body }
            }
        };
        body = quote!(Self::read_with(reader, #(#tokens)*));
    }
    let expect_duplicates = options
        .get("expect_duplicates")
        .map(|adapt| quote!(fn expect_duplicates(&mut self) { #adapt(self) }));
    Ok(quote! {
        #read_with
        impl __settings::Settings for #name {
            const MARKS: &'static [__settings::MarkInfo] = {
                use __settings::Settings as _;
                const LISTS: &[&[__settings::MarkInfo]] = &[#(#marks),*];
                &__metadata::concat_marks::<{ 0 #(+ LISTS[#indices].len())* }>(LISTS)
            };

            fn read(reader: &mut dyn __settings::Reader) -> Self { #body }

            #expect_duplicates
        }
        impl __metadata::ParameterType for #name {
            const KIND: __metadata::Kind<'static> = __metadata::Kind::Struct(
                &|reader| __metadata::Value::new(<#name as __settings::Settings>::read(reader))
            );
        }
    })
}

fn expand_enum(name: &Ident, data: &DataEnum, options: &Options) -> Result<TokenStream> {
    let mut keywords = Vec::new();
    let mut descriptions = Vec::new();
    let mut values = Vec::new();
    let mut unique_arms = Vec::new();
    for variant in &data.variants {
        let ident = &variant.ident;
        let options = Options::parse(&variant.attrs, "setting", VARIANT_KEYS)?;
        keywords.push(options.keyword(ident));
        descriptions.push(help_text(&variant.attrs));
        let value = read_fields(&quote!(#name::#ident), &variant.fields)?;
        let omit_names = options.get("omit_names").map(|_| quote!(reader.omit_names();));
        values.push(quote!({ #omit_names #value }));
        if let Some(Field { ident: field, ty, .. }) = unique_field(&variant.fields)? {
            // The compiler then points to the type if it is not `Text`.
            unique_arms
                .push(quote_spanned!(ty.span()=> #name::#ident { #field, .. } => Some(#field),));
        }
    }
    let unique_text = (!unique_arms.is_empty()).then(|| {
        quote! {
            fn unique_text(&mut self) -> Option<&mut kernel::text::Text> {
                #[allow(unreachable_patterns, reason = "every variant may have a unique field")]
                match self { #(#unique_arms)* _ => None }
            }
        }
    });
    let example = optional(options.get("example"));
    let choices = quote!(&__metadata::Choices { options: &[#((#keywords, #descriptions)),*], example: #example });
    let (kind, from_value) = if data.variants.iter().all(|variant| variant.fields.is_empty()) {
        let indices = 0..values.len();
        (
            quote!(Choice(#choices)),
            quote!(match value.take::<usize>() { #(#indices => #values,)* _ => unreachable!() }),
        )
    } else {
        // The name is empty if a command-line override sets a field of an omitted parameter.
        let last = values.pop();
        let named = &keywords[..values.len()];
        let read = quote!(match reader.variant() { #(#named => #values,)* _ => #last });
        (quote!(Variants(#choices, |reader| __metadata::Value::new(#read))), quote!(value.take()))
    };
    Ok(quote! {
        impl __metadata::ParameterType for #name {
            const KIND: __metadata::Kind<'static> = __metadata::Kind::#kind;

            fn from_value(value: __metadata::Value) -> Self { #from_value }

            #unique_text
        }
    })
}

/// Returns the field with `#[setting(unique)]`, of which there can be one.
fn unique_field(fields: &Fields) -> Result<Option<&Field>> {
    let mut found = None;
    for field in fields {
        let options = Options::parse(&field.attrs, "setting", FIELD_KEYS)?;
        if options.get("unique").is_some() && (found.is_some() || field.ident.is_none()) {
            return Err(Error::new_spanned(field, "only one named field can be `unique`"));
        }
        found = found.or(options.get("unique").map(|_| field));
    }
    Ok(found)
}

/// Returns an expression that reads the fields in order and passes them to `constructor`. Each
/// field is bound to a variable, so attributes can refer to earlier fields.
fn read_fields(constructor: &TokenStream, fields: &Fields) -> Result<TokenStream> {
    match fields {
        Fields::Unit => Ok(constructor.clone()),
        Fields::Unnamed(_) => {
            let types = fields.iter().map(|field| &field.ty);
            Ok(quote!(#constructor(#(<#types as __settings::Settings>::read(reader)),*)))
        }
        Fields::Named(_) => {
            let names: Vec<&Ident> = fields.iter().flat_map(|field| &field.ident).collect();
            let types = fields.iter().map(|field| &field.ty);
            let values = fields.iter().zip(&names).map(|(field, name)| read_field(field, name));
            let values = values.collect::<Result<Vec<_>>>()?;
            Ok(quote!({ #(let #names: #types = #values;)* #constructor { #(#names),* } }))
        }
    }
}

fn read_field(field: &Field, name: &Ident) -> Result<TokenStream> {
    let options = Options::parse(&field.attrs, "setting", FIELD_KEYS)?;
    let ty = options.get("from").cloned().unwrap_or_else(|| field.ty.to_token_stream());
    let mut value = if let Some(value) = options.get("value") {
        value.clone()
    } else if options.get("flatten").is_some() {
        quote!(<#ty as __settings::Settings>::read(reader))
    } else {
        let help = help_text(&field.attrs);
        if help.is_empty() {
            return Err(Error::new_spanned(
                name,
                "a parameter needs a docstring, which is its help text",
            ));
        }
        read_parameter(&options.keyword(name), &help, &ty, &options)?
    };
    if let Some(map) = options.get("map") {
        value = quote!({ let #name: #ty = #value; #map });
    }
    match (options.get("when"), options.get("otherwise")) {
        (Some(condition), Some(otherwise)) => {
            Ok(quote!(if #condition { #value } else { #otherwise }))
        }
        (None, None) => Ok(value),
        _ => Err(Error::new_spanned(name, "`when` and `otherwise` must be used together")),
    }
}

fn read_parameter(
    keyword: &TokenStream,
    help: &str,
    ty: &TokenStream,
    options: &Options,
) -> Result<TokenStream> {
    let parameter_type = quote!(<#ty as __metadata::ParameterType>);
    let kind = if let Some(range) = options.get("range") {
        quote!(<#ty as __metadata::Ranged>::kind(#range))
    } else if let Some(read) = options.get("fields") {
        quote!(__metadata::Kind::Struct(&|reader| __metadata::Value::new(#read)))
    } else if options.get("positive").is_some() {
        quote!(<#ty as __metadata::Positive>::POSITIVE)
    } else if options.get("size").is_some() {
        quote!(__metadata::Kind::Size)
    } else {
        quote!(#parameter_type::KIND)
    };
    let computed_default = options.get("default").and_then(|it| group(it, Delimiter::Brace));
    let default = if computed_default.is_none() { options.get("default") } else { None };
    let default = optional(default.map(|it| ron(it.clone())));
    let computed_default = optional(computed_default.map(|it| quote!(&(#it))));
    let only = options.ron_list("options")?;
    let values = options.ron_list("vary")?;
    let forfeits = options.get("forfeits").map(|properties| quote!(.forfeits(#properties)));
    Ok(quote! {
        #parameter_type::from_value(reader.read(&__metadata::Parameter {
            name: #keyword,
            help: #help,
            kind: #kind,
            is_optional: #parameter_type::IS_OPTIONAL,
            is_list: #parameter_type::IS_LIST,
            is_map: #parameter_type::IS_MAP,
            default: #default,
            computed_default: #computed_default,
            only: &[#(#only),*],
            variation: __settings::Variation::of(&[#(#values),*])#forfeits,
        }))
    })
}

/// Returns a slice expression for each item of the `#[marks(..)]` attributes.
fn marks(attributes: &[Attribute]) -> Result<Vec<TokenStream>> {
    let slices = items(attributes, "marks")?.into_iter().map(|item| match &item[..] {
        [TokenTree::Ident(name), equals, description] if is_punct(equals, '=') => {
            let name = name.to_string();
            quote!(&[__settings::MarkInfo { name: #name, description: #description }])
        }
        [first, second, slice @ ..] if is_punct(first, '.') && is_punct(second, '.') => {
            quote!(#(#slice)*)
        }
        mark => quote!(&[#(#mark)*]),
    });
    Ok(slices.collect())
}

/// Returns the first paragraph of a docstring on one line. A single sentence loses its final
/// period.
fn help_text(attributes: &[Attribute]) -> String {
    let docs = attributes.iter().filter(|attribute| attribute.path().is_ident("doc"));
    let lines = docs.filter_map(|doc| {
        let text = doc.meta.require_name_value().ok()?.value.to_token_stream();
        Some(syn::parse2::<LitStr>(text).ok()?.value().trim().to_owned())
    });
    let text = lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");
    match text.strip_suffix('.') {
        Some(sentence) if !sentence.contains(". ") => sentence.to_owned(),
        _ => text,
    }
}

/// Formats tokens as one line of RON. Unlike `to_string`, the spacing does not depend on the
/// compiler.
fn ron(tokens: impl IntoIterator<Item = TokenTree>) -> String {
    let texts = tokens.into_iter().map(|token| match token {
        TokenTree::Group(group) => match group.delimiter() {
            Delimiter::Parenthesis => format!("({})", ron(group.stream())),
            Delimiter::Bracket => format!("[{}]", ron(group.stream())),
            Delimiter::Brace | Delimiter::None => ron(group.stream()),
        },
        token if is_punct(&token, ',') || is_punct(&token, ':') => format!("{token} "),
        token => token.to_string(),
    });
    texts.collect()
}

/// The `key` and `key = value` items of an attribute. A value ends at the next comma outside
/// brackets.
struct Options(Vec<(Ident, TokenStream)>);

impl Options {
    fn parse(attributes: &[Attribute], name: &str, keys: &[&str]) -> Result<Options> {
        let options = items(attributes, name)?.into_iter().map(|item| match &item[..] {
            [TokenTree::Ident(key), rest @ ..]
                if keys.iter().any(|known| key == known)
                    && rest.first().is_none_or(|it| is_punct(it, '=')) =>
            {
                Ok((key.clone(), rest.iter().skip(1).cloned().collect()))
            }
            _ => Err(Error::new_spanned(
                quote!(#(#item)*),
                format!("expected one of: {}", keys.join(", ")),
            )),
        });
        options.collect::<Result<_>>().map(Options)
    }

    fn get(&self, key: &str) -> Option<&TokenStream> {
        let option = self.0.iter().find(|(name, _)| name == key);
        option.map(|(_, value)| value)
    }

    /// Returns the scenario keyword of a field or variant, as a string literal.
    fn keyword(&self, ident: &Ident) -> TokenStream {
        let default = || ident.to_string().trim_start_matches("r#").to_token_stream();
        self.get("name").cloned().unwrap_or_else(default)
    }

    /// Returns the items of `key = [..]` in RON.
    fn ron_list(&self, key: &str) -> Result<Vec<String>> {
        let Some(value) = self.get(key) else {
            return Ok(Vec::new());
        };
        let list = group(value, Delimiter::Bracket)
            .ok_or_else(|| Error::new_spanned(value, "expected `[..]`"))?;
        Ok(split_at_commas(list).into_iter().map(ron).collect())
    }
}

/// Returns the comma-separated items of all attributes called `name`.
fn items(attributes: &[Attribute], name: &str) -> Result<Vec<Vec<TokenTree>>> {
    let mut items = Vec::new();
    for attribute in attributes.iter().filter(|it| it.path().is_ident(name)) {
        items.extend(split_at_commas(attribute.meta.require_list()?.tokens.clone()));
    }
    Ok(items)
}

fn split_at_commas(tokens: TokenStream) -> Vec<Vec<TokenTree>> {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    let items = tokens.split(|token| is_punct(token, ','));
    items.filter(|item| !item.is_empty()).map(<[_]>::to_vec).collect()
}

/// Returns the contents of the group that `tokens` starts with, if it has this delimiter.
fn group(tokens: &TokenStream, delimiter: Delimiter) -> Option<TokenStream> {
    match tokens.clone().into_iter().next()? {
        TokenTree::Group(group) if group.delimiter() == delimiter => Some(group.stream()),
        _ => None,
    }
}

fn is_punct(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

fn optional(value: Option<impl ToTokens>) -> TokenStream {
    value.map_or_else(|| quote!(None), |value| quote!(Some(#value)))
}
