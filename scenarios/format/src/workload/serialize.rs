//! Serializes a workload entry in scenario syntax.

use engine::sim::Ramp;
use kernel::random::Delay;
use kernel::time::SimDuration;
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use super::{RequestInterval, RequestSchedule, WorkloadEntry, mean_interval};
use crate::syntax::expr::format_number;
use crate::syntax::serialize::{OptionalFields, unless};
use crate::syntax::units::format_size;
use crate::values::delay::Distribution;

impl Serialize for WorkloadEntry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let WorkloadEntry {
            schedule,
            has_unique_payloads,
            repetition,
            node,
            operation,
            size,
            stream,
            span: _,
        } = self;
        let mut out = serializer.serialize_struct("WorkloadEntry", 3)?;
        schedule.serialize_fields(&mut out)?;
        out.optional("numbered", unless(true, *has_unique_payloads))?;
        out.optional("number", unless(1, repetition + 1))?;
        out.serialize_field("node", node)?;
        out.optional("stream", *stream)?;
        out.optional("size", size.map(format_size))?;
        out.serialize_field("do", &operation.value.without_defaults())?;
        out.end()
    }
}

#[derive(Serialize)]
struct RampSyntax {
    factor: f64,
    over: SimDuration,
}

impl RequestSchedule {
    fn serialize_fields<S: SerializeStruct>(&self, out: &mut S) -> Result<(), S::Error> {
        match self {
            RequestSchedule::Once { at } => out.serialize_field("at", at),
            RequestSchedule::Repeated {
                every: RequestInterval::Random(time @ Delay::Uniform { .. }),
                ramp: None,
                from: SimDuration::ZERO,
                until: None,
                count: Some(1),
            } => out.serialize_field("at", &Distribution(time)),
            RequestSchedule::Repeated { every, ramp, from, until, count } => {
                let ramp = ramp.map(|Ramp { permille, duration }| RampSyntax {
                    factor: f64::from(permille) / 1e3,
                    over: duration,
                });
                out.optional("at", unless(SimDuration::ZERO, *from))?;
                every.serialize_fields(out)?;
                out.optional("ramp", ramp)?;
                out.optional("until", *until)?;
                out.optional("count", *count)
            }
        }
    }
}

impl RequestInterval {
    fn serialize_fields<S: SerializeStruct>(&self, out: &mut S) -> Result<(), S::Error> {
        match self {
            RequestInterval::Period(period) => out.serialize_field("every", period),
            RequestInterval::Random(delay) => out.serialize_field("every", &Distribution(delay)),
            RequestInterval::Poisson(mean) => {
                out.serialize_field("rate", &format!("{}/s", format_number(shortest_rate(*mean))))
            }
            RequestInterval::ClosedLoop { clients, think } => {
                out.serialize_field("clients", clients)?;
                match think {
                    Delay::Fixed(time) => out.optional("think", unless(SimDuration::ZERO, *time)),
                    random => out.serialize_field("think", &Distribution(random)),
                }
            }
        }
    }
}

/// Returns the rate with the fewest decimal places that has this mean interval.
pub(super) fn shortest_rate(mean: SimDuration) -> f64 {
    let exact = 1e9 / mean.as_nanos() as f64;
    let scales = (0..=15).map(|places| 10_u64.pow(places) as f64);
    let mut rounded = scales.map(|scale| (exact * scale).round() / scale);
    rounded.find(|rate| mean_interval(*rate) == Some(mean)).unwrap_or(exact)
}
