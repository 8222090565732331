//! The `#[payload]` attribute, which implements all traits that a payload needs. The `stormglass` prelude re-exports
//! it.

use proc_macro::{TokenStream, TokenTree};

/// Implements the traits required of a message, request, indication, timer ID or disk write.
///
/// The attribute derives `Clone`, `Debug`, `PartialEq`, `Eq`, `PartialOrd`, `Ord`, `Hash`, `Serialize` and
/// `Deserialize`. It also implements `Display`, so that traces show the value in RON, the scenario file format. It
/// accepts two options:
///
/// * `#[payload(Display)]` omits the generated `Display`, so that you can implement it yourself.
/// * `#[payload(Copy)]` also derives `Copy`, which timer IDs require.
#[proc_macro_attribute]
pub fn payload(args: TokenStream, item: TokenStream) -> TokenStream {
    match expand(&args, &item) {
        Ok(expanded) => expanded,
        Err(message) => {
            let error = format!("::core::compile_error!({message:?});");
            error
                .parse()
                .expect("the compile_error! invocation should parse")
        }
    }
}

fn expand(args: &TokenStream, item: &TokenStream) -> Result<TokenStream, String> {
    let (mut has_display, mut is_copy) = (false, false);
    for token in args.clone() {
        match token.to_string().as_str() {
            "Display" => has_display = true,
            "Copy" => is_copy = true,
            "," => (),
            other => {
                return Err(format!(
                    "unknown `payload` option `{other}`: expected `Copy` or `Display`"
                ));
            }
        }
    }
    let mut tokens = item.clone().into_iter().skip_while(
        |token| !matches!(token, TokenTree::Ident(word) if ["struct", "enum"].contains(&word.to_string().as_str())),
    );
    let Some(TokenTree::Ident(name)) = tokens.nth(1) else {
        return Err("`#[payload]` can only be applied to a struct or an enum".to_owned());
    };
    if matches!(tokens.next(), Some(TokenTree::Punct(next)) if next.as_char() == '<') {
        return Err(format!(
            "`#[payload]` does not support generic types: for `{name}`, derive `Clone, Debug, PartialEq, Eq, \
                PartialOrd, Ord, Hash, Serialize, Deserialize` and implement `Display`"
        ));
    }
    let copy = if is_copy { "Copy, " } else { "" };
    let derived = format!(
        "#[derive({copy}Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::stormglass::serde::Serialize, \
                   ::stormglass::serde::Deserialize)] #[serde(crate = \"::stormglass::serde\")]"
    );
    let display = format!(
        "impl ::core::fmt::Display for {name} {{ \
             fn fmt(&self, f: &mut ::core::fmt::Formatter<'_>) -> ::core::fmt::Result {{ ::stormglass::in_ron(self, f) }} \
         }}"
    );
    let parse = |text: &str| {
        text.parse::<TokenStream>()
            .map_err(|error| error.to_string())
    };
    let mut output = parse(&derived)?;
    output.extend(item.clone());
    if !has_display {
        output.extend(parse(&display)?);
    }
    Ok(output)
}
