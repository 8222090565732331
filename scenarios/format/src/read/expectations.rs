//! Parses `expect` and `expect_violation`.

use registry::ConfiguredProtocol;
use registry::engine_builder::NodeScope;

use crate::expect::{
    Assertion, AssertionKind, AssertionOrigin, AssertionVocabulary, parse_assertion,
};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Form, list};
use crate::syntax::message_text::sanitize_input;
use crate::syntax::raw::RawRon;
use crate::syntax::scalars::text;
use crate::syntax::source_span::SourceSpan;

/// Parses the assertions of `expect`, followed by the `extra` ones from the command line. Without a
/// valid protocol there is no `vocabulary`, and so no assertion.
pub(super) fn parse_assertions(
    f: &mut Fields<'_>,
    extra: &[RawRon<'_>],
    vocabulary: Option<&AssertionVocabulary<'_>>,
) -> Vec<Assertion> {
    let stated = f.raw_strings("expect", "Assertions to check");
    let Some(vocabulary) = vocabulary else {
        return Vec::new();
    };
    let mut assertions = Vec::new();
    for (raw, text) in stated {
        assertions.extend(parse_assertion(f.cx, raw, &text, AssertionOrigin::Scenario, vocabulary));
    }
    for raw in extra {
        let origin = AssertionOrigin::CommandLine;
        assertions.extend(parse_assertion(f.cx, *raw, raw.text, origin, vocabulary));
    }
    assertions
}

/// Asserts the property that the protocol always checks, unless `expect` already does.
pub(super) fn add_implied_assertion(
    f: &Fields<'_>,
    protocol: &ConfiguredProtocol,
    expect: &mut Vec<Assertion>,
) {
    let Some(property) = protocol.entry.info.implied_property else {
        return;
    };
    let kind = AssertionKind::Always { property: property.to_owned() };
    if expect.iter().all(|it| it.kind != kind) {
        expect.push(Assertion {
            skip_reason: None,
            stated_deadline: None,
            span: f.span_if_present("protocol").unwrap_or(f.opening_span),
            text: format!("always {property}"),
            kind,
            scope: NodeScope::All,
            condition: None,
            origin: AssertionOrigin::Scenario,
        });
    }
}

/// Parses the names of the properties in `expect_violation`.
pub(super) fn parse_expected_violations(
    f: &mut Fields<'_>,
    expect: &[Assertion],
    vocabulary: Option<&AssertionVocabulary<'_>>,
) -> Vec<String> {
    let doc = "Exact list of the properties that are expected to be violated";
    let violations = f.field("expect_violation", list(text().spanned()), doc);
    if let Some(vocabulary) = vocabulary {
        for (span, property) in &violations {
            vocabulary.check_property(f.cx, *span, property);
        }
    }
    warn_unchecked_violations(f, &violations, expect);
    violations.into_iter().map(|(_, property)| property).collect()
}

/// Warns about each expected violation that no enabled assertion checks.
fn warn_unchecked_violations(
    f: &mut Fields<'_>,
    violations: &[(SourceSpan, String)],
    expect: &[Assertion],
) {
    // Skip the warning if there are earlier diagnostics, because an assertion that failed to parse
    // may have named the property.
    if f.cx.diagnostic_count() > 0 {
        return;
    }
    for (span, name) in violations {
        let checks_property = |assertion: &Assertion| match &assertion.kind {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                property == name
            }
            _ => false,
        };
        if !expect.iter().filter(|assertion| assertion.is_enabled()).any(checks_property) {
            let title = format!(
                "`{}` is expected to be violated, but no assertion checks it",
                sanitize_input(name)
            );
            let diagnostic = Diagnostic::warning(Code::W202, *span, title).label("not in `expect`");
            f.report(diagnostic);
        }
    }
}
