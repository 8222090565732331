//! The parts of a [send buffer](super::send_buffer) that few pairs of nodes need.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};
use core::ops::Deref;

use super::congestion::CongestionState;
use super::probes::ProbeQueue;
use super::silence::Silence;
use super::slow_period::SlowPeriod;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Rare<M> {
    /// Messages that are waiting for space in the window. It is never empty.
    #[expect(clippy::box_collection, reason = "a pointer is a quarter of the size")]
    pub(super) backlog: Option<Box<VecDeque<M>>>,
    /// The number of times that the timeout has doubled since the last RTT sample. New messages
    /// start with it.
    pub(super) backoffs: u8,
    /// The latest silence of the receiver, until an ack arrives after its burst.
    pub(super) silence: Option<Silence>,
    pub(super) slow_period: Option<SlowPeriod>,
    /// The order of the retransmissions while the receiver is silent.
    pub(super) probes: Option<Box<ProbeQueue>>,
    /// The congestion control state, or `None` if congestion control is disabled.
    pub(super) congestion: Option<Box<CongestionState>>,
}

/// A [`Rare`] that is allocated at its first change. Comparisons ignore the allocation.
#[derive(Clone, Debug)]
pub(super) struct LazyRare<M>(Option<Box<Rare<M>>>);

impl<M> LazyRare<M> {
    const EMPTY: Rare<M> = Rare {
        backlog: None,
        backoffs: 0,
        silence: None,
        slow_period: None,
        probes: None,
        congestion: None,
    };

    pub(super) const fn new() -> Self {
        LazyRare(None)
    }

    pub(super) fn allocate(&mut self) -> &mut Rare<M> {
        self.0.get_or_insert_with(|| Box::new(Self::EMPTY))
    }

    /// Returns `None` if nothing has changed yet.
    pub(super) fn get_mut(&mut self) -> Option<&mut Rare<M>> {
        self.0.as_deref_mut()
    }

    pub(super) fn congestion_mut(&mut self) -> Option<&mut CongestionState> {
        self.get_mut()?.congestion.as_deref_mut()
    }

    pub(super) fn silence_mut(&mut self) -> Option<&mut Silence> {
        self.get_mut()?.silence.as_mut()
    }
}

impl<M> Deref for LazyRare<M> {
    type Target = Rare<M>;

    #[inline]
    fn deref(&self) -> &Rare<M> {
        self.0.as_deref().unwrap_or(const { &Self::EMPTY })
    }
}

impl<M: PartialEq> PartialEq for LazyRare<M> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl<M: Eq> Eq for LazyRare<M> {}

impl<M: Hash> Hash for LazyRare<M> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}
