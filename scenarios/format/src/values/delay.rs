//! Declares the delay distributions, which several fields share.

use std::sync::Arc;

use kernel::random::{Delay, DelayError};
use kernel::time::SimDuration;
use serde::{Serialize, Serializer};

use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Constructor, list};
use crate::syntax::scalars::{number, time};
use crate::values::reduce::{Reduce, Selector, rounded_down};

options! {
    pub(crate) DISTRIBUTIONS: OptionParser<Delay> = {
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
        let span = if f.has(field) { f.span_of(field) } else { f.span() };
        let diagnostic = Diagnostic::error(Code::S105, span, "invalid delay distribution");
        f.report(diagnostic.label(error.to_string()));
    }
    delay
}

/// A delay distribution that serializes in scenario syntax.
#[derive(Serialize)]
#[serde(transparent)]
pub(crate) struct Distribution<'d>(#[serde(with = "DelaySyntax")] pub(crate) &'d Delay);

#[derive(Serialize)]
#[serde(remote = "Delay")]
enum DelaySyntax {
    Fixed(SimDuration),
    Uniform {
        min: SimDuration,
        max: SimDuration,
    },
    Exponential {
        mean: SimDuration,
        #[serde(skip_serializing_if = "is_zero")]
        min: SimDuration,
        #[serde(skip_serializing_if = "Option::is_none")]
        max: Option<SimDuration>,
    },
    Normal {
        mean: SimDuration,
        sd: SimDuration,
        #[serde(skip_serializing_if = "is_zero")]
        min: SimDuration,
        #[serde(skip_serializing_if = "Option::is_none")]
        max: Option<SimDuration>,
    },
    LogNormal {
        median: SimDuration,
        p99: SimDuration,
        #[serde(skip_serializing_if = "is_zero")]
        min: SimDuration,
        #[serde(skip_serializing_if = "Option::is_none")]
        max: Option<SimDuration>,
    },
    Pareto {
        scale: SimDuration,
        #[serde(rename = "shape", serialize_with = "serialize_ppm")]
        shape_ppm: u32,
        #[serde(skip_serializing_if = "Option::is_none")]
        max: Option<SimDuration>,
    },
    Empirical(#[serde(serialize_with = "<[_]>::serialize")] Arc<[SimDuration]>),
}

fn is_zero(duration: &SimDuration) -> bool {
    *duration == SimDuration::ZERO
}

fn serialize_ppm<S: Serializer>(ppm: &u32, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(f64::from(*ppm) / 1e6)
}

/// Returns the longest delay of a distribution, or [`SimDuration::MAX`] if it has no bound.
pub(crate) fn upper_bound(delay: &Delay) -> SimDuration {
    delay.sampler().map_or(SimDuration::MAX, |it| it.upper_bound())
}

/// A distribution may narrow, but not widen: the protocol may rely on its bounds. A constant comes
/// first, because it does not depend on the seed.
impl Reduce for Delay {
    fn reduce(&mut self, selector: &mut Selector) {
        let (min, typical, max) = match *self {
            Delay::Fixed(_) => return,
            Delay::Empirical(ref delays) => {
                let mut delays = delays.to_vec();
                let extremes = [delays.iter().max(), delays.iter().min()];
                selector.replace(self, extremes.into_iter().flatten().copied().map(Delay::Fixed));
                if !selector.is_done() {
                    selector.remove_items(&mut delays, |_| true);
                    *self = Delay::Empirical(delays.into());
                }
                return;
            }
            Delay::Uniform { min, max } => (min, min, Some(max)),
            Delay::Exponential { mean, min, max } => (min, mean, max),
            Delay::Normal { mean, sd: _, min, max } => (min, mean, max),
            Delay::LogNormal { median, p99: _, min, max } => (min, median, max),
            Delay::Pareto { scale, shape_ppm: _, max } => (scale, scale, max),
        };
        let bounds = min..=max.unwrap_or(SimDuration::MAX);
        let round_values = |delay: SimDuration| {
            let rounded = rounded_down(delay.as_nanos()).map(SimDuration::from_nanos);
            rounded.into_iter().chain([delay]).filter(|it| bounds.contains(it))
        };
        let constants = max.into_iter().chain([typical]).flat_map(round_values);
        selector.replace(self, constants.map(Delay::Fixed));
        if let Delay::Uniform { max, .. } = self {
            selector.replace(max, round_values(*max));
        }
    }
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
