//! The two ways in which a scenario extends RON: positional arguments can precede named ones, and a
//! quantity needs no quotes.

use std::ops::Range;

use super::diagnostic::{Code, Diagnostic};
use super::source_span::SourceSpan;
use super::tokens::{Token, Tokens};

/// Returns whether a word is a number with a unit, such as `5ms` or `25%`, which stands for the
/// same text in quotes.
pub(super) fn is_quantity(word: &str) -> bool {
    let digits = word.trim_start_matches(['+', '-']);
    digits.strip_prefix('.').unwrap_or(digits).starts_with(|it: char| it.is_ascii_digit())
        && !digits.starts_with("0x")
        && digits.ends_with(|it: char| it.is_ascii_alphabetic() || it == '%')
}

/// An open bracket.
#[derive(Default)]
struct Bracket {
    is_list: bool,
    /// Whether this is the argument list of a constructor.
    has_name: bool,
    /// The first token of the first positional item, and the first field name.
    positional: Option<Range<usize>>,
    named: Option<Range<usize>>,
    is_in_item: bool,
}

/// Returns a copy of the same length in plain RON, whose syntax is valid if and only if that of
/// `text` is.
///
/// # Errors
/// Fails if an item has a name, or lacks one, where it must not.
pub(super) fn to_plain_ron(
    text: &str,
    to_span: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Result<String, Box<Diagnostic>> {
    let tokens = Vec::from_iter(Tokens::new(text));
    let word = |index: usize| tokens.get(index).map_or("", |(_, range)| &text[range.clone()]);
    let error = |range, title: &str| Diagnostic::error(Code::S003, to_span(range), title);
    let mut plain = text.to_owned();
    let mut open = Vec::<Bracket>::new();
    let mut fill = |range: Range<usize>, with: &str| {
        plain.replace_range(range.clone(), &with.repeat(range.len()))
    };
    for (index, (token, range)) in tokens.iter().cloned().enumerate() {
        if let Some(bracket) = open
            .last_mut()
            .filter(|it| !it.is_in_item && !matches!(token, Token::Comma | Token::Close(_)))
        {
            bracket.is_in_item = true;
            let is_identifier = token == Token::Word && super::lexer::is_identifier(word(index));
            // A lowercase word is more likely to lack its colon than to be a value.
            let is_value = !is_identifier
                || !word(index).starts_with(char::is_lowercase)
                || matches!(word(index), "true" | "false");
            if is_identifier && word(index + 1) == ":" {
                bracket.named.get_or_insert(range.clone());
                match bracket.positional.clone() {
                    _ if bracket.is_list => {
                        let help =
                            "enclose fields in parentheses, even inside a list: `[(at: ..)]`";
                        return Err(error(range, "list items cannot be named")
                            .label("unexpected field name")
                            .help(help, Vec::new())
                            .into());
                    }
                    Some(_) if bracket.has_name => [range.clone(), tokens[index + 1].1.clone()]
                        .into_iter()
                        .for_each(|it| fill(it, " ")),
                    Some(first) => {
                        return Err(error(first, "this field needs its name")
                            .label("only the arguments of a constructor can be positional")
                            .into());
                    }
                    None => (),
                }
            } else if is_value && word(index + 1) != ":" && bracket.named.is_none() {
                bracket.positional.get_or_insert(range.clone());
            } else if let Some(named) = bracket.named.clone()
                && is_value
                && word(index + 1) != ":"
                && !word(index).starts_with(['#', '='])
            {
                let diagnostic = error(range, "a positional argument follows a named one")
                    .label("name this argument, or move it to the front");
                return Err(diagnostic.secondary_label(to_span(named), "named argument").into());
            }
        }
        match token {
            Token::Open(bracket) => open.push(Bracket {
                is_list: bracket == b'[' && !word(index.wrapping_sub(1)).starts_with('#'),
                has_name: bracket == b'('
                    && word(index.wrapping_sub(1)).starts_with(char::is_alphabetic)
                    && word(index.wrapping_sub(1)) != "Scenario",
                ..Bracket::default()
            }),
            Token::Close(_) => drop(open.pop()),
            Token::Comma => open.last_mut().into_iter().for_each(|it| it.is_in_item = false),
            Token::Word if is_quantity(word(index)) && word(index + 1) != ":" => {
                fill(range.clone(), " ");
                fill(range.start..range.start + 1, "0");
            }
            Token::Word | Token::Quoted => (),
        }
    }
    Ok(plain)
}
