//! Hints for users who write another language's syntax in a scenario. Each hint shows the RON
//! equivalent.

use std::ops::Range;

use kernel::time::SimDuration;

use super::diagnostic::{Code, Diagnostic};
use super::source_span::SourceSpan;
use super::tokens::{Token, Tokens};

/// Returns a diagnostic if the token at which parsing stopped looks like another language's syntax.
/// `before` is the preceding token.
pub(crate) fn diagnose_foreign_syntax(
    text: &str,
    word: &Range<usize>,
    before: Option<&(Token, Range<usize>)>,
    to_span: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Option<Diagnostic> {
    let token_text = &text[word.clone()];
    let error = |code, range: &Range<usize>, title: &str| {
        Diagnostic::error(code, to_span(range.clone()), title)
    };
    let edit =
        |range: Range<usize>, replacement: String| vec![(to_span(range).range(), replacement)];
    let first = token_text.chars().next()?;
    let next = Tokens::new(text).find(|(_, range)| range.start >= word.end);
    let begins_field = next.is_some_and(|(_, range)| &text[range] == ":");

    let previous_range = before.map(|(_, range)| range.clone());
    let comment = [Some(word.clone()), previous_range].into_iter().flatten().find(|range| {
        text[range.clone()].starts_with('#') && !text[range.clone()].starts_with("#!")
    });
    if let Some(comment) = comment {
        let sign = comment.start..comment.start + 1;
        return Some(
            error(Code::S003, &sign, "invalid RON syntax")
                .label("comments start with `//`")
                .help("write it like this", edit(sign.clone(), "//".to_owned())),
        );
    }
    if first == '=' || (token_text.ends_with('=') && token_text.len() > 1) {
        let sign = token_text.find('=').map_or(word.end, |sign| word.start + sign);
        let title = "missing colon after the field name";
        return Some(
            error(Code::S003, word, title)
                .label("here")
                .help("write `name: value`", edit(sign..sign + 1, ":".to_owned())),
        );
    }
    if let (":", Some((Token::Quoted, name))) = (token_text, before) {
        return Some(diagnose_quoted_name(text, name, to_span));
    }
    if first == '"' && begins_field {
        return Some(diagnose_quoted_name(text, word, to_span));
    }
    if first == '\'' {
        let line = text[word.start..].lines().next().unwrap_or("");
        let end = line[1..].find('\'')? + 2;
        let range = word.start..word.start + end;
        let content = &line[1..end - 1];
        return Some(
            error(Code::S003, &range, "strings must use double quotes")
                .label("found single quotes")
                .help("write it like this", edit(range.clone(), format!("\"{content}\""))),
        );
    }
    if let Some(rest) = token_text.strip_suffix(';') {
        let range = word.end - 1..word.end;
        let diagnostic = error(Code::S001, &range, "missing comma").label("found a semicolon");
        let is_only_semicolon = rest.is_empty() || !rest.contains(';');
        return is_only_semicolon.then(|| {
            diagnostic
                .help("separate fields and values with commas", edit(range.clone(), ",".to_owned()))
        });
    }
    if token_text.starts_with("..")
        || before.is_some_and(|(_, it)| text[it.clone()].ends_with("..="))
    {
        let help = "quote the whole range, as in `\"n/2..=n-1\"`";
        return Some(
            error(Code::S003, word, "invalid range")
                .label("an end is an expression")
                .help(help, Vec::new()),
        );
    }
    if let Some((Token::Word, number)) = before
        && !begins_field
        && text[number.clone()].parse::<f64>().is_ok()
        && format!("1{token_text}").parse::<SimDuration>().is_ok()
        && first.is_alphabetic()
    {
        let diagnostic = error(Code::S003, word, "a space separates this unit from its number");
        return Some(
            diagnostic.help("remove the space", edit(number.end..word.start, String::new())),
        );
    }
    diagnose_unquoted_expression(text, word, before, to_span)
}

/// Detects an unquoted expression, such as `n - 1` or `2*n`.
fn diagnose_unquoted_expression(
    text: &str,
    word: &Range<usize>,
    before: Option<&(Token, Range<usize>)>,
    to_span: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Option<Diagnostic> {
    const OPERATORS: [char; 5] = ['+', '-', '*', '/', '^'];
    let token_text = &text[word.clone()];
    let start = match before {
        Some((Token::Word, value))
            if token_text.starts_with(OPERATORS) && &text[value.clone()] != ":" =>
        {
            value.start
        }
        _ if token_text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && token_text.contains(OPERATORS) =>
        {
            word.start
        }
        _ => return None,
    };
    let mut depth = 0_usize;
    let (_, last) = Tokens::new(text)
        .filter(|(_, range)| range.start >= start)
        .take_while(|(token, _)| {
            match token {
                Token::Open(_) => depth += 1,
                Token::Close(_) | Token::Comma if depth == 0 => return false,
                Token::Close(_) => depth -= 1,
                _ => {}
            }
            true
        })
        .last()?;
    let range = start..last.end;
    let expression = &text[range.clone()];
    if expression.contains(['\n', '"', ':']) {
        return None;
    }
    let edits = vec![(to_span(range.clone()).range(), format!("\"{expression}\""))];
    Some(
        Diagnostic::error(Code::S003, to_span(range), "expressions must be quoted")
            .label("missing quotes")
            .help("add quotes", edits),
    )
}

/// Detects a quoted field name: `"name": value`.
fn diagnose_quoted_name(
    text: &str,
    name: &Range<usize>,
    to_span: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Diagnostic {
    let unquoted = text[name.clone()].trim_matches('"').to_owned();
    Diagnostic::error(Code::S003, to_span(name.clone()), "field names must not be quoted")
        .label("found a string")
        .help(
            "structs use parentheses and unquoted names; maps use braces and quoted keys",
            vec![(to_span(name.clone()).range(), unquoted)],
        )
}

/// A valid example for each top-level field that has several parts.
pub(crate) const FIELD_EXAMPLES: [(&str, &str); 10] = [
    ("params", r#"params: {"n": 5, "delay": "10ms"}"#),
    ("nodes", r#"nodes: 5, names: {"leader": 0, "east": 1..=3}"#),
    ("names", r#"names: {"leader": 0, "east": 1..=3}"#),
    (
        "network",
        r#"network: (latency: Uniform(min: "1ms", max: "5ms"), loss: 0.01, between: [(from: 0, to: 1, loss: 0.5)])"#,
    ),
    (
        "workload",
        r#"workload: [(at: "1ms", node: 0, do: ..), (every: "10ms", count: 5, node: Random(count: 1), do: ..)]"#,
    ),
    (
        "faults",
        r#"faults: [Crash(node: Random(count: 1), at: "1s", for: "2s"), Partition(groups: [[0], [1, 2]], at: "1s")]"#,
    ),
    (
        "expect",
        r#"expect: ["always PROPERTY", "eventually PROPERTY within 1s", "messages <= 100", "p99(METRIC) < 10ms"]"#,
    ),
    ("stop", r#"stop: (at: "10s", when: Never)"#),
    ("sweep", r#"sweep: (vary: {"n": [4, 8, 16]}, seeds: 10, measure: ["messages"])"#),
    (
        "variants",
        r#"variants: {"lossy": (set: {"network.loss": 0.1}), "large": (params: {"n": 50})}"#,
    ),
];
