//! A ready-made port for a protocol with its own requests and outputs.
//!
//! Define a [`Port`] and a [`PortSpec`] instead if several protocols share an abstraction.

use core::fmt;
use core::marker::PhantomData;
use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::canonical::digest;
use crate::either::Either;
use crate::id::NodeId;
use crate::port::{Payload, Port, impl_marker_traits};
use crate::port_spec::{Correlate, Correlation, MetricSpec, PortSpec, PropertySpec};
use crate::property::{
    CheckResult, Checker, Column, Description, Metric, Moment, Observation, Operations, Property,
    PropertyInfo, PropertyKind, RunEnd, Sample, Source, Violation, leads_to,
};
use crate::settings::metadata::ParameterType;
use crate::text::Text;
use InterfaceOutput::{Notification, Response};

/// The port of a protocol with the requests `R` and the outputs `O`.
///
/// `R` is an enum with `#[payload]` and `#[derive(Settings)]`, whose variants are the operations of
/// a workload. Their arguments are named fields with docstrings. `O` is any payload. A node emits
/// it with [`respond`] or [`notify`].
///
/// The port has the property `termination`, which requires a response to every request, and the
/// metric `latency`. These and closed-loop clients ignore notifications. If some request has no
/// response, state its effect with [`liveness`] instead of asserting `termination`.
///
/// A response belongs to the oldest outstanding request of its node that equals the named one.
/// To measure concurrent requests separately, give them different arguments.
///
/// # Examples
///
/// ```
/// use stormglass::prelude::*;
///
/// /// The values of `do` in a workload, such as `Add(amount: 2)`.
/// #[payload]
/// #[derive(Settings)]
/// enum Request {
///     /// Add to the counter.
///     Add {
///         /// The number to add.
///         amount: u64,
///     },
/// }
///
/// #[payload]
/// struct Total(u64);
///
/// #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
/// struct Counter(u64);
///
/// impl Protocol for Counter {
///     type Offers = Interface<Request, Total>;
///     type Needs = Link<Never, Reliable>;
///     type Timer = Never;
///     type Disk = ();
///
///     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
///         if let Event::Request(request @ Request::Add { amount }) = event {
///             self.0 += amount;
///             fx.respond(request, Total(self.0));
///         }
///     }
/// }
/// ```
///
/// [`liveness`]: crate::protocol_spec::Properties::liveness
/// [`respond`]: crate::protocol::Effects::respond
/// [`notify`]: crate::protocol::Effects::notify
pub struct Interface<R, O>(PhantomData<fn() -> (R, O)>);

impl_marker_traits!(Interface);

/// An indication of an [`Interface`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum InterfaceOutput<R, O> {
    /// A request of this node, and the output that completes it.
    Response(R, O),
    /// An output that completes no request.
    Notification(O),
}

impl<R, O> InterfaceOutput<R, O> {
    /// Returns the output, without its request.
    pub const fn output(&self) -> &O {
        match self {
            Response(_, output) | Notification(output) => output,
        }
    }
}

impl<R: fmt::Display, O: fmt::Display> fmt::Display for InterfaceOutput<R, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response(request, output) => write!(f, "{request} returned {output}"),
            Notification(output) => output.fmt(f),
        }
    }
}

/// The [kind](crate::canonical::Digest::kind) of an output that has no name, such as a number.
mod fallback_kind {
    #[derive(serde::Serialize, serde::Deserialize)]
    pub struct Response;

    #[derive(serde::Serialize, serde::Deserialize)]
    pub struct Notification;
}

/// Serializes the output first, so that it determines the kind.
impl<R: Serialize, O: Serialize> Serialize for InterfaceOutput<R, O> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = match self {
            Response(request, output) => Either::Left((output, fallback_kind::Response, request)),
            Notification(output) => Either::Right((output, fallback_kind::Notification)),
        };
        fields.serialize(serializer)
    }
}

impl<'de, R: Deserialize<'de>, O: Deserialize<'de>> Deserialize<'de> for InterfaceOutput<R, O> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match Either::deserialize(deserializer)? {
            Either::Left((output, fallback_kind::Response, request)) => Response(request, output),
            Either::Right((output, fallback_kind::Notification)) => Notification(output),
        })
    }
}

impl<R: Payload, O: Payload> Port for Interface<R, O> {
    type Request = R;
    type Indication = InterfaceOutput<R, O>;
}

impl<R: Payload + ParameterType + Send + Sync, O: Payload> PortSpec for Interface<R, O> {
    type Operation = R;

    const CORRELATE: Option<Correlate<Self>> = Some(|observation| match observation {
        Observation::Requested(_, request) => Some(Correlation::Started(digest(request).hash)),
        Observation::Indicated(_, Response(request, _)) => {
            Some(Correlation::Finished(digest(request).hash))
        }
        _ => None,
    });

    fn request(operation: R) -> R {
        operation
    }

    fn payload(request: &mut R) -> Option<&mut Text> {
        request.unique_text()
    }

    fn is_result(indication: &InterfaceOutput<R, O>) -> bool {
        matches!(indication, Response(..))
    }

    fn output_fields(indication: &InterfaceOutput<R, O>) -> impl Serialize {
        indication.output()
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        let description = "Every request to a correct node gets a response.";
        let info = PropertyInfo::new("termination", PropertyKind::Liveness, description);
        vec![PropertySpec::new(info, |_| termination())]
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        const METRICS: &[Metric] =
            &[Metric::durations(LATENCY, "time from a request to its response").of_results()];
        vec![MetricSpec {
            metrics: METRICS,
            observer: |_, _| Box::new(Latency(Operations::default())),
        }]
    }
}

/// Checks that every request gets its own response. A crash waives the requests of that node.
fn termination<R: Payload, O: Payload>() -> impl Checker<Interface<R, O>> {
    leads_to::<Interface<R, O>, (NodeId, R, u64), (), BTreeMap<NodeId, u64>>(
        "request",
        BTreeMap::new(),
        |ledger, counts, observation| match *observation {
            Observation::Requested(node, request) => {
                let count = counts.entry(node).or_default();
                *count += 1;
                ledger.open((node, request.clone(), *count), node, Source::Volatile(node), ());
            }
            Observation::Indicated(node, Response(request, _)) => {
                let oldest = ledger.first_key_from(&(node, request.clone(), 0));
                if let Some(key) = oldest.filter(|key| key.0 == node && key.1 == *request) {
                    ledger.meet(&key.clone());
                }
            }
            _ => (),
        },
        |unmet| {
            let (node, request, _) = unmet.key;
            let status = unmet.status.describe("got its response", "got no response");
            Description::about(request, format!("{request} at {} {status}", node.named()))
        },
    )
}

const LATENCY: &str = "latency";

/// An observer that measures the time from each request to its response.
#[derive(Clone, Hash)]
struct Latency<R>(Operations<(NodeId, R)>);

impl<R: Payload, O: Payload> Property<Interface<R, O>> for Latency<R> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Interface<R, O>>,
    ) -> Result<(), Violation> {
        self.0.observe(moment, observation);
        match *observation {
            Observation::Requested(node, request) => {
                self.0.start_another((node, request.clone()), node, moment.at);
            }
            Observation::Indicated(node, Response(request, _)) => {
                self.0.end(&(node, request.clone()), moment, [Sample::Elapsed]);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        CheckResult::Measured(self.0.measure([(LATENCY, Column::Latency)], [], end))
    }
}
