//! Network, routing and timing models, as specified in a scenario.

use super::nodes::NodeSet;
use super::recorded::NetworkRecording;
use super::scripted::{DelayedMessage, ScriptedDelivery, ScriptedTimer};
use crate::syntax::rate::Rate;
use crate::syntax::source_span::SourceSpan;
use sim_core::kernel::random::{Delay, Probability};
use sim_core::kernel::time::SimDuration;
use sim_core::sim::Loss;
use std::ops::Deref;

/// The strategy for routing messages on a topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routing {
    /// Messages reach only direct neighbors. A message to any other node is dropped.
    Direct,
    /// Each node forwards a message the first time that it receives it.
    Flooding {
        /// The maximum number of hops, at least 1. `None` means unlimited.
        ttl: Option<u32>,
    },
}

/// The timing model of the system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Timing {
    /// Message delays are unbounded.
    Asynchronous,
    /// Message delays are bounded after the global stabilization time.
    PartiallySynchronous {
        /// The global stabilization time (GST), measured from the start of the run.
        gst: SimDuration,
        /// The maximum message delay after GST. Always positive.
        bound: SimDuration,
    },
    /// Timers fire according to an explicit script.
    Scripted {
        /// The only timers that fire. A timer never fires before its deadline.
        timers: Vec<ScriptedTimer>,
    },
}

/// The network model. Dereferences to the default [`ChannelSpec`].
#[derive(Clone, Debug, PartialEq)]
pub struct NetworkSpec {
    /// The settings for all channels that have no override.
    pub default_channel: ChannelSpec,
    /// Whether frames carry a checksum, which turns corruption into loss.
    pub checksum: bool,
    /// Overrides for specific channels. If two entries match the same link, the later one takes precedence.
    pub overrides: Vec<ChannelOverride>,
    /// The placement of nodes in regions, and the latencies between regions.
    pub regions: Option<Regions>,
    /// An explicit delivery script. If the script is set, only the messages that it lists are delivered.
    pub delivery_script: Option<Vec<ScriptedDelivery>>,
    /// Individual messages with an extra delay.
    pub delayed_messages: Vec<DelayedMessage>,
}

/// A set of regions and the latencies between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Regions {
    /// The region names.
    pub names: Vec<String>,
    /// The matrix of one-way latencies, in row-major order with one row per source region.
    pub delays: Vec<SimDuration>,
    /// The region index of each node. The list repeats if there are more nodes than entries.
    pub node_regions: Vec<u32>,
}

impl Deref for NetworkSpec {
    type Target = ChannelSpec;

    fn deref(&self) -> &ChannelSpec {
        &self.default_channel
    }
}

/// The model of a channel, which is one direction of a link.
#[derive(Clone, Debug, PartialEq)]
pub struct ChannelSpec {
    /// The distribution of message latencies.
    pub latency: Delay,
    /// The message loss model.
    pub loss: Loss,
    /// The probability that a message is duplicated.
    pub duplicate: Probability,
    /// The probability that a message is corrupted.
    pub corrupt: Probability,
    /// Whether messages are delivered in send order.
    pub fifo: bool,
    /// The bandwidth, or `None` if it is unlimited.
    pub bandwidth: Option<Rate>,
    /// Recorded conditions of a real channel, applied in addition to `latency` and `loss`. If the recording limits the
    /// bandwidth, `bandwidth` is `None`.
    pub recording: Option<NetworkRecording>,
    /// The queue capacity in bytes. Messages that do not fit are dropped. Used only if the bandwidth is limited.
    pub queue_bytes: u64,
}

impl ChannelSpec {
    /// Returns whether the bandwidth is limited.
    #[must_use]
    pub fn is_limited(&self) -> bool {
        self.bandwidth.is_some()
            || self
                .recording
                .as_ref()
                .is_some_and(NetworkRecording::is_limited)
    }
}

/// An override of the default [`ChannelSpec`] for the channels between two sets of nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct ChannelOverride {
    /// The zero-based index in the `between` list.
    pub index: usize,
    /// The senders.
    pub from: NodeSet,
    /// The receivers.
    pub to: NodeSet,
    /// Whether the override also applies in the reverse direction.
    pub is_bidirectional: bool,
    /// The overridden settings.
    pub changes: ChannelChanges,
    /// The entry as one line of RON, with all defaults filled in. The entry's random draws are keyed by this text.
    pub text: String,
    /// The source location of the entry.
    pub span: SourceSpan,
}

/// A partial [`ChannelSpec`]. Fields that are `None` keep their existing values.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ChannelChanges {
    /// See [`ChannelSpec::latency`].
    pub latency: Option<Delay>,
    /// See [`ChannelSpec::loss`].
    pub loss: Option<Loss>,
    /// See [`ChannelSpec::duplicate`].
    pub duplicate: Option<Probability>,
    /// See [`ChannelSpec::corrupt`].
    pub corrupt: Option<Probability>,
    /// See [`ChannelSpec::fifo`].
    pub fifo: Option<bool>,
    /// See [`ChannelSpec::bandwidth`].
    pub bandwidth: Option<Rate>,
    /// See [`ChannelSpec::recording`].
    pub recording: Option<NetworkRecording>,
    /// See [`ChannelSpec::queue_bytes`].
    pub queue_bytes: Option<u64>,
}

impl ChannelChanges {
    /// Returns whether these changes set a bandwidth limit.
    #[must_use]
    pub fn is_limited(&self) -> bool {
        self.bandwidth.is_some()
            || self
                .recording
                .as_ref()
                .is_some_and(NetworkRecording::is_limited)
    }

    /// Returns a copy of `channel` with these changes applied.
    #[must_use]
    pub fn apply_to(&self, channel: &ChannelSpec) -> ChannelSpec {
        // Both `bandwidth` and a recording can limit the bandwidth. A limit in these changes replaces an inherited
        // limit of either kind.
        let is_limited = self
            .recording
            .as_ref()
            .is_some_and(NetworkRecording::is_limited);
        let inherited = channel.recording.as_ref();
        let recording = match (&self.recording, self.bandwidth) {
            (Some(replacement), _) => Some(replacement.clone()),
            (None, Some(_)) => inherited.and_then(NetworkRecording::without_limit),
            (None, None) => inherited.cloned(),
        };
        ChannelSpec {
            latency: self
                .latency
                .clone()
                .unwrap_or_else(|| channel.latency.clone()),
            loss: self.loss.unwrap_or(channel.loss),
            duplicate: self.duplicate.unwrap_or(channel.duplicate),
            corrupt: self.corrupt.unwrap_or(channel.corrupt),
            fifo: self.fifo.unwrap_or(channel.fifo),
            bandwidth: self.bandwidth.or(channel.bandwidth.filter(|_| !is_limited)),
            recording,
            queue_bytes: self.queue_bytes.unwrap_or(channel.queue_bytes),
        }
    }
}
