//! The port of a Python class: a built-in one, with the operations and outputs that the class adds.

use std::marker::PhantomData;

use kernel::either::Either;
use kernel::overlay::Overlay;
use kernel::port_spec::{
    Boundary, BoundaryOf, Correlate, Correlation, Explainer, MetricSpec, PayloadScope, PortSpec,
    PropertySpec, ViolatedBound,
};
use kernel::prelude::*;
use kernel::property::{Adapted, Metric, Moment, Observation, Property};
use kernel::settings::Variation;
use kernel::text::Text;
use macros::payload;
use serde::{Serialize, Serializer};

use crate::message::Message;
use crate::name::Name;
use crate::value::{Value, shown_fields};

/// The port `P`, which also accepts any further operation and output.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Extended<P>(PhantomData<fn() -> P>);

/// The port of a class that derives directly from `Node`. It predefines no operations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct EmptyPort;

/// An operation with its arguments.
#[payload]
#[display("{operation}")]
pub struct Request {
    pub(crate) operation: Message,
    /// The argument that the workload makes unique.
    pub(crate) unique: Option<Name>,
}

/// An indication that a class adds to its port.
#[payload]
pub enum Indication {
    /// A call of `output`.
    #[display("{_0}")]
    Output(Message),
    /// The response to the request with this number, which counts the earlier requests to the same
    /// incarnation.
    #[display("{_1} returned {_2}")]
    Response(u64, Message, Value),
    /// A message to these nodes, as the recordings of version 0.2 store it. A node reports a probe
    /// instead.
    #[display("sends {_1}")]
    Transmission(Vec<NodeId>, Message),
}

/// An indication as `outputs` assertions see it: a variant that has the name of the output or of
/// the operation.
struct NamedFields {
    kind: Name,
    fields: Fields,
}

#[derive(Serialize)]
#[serde(rename = "$Fields")] // The entries are then named fields.
struct Fields(serde_json::Map<String, serde_json::Value>);

impl Serialize for NamedFields {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_variant("NamedFields", 0, self.kind.0, &self.fields)
    }
}

impl Request {
    fn payload(&mut self) -> Option<&mut Text> {
        let unique = self.unique?;
        self.operation.fields.iter_mut().find_map(|(name, value)| match value {
            Value::Str(text) if name.as_str() == unique.0 => Some(text),
            _ => None,
        })
    }
}

impl Indication {
    fn fields(&self) -> NamedFields {
        let (Indication::Output(message) | Indication::Response(_, message, _)) = self else {
            return NamedFields { kind: Name("#send"), fields: Fields(serde_json::Map::new()) };
        };
        let mut fields = serde_json::Map::from_iter(
            shown_fields(&message.fields)
                .iter()
                .map(|(name, it)| (name.as_str().to_owned(), it.to_json())),
        );
        if let Indication::Response(.., result) = self {
            fields.insert("returned".to_owned(), result.to_json());
        }
        NamedFields { kind: message.kind, fields: Fields(fields) }
    }
}

impl Port for EmptyPort {
    type Request = Never;
    type Indication = Never;
}

impl PortSpec for EmptyPort {
    type Operation = Never;

    fn request(operation: Never) -> Never {
        operation
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        Vec::new()
    }
}

impl<P: Port> Port for Extended<P> {
    type Request = Either<Req<P>, Request>;
    type Indication = Either<Ind<P>, Indication>;
}

const fn left<A, B>(value: &Either<A, B>) -> Option<&A> {
    match value {
        Either::Left(value) => Some(value),
        Either::Right(_) => None,
    }
}

fn adapt<P: Port>(property: Box<dyn Property<P>>) -> Box<dyn Property<Extended<P>>> {
    Box::new(Adapted::<Extended<P>, P>::new(property, left, left))
}

/// Creates the port's observer at position `I`. A [`MetricSpec`] cannot hold a closure.
fn observer<P: PortSpec, const I: usize>(
    overlay: &Overlay,
    period: Option<SimDuration>,
) -> Box<dyn Property<Extended<P>>> {
    adapt((P::observers()[I].observer)(overlay, period))
}

struct AdaptedExplainer<P>(Box<dyn Explainer<P>>);

impl<P: Port> Explainer<Extended<P>> for AdaptedExplainer<P> {
    fn observe(&mut self, moment: Moment, observation: &Observation<'_, Extended<P>>) {
        if let Some(observation) = observation.project(left, left) {
            self.0.observe(moment, &observation);
        }
    }

    fn finish(&self, name: &dyn Fn(NodeId) -> String) -> Option<(Moment, Vec<String>)> {
        self.0.finish(name)
    }
}

impl<P: PortSpec> PortSpec for Extended<P> {
    type Operation = P::Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = P::SAMPLE_OPERATIONS;
    const HAS_DELIVERY_METRIC: bool = P::HAS_DELIVERY_METRIC;
    const PAYLOAD_SCOPE: PayloadScope = P::PAYLOAD_SCOPE;
    const RESULT_KINDS: &'static [&'static str] = P::RESULT_KINDS;
    const LABELED_METRICS: &'static [Metric] = P::LABELED_METRICS;

    const CORRELATE: Option<Correlate<Self>> =
        Some(|observation| match (observation, P::CORRELATE) {
            (Observation::Indicated(_, Either::Right(Indication::Response(number, ..))), _) => {
                Some(Correlation::Finished(*number))
            }
            (Observation::Requested(_, Either::Left(_)), None) => Some(Correlation::Unsupported),
            (_, correlate) => correlate?(&observation.project(left, left)?),
        });

    const BOUNDARY: Option<BoundaryOf<Self>> = match P::BOUNDARY {
        Some(_) => Some(|observation| match observation {
            Observation::Requested(_, Either::Right(_)) => Some(Boundary::Start),
            _ => P::BOUNDARY?(&observation.project(left, left)?),
        }),
        None => None,
    };

    fn request(operation: P::Operation) -> Self::Request {
        Either::Left(P::request(operation))
    }

    fn payload(request: &mut Self::Request) -> Option<&mut Text> {
        match request {
            Either::Left(request) => P::payload(request),
            Either::Right(request) => request.payload(),
        }
    }

    fn nth_request(request: &Self::Request, n: u64) -> Self::Request {
        match request.clone() {
            Either::Left(request) => Either::Left(P::nth_request(&request, n)),
            Either::Right(mut request) => {
                if let Some(payload) = request.payload() {
                    *payload = payload.numbered(n);
                }
                Either::Right(request)
            }
        }
    }

    fn is_result(indication: &Self::Indication) -> bool {
        match indication {
            Either::Left(indication) => P::is_result(indication),
            Either::Right(indication) => !matches!(indication, Indication::Transmission(..)),
        }
    }

    fn output_fields(indication: &Self::Indication) -> impl Serialize {
        match indication {
            Either::Left(indication) => Either::Left(P::output_fields(indication)),
            Either::Right(indication) => Either::Right(indication.fields()),
        }
    }

    fn is_metric_sample(indication: &Self::Indication) -> bool {
        left(indication).is_some_and(P::is_metric_sample)
    }

    fn jepsen_history() -> Option<Box<dyn Explainer<Self>>> {
        Some(Box::new(AdaptedExplainer(P::jepsen_history()?)))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        let extend = |PropertySpec { info, checker }| PropertySpec {
            info,
            checker: Box::new(move |overlay| adapt(checker(overlay))),
        };
        P::properties().into_iter().map(extend).collect()
    }

    fn guarantees(property: &str) -> bool {
        P::guarantees(property)
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        let adapted = [observer::<P, 0>, observer::<P, 1>, observer::<P, 2>];
        let specs = P::observers().into_iter().enumerate();
        specs
            .map(|(index, it)| MetricSpec { metrics: it.metrics, observer: adapted[index] })
            .collect()
    }

    fn labeled_observer(
        name: &'static str,
        base: &str,
        label: &str,
    ) -> Option<Box<dyn Property<Self>>> {
        P::labeled_observer(name, base, label).map(adapt)
    }

    fn explainer(bound: &ViolatedBound<'_>) -> Option<Box<dyn Explainer<Self>>> {
        Some(Box::new(AdaptedExplainer(P::explainer(bound)?)))
    }
}
