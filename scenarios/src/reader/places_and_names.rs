//! Detects a mix of named and positional fields, which RON does not allow.

use std::ops::Range;

use super::diagnostic::{Code, Diagnostic};
use super::source_span::SourceSpan;
use super::tokens::{Token, Tokens};

/// A comma-separated item: its first token, and whether it is named.
#[derive(Clone, Debug)]
struct Item {
    first: Range<usize>,
    kind: Kind,
    /// Number of tokens so far, excluding those in nested brackets.
    tokens: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// `at: ..`
    Named,
    /// `"5ms"`, `3`, `All`, `[1, 2]`
    Value,
    /// An identifier that may be a field name with a missing colon.
    Unclear,
}

/// An open bracket, the identifier before it, and its items.
struct Bracket {
    sign: Range<usize>,
    name: Option<Range<usize>>,
    items: Vec<Item>,
    goes_on: bool,
}

impl Bracket {
    fn take(&mut self, text: &str, token: Token, range: &Range<usize>) {
        let written = &text[range.clone()];
        let last = self.items.last_mut().filter(|_| self.goes_on);
        match last {
            _ if token == Token::Comma => self.goes_on = false,
            Some(item) => {
                if written == ":" && item.tokens == 1 {
                    item.kind = Kind::Named;
                }
                item.tokens += 1;
            }
            None => {
                let is_name = written.starts_with(|c: char| c.is_lowercase() || c == '_')
                    && !matches!(written, "true" | "false");
                self.items.push(Item {
                    first: range.clone(),
                    kind: match token {
                        Token::Word if is_name => Kind::Unclear,
                        _ => Kind::Value,
                    },
                    tokens: 1,
                });
                self.goes_on = true;
            }
        }
    }

    fn first(&self, kind: Kind) -> Option<Range<usize>> {
        let found = self.items.iter().find(|item| item.kind == kind);
        found.map(|item| item.first.clone())
    }
}

/// Returns a diagnostic if the innermost brackets around byte `at` mix named and positional items.
pub(super) fn mixed(
    text: &str,
    at: usize,
    place: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Option<Diagnostic> {
    let around = innermost(text, at)?;
    let named = around.first(Kind::Named)?;
    let error = |range, title: &str| Diagnostic::error(Code::S003, place(range), title);
    if text[around.sign.clone()] == *"[" {
        let problem = error(named, "list items cannot be named").label("unexpected field name");
        let help = "enclose fields in parentheses, even inside a list: `[(at: ..)]`";
        return Some(problem.help(help, Vec::new()));
    }
    let bare = around.first(Kind::Value)?;
    let help = match around.name.map(|name| &text[name]) {
        Some(name) if name != "Scenario" => {
            format!("name every field; `stormglass explain {name}` lists the names")
        }
        _ => "name every field".to_owned(),
    };
    let title = "cannot mix named and positional fields";
    let problem = error(bare, title).label("positional field");
    Some(
        problem
            .also(place(named), "named field")
            .help(help, Vec::new()),
    )
}

fn innermost(text: &str, at: usize) -> Option<Bracket> {
    let mut open: Vec<Bracket> = Vec::new();
    let mut before: Option<(Token, Range<usize>)> = None;
    for (token, range) in Tokens::of(text) {
        if let Token::Close(_) = token {
            let closed = open.pop()?;
            if (closed.sign.start..range.end).contains(&at) {
                return Some(closed);
            }
        } else if let Some(around) = open.last_mut() {
            around.take(text, token, &range);
        }
        if let Token::Open(_) = token {
            let name = before.filter(|(token, word)| {
                *token == Token::Word && text[word.clone()].starts_with(char::is_alphabetic)
            });
            open.push(Bracket {
                sign: range.clone(),
                name: name.map(|(_, word)| word),
                items: Vec::new(),
                goes_on: false,
            });
        }
        before = Some((token, range));
    }
    open.pop()
}
