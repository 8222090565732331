//! Reads a sentence: whom it is about, what it says of properties and marks, and when it is asked.

use super::vocabulary::Vocabulary;
use super::{Expectation, Sentence};
use crate::reader::amount::Dimension;
use crate::reader::context::Context;
use crate::reader::expr::Value;
use crate::reader::lexemes::{Token, tokens};
use crate::reader::place::Place;
use crate::reader::problem::{Code, Problem};
use crate::reader::range::ranges;
use crate::reader::raw::Raw;
use crate::reader::units::bad_time;
use crate::stage::Whom;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::Kind;
use sim_core::kernel::time::Span;
use std::ops::Range;

/// Maximum number of nodes that the `for nodes` prefixes of all assertions may list in total.
const ASSERTED_NODES_MAX: u64 = 20_000_000;

/// Reads the sentence `content`, which `raw` holds in quotes. None if a mistake is reported.
pub(in crate::format) fn read(
    cx: &Context<'_>,
    raw: Raw<'_>,
    content: &str,
    words: &Vocabulary,
) -> Option<Expectation> {
    let (whom, masked) = match whom(cx, content) {
        Ok((whom, end)) => (whom, " ".repeat(end) + &content[end..]),
        Err((range, label)) => {
            let place = raw.inside_quotes(content, range.start, range.end);
            let problem = Problem::error(Code::S132, place, "this is not an expectation");
            cx.report(problem.label(label).note(FORMS));
            return None;
        }
    };
    let tokens = match tokens(&masked) {
        Ok(tokens) => tokens,
        Err(error) => {
            cx.report_expr(raw, content, 0, error);
            return None;
        }
    };
    let split = tokens
        .iter()
        .position(|(token, _)| *token == Token::Name("where"));
    let (main, condition) = match split {
        Some(at) => (&tokens[..at], Some(tokens[at].1.end..content.len())),
        None => (&tokens[..], None),
    };
    let end = split.map_or(content.len(), |at| tokens[at].1.start);
    let reader = Reader {
        cx,
        raw,
        content,
        words,
        tokens: main,
        end,
    };
    // Both halves are read before either gives up.
    let condition = match condition {
        Some(range) => reader.condition(range).map(Some),
        None => Some(None),
    };
    let sentence = reader.sentence()?;
    if whom != Whom::All && !reader.is_of_nodes(&sentence) {
        return reader.malformed(&(0..end), "this is about all nodes together");
    }
    if matches!(whom, Whom::Most(_)) && reader.is_between_nodes(&sentence) {
        let label = "this is broken between nodes, and nobody can say which of them is to blame: \
                     name those that you ask, as in `for nodes [0, 2..=5]: ..`";
        return reader.malformed(&(0..end), label);
    }
    let text = content[..end].trim().to_owned();
    Some(Expectation {
        place: raw.place,
        text,
        sentence,
        whom,
        condition: condition?,
    })
}

/// `for nodes [0, 2..=5]:` or `for 90% of nodes:` at the beginning of a sentence, and where the rest begins.
fn whom(cx: &Context<'_>, content: &str) -> Result<(Whom, usize), (Range<usize>, String)> {
    let begin = content.len() - content.trim_start().len();
    if let Some((share, _)) = content[begin..].split_once("of nodes:")
        && let Some(share) = share.strip_prefix("for ")
    {
        let end = content.len() - content[begin..].len() + "for of nodes:".len() + share.len();
        let percent = share.trim().strip_suffix('%');
        let permille = percent.and_then(|percent| permille(percent.trim()));
        return permille
            .map(|share| (Whom::Most(share), end))
            .ok_or_else(|| {
                let label = "a share above 0% and up to 100%, as in `for 90% of nodes: ..`";
                (begin..end, label.to_owned())
            });
    }
    let Some(rest) = content[begin..].strip_prefix("for nodes ") else {
        return Ok((Whom::All, 0));
    };
    let Some(colon) = rest.find(':') else {
        return Err((
            begin..content.len(),
            "`for nodes [0, 2]: ..`: a colon is missing".to_owned(),
        ));
    };
    let start = content.len() - rest.len();
    let total = cx.total.borrow().as_ref().map(|total| total.number);
    let are_there = |(_, last): &(u64, u64)| total.is_none_or(|total| *last < u64::from(total));
    let ranges = ranges(&rest[..colon]).filter(|ranges| ranges.iter().all(are_there));
    let Some(mut ranges) = ranges else {
        let label = "nodes that there are, as in `[0, 2..=5]`";
        return Err((start..start + colon, label.to_owned()));
    };
    // Where nobody knows how many there are, that is a mistake, and nobody asks which these are.
    if total.is_none() {
        ranges.clear();
    }
    ranges.sort();
    let (mut nodes, mut next) = (Vec::new(), 0);
    for (first, last) in ranges {
        let new = (next.max(first)..=last).filter_map(|node| u32::try_from(node).ok());
        let count = (last + 1).saturating_sub(next.max(first));
        if cx.asserted_nodes.get() + count > ASSERTED_NODES_MAX {
            let label = format!(
                "`for nodes` lists cover more than {ASSERTED_NODES_MAX} nodes in total; omit the prefix to check all nodes"
            );
            return Err((start..start + colon, label));
        }
        cx.asserted_nodes.set(cx.asserted_nodes.get() + count);
        nodes.extend(new.map(NodeId));
        next = next.max(last + 1);
    }
    Ok((Whom::Only(nodes), start + colon + 1))
}

/// `99.5` is 995 of a thousand.
fn permille(percent: &str) -> Option<u32> {
    let (whole, tenths) = percent.split_once('.').unwrap_or((percent, "0"));
    let tenths = tenths.parse().ok().filter(|_| tenths.len() == 1);
    let (whole, tenths): (u32, u32) = (whole.parse().ok()?, tenths?);
    let permille = whole.checked_mul(10)?.checked_add(tenths)?;
    (1..=1_000).contains(&permille).then_some(permille)
}

pub(super) const FORMS: &str = "write `always P`, `eventually P within T`, `sometimes P`, `METRIC <= EXPR`, `METRIC after T <= EXPR` or \
    `recovery(METRIC <= EXPR) <= T`, and perhaps `where EXPR`";

/// Reads one sentence.
pub(super) struct Reader<'a> {
    pub(super) cx: &'a Context<'a>,
    pub(super) raw: Raw<'a>,
    pub(super) content: &'a str,
    pub(super) words: &'a Vocabulary,
    pub(super) tokens: &'a [(Token<'a>, Range<usize>)],
    /// Where the sentence ends: at `where`, or with the text.
    pub(super) end: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn place(&self, range: &Range<usize>) -> Place {
        self.raw.inside_quotes(self.content, range.start, range.end)
    }

    pub(super) fn malformed<T>(&self, range: &Range<usize>, label: impl Into<String>) -> Option<T> {
        let problem = Problem::error(Code::S132, self.place(range), "this is not an expectation")
            .label(label);
        self.cx.report(problem.note(FORMS));
        None
    }

    pub(super) fn name(&self, index: usize) -> Option<(&'a str, Range<usize>)> {
        match self.tokens.get(index) {
            Some((Token::Name(name), range)) => Some((name, range.clone())),
            _ => None,
        }
    }

    pub(super) fn range(&self, index: usize) -> Range<usize> {
        self.tokens
            .get(index)
            .map_or(self.end..self.end, |(_, range)| range.clone())
    }

    fn condition(&self, range: Range<usize>) -> Option<(String, bool)> {
        let text = self.content[range.clone()].trim();
        match self
            .cx
            .evaluate_part(self.raw, self.content, range.clone())?
        {
            Value::Bool(value) => Some((text.to_owned(), value)),
            _ => {
                let problem = Problem::error(
                    Code::S112,
                    self.place(&range),
                    "`where` asks for something true or false",
                );
                self.cx.report(problem.label("this is neither"));
                None
            }
        }
    }

    fn sentence(&self) -> Option<Sentence> {
        let Some((word, _)) = self.name(0) else {
            return self.malformed(&self.range(0), "this begins with no word");
        };
        match word {
            "always" | "eventually" | "sometimes" => {}
            _ => return self.metric(),
        }
        let Some((name, range)) = self.name(1) else {
            return self.malformed(&self.range(1), format!("`{word}` what?"));
        };
        let name_of = |name: &str| name.to_owned();
        match word {
            "always" => {
                self.complete(2)?;
                self.property(name, &range, Kind::Safety)?;
                Some(Sentence::Always {
                    property: name_of(name),
                })
            }
            "sometimes" => {
                self.complete(2)?;
                self.goal(name, &range)?;
                Some(Sentence::Sometimes {
                    goal: name_of(name),
                })
            }
            _ => {
                let property = self.property(name, &range, Kind::Liveness);
                let Some(("within", word)) = self.name(2) else {
                    property?;
                    return self.malformed(&self.range(2), "`within` how long?");
                };
                let within = self.time(word.end..self.end)?;
                property?;
                Some(Sentence::Eventually {
                    property: name_of(name),
                    within,
                })
            }
        }
    }

    /// The time that stands here.
    pub(super) fn time(&self, range: Range<usize>) -> Option<Span> {
        let text = &self.content[range.clone()];
        let error = match text.parse() {
            Ok(span) => return Some(span),
            Err(_) if self.cx.is_computed(text) => return self.span(range),
            Err(error) => error,
        };
        let lead = text.len() - text.trim_start().len();
        let start = range.start + lead;
        let end = start.max(range.start + text.trim_end().len());
        let mut problem = bad_time(self.place(&(start..end)), text, error);
        // The patch of a field adds quotes; here the sentence has them.
        if let Some((_, edits)) = &mut problem.help {
            let edits = edits.iter_mut();
            edits.for_each(|(_, text)| *text = text.replace('"', ""));
        }
        self.cx.report(problem);
        None
    }

    /// The time that an expression comes to.
    pub(super) fn span(&self, range: Range<usize>) -> Option<Span> {
        let value = self
            .cx
            .evaluate_part(self.raw, self.content, range.clone())?;
        match value {
            Value::Amount(amount) if amount.dimension == Dimension::Time && amount.value >= 0.0 => {
                amount.whole().map(Span::from_nanos)
            }
            other => self.malformed(&range, format!("a time belongs here, and this is {other}")),
        }
    }

    /// Can the sentence be asked of some nodes? Invariants see the states of all, and metrics are sums.
    fn is_of_nodes(&self, sentence: &Sentence) -> bool {
        match sentence {
            Sentence::Always { property } | Sentence::Eventually { property, .. } => {
                !self.words.invariants.contains(&property.as_str())
            }
            _ => false,
        }
    }

    /// Is the property broken between nodes, each of which may be right for itself?
    fn is_between_nodes(&self, sentence: &Sentence) -> bool {
        match sentence {
            Sentence::Always { property } | Sentence::Eventually { property, .. } => {
                self.words.between.contains(&property.as_str())
            }
            _ => false,
        }
    }

    /// Nothing may follow.
    fn complete(&self, index: usize) -> Option<()> {
        if index < self.tokens.len() {
            return self.malformed(
                &(self.range(index).start..self.tokens.last()?.1.end),
                "the sentence is complete before this",
            );
        }
        Some(())
    }

    fn property(&self, name: &str, range: &Range<usize>, asked: Kind) -> Option<()> {
        let place = self.place(range);
        let Some(property) = self.words.property(name) else {
            let names: Vec<_> = self.words.property_names().collect();
            let what = if self.words.marks.contains(&name) {
                "a mark, not a property: it can only be reached `sometimes`"
            } else if self.words.metric(name).is_some() {
                "a metric, not a property: compare it with something"
            } else {
                "not a property"
            };
            self.cx
                .report(self.words.unknown(place, name, what, &names));
            return None;
        };
        if property.kind == asked {
            return Some(());
        }
        let number = if property.number.is_empty() {
            name
        } else {
            property.number
        };
        let (title, sentence) = match asked {
            Kind::Safety => (
                format!("`{name}` cannot hold `always`: {number} is about what happens in the end"),
                format!("eventually {name} within 1s"),
            ),
            Kind::Liveness => (
                format!(
                    "`{name}` is not owed `eventually`: {number} is about what must never happen"
                ),
                format!("always {name}"),
            ),
        };
        let whole = self.place(&(self.tokens.first()?.1.start..self.tokens.last()?.1.end));
        let problem =
            Problem::error(Code::S131, whole, title).label("the wrong word for this property");
        self.cx.report(problem.help(
            format!("write `{sentence}`"),
            vec![(whole.range(), sentence)],
        ));
        None
    }

    fn goal(&self, name: &str, range: &Range<usize>) -> Option<()> {
        if self.words.property(name).is_some() || self.words.marks.contains(&name) {
            return Some(());
        }
        let names: Vec<_> = self
            .words
            .marks
            .iter()
            .copied()
            .chain(self.words.property_names())
            .collect();
        self.cx.report(self.words.unknown(
            self.place(range),
            name,
            "neither a mark nor a property",
            &names,
        ));
        None
    }
}
