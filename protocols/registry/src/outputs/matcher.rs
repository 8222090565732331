//! Compares the indications of a run with one pattern.

use std::rc::Rc;

use kernel::message_kinds::message_kinds;
use kernel::port_spec::PortSpec;

use super::converter::Converted;
use super::pattern::{Comparison, Pattern, Precision, is_variant};
use crate::value::{Value, Variants};

/// An indication that has been compared with a pattern.
pub(super) struct Output {
    /// The indication, printed as a pattern.
    pub(super) text: Rc<str>,
    pub(super) is_match: bool,
}

/// Matches indications, and collects the evidence that the pattern can match at all. Without that
/// evidence, a misspelled pattern would decide an assertion.
#[derive(Clone, Hash)]
pub(super) struct Matcher {
    variants: Variants,
    has_output: bool,
    /// Whether any output had the names and the types of the pattern, with any values.
    has_comparable_output: bool,
    /// The kinds that the pattern names, in their order.
    kinds: Vec<NamedKind>,
}

/// The evidence about one kind that a pattern names.
#[derive(Clone, Hash)]
struct NamedKind {
    name: String,
    has_occurred: bool,
    /// Whether an output had the shape of the pattern, but another variant in place of this one.
    has_alternative: bool,
}

impl Matcher {
    /// Creates a matcher. All other methods must receive the same pattern.
    pub(super) fn new(pattern: &Pattern) -> Matcher {
        let kind = |name: &str| NamedKind {
            name: name.to_owned(),
            has_occurred: false,
            has_alternative: false,
        };
        Matcher {
            variants: Variants::default(),
            has_output: false,
            has_comparable_output: false,
            kinds: pattern.all_kinds().into_iter().map(kind).collect(),
        }
    }

    /// Compares an indication with the pattern.
    pub(super) fn compare<P: PortSpec>(&mut self, pattern: &Pattern, output: &Converted) -> Output {
        self.variants.add::<P::Indication>(&output.whole);
        self.compare_tree(pattern, output, P::RESULT_KINDS)
    }

    fn compare_tree(
        &mut self,
        pattern: &Pattern,
        output: &Converted,
        result_kinds: &[&str],
    ) -> Output {
        let Converted { kind, value, text, .. } = output;
        let is_kind = |name: &str| name == *kind || has_variant(value, name);
        // An echo of a request contains its payload, although no node has delivered it.
        let is_echo = !result_kinds.is_empty()
            && !result_kinds.iter().copied().chain(pattern.kind()).any(is_kind);
        let variants = &self.variants;
        let occurs = |precision: Precision<'_>| {
            Comparison { precision, variants, is_echo }.occurs(pattern, value)
        };
        self.has_output = true;
        self.has_comparable_output =
            self.has_comparable_output || occurs(Precision::Shape { absent: None });
        for named in &mut self.kinds {
            named.has_occurred =
                named.has_occurred || named.name == *kind || has_name(value, &named.name);
            named.has_alternative =
                named.has_alternative || occurs(Precision::Shape { absent: Some(&named.name) });
        }
        Output { text: Rc::clone(text), is_match: occurs(Precision::Value) }
    }

    /// Returns whether the absence of a match says something about the run, and not only about the
    /// spelling of the pattern.
    pub(super) fn is_comparable<P: PortSpec>(&self, pattern: &Pattern) -> bool {
        let is_declared =
            |kind| message_kinds::<P::Indication>().is_some_and(|it| it.contains(&kind));
        self.has_comparable_output
            || matches!(pattern, Pattern::Scalar(_))
            || self.kinds.iter().any(|it| it.has_alternative && !it.has_occurred)
            || !self.has_output_of_kind(pattern) && pattern.kind().is_some_and(is_declared)
    }

    /// Returns whether any output was of the kind that the pattern starts with. If it starts with
    /// none, every output is.
    pub(super) fn has_output_of_kind(&self, pattern: &Pattern) -> bool {
        if pattern.kind().is_some() { self.kinds[0].has_occurred } else { self.has_output }
    }
}

/// Returns whether a value or one of its parts is this variant.
fn has_variant(value: &Value, name: &str) -> bool {
    is_variant(value, name) || value.any_part(|it| has_variant(it, name))
}

/// Returns whether a value or one of its parts has this name, as a variant, a field or a string.
fn has_name(value: &Value, name: &str) -> bool {
    is_variant(value, name)
        || value.field(name).is_some()
        || matches!(value.unwrapped(), Value::Text(text) if text.eq_ignore_ascii_case(name))
        || value.any_part(|it| has_name(it, name))
}
