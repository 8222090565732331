//! The expansion of `#[defaults]`, which stands in for the unstable defaults of associated types.
//!
//! It reads tokens and parses no syntax, so an editor can complete unfinished code inside it.

use proc_macro2::{Delimiter, Group, Ident, Span, TokenStream, TokenTree};
use quote::{quote, quote_spanned};
use syn::Error;

pub(crate) fn expand(item: TokenStream) -> TokenStream {
    let tokens = Vec::from_iter(item.clone());
    let (Some((TokenTree::Group(body), header)), Some(start), Some(target)) =
        (tokens.split_last(), find_word(&tokens, "impl"), find_target(&tokens))
    else {
        let message = "`#[defaults]` belongs on `impl Node for ..`";
        let error = Error::new(Span::call_site(), message).into_compile_error();
        return quote!(#error #item);
    };
    let items = Items(flatten(body.stream()));
    // The additions come first, so that an unfinished last item cannot swallow them.
    let mut all = items.omitted_types();
    all.extend(items.omitted_methods());
    all.extend(body.stream());
    let mut completed = Group::new(Delimiter::Brace, all);
    completed.set_span(body.span());
    let generics = generics(&header[start + 1..]);
    let target = &header[target..];
    let unit_timer = items.unit_timer().map(Error::into_compile_error);
    quote! {
        #unit_timer
        #(#header)* #completed
        impl #(#generics)* ::stormglass::kernel::protocol_spec::HasSpec #(#target)* {
            type Spec = ::stormglass::kernel::node::Spec<Self>;
        }
    }
}

/// The tokens in the body of an `impl`.
struct Items(Vec<TokenTree>);

impl Items {
    /// Returns the position of the name of an item, such as `type Timer`.
    fn find(&self, keyword: &str, name: &str) -> Option<usize> {
        let is_item =
            |[first, second]: &[TokenTree; 2]| is_word(first, keyword) && is_word(second, name);
        self.0.array_windows().position(is_item).map(|position| position + 1)
    }

    /// A type whose handler is present gets no default, so that the compiler asks for it.
    fn omitted_types(&self) -> TokenStream {
        let kernel = quote!(::stormglass::kernel);
        let defaults = [
            ("Port", "on_request", quote!(#kernel::node::omitted::NoPort)),
            ("Timer", "on_timer", quote!(#kernel::either::Never)),
            ("Uses", "on_indication", quote!(#kernel::port::Silent)),
            ("Disk", "", quote!(())),
            ("Settings", "", quote!(())),
        ];
        let omitted = defaults.into_iter().filter(|(name, handler, _)| {
            self.find("type", name).or(self.find("fn", handler)).is_none()
        });
        TokenStream::from_iter(omitted.map(|(name, _, default)| {
            let name = Ident::new(name, Span::call_site());
            quote!(type #name = #default;)
        }))
    }

    /// Returns a method for each one that a stated type could need. Its error points at that type.
    fn omitted_methods(&self) -> TokenStream {
        let needs = |name: &str, method: &str| {
            let stated = self.find("type", name).filter(|_| self.find("fn", method).is_none());
            stated.map(|position| self.0[position].span())
        };
        let handlers = [
            ("Port", "on_request", quote!(::stormglass::kernel::port::Req<Self::Port>)),
            ("Timer", "on_timer", quote!(Self::Timer)),
            ("Uses", "on_indication", quote!(::stormglass::kernel::port::Ind<Self::Uses>)),
        ];
        let mut methods = TokenStream::new();
        for (name, handler, event) in handlers {
            let Some(span) = needs(name, handler) else { continue };
            let handler = Ident::new(handler, span);
            methods.extend(quote_spanned! {span=>
                fn #handler(&mut self, event: #event, _: &::stormglass::kernel::node::Context<Self>) {
                    ::stormglass::kernel::node::omitted::#handler(event)
                }
            });
        }
        methods.extend(needs("Uses", "layers").map(|span| {
            quote_spanned! {span=>
                fn layers(
                    _: Self::Settings,
                    _: ::stormglass::kernel::id::NodeId,
                ) -> impl ::stormglass::kernel::node::Below<Self> {
                    ::stormglass::kernel::node::omitted::layers::<Self::Uses>()
                }
            }
        }));
        methods
    }

    /// Returns the error for `type Timer = ()`, for which the compiler would only ask for `Display`.
    fn unit_timer(&self) -> Option<Error> {
        let TokenTree::Group(value) = self.0.get(self.find("type", "Timer")? + 2)? else {
            return None;
        };
        let message = "a timer needs a name for traces: declare `#[payload(Copy)] struct Tick;`, or \
            omit `type Timer` if there are no timers";
        let is_unit = value.delimiter() == Delimiter::Parenthesis && value.stream().is_empty();
        is_unit.then(|| Error::new(value.span(), message))
    }
}

/// Removes the invisible groups in which a declarative macro passes items.
fn flatten(tokens: TokenStream) -> Vec<TokenTree> {
    let parts = tokens.into_iter().flat_map(|token| match token {
        TokenTree::Group(group) if group.delimiter() == Delimiter::None => flatten(group.stream()),
        token => vec![token],
    });
    parts.collect()
}

fn is_word(token: &TokenTree, word: &str) -> bool {
    matches!(token, TokenTree::Ident(ident) if ident == word)
}

fn find_word(tokens: &[TokenTree], word: &str) -> Option<usize> {
    tokens.iter().position(|token| is_word(token, word))
}

/// Returns the position of the `for` that precedes the implementing type.
fn find_target(tokens: &[TokenTree]) -> Option<usize> {
    let start = find_word(tokens, "impl")? + 1;
    let start = start + generics(&tokens[start..]).len();
    Some(start + find_word(&tokens[start..], "for")?)
}

/// Returns the leading tokens in angle brackets, if there are any.
fn generics(tokens: &[TokenTree]) -> &[TokenTree] {
    let mut depth = 0;
    let mut previous = ' ';
    for (position, token) in tokens.iter().enumerate() {
        let character = if let TokenTree::Punct(punct) = token { punct.as_char() } else { ' ' };
        match character {
            '<' => depth += 1,
            _ if depth == 0 => return &tokens[..position],
            '>' if previous != '-' => depth -= 1,
            _ => (),
        }
        if depth == 0 {
            return &tokens[..=position];
        }
        previous = character;
    }
    tokens
}
