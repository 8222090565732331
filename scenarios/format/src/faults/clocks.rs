//! Declares the fields of the `Skew` and `Drift` faults.

use kernel::time::SimDuration;
use serde::ser::SerializeStructVariant;

use crate::faults::value::{FaultFields, FaultValue};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::scalars::{integer, signed_integer, signed_time, time};
use crate::syntax::units::Offset;
use crate::values::reduce::{Reduce, Selector};

/// The offset of a skewed clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skew {
    /// A fixed, nonzero offset.
    By(Offset),
    /// A random offset for each node, in either direction. Holds the maximum offset, which is
    /// positive.
    Within(SimDuration),
}

impl FaultValue for Skew {
    fn write<S: SerializeStructVariant>(
        &self,
        _: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        match self {
            Skew::By(by) => by.write("by", out),
            Skew::Within(width) => out.add("within", width),
        }
    }
}

impl Reduce for Skew {
    fn reduce(&mut self, selector: &mut Selector) {
        match self {
            Skew::By(by) => by.reduce(selector),
            Skew::Within(width) => width.reduce(selector),
        }
    }
}

/// The drift rate of a clock in parts per million. A clock with +100 gains 100 µs per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    /// A fixed, nonzero rate. It is greater than -1,000,000, so the clock never stops.
    Ppm(i32),
    /// A random rate for each node, in either direction, up to this bound. The bound is from 1 to
    /// 999,999.
    Within(u32),
}

impl FaultValue for Drift {
    fn write<S: SerializeStructVariant>(
        &self,
        _: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        match self {
            Drift::Ppm(ppm) => out.add("ppm", ppm),
            Drift::Within(width) => out.add("within", width),
        }
    }
}

impl Reduce for Drift {
    fn reduce(&mut self, selector: &mut Selector) {
        match self {
            Drift::Ppm(ppm) => selector.replace(ppm, [*ppm / 10, *ppm / 2]),
            Drift::Within(width) => selector.replace(width, [*width / 10, *width / 2]),
        }
    }
}

pub(crate) fn parse_skew(f: &mut Fields<'_>) -> Skew {
    let errors_before = f.cx.diagnostic_count();
    let doc = "Clock offset. Positive values set the clock ahead.";
    let by = f.optional("by", signed_time(), doc);
    let doc = "Maximum offset in either direction. Each node gets a random offset.";
    let within = f.optional("within", time(), doc);
    if require_exactly_one(f, errors_before, "by") {
        if within == Some(SimDuration::ZERO) {
            f.report_zero("within", "a skew of zero has no effect");
        } else if by.is_some_and(|by| by.as_nanos() == 0) {
            report_zero(f, "by");
        }
    }
    match within {
        Some(within) => Skew::Within(within),
        None => Skew::By(by.unwrap_or_default()),
    }
}

pub(crate) fn parse_drift(f: &mut Fields<'_>) -> Drift {
    const FULL_SPEED: i32 = 1_000_000;
    let errors_before = f.cx.diagnostic_count();
    let doc = "Drift rate in parts per million. At 100, a clock gains 100us per second.";
    let rates = signed_integer(1 - FULL_SPEED..=FULL_SPEED);
    let ppm = f.optional("ppm", rates, doc);
    let doc =
        "Maximum drift in either direction, in parts per million. Each node gets a random rate.";
    let within = f.optional("within", integer(1..=FULL_SPEED as u32 - 1), doc);
    if require_exactly_one(f, errors_before, "ppm") && ppm == Some(0) {
        report_zero(f, "ppm");
    }
    match within {
        Some(within) => Drift::Within(within),
        None => Drift::Ppm(ppm.unwrap_or_default()),
    }
}

/// Checks that exactly one of two fields is present: the field named by `first`, or `within`.
/// Returns `true` if the check passes and no earlier field had an error.
fn require_exactly_one(f: &mut Fields<'_>, errors_before: usize, first: &'static str) -> bool {
    if f.is_describing() || f.cx.diagnostic_count() != errors_before {
        return false;
    }
    let title = format!("`{}` requires either `{first}` or `within`", f.name());
    let (span, code) = match (f.has(first), f.has("within")) {
        (true, true) => (f.span_of("within"), Code::S106),
        (false, false) => (f.span_of(first), Code::S103),
        _ => return true,
    };
    f.report(Diagnostic::error(code, span, title).label("specify exactly one"));
    false
}

pub(crate) fn report_zero(f: &mut Fields<'_>, name: &str) {
    let title = format!("`{name}` must not be zero");
    let diagnostic = Diagnostic::error(Code::S105, f.span_of(name), title);
    f.report(diagnostic.label("this fault would have no effect"));
}
