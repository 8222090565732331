//! Probes, through which a property observes the state or the messages of a layer.

use core::any::{Any, TypeId};
use core::fmt;
use std::sync::Arc;

use serde::Serialize;

use crate::id::NodeId;

/// A value that a node reports to the checker of one property. It is no event, so it changes no
/// run.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Probe {
    /// The name of the property.
    pub property: &'static str,
    /// The value, in the [wire encoding](crate::wire).
    pub bytes: Vec<u8>,
}

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a probe for {}", self.property)
    }
}

type StateReader = dyn Fn(&dyn Any, NodeId) -> Option<bool> + Send + Sync;
type RequestReader = dyn Fn(&dyn Any) -> Option<Vec<u8>> + Send + Sync;

/// The place from which the probes of one property come.
#[derive(Clone)]
pub struct ProbeSource {
    /// The name of the property.
    pub property: &'static str,
    reader: Reader,
}

#[derive(Clone)]
enum Reader {
    State(Arc<StateReader>),
    /// Reads the requests that the layer with this type passes down.
    Request(TypeId, Arc<RequestReader>),
}

impl ProbeSource {
    /// Returns the source of a predicate on each layer of type `L`. It returns `None` if the layer
    /// has no state yet.
    pub fn of_state<L: 'static>(
        property: &'static str,
        holds: impl Fn(&L, NodeId) -> Option<bool> + Send + Sync + 'static,
    ) -> ProbeSource {
        let read = move |layer: &dyn Any, node: NodeId| holds(layer.downcast_ref()?, node);
        ProbeSource { property, reader: Reader::State(Arc::new(read)) }
    }

    /// Returns the source of the requests of type `R` that the layer `L` passes down.
    pub fn of_requests<L: 'static, R: 'static>(
        property: &'static str,
        encode: impl Fn(&R) -> Option<Vec<u8>> + Send + Sync + 'static,
    ) -> ProbeSource {
        let read = move |request: &dyn Any| encode(request.downcast_ref()?);
        ProbeSource { property, reader: Reader::Request(TypeId::of::<L>(), Arc::new(read)) }
    }
}

/// The sources of the asserted properties.
#[derive(Clone, Default)]
pub struct Probes {
    sources: Vec<ProbeSource>,
    reads_state: bool,
    reads_requests: bool,
}

impl Probes {
    /// Adds a source, unless its property has one.
    pub fn add(&mut self, source: ProbeSource) {
        if self.sources.iter().all(|known| known.property != source.property) {
            match source.reader {
                Reader::State(_) => self.reads_state = true,
                Reader::Request(..) => self.reads_requests = true,
            }
            self.sources.push(source);
        }
    }

    /// Returns whether a property has a predicate on the state.
    #[inline]
    #[must_use]
    pub const fn reads_state(&self) -> bool {
        self.reads_state
    }

    /// Returns whether a property observes the requests of a layer.
    #[inline]
    #[must_use]
    pub const fn reads_requests(&self) -> bool {
        self.reads_requests
    }

    /// Evaluates the predicates on the layers of a node. One that applies to several layers must hold
    /// in all.
    #[must_use]
    pub fn of_state(&self, layers: &[&dyn Any], node: NodeId) -> Vec<Probe> {
        let probe = |source: &ProbeSource| {
            let Reader::State(read) = &source.reader else { return None };
            let holds = layers.iter().filter_map(|layer| read(*layer, node)).min()?;
            Some(Probe { property: source.property, bytes: crate::wire::encode(&holds) })
        };
        self.sources.iter().filter_map(probe).collect()
    }

    /// Returns the probes for a request of the layer with the type `layer`.
    #[cold]
    #[must_use]
    pub fn of_request(&self, layer: TypeId, request: &dyn Any) -> Vec<Probe> {
        let probe = |source: &ProbeSource| match &source.reader {
            Reader::Request(probed, read) if *probed == layer => {
                Some(Probe { property: source.property, bytes: read(request)? })
            }
            _ => None,
        };
        self.sources.iter().filter_map(probe).collect()
    }
}

impl fmt::Debug for Probes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.sources.iter().map(|source| source.property)).finish()
    }
}
