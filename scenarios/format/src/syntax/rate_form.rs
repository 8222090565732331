//! The form for data rates, and its diagnostics.

use super::amount::Dimension;
use super::diagnostic::{Code, Diagnostic};
use super::forms::Leaf;
use super::message_text::sanitize_input;
use super::rate::{RATE_UNITS, Rate, RateError};
use super::raw::ShallowValue;
use super::scalars::to_quoted_ron;
use super::source_span::SourceSpan;

/// Returns a form for a rate: `"10Mbit/s"`.
#[must_use]
pub fn rate() -> Leaf<Rate> {
    let minimum = Rate::MIN;
    Leaf::new("rate", minimum, to_quoted_ron, |at, raw| {
        match raw.parse_shallow() {
            // Treat `10mbit/s` as a misspelled unit, not as a division.
            ShallowValue::Text(text)
                if at.parent.cx.is_expression(text.strip_suffix("/s").unwrap_or(&text)) =>
            {
                let amount = at.evaluate_amount(raw, &text, Dimension::Rate)?;
                let rate = Rate::new(at.amount_to_integer(raw, amount)?);
                if rate.is_none() {
                    at.parent.report_zero(at.name, "nothing can be sent at a rate of zero");
                }
                rate
            }
            ShallowValue::Text(text) => text
                .parse()
                .map_err(|error| {
                    at.parent.cx.report(invalid_rate_diagnostic(raw.span, at.name, &text, error))
                })
                .ok(),
            other => {
                let title = format!("`{}` must be a rate with a unit", at.name);
                let diagnostic = Diagnostic::error(Code::S113, raw.span, title);
                let diagnostic = diagnostic.label(format!("found {}", other.describe()));
                at.parent.cx.report(diagnostic.help(RATE_HELP, Vec::new()));
                None
            }
        }
    })
}

const RATE_HELP: &str = "for example, \"10Mbit/s\" or \"125kB/s\"";

/// Returns the diagnostic for an invalid rate.
fn invalid_rate_diagnostic(
    span: SourceSpan,
    name: &str,
    text: &str,
    error: RateError,
) -> Diagnostic {
    let units = RATE_UNITS.map(|(unit, _)| unit);
    match error {
        RateError::UnknownUnit => {
            let unit = text
                .trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, '.' | '_' | ' '));
            let title = format!("`{name}` must be a rate with a unit");
            let diagnostic = Diagnostic::error(Code::S113, span, title)
                .label(format!("expected one of {}", units.join(", ")));
            // Case matters: `b` is a bit and `B` is a byte.
            let normalized = match unit.strip_suffix("ps").or(unit.strip_suffix("/s")) {
                Some(amount) if amount.ends_with('b') => format!("{amount}it/s"),
                Some(amount) => format!("{amount}/s"),
                None => format!("{unit}/s"),
            };
            let matches_ignoring_case = |known: &&str| known.eq_ignore_ascii_case(&normalized);
            // Never suggest a merely similar unit, which can differ by a factor of 1,000.
            let suggestion = units
                .into_iter()
                .find(|known| *known == normalized)
                .or_else(|| units.into_iter().find(matches_ignoring_case));
            match suggestion {
                Some(suggestion) if !unit.is_empty() => {
                    let number = text[..text.len() - unit.len()].trim();
                    let edits =
                        vec![(span.range(), format!("\"{}{suggestion}\"", sanitize_input(number)))];
                    diagnostic.help(format!("did you mean `{suggestion}`?"), edits)
                }
                _ => diagnostic.help(RATE_HELP, Vec::new()),
            }
        }
        RateError::Syntax => {
            let title = format!("`{name}` must be a rate with a unit");
            let diagnostic = Diagnostic::error(Code::S113, span, title);
            diagnostic.label("expected a number and a unit").help(RATE_HELP, Vec::new())
        }
        RateError::NotPositiveInteger => {
            let title = format!("`{name}` is out of range");
            Diagnostic::error(Code::S105, span, title)
                .label("expected a positive integer number of bits per second")
        }
    }
}
