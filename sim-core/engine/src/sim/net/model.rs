//! The network model: topology, latency, loss, duplication, corruption and bandwidth.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::random::{Delay, DrawKey, Probability, Sampler};
use kernel::time::{SimDuration, SimTime};

use super::copy::Transit;
use super::script::MessageScript;
use crate::sim::node_set::NodeBitSet;
use crate::trace::FaultNumber;

/// The model of a fair-loss network, which applies to all messages between two different nodes.
///
/// A message from a node to itself bypasses the network and always arrives immediately.
#[derive(Clone, Debug)]
pub struct NetworkModel {
    /// The topology. Messages to a node that is not a neighbor are dropped.
    pub overlay: Overlay,
    /// Whether all nodes share one medium (a bus). A multicast is then a single frame, and only one
    /// node can transmit at a time.
    pub shared_medium: bool,
    /// The model for channels that are not listed in [`NetworkModel::overrides`].
    pub default_channel: ChannelModel,
    /// Models for specific channels. The last matching entry applies.
    pub overrides: Vec<ChannelOverride>,
    /// Propagation delays, which add to the channel latency.
    pub distances: Distances,
    /// The paths of messages through a physical network below the overlay. Each edge of a path adds
    /// the latency, the distance, the loss and the queue of its own channel. All other settings are
    /// those of the channel between the endpoints.
    pub router: Option<Arc<dyn Router>>,
    /// The limits on everything that one node sends.
    pub uplinks: HostLimits,
    /// The limits on everything that one node receives.
    pub downlinks: HostLimits,
    /// The bytes that each packet takes in a queue, in addition to its part of a message.
    pub header_bytes: u32,
    /// Selects the frames that include their own headers, by their kind, if only some do.
    pub has_own_headers: Option<fn(&str) -> bool>,
    /// The kinds of the messages that are sent again if the network loses them, as by TCP.
    pub retransmitted_kinds: &'static [&'static str],
    /// The maximum size of a packet in bytes, including its header. A larger message is fragmented,
    /// and is lost if one of its fragments is. `None` means that every message is one packet, and
    /// that its size is unlimited.
    pub mtu: Option<u32>,
    /// Whether frames carry a checksum, so that corrupted ones are dropped.
    pub checksum: bool,
    /// Whether messages that cross a partition are buffered until the partition heals, which models
    /// reliable links. If `false`, these messages are dropped.
    pub buffer_during_partition: bool,
    /// Whether messages with a forged sender are rejected, which models authenticated links.
    pub authenticated: bool,
    /// Optional delay bound after a global stabilization time.
    pub partial_synchrony: Option<PartialSynchrony>,
    /// Individual copies with an additional delay.
    pub delayed_messages: Option<DelayedMessages>,
}

/// The bytes that each packet takes in a queue, in addition to its part of a message: the Ethernet,
/// IPv4 and UDP headers. Linux counts the same bytes toward a rate limit.
pub const HEADER_BYTES: u32 = 14 + 20 + 8;

/// The delay bound that is assumed for a source of delay that has no bound in the network model,
/// such as queueing.
pub(crate) const MAX_HOLD_TIME: SimDuration = SimDuration::from_secs(60);

/// The rates of the uplinks or the downlinks of some nodes. The last matching entry applies, and
/// the other nodes are unlimited.
#[derive(Clone, Debug, Default)]
pub struct HostLimits(pub Vec<(NodeBitSet, Bandwidth)>);

impl HostLimits {
    /// Returns the limit of a node.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Option<Bandwidth> {
        self.0.iter().rfind(|(nodes, _)| nodes.contains(node)).map(|(_, limit)| *limit)
    }
}

/// A static routing table.
pub trait Router: fmt::Debug + Send + Sync {
    /// Returns the node before `to` on the path from `from`, which is `from` if the path has one
    /// edge.
    fn last_relay(&self, from: NodeId, to: NodeId) -> NodeId;
}

/// An edge on the path of a message.
#[derive(Clone, Copy)]
pub(crate) struct Hop<'m> {
    pub(crate) edge: (NodeId, NodeId),
    pub(crate) model: &'m ChannelModel,
    /// The ordinal of the draws on this edge. The message's own ordinal has 32 bits, and the rest
    /// count the edges.
    pub(crate) ordinal: u64,
}

impl NetworkModel {
    /// Creates a fully connected, lossless network with a latency of 1 ms.
    #[must_use]
    pub fn new(nodes: u32) -> NetworkModel {
        NetworkModel {
            overlay: Overlay::complete(nodes),
            shared_medium: false,
            default_channel: ChannelModel::default(),
            overrides: Vec::new(),
            distances: Distances::None,
            router: None,
            uplinks: HostLimits::default(),
            downlinks: HostLimits::default(),
            header_bytes: HEADER_BYTES,
            has_own_headers: None,
            retransmitted_kinds: &[],
            mtu: None,
            checksum: true,
            buffer_during_partition: false,
            authenticated: false,
            partial_synchrony: None,
            delayed_messages: None,
        }
    }

    /// Removes all modeled delay, loss, duplication and corruption, so that only the real transport
    /// affects messages. Keeps the topology and the assumed link guarantees.
    #[must_use]
    pub fn without_emulation(mut self) -> NetworkModel {
        let is_fifo = self.default_channel.fifo && self.buffer_during_partition;
        self.default_channel = ChannelModel {
            latency: Delay::Fixed(SimDuration::ZERO)
                .sampler()
                .expect("a fixed delay should be a valid distribution"),
            fifo: is_fifo,
            fault_numbers: self.default_channel.fault_numbers,
            ..ChannelModel::default()
        };
        self.overrides.clear();
        self.distances = Distances::None;
        self.router = None;
        self.uplinks = HostLimits::default();
        self.downlinks = HostLimits::default();
        self.partial_synchrony = None;
        self.delayed_messages = None;
        self
    }

    /// Returns whether any path has a limited rate.
    #[must_use]
    pub fn has_rates(&self) -> bool {
        let mut channels = self.overrides.iter().map(|it| &it.model).chain([&self.default_channel]);
        !self.uplinks.0.is_empty()
            || !self.downlinks.0.is_empty()
            || channels.any(|it| it.bandwidth.is_some())
    }

    /// Returns the latest time at which a packet that leaves its sender at `departure` arrives,
    /// apart from its time in queues.
    pub(super) fn latest_arrival(&self, departure: SimTime) -> Option<SimTime> {
        let PartialSynchrony { gst, bound } = self.partial_synchrony?;
        Some(departure.max(SimTime::ZERO.after(gst)).after(bound))
    }

    /// Returns the propagation delay of one edge. `key` and `entity` select the draws.
    pub(super) fn edge_delay(
        &self,
        Hop { edge, model, ordinal }: Hop<'_>,
        (key, entity): (&DrawKey, u64),
        NodeId(lane): NodeId,
    ) -> SimDuration {
        let latency = model.latency.sample(key.at(entity, ordinal), lane);
        latency.saturating_add(self.distances.between(edge.0, edge.1))
    }

    /// Returns the global stabilization time, if there is one.
    pub(crate) fn gst(&self) -> Option<SimTime> {
        let synchrony = self.partial_synchrony.as_ref()?;
        Some(SimTime::ZERO.after(synchrony.gst))
    }

    /// Returns the model of the channel from `from` to `to`. This is the last matching override, or
    /// the default if no override matches.
    #[must_use]
    pub fn channel_model(&self, from: NodeId, to: NodeId) -> &ChannelModel {
        let applies = |entry: &&ChannelOverride| entry.from.contains(from) && entry.to.contains(to);
        let matching = self.overrides.iter().rfind(applies);
        matching.map_or(&self.default_channel, |entry| &entry.model)
    }

    /// Returns the edges on the path of a copy, last edge first. `model` is the channel between its
    /// endpoints.
    #[inline]
    pub(crate) fn hops<'m>(
        &'m self,
        model: &'m ChannelModel,
        copy: Transit,
    ) -> impl Iterator<Item = Hop<'m>> {
        self.hops_between(model, copy.from, copy.to, copy.ordinal)
    }

    #[inline]
    fn hops_between<'m>(
        &'m self,
        model: &'m ChannelModel,
        from: NodeId,
        to: NodeId,
        ordinal: u64,
    ) -> impl Iterator<Item = Hop<'m>> {
        let into = move |node, ordinal| match &self.router {
            None => Hop { edge: (from, node), model, ordinal },
            Some(router) => {
                let relay = router.last_relay(from, node);
                Hop { edge: (relay, node), model: self.channel_model(relay, node), ordinal }
            }
        };
        std::iter::successors(Some(into(to, ordinal)), move |hop| {
            (hop.edge.0 != from).then(|| into(hop.edge.0, hop.ordinal + (1 << 32)))
        })
    }

    /// Returns whether the channel between two neighbors delivers no message.
    pub(crate) fn loses_everything(&self, from: NodeId, to: NodeId) -> bool {
        let channel = self.channel_model(from, to);
        let mut path = self.hops_between(channel, from, to, 0);
        self.checksum && channel.corrupt == Probability::ALWAYS
            || path.any(|hop| hop.model.loss.is_total())
    }

    /// Returns whether some channel can deliver a corrupted message.
    pub(crate) fn delivers_corrupted(&self) -> bool {
        let overrides = self.overrides.iter().map(|entry| &entry.model);
        let mut channels = overrides.chain([&self.default_channel]);
        !self.checksum && channels.any(|channel| !channel.corrupt.is_never())
    }

    /// Returns whether the model is stateless and the same for all channels.
    pub(crate) fn is_uniform(&self) -> bool {
        self.overlay.is_complete()
            && !self.shared_medium
            && self.overrides.is_empty()
            && matches!(self.distances, Distances::None)
            && self.router.is_none()
            && !self.has_rates()
            && self.partial_synchrony.is_none()
            && self.delayed_messages.is_none()
            && self.default_channel.is_uniform()
    }

    /// Returns whether the network is uniform and only delays messages.
    pub(crate) fn only_delays(&self) -> bool {
        let is_lossless = matches!(self.default_channel.loss, Loss::Bernoulli(p) if p.is_never());
        self.is_uniform() && is_lossless && self.default_channel.duplicate.is_never()
    }

    /// Returns the maximum delay that the channel model can assign to a copy, plus `fault_delay`.
    pub(crate) fn max_delay(
        &self,
        from: NodeId,
        to: NodeId,
        fault_delay: SimDuration,
    ) -> SimDuration {
        let model = self.channel_model(from, to);
        let is_unbounded = self.has_rates() || self.router.is_some();
        let queueing_delay = if is_unbounded { MAX_HOLD_TIME } else { SimDuration::ZERO };
        let is_scripted = self.delayed_messages.is_some();
        let scripted_delay = if is_scripted { MAX_HOLD_TIME } else { SimDuration::ZERO };
        let latency = model.latency.upper_bound().min(MAX_HOLD_TIME);
        let distance = self.distances.between(from, to);
        let delays = [latency, distance, queueing_delay, fault_delay, scripted_delay]
            .map(SimDuration::as_nanos);
        SimDuration::from_nanos(delays.into_iter().fold(0, u64::saturating_add))
    }
}

/// Propagation delays that depend on the distance between nodes.
#[derive(Clone, Debug)]
pub enum Distances {
    /// No additional delay.
    None,
    /// Delays between regions. Each node belongs to one region.
    Regions {
        /// Region of each node. The list repeats if it is shorter than the number of nodes.
        node_regions: Vec<u32>,
        /// Number of regions.
        count: u32,
        /// Matrix of delays in row-major order, with one row per source region.
        delays: Vec<SimDuration>,
    },
    /// A delay for each channel. Unlisted channels have no additional delay.
    Channels(BTreeMap<(NodeId, NodeId), SimDuration>),
}

impl Distances {
    /// Returns the propagation delay from `from` to `to`.
    #[must_use]
    pub fn between(&self, from: NodeId, to: NodeId) -> SimDuration {
        match self {
            Distances::None => SimDuration::ZERO,
            Distances::Regions { node_regions, count, delays } => {
                let region = |node: NodeId| node_regions[node.index() % node_regions.len()];
                let index = u64::from(region(from)) * u64::from(*count) + u64::from(region(to));
                let index = usize::try_from(index).ok();
                index.and_then(|index| delays.get(index)).copied().unwrap_or_default()
            }
            Distances::Channels(delays_by_channel) => {
                delays_by_channel.get(&(from, to)).copied().unwrap_or_default()
            }
        }
    }
}

/// A channel model that replaces the default between two sets of nodes.
#[derive(Clone, Debug)]
pub struct ChannelOverride {
    /// Source nodes.
    pub from: NodeBitSet,
    /// Destination nodes.
    pub to: NodeBitSet,
    /// Model for these channels.
    pub model: ChannelModel,
}

/// The model of a unidirectional channel.
#[derive(Clone, Debug)]
pub struct ChannelModel {
    /// Latency distribution.
    pub latency: Sampler,
    /// Loss model.
    pub loss: Loss,
    /// Probability that a message that is not lost is duplicated. The duplicate has an independent
    /// delay.
    pub duplicate: Probability,
    /// Probability that one bit of a message is flipped.
    pub corrupt: Probability,
    /// Whether messages arrive in the order in which they were sent.
    pub fifo: bool,
    /// Bandwidth limit, or `None` for unlimited bandwidth.
    pub bandwidth: Option<Bandwidth>,

    /// Fault numbers under which this channel's faults are counted.
    pub fault_numbers: ChannelFaultNumbers,
}

impl Default for ChannelModel {
    fn default() -> ChannelModel {
        let latency = Delay::Fixed(SimDuration::from_millis(1))
            .sampler()
            .expect("a fixed delay should be a valid distribution");
        ChannelModel {
            latency,
            loss: Loss::NEVER,
            duplicate: Probability::NEVER,
            corrupt: Probability::NEVER,
            fifo: false,
            bandwidth: None,

            fault_numbers: ChannelFaultNumbers::default(),
        }
    }
}

impl ChannelModel {
    fn is_uniform(&self) -> bool {
        matches!(self.loss, Loss::Bernoulli(_)) && self.corrupt.is_never() && !self.fifo
    }
}

/// The numbers that identify a channel's faults in traces and counters. Each defaults to
/// [`FaultNumber::UNCOUNTED`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChannelFaultNumbers {
    /// Fault number for message loss.
    pub loss: FaultNumber,
    /// Fault number for duplication.
    pub duplicate: FaultNumber,
    /// Fault number for corruption.
    pub corrupt: FaultNumber,
    /// Fault number for queue overflow.
    pub overflow: FaultNumber,
}

impl Default for ChannelFaultNumbers {
    fn default() -> ChannelFaultNumbers {
        ChannelFaultNumbers {
            loss: FaultNumber::UNCOUNTED,
            duplicate: FaultNumber::UNCOUNTED,
            corrupt: FaultNumber::UNCOUNTED,
            overflow: FaultNumber::UNCOUNTED,
        }
    }
}

/// A message loss model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// Independent loss of each packet with the given probability.
    Bernoulli(Probability),
    /// Burst loss (Gilbert 1960, Elliott 1963). The channel is a Markov chain with a good and a bad
    /// state, and starts in the good state. It can change state before each packet, which is then
    /// lost with the loss probability of the current state.
    ///
    /// In the steady state, a fraction `to_bad / (to_bad + to_good)` of the messages see the bad
    /// state. The mean burst length is `1 / to_good` messages.
    GilbertElliott {
        /// Transition probability from the good to the bad state.
        to_bad: Probability,
        /// Transition probability from the bad to the good state.
        to_good: Probability,
        /// Loss probability in the good state.
        good: Probability,
        /// Loss probability in the bad state.
        bad: Probability,
    },
}

impl Loss {
    /// A lossless channel.
    pub const NEVER: Loss = Loss::Bernoulli(Probability::NEVER);

    /// Returns whether every message is lost.
    fn is_total(self) -> bool {
        match self {
            Loss::Bernoulli(p) => p == Probability::ALWAYS,
            Loss::GilbertElliott { good, bad, .. } => [good, bad] == [Probability::ALWAYS; 2],
        }
    }

    /// Returns whether no message is ever lost, given that a channel starts in the good state.
    #[must_use]
    pub const fn is_never(&self) -> bool {
        match self {
            Loss::Bernoulli(p) => p.is_never(),
            Loss::GilbertElliott { to_bad, good, bad, .. } => {
                good.is_never() && (bad.is_never() || to_bad.is_never())
            }
        }
    }
}

/// Formats the model as, for example, `0.1` or `bursts (0 when good, 1 when bad)`.
impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Bernoulli(p) => p.fmt(f),
            Loss::GilbertElliott { good, bad, .. } => {
                write!(f, "bursts ({good} when good, {bad} when bad)")
            }
        }
    }
}

impl From<Probability> for Loss {
    fn from(p: Probability) -> Loss {
        Loss::Bernoulli(p)
    }
}

/// The bandwidth limit of a channel or a node. Packets are transmitted in order, and each takes
/// `8 · bytes / bits_per_second` seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bandwidth {
    /// Bit rate. Must be greater than zero.
    pub bits_per_second: u64,
    /// Queue capacity in bytes, including the packet being transmitted. A packet that does not
    /// fit is dropped (tail drop).
    pub queue: u64,
}

impl Bandwidth {
    /// Returns when the transmission of `bytes` bytes ends if the queue is busy until `busy_until`,
    /// or `None` if they do not fit into the queue. All times are in nanoseconds.
    pub(crate) fn finish_time(self, now: u64, busy_until: u64, bytes: u64) -> Option<u64> {
        // An idle link transmits a message of any size.
        let fits = busy_until <= now
            || self.queued_bytes(busy_until - now).saturating_add(bytes) <= self.queue;
        fits.then(|| now.max(busy_until).saturating_add(self.transmission_time(bytes)))
    }

    /// Returns the transmission time for `bytes` bytes in nanoseconds, rounded up.
    pub(crate) fn transmission_time(self, bytes: u64) -> u64 {
        let time = (u128::from(bytes) * 8_000_000_000).div_ceil(u128::from(self.bits_per_second));
        u64::try_from(time).unwrap_or(u64::MAX)
    }

    /// Returns the number of queued bytes when the channel will be busy for another `nanos`
    /// nanoseconds.
    pub(crate) fn queued_bytes(self, nanos: u64) -> u64 {
        let bytes = u128::from(nanos) * u128::from(self.bits_per_second) / 8_000_000_000;
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }
}

/// A fault that delays individual message copies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelayedMessages {
    /// The selected copies and their additional delays. A delay of [`SimDuration::MAX`] loses the
    /// copy.
    pub copies: MessageScript,
    /// Fault number under which the delays are counted.
    pub number: FaultNumber,
}

/// Partial synchrony (Dwork, Lynch, Stockmeyer 1988). Delays follow the channel models until the
/// global stabilization time (GST) and are bounded afterward. A message sent before GST arrives by
/// `gst + bound`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartialSynchrony {
    /// The global stabilization time.
    pub gst: SimDuration,
    /// Maximum message delay after GST.
    pub bound: SimDuration,
}
