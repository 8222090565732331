//! Declares the delay distributions, which several fields share.

use kernel::random::{Delay, DelayError};
use kernel::time::SimDuration;

use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Constructor, list};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{number, time, to_quoted_ron, to_unquoted_ron};

options! {
    pub(super) DISTRIBUTIONS: OptionParser<Delay> = {
        noun: "delay distribution",
        list_command: "list delays",
        example_template: "network: (latency: ..)",
        string_shorthand: "Fixed",
    }
    /// Constant delay
    "Fixed(\"10ms\")" => |f| {
        Delay::Fixed(f.field("delay", time(), "Constant delay"))
    },
    /// Uniform distribution between a minimum and a maximum
    "Uniform(min: \"1ms\", max: \"5ms\")" => |f| Delay::Uniform {
        min: f.field("min", time(), "Minimum delay"),
        max: f.field("max", time(), "Maximum delay"),
    },
    /// Exponential distribution: mostly short delays, occasionally long ones
    "Exponential(mean: \"10ms\", max: \"1s\")" => |f| {
        Delay::Exponential {
            mean: f.field("mean", time(), "Mean before clamping"),
            min: parse_min(f),
            max: parse_max(f),
        }
    },
    /// Normal (Gaussian) distribution
    "Normal(mean: \"50ms\", sd: \"10ms\")" => |f| Delay::Normal {
        mean: f.field("mean", time(), "Mean before clamping"),
        sd: f.field("sd", time(), "Standard deviation"),
        min: parse_min(f),
        max: parse_max(f),
    },
    /// Log-normal distribution, with the long tail that is typical of real networks
    "LogNormal(median: \"20ms\", p99: \"120ms\")" => |f| Delay::LogNormal {
        median: f.field("median", time(), "Median delay"),
        p99: f.field("p99", time(), "99th percentile of the delay"),
        min: parse_min(f),
        max: parse_max(f),
    },
    /// Pareto distribution, with a heavy tail in which extreme values dominate
    "Pareto(scale: \"5ms\", shape: 1.5, max: \"10s\")" => |f| Delay::Pareto {
        scale: f.field("scale", time(), "Minimum delay"),
        shape_ppm: to_ppm(f.field("shape", number(0.000_001..=1000.0), "Tail index. Larger values \
            give a lighter tail.")),
        max: parse_max(f),
    },
    /// Uniform choice from a list of measured delays
    "Empirical([\"1ms\", \"1ms\", \"2ms\", \"40ms\"])" => |f| {
        let doc = "Measured delays. Each entry is equally likely, so repeating a value increases \
            its weight.";
        Delay::Empirical(f.field("delays", list(time()).required(), doc).into())
    },
}

fn parse_min(f: &mut Fields<'_>) -> SimDuration {
    f.field("min", time().or(SimDuration::ZERO), "Lower bound. Shorter samples are clamped to it.")
}

fn parse_max(f: &mut Fields<'_>) -> Option<SimDuration> {
    f.optional("max", time(), "Upper bound. Longer samples are clamped to it.")
}

/// Returns a parser for a delay distribution, such as `Uniform(min: "1ms", max: "5ms")`.
#[must_use]
pub fn delay_distribution() -> Constructor<fn(&mut Fields<'_>) -> Delay> {
    DISTRIBUTIONS.form_with(parse_delay)
}

fn parse_delay(f: &mut Fields<'_>) -> Delay {
    let errors_before = f.cx.diagnostic_count();
    let delay = DISTRIBUTIONS.value_of(f.name())(f);
    // Skip validation after an error, because missing fields are read as zero.
    if !f.is_describing()
        && f.cx.diagnostic_count() == errors_before
        && let Err(error) = delay.sampler()
    {
        let field = match error {
            DelayError::Zero { field }
            | DelayError::Order { field, .. }
            | DelayError::Empty { field } => field,
        };
        let span = match f.has(field) {
            true => f.span_of(field),
            false => f.span(),
        };
        let diagnostic = Diagnostic::error(Code::S105, span, "invalid delay distribution");
        f.report(diagnostic.label(error.to_string()));
    }
    delay
}

/// Returns a delay distribution in scenario syntax.
pub(super) fn write_delay(delay: &Delay) -> RonValue {
    let time = to_quoted_ron::<SimDuration>;
    let (name, mut fields, max) = match delay {
        Delay::Fixed(delay) => ("Fixed", vec![("delay", time(delay))], &None),
        Delay::Uniform { min, max } => {
            ("Uniform", vec![("min", time(min)), ("max", time(max))], &None)
        }
        Delay::Empirical(delays) => ("Empirical", vec![("delays", RonValue::texts(delays))], &None),
        Delay::Exponential { mean, min, max } => {
            let fields = vec![("mean", time(mean)), ("min", time(min))];
            ("Exponential", fields, max)
        }
        Delay::Normal { mean, sd, min, max } => {
            let fields = vec![("mean", time(mean)), ("sd", time(sd)), ("min", time(min))];
            ("Normal", fields, max)
        }
        Delay::LogNormal { median, p99, min, max } => {
            let fields = [("median", median), ("p99", p99), ("min", min)];
            ("LogNormal", fields.map(|(key, it)| (key, time(it))).into(), max)
        }
        Delay::Pareto { scale, shape_ppm, max } => {
            let shape = to_unquoted_ron(&(f64::from(*shape_ppm) / 1e6));
            let fields = vec![("scale", time(scale)), ("shape", shape)];
            ("Pareto", fields, max)
        }
    };
    fields.extend(max.map(|max| ("max", time(&max))));
    RonValue::Struct(name.to_owned(), fields)
}

fn to_ppm(number: f64) -> u32 {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the value is between 1 and 1e9"
    )]
    let ppm = (number * 1e6).round() as u32;
    ppm
}
