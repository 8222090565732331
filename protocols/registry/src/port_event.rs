//! The requests and indications of any port, for scripts in other languages.

use kernel::canonical::digest;
use kernel::port_spec::{Correlation, PortSpec};
use kernel::property::Observation;
use serde::Serialize;
use serde_json::Value;

use crate::RegistryEntry;
use crate::engine_builder::EncodedObservation;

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
    /// The contents, in serde's representation. It is `null` if there are none, or if JSON cannot
    /// represent them.
    pub value: Value,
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
                Observation::Indicated(_, it) => Some(Indication::new(
                    digest(it).kind,
                    serde_json::to_value(it).unwrap_or_default(),
                    it.to_string(),
                )),
                _ => None,
            },
        })
    }
}

impl Indication {
    /// Removes the names of the variants from `value`.
    fn new(kind: &'static str, mut value: Value, text: String) -> Indication {
        for tag in ["Left", "Right", "Left", kind] {
            if let Some(contents) = value.get_mut(tag) {
                value = contents.take();
            }
        }
        Indication {
            kind,
            value: if value == kind && text == kind { Value::Null } else { value },
            text,
        }
    }
}
