//! Parses `SUBJECT outputs PATTERN [N times] [within T | before T]`.

use std::ops::Range;
use std::sync::Arc;

use kernel::time::{SimDuration, SimTime};
use registry::outputs::{OutputExpectation, Pattern, Subject, TimeLimit};
use registry::value::Value;

use super::AssertionKind;
use super::parser::{AssertionParser, parse_node_list};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr;
use crate::syntax::lexer::is_identifier;

/// Maximum nesting depth of a pattern.
const DEPTH_MAX: usize = 32;
pub(super) const EXAMPLES: &str = "examples: `node 3 outputs 'a'`, `every node outputs Decide('x') \
    within 1s`, `node 0 outputs (origin: 0, payload: 'a') 2 times`, `no node outputs 'b'`";

/// Returns whether an assertion starts with nodes.
pub(super) fn has_subject(content: &str) -> bool {
    let mut words = content.split_whitespace();
    matches!(
        (words.next(), words.next()),
        (Some("node" | "nodes"), Some(_)) | (Some("every" | "some" | "no"), Some("node"))
    )
}

/// A position in the text of the assertion.
pub(super) struct OutputParser<'a> {
    pub(super) assertion: &'a AssertionParser<'a>,
    pub(super) offset: usize,
}

impl<'a> OutputParser<'a> {
    /// Parses the assertion, and stops at its `where` clause.
    pub(super) fn parse(&mut self) -> Option<AssertionKind> {
        let (first, _) = self.word();
        let subject = match first {
            "node" | "nodes" => {
                self.accept("");
                let start = self.offset;
                if self.accept("[") {
                    self.offset += self.rest().find(']').map_or(0, |it| it + 1)
                } else {
                    self.offset +=
                        self.rest().find(char::is_whitespace).unwrap_or(self.rest().len())
                }
                let AssertionParser { cx, raw, content, .. } = *self.assertion;
                match parse_node_list(cx, raw, content, start..self.offset) {
                    Ok(nodes) => Subject::Listed(nodes),
                    Err(error) => {
                        return error.and_then(|(range, label)| self.report(&range, &label));
                    }
                }
            }
            _ => {
                self.word();
                if first == "some" { Subject::Some } else { Subject::Every }
            }
        };
        let (verb, range) = self.word();
        if verb != "outputs" {
            let span = self.assertion.source_span(&range);
            let edits = Vec::from_iter(
                (matches!(verb, "output" | "delivers") && span.range().len() == verb.len())
                    .then(|| (span.range(), "outputs".to_owned())),
            );
            let diagnostic = Diagnostic::error(Code::S132, span, "invalid assertion")
                .label("expected `outputs`");
            self.assertion.cx.report(
                diagnostic
                    .help(
                        "`outputs` matches any indication of a node, such as `'a'` or `Suspect(1)`",
                        edits,
                    )
                    .note(EXAMPLES),
            );
            return None;
        }
        let start = self.offset;
        let pattern = self.pattern(0)?;
        if matches!(pattern, Pattern::Scalar(Value::Number(_) | Value::Bool(_))) {
            return self.report(
                &(start..self.offset),
                "this could match any field, such as a node ID; name the field, as in `(balance: \
                 40)`, or quote a payload, as in `'40'`",
            );
        }
        let mut times = (first == "no").then_some(0);
        let before = self.offset;
        let (count, range) = self.word();
        match count {
            "once" if times.is_none() => times = Some(1),
            _ if times.is_none()
                && !count.is_empty()
                && (self.accept("times") || self.accept("time")) =>
            {
                times = Some(
                    self.evaluate(range.clone())?
                        .to_json()
                        .as_u64()
                        .or_else(|| self.report(&range, "expected a count"))?,
                );
            }
            _ => self.offset = before,
        }
        if times == Some(0) && subject == Subject::Some {
            return self.report(&range, "write `no node outputs ..`, or name the nodes");
        }
        let is_forbidden = times == Some(0);
        let mut within = None;
        let mut limit = None;
        if !is_forbidden && self.accept("within") {
            within = Some(self.duration()?);
        } else if is_forbidden && self.accept("within") {
            limit = Some(TimeLimit::Within(SimTime::ZERO.after(self.duration()?)));
        } else if is_forbidden && self.accept("before") {
            limit = Some(TimeLimit::Before(SimTime::ZERO.after(self.duration()?)));
        }
        match self.rest().split_whitespace().next() {
            None | Some("where") => Some(AssertionKind::Outputs(Arc::new(OutputExpectation {
                subject,
                pattern,
                times,
                within,
                limit,
            }))),
            Some(_) if is_forbidden => self.report(
                &(self.offset..self.assertion.content.len()),
                "only `within T`, `before T` and `where EXPR` can follow a forbidden output",
            ),
            Some(_) => self.report(
                &(self.offset..self.assertion.content.len()),
                "only `N times`, `within T` and `where EXPR` can follow a pattern",
            ),
        }
    }

    /// Parses a duration that extends to the `where` clause or to the end.
    fn duration(&mut self) -> Option<SimDuration> {
        let start = self.offset;
        self.offset += self.rest().find(" where ").unwrap_or(self.rest().len());
        self.assertion.parse_duration(start..self.offset)
    }

    fn pattern(&mut self, depth: usize) -> Option<Pattern> {
        if depth == DEPTH_MAX {
            return self.report(&(self.offset..self.offset), "the pattern is nested too deeply");
        } else if let Some(quote) = ["'", "\""].into_iter().find(|it| self.accept(it)) {
            let text = self
                .rest()
                .split_once(quote)
                .or_else(|| self.report(&(self.offset - 1..self.offset), "unterminated string"))?
                .0;
            self.offset += text.len() + 1;
            return Some(Pattern::Scalar(Value::Text(text.to_owned())));
        } else if self.accept("[") {
            return self.items("]", depth).map(Pattern::Sequence);
        } else if self.accept("(") {
            let start = self.offset;
            let items = self.items(")", depth)?;
            return match items.iter().filter(|it| matches!(it, Pattern::Field(..))).count() {
                0 => Some(Pattern::Sequence(items)),
                count if count == items.len() => Some(Pattern::Kind(String::new(), items)),
                _ => self.report(&(start..self.offset), "name all of these fields, or none"),
            };
        }
        let (word, range) = self.word();
        let is_name = is_identifier(word)
            && self.assertion.cx.params.borrow().get(word).is_none()
            && !matches!(word, "n" | "true" | "false");
        Some(match word {
            "" => return self.report(&range, "expected a pattern"),
            "_" => Pattern::Any,
            "None" => Pattern::Scalar(Value::None),
            _ if self.accept(":") => {
                Pattern::Field(word.to_owned(), self.pattern(depth + 1)?.into())
            }
            _ if is_name && self.accept("(") => {
                Pattern::Kind(word.to_owned(), self.items(")", depth)?)
            }
            _ if is_name => Pattern::Kind(word.to_owned(), Vec::new()),
            _ => Pattern::Scalar(self.evaluate(range)?),
        })
    }

    fn items(&mut self, close: &str, depth: usize) -> Option<Vec<Pattern>> {
        let mut items = Vec::new();
        while !self.accept(close) {
            items.push(self.pattern(depth + 1)?);
            if !self.accept(",") && !self.rest().trim_start().starts_with(close) {
                return self
                    .report(&(self.offset..self.offset), &format!("expected `,` or `{close}`"));
            }
        }
        Some(items)
    }

    /// Evaluates a literal or an expression without spaces.
    fn evaluate(&self, range: Range<usize>) -> Option<Value> {
        let AssertionParser { cx, raw, content, .. } = *self.assertion;
        if let Ok(number) = content[range.clone()].parse() {
            return Some(Value::Number(number));
        }
        Some(match cx.evaluate_part(raw, content, range)? {
            expr::Value::Bool(flag) => Value::Bool(flag),
            number @ expr::Value::Number(_) => Value::Number(number.to_string().parse().ok()?),
            other => Value::Text(other.to_string()),
        })
    }

    fn rest(&self) -> &'a str {
        &self.assertion.content[self.offset..]
    }

    fn accept(&mut self, token: &str) -> bool {
        let rest = self.rest().trim_start().strip_prefix(token);
        self.offset = rest.map_or(self.offset, |it| self.assertion.content.len() - it.len());
        rest.is_some()
    }

    fn word(&mut self) -> (&'a str, Range<usize>) {
        self.accept("");
        let length = self
            .rest()
            .find(|it: char| it.is_whitespace() || "()[],:'\"".contains(it))
            .unwrap_or(self.rest().len());
        let range = self.offset..self.offset + length;
        self.offset = range.end;
        (&self.assertion.content[range.clone()], range)
    }

    fn report<T>(&self, range: &Range<usize>, label: &str) -> Option<T> {
        self.assertion.cx.report(
            Diagnostic::error(Code::S132, self.assertion.source_span(range), "invalid assertion")
                .label(label)
                .note(EXAMPLES),
        );
        None
    }
}
