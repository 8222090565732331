//! The requests and indications of any port, for scripts in other languages.

use kernel::canonical::digest;
use kernel::port_spec::{Correlation, PortSpec};
use kernel::property::Observation;
use serde::Serialize;

use crate::RegistryEntry;
use crate::engine_builder::EncodedObservation;
use crate::value::{Record, Value};

/// An observation without the types of its port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortEvent {
    /// The role of the observation in a request-response exchange.
    pub correlation: Option<Correlation>,
    /// The indication, if the observation is one.
    pub indication: Option<Indication>,
}

/// An indication without its type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Indication {
    /// The name of the type or variant, such as `Committed`.
    pub kind: &'static str,
    /// The contents, in serde's JSON representation. It is `null` if there are none.
    pub value: serde_json::Value,
    /// The contents as an `outputs` assertion sees them. Unlike `value`, they are plain JSON for a
    /// Python protocol.
    #[serde(skip)]
    pub fields: serde_json::Value,
    /// The text in traces.
    pub text: String,
}

impl PortEvent {
    /// Converts an observation of a run of `protocol`. Returns `None` if it belongs to another
    /// port.
    #[must_use]
    pub fn new(protocol: &RegistryEntry, observation: &EncodedObservation) -> Option<PortEvent> {
        (protocol.port_event)(observation)
    }

    pub(crate) fn decode<P: PortSpec>(observation: &EncodedObservation) -> Option<PortEvent> {
        observation.decode::<P, _>(|observation| PortEvent {
            correlation: P::CORRELATE.map_or(Some(Correlation::Unsupported), |it| it(observation)),
            indication: match observation {
                Observation::Indicated(_, it) => {
                    let kind = digest(it).kind;
                    Some(Indication {
                        kind,
                        value: contents(kind, Value::new(it)),
                        fields: contents(kind, Value::new(&P::output_fields(it))),
                        text: it.to_string(),
                    })
                }
                _ => None,
            },
        })
    }
}

/// Removes the variants that route `value` or state its kind.
fn contents(kind: &'static str, value: Value) -> serde_json::Value {
    let contents = match value.without_routing() {
        Value::Record(Record { variant, contents, .. }) if variant == Some(kind) => {
            contents.map_or(Value::None, |it| *it)
        }
        value => value,
    };
    contents.to_json()
}
