//! Parses an assertion: its node scope, its property or mark, and its `where` condition.

use std::collections::BTreeSet;
use std::ops::Range;

use kernel::id::NodeId;
use kernel::property::{Attribution, PropertyKind};
use kernel::time::SimDuration;
use registry::engine_builder::NodeScope;

use super::bound::mask_metric;
use super::outputs::{EXAMPLES, OutputParser, has_subject};
use super::vocabulary::AssertionVocabulary;
use super::{Assertion, AssertionKind, AssertionOrigin};
use crate::syntax::amount::Dimension;
use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr::{ExprError, Value};
use crate::syntax::lexer::{Token, tokenize};
use crate::syntax::message_text::join_names_or_none;
use crate::syntax::range::parse_ranges;
use crate::syntax::raw::RawRon;
use crate::syntax::source_span::SourceSpan;
use crate::syntax::units::invalid_duration_diagnostic;
use crate::values::nodes::resolve_name;

/// Maximum total number of nodes in the `for nodes` prefixes of all assertions.
const ASSERTED_NODES_MAX: u64 = 20_000_000;

/// Parses the assertion `content`, which is the unquoted text of `raw`. Returns `None` after
/// reporting an error.
pub(crate) fn parse_assertion(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    content: &str,
    origin: AssertionOrigin,
    vocabulary: &AssertionVocabulary<'_>,
) -> Option<Assertion> {
    if has_subject(content) {
        let parser =
            AssertionParser::without_tokens(cx, raw, content, vocabulary, Construct::ASSERTION);
        let mut outputs = OutputParser { assertion: &parser, offset: 0 };
        let kind = outputs.parse()?;
        let (text, rest) = content.split_at(outputs.offset);
        let condition = match rest.trim_start().strip_prefix("where") {
            Some(condition) => {
                Some(parser.parse_condition(content.len() - condition.len()..content.len())?)
            }
            None => None,
        };
        return Some(Assertion {
            skip_reason: None,
            stated_deadline: None,
            span: raw.span,
            text: text.trim().to_owned(),
            kind,
            scope: NodeScope::All,
            condition,
            origin,
        });
    }
    let (scope, masked) = match parse_node_scope(cx, raw, content) {
        Ok((scope, end)) => (scope, " ".repeat(end) + &content[end..]),
        Err(None) => return None,
        Err(Some((range, label))) => {
            let span = raw.content_subspan(content, range.start, range.end);
            let diagnostic = Diagnostic::error(Code::S132, span, "invalid assertion");
            cx.report(diagnostic.label(label).note(SYNTAX_NOTE));
            return None;
        }
    };
    let masked = mask_metric(masked);
    let tokens = match tokenize(&masked) {
        Ok(tokens) => tokens,
        Err(error) => {
            match error {
                ExprError::Invalid(range, _)
                    if content[range.clone()].starts_with(['\'', '"', '[', ':']) =>
                {
                    let diagnostic = Diagnostic::error(
                        Code::S132,
                        raw.content_subspan(content, range.start, range.end),
                        "invalid assertion",
                    );
                    cx.report(
                        diagnostic
                            .label("to match an output, write `SUBJECT outputs PATTERN`")
                            .note(EXAMPLES)
                            .note(SYNTAX_NOTE),
                    );
                }
                error => cx.report_expr_error(raw, content, 0, error),
            }
            return None;
        }
    };
    let where_index = tokens.iter().position(|(token, _)| *token == Token::Name("where"));
    let (body_tokens, condition) = match where_index {
        Some(index) => (&tokens[..index], Some(tokens[index].1.end..content.len())),
        None => (&tokens[..], None),
    };
    let end = where_index.map_or(content.len(), |index| tokens[index].1.start);
    let parser = AssertionParser {
        tokens: body_tokens,
        end,
        ..AssertionParser::without_tokens(cx, raw, content, vocabulary, Construct::ASSERTION)
    };
    // Parse both the condition and the body before returning, so that errors in both are reported.
    let condition = match condition {
        Some(range) => parser.parse_condition(range).map(Some),
        None => Some(None),
    };
    let assertion = parser.parse_body()?;
    if scope != NodeScope::All && !parser.supports_node_scope(&assertion) {
        return parser.report_invalid(
            &(0..end),
            "this assertion applies to the whole cluster; `node 3 outputs _ 2 times` counts the \
             outputs of one node",
        );
    }
    if let Some(label) = parser.scope_error(&assertion, &scope) {
        return parser.report_invalid(&(0..end), label);
    }
    let text = content[..end].trim().to_owned();
    Some(Assertion {
        span: raw.span,
        text,
        kind: assertion,
        scope,
        condition: condition?,
        skip_reason: None,
        stated_deadline: None,
        origin,
    })
}

/// The byte range of an error and its label, or `None` if the error was already reported.
type ScopeError = Option<(Range<usize>, String)>;

/// Parses an optional `for nodes [0, 2..=5]:` or `for 90% of nodes:` prefix. Also returns the byte
/// offset of the remaining text.
fn parse_node_scope(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    content: &str,
) -> Result<(NodeScope, usize), ScopeError> {
    let begin = content.len() - content.trim_start().len();
    if let Some((percentage, _)) = content[begin..].split_once("of nodes:")
        && let Some(percentage) = percentage.strip_prefix("for ")
    {
        let end = content.len() - content[begin..].len() + "for of nodes:".len() + percentage.len();
        let percent = percentage.trim().strip_suffix('%');
        let permille = percent.and_then(|percent| parse_permille(percent.trim()));
        return permille.map(|percentage| (NodeScope::Most(percentage), end)).ok_or_else(|| {
            let label =
                "expected a percentage above 0% and up to 100%, as in `for 90% of nodes: ..`";
            Some((begin..end, label.to_owned()))
        });
    }
    let Some(rest) = content[begin..].strip_prefix("for nodes ") else {
        return Ok((NodeScope::All, 0));
    };
    let Some(colon) = rest.find(':') else {
        return Err(Some((
            begin..content.len(),
            "expected a colon, as in `for nodes [0, 2]: ..`".to_owned(),
        )));
    };
    let start = content.len() - rest.len();
    Ok((
        NodeScope::Only(parse_node_list(cx, raw, content, start..start + colon)?),
        start + colon + 1,
    ))
}

/// Parses the nodes at `range`, such as `3` or `[0, 2..=5]`, and returns them in ascending order.
pub(super) fn parse_node_list(
    cx: &Context<'_>,
    raw: RawRon<'_>,
    content: &str,
    range: Range<usize>,
) -> Result<Vec<NodeId>, ScopeError> {
    let total = cx.cluster_size.borrow().as_ref().map(|total| total.nodes);
    let exists = |(_, last): &(u64, u64)| total.is_none_or(|total| *last < u64::from(total));
    let list = content[range.clone()].trim();
    let inner = list.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let mut ranges = Vec::new();
    let mut seen = BTreeSet::new();
    let mut offset = range.start;
    for item in inner.unwrap_or(list).split(',').map(|it| it.trim().trim_matches('"')) {
        offset += content[offset..].find(item).unwrap_or(0);
        let span = raw.content_subspan(content, offset, offset + item.len());
        offset += item.len();
        if !seen.insert(item) {
            continue;
        }
        match (resolve_name(cx, item, span), parse_ranges(item)) {
            (Some(Ok(members)), _) => {
                ranges.extend(members.into_iter().map(|(first, last)| (first.into(), last.into())))
            }
            (Some(Err(diagnostic)), _) => {
                cx.report(*diagnostic);
                return Err(None);
            }
            (None, Some(numbers)) if numbers.iter().all(exists) => {
                cx.check_range_notation(span, item).ok_or(None)?;
                ranges.extend(numbers);
            }
            (None, _) => {
                let label = "expected existing nodes, as in `[0, 2..=5]`";
                return Err(Some((range, label.to_owned())));
            }
        }
    }
    // An unknown cluster size means that an error was already reported. Do not expand the unchecked
    // ranges.
    if total.is_none() {
        ranges.clear();
    }
    ranges.sort();
    let mut nodes = Vec::new();
    let mut next = 0;
    for (first, last) in ranges {
        let new_nodes = (next.max(first)..=last).filter_map(|node| u32::try_from(node).ok());
        let count = (last + 1).saturating_sub(next.max(first));
        if cx.asserted_nodes.get() + count > ASSERTED_NODES_MAX {
            let label = format!(
                "`for nodes` lists cover more than {ASSERTED_NODES_MAX} nodes in total; omit the \
                 prefix to check all nodes"
            );
            return Err(Some((range, label)));
        }
        cx.asserted_nodes.set(cx.asserted_nodes.get() + count);
        nodes.extend(new_nodes.map(NodeId));
        next = next.max(last + 1);
    }
    Ok(nodes)
}

/// Converts a percentage to thousandths. For example, `99.5` becomes 995.
fn parse_permille(percent: &str) -> Option<u32> {
    let (whole, tenths) = percent.split_once('.').unwrap_or((percent, "0"));
    let tenths = if tenths.len() == 1 { tenths.parse().ok() } else { None };
    let whole: u32 = whole.parse().ok()?;
    let tenths: u32 = tenths?;
    let permille = whole.checked_mul(10)?.checked_add(tenths)?;
    (1..=1_000).contains(&permille).then_some(permille)
}

pub(super) const SYNTAX_NOTE: &str = "expected `always P`, `eventually P within T`, `sometimes P`, \
    `METRIC <= EXPR`, `METRIC after T <= EXPR`, `recovery(METRIC <= EXPR) <= T` or `node N outputs \
    PATTERN`, optionally followed by `where EXPR`";

/// The kind of text that is parsed, as its errors describe it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Construct {
    code: Code,
    pub(super) title: &'static str,
    note: &'static str,
}

impl Construct {
    pub(super) const ASSERTION: Construct =
        Construct { code: Code::S132, title: "invalid assertion", note: SYNTAX_NOTE };
    pub(super) const METRIC: Construct = Construct {
        code: Code::S130,
        title: "invalid metric",
        note: "metrics look like `messages`, `messages(Ack)`, `p99(delivery_latency)` or \
            `deliveries before 2s`",
    };
    pub(crate) const SWEEP_ASSERTION: Construct = Construct {
        code: Code::S141,
        title: "invalid sweep assertion",
        note: "expected `exponent(METRIC, PARAMETER) in A..=B` or `mean(METRIC) <= EXPR`, \
            optionally followed by `where EXPR`",
    };

    pub(crate) fn error(self, span: SourceSpan, label: impl Into<String>) -> Diagnostic {
        Diagnostic::error(self.code, span, self.title).label(label).note(self.note)
    }
}

/// A parser for one assertion or metric.
pub(super) struct AssertionParser<'a> {
    pub(super) construct: Construct,
    pub(super) cx: &'a Context<'a>,
    pub(super) raw: RawRon<'a>,
    pub(super) content: &'a str,
    pub(super) vocabulary: &'a AssertionVocabulary<'a>,
    pub(super) tokens: &'a [(Token<'a>, Range<usize>)],
    /// The byte offset at which the body ends: at `where`, or at the end of the text.
    pub(super) end: usize,
}

impl<'a> AssertionParser<'a> {
    pub(super) const fn without_tokens(
        cx: &'a Context<'a>,
        raw: RawRon<'a>,
        content: &'a str,
        vocabulary: &'a AssertionVocabulary<'a>,
        construct: Construct,
    ) -> AssertionParser<'a> {
        AssertionParser { construct, cx, raw, content, vocabulary, tokens: &[], end: content.len() }
    }

    pub(super) fn source_span(&self, range: &Range<usize>) -> SourceSpan {
        self.raw.content_subspan(self.content, range.start, range.end)
    }

    pub(super) fn report_invalid<T>(
        &self,
        range: &Range<usize>,
        label: impl Into<String>,
    ) -> Option<T> {
        self.cx.report(self.construct.error(self.source_span(range), label));
        None
    }

    pub(super) fn name_at(&self, index: usize) -> Option<(&'a str, Range<usize>)> {
        match self.tokens.get(index) {
            // The token of a metric is masked, so take the name from the source.
            Some((Token::Name(_), range)) => Some((&self.content[range.clone()], range.clone())),
            _ => None,
        }
    }

    pub(super) fn range_at(&self, index: usize) -> Range<usize> {
        self.tokens.get(index).map_or(self.end..self.end, |(_, range)| range.clone())
    }

    fn parse_condition(&self, range: Range<usize>) -> Option<(String, bool)> {
        let text = self.content[range.clone()].trim();
        match self.cx.evaluate_part(self.raw, self.content, range.clone())? {
            Value::Bool(value) => Some((text.to_owned(), value)),
            _ => {
                let diagnostic = Diagnostic::error(
                    Code::S112,
                    self.source_span(&range),
                    "`where` requires a Boolean expression",
                );
                self.cx.report(diagnostic.label("not a Boolean"));
                None
            }
        }
    }

    fn parse_body(&self) -> Option<AssertionKind> {
        let Some((word, _)) = self.name_at(0) else {
            return self.report_invalid(&self.range_at(0), "expected a keyword or a metric");
        };
        match word {
            "always" | "eventually" | "sometimes" => {}
            _ => return self.parse_metric_assertion(),
        }
        let Some((name, range)) = self.name_at(1) else {
            return self
                .report_invalid(&self.range_at(1), format!("expected a name after `{word}`"));
        };
        let to_owned = |name: &str| name.to_owned();
        match word {
            "always" => {
                self.expect_end(2)?;
                self.check_property(name, &range, PropertyKind::Safety)?;
                Some(AssertionKind::Always { property: to_owned(name) })
            }
            "sometimes" => {
                self.expect_end(2)?;
                self.check_goal(name, &range)?;
                Some(AssertionKind::Sometimes { goal: to_owned(name) })
            }
            _ => {
                let property = self.check_property(name, &range, PropertyKind::Liveness);
                let Some(("within", word)) = self.name_at(2) else {
                    property?;
                    return self.report_invalid(
                        &self.range_at(2),
                        "expected a deadline, such as `within 1s`",
                    );
                };
                let within = self.parse_duration(word.end..self.end)?;
                property?;
                Some(AssertionKind::Eventually { property: to_owned(name), within })
            }
        }
    }

    /// Parses the duration in `range`, which may be a literal or an expression.
    pub(super) fn parse_duration(&self, range: Range<usize>) -> Option<SimDuration> {
        let text = &self.content[range.clone()];
        let error = match text.parse() {
            Ok(span) => return Some(span),
            Err(_) if self.cx.is_expression(text) => return self.evaluate_duration(range),
            Err(error) => error,
        };
        let leading_spaces = text.len() - text.trim_start().len();
        let start = range.start + leading_spaces;
        let end = start.max(range.start + text.trim_end().len());
        let mut diagnostic =
            invalid_duration_diagnostic(self.source_span(&(start..end)), text, error);
        // The suggested fix adds quotes, as a field would need. Remove them, because the assertion
        // is already quoted.
        if let Some((_, edits)) = &mut diagnostic.help {
            let edits = edits.iter_mut();
            edits.for_each(|(_, text)| *text = text.replace('"', ""));
        }
        self.cx.report(diagnostic);
        None
    }

    /// Evaluates the expression in `range` as a duration.
    pub(super) fn evaluate_duration(&self, range: Range<usize>) -> Option<SimDuration> {
        let value = self.cx.evaluate_part(self.raw, self.content, range.clone())?;
        match value {
            Value::Amount(amount) if amount.dimension == Dimension::Time && amount.value >= 0.0 => {
                amount.to_u64().map(SimDuration::from_nanos)
            }
            other => self.report_invalid(&range, format!("expected a duration, found {other}")),
        }
    }

    /// Returns whether the assertion can be restricted to some nodes. Invariants inspect all nodes
    /// and metrics are aggregates, so neither can be restricted.
    fn supports_node_scope(&self, assertion: &AssertionKind) -> bool {
        match assertion {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                !self.vocabulary.invariants.contains(&property.as_str())
            }
            _ => false,
        }
    }

    /// Returns the reason why a property does not accept a scope, if there is one.
    fn scope_error(&self, assertion: &AssertionKind, scope: &NodeScope) -> Option<&'static str> {
        let info = self.vocabulary.property(assertion.subject())?;
        match (scope, info.kind, info.attribution) {
            (NodeScope::All, ..) => None,
            (_, PropertyKind::Liveness, Attribution::System) => Some(
                "this property is an obligation of the whole system, which no node owns; remove \
                 the scope",
            ),
            (NodeScope::Most(_), PropertyKind::Liveness, _) => Some(
                "a percentage applies only to `always`, because a few nodes can own all \
                 obligations; list the nodes explicitly, as in `for nodes [0, 2..=5]: ..`",
            ),
            (NodeScope::Most(_), _, Attribution::Pair | Attribution::System) => Some(
                "violations of this property cannot be attributed to a single node; list the \
                 nodes explicitly, as in `for nodes [0, 2..=5]: ..`",
            ),
            _ => None,
        }
    }

    /// Reports an error if there are tokens at or after `index`.
    fn expect_end(&self, index: usize) -> Option<()> {
        if index < self.tokens.len() {
            return self.report_invalid(
                &(self.range_at(index).start..self.tokens.last()?.1.end),
                "unexpected text after the assertion; write each assertion as its own string",
            );
        }
        Some(())
    }

    fn check_property(
        &self,
        name: &str,
        range: &Range<usize>,
        expected: PropertyKind,
    ) -> Option<()> {
        let span = self.source_span(range);
        let Some(property) = self.vocabulary.property(name) else {
            let names: Vec<_> = self.vocabulary.property_names().collect();
            let description = if self.vocabulary.marks.contains(&name) {
                "a mark, not a property; use it with `sometimes`"
            } else if self.vocabulary.metric(name).is_some() {
                "a metric, not a property; compare it with a value"
            } else {
                "not a property"
            };
            let is_liveness = |name: &&&str| {
                self.vocabulary.property(name).is_some_and(|it| it.kind == PropertyKind::Liveness)
            };
            let liveness = join_names_or_none(names.iter().filter(is_liveness));
            let error = self.vocabulary.unknown_name_error(span, name, description, &names);
            self.cx.report(
                error.note(format!("these take `eventually`, and the others `always`: {liveness}")),
            );
            return None;
        };
        if property.kind == expected {
            return Some(());
        }
        let number = if property.number.is_empty() { name } else { property.number };
        let (title, assertion) = match expected {
            PropertyKind::Safety => (
                format!("`{name}` cannot be used with `always`: {number} is a liveness property"),
                format!("eventually {name} within 1s"),
            ),
            PropertyKind::Liveness => (
                format!("`{name}` cannot be used with `eventually`: {number} is a safety property"),
                format!("always {name}"),
            ),
        };
        let whole = self.source_span(&(self.tokens.first()?.1.start..self.tokens.last()?.1.end));
        let diagnostic =
            Diagnostic::error(Code::S131, whole, title).label("wrong keyword for this property");
        self.cx.report(
            diagnostic.help(format!("write `{assertion}`"), vec![(whole.range(), assertion)]),
        );
        None
    }

    fn check_goal(&self, name: &str, range: &Range<usize>) -> Option<()> {
        if self.vocabulary.property(name).is_some() || self.vocabulary.marks.contains(&name) {
            return Some(());
        }
        let names: Vec<_> =
            self.vocabulary.marks.iter().copied().chain(self.vocabulary.property_names()).collect();
        self.cx.report(self.vocabulary.unknown_name_error(
            self.source_span(range),
            name,
            "not a mark or property",
            &names,
        ));
        None
    }
}
