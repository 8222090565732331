//! Network, routing and timing models, as specified in a scenario.

pub(crate) mod links;
mod reduce;
pub(crate) mod regions;
pub(crate) mod scripted;
mod serialize;
pub(crate) mod topology;

use std::fmt::Display;
use std::str::FromStr;

use crate::network::regions::Regions;
use engine::sim::{Interleaving, InterleavingStep, Loss, StepAction};
use kernel::id::NodeId;
use kernel::random::{Delay, Probability};
use kernel::time::SimDuration;

use crate::network::regions::parse_regions;
use crate::network::scripted::{DelayedMessage, MessageSelector};
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Constructor, Form, Leaf, either, list, structure};
use crate::syntax::message_text::{closest_match, sanitize_input};
use crate::syntax::rate::Rate;
use crate::syntax::rate_form::rate;
use crate::syntax::scalars::{
    flag, integer, positive_time, probability, size, time, to_quoted_ron,
};
use crate::syntax::source_span::SourceSpan;
use crate::values::delay::delay_distribution;
use crate::values::field_spans::FieldSpans;
use crate::values::nodes::{NodeSet, nodes};

/// The strategy for routing messages on a topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routing {
    /// Messages reach only direct neighbors. A message to any other node is dropped.
    Direct,
    /// The topology is a physical network that forwards each message along the path with the lowest
    /// median latency.
    ShortestPath,
    /// Each node forwards a message the first time that it receives it.
    Flooding {
        /// The maximum number of hops, at least 1. `None` means unlimited.
        ttl: Option<u32>,
    },
}

/// The timing model of the system.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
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
}

/// The network model. Dereferences to the default [`ChannelSpec`].
#[derive(Clone, Debug, PartialEq, derive_more::Deref)]
pub struct NetworkSpec {
    /// The settings for all channels that have no override.
    #[deref]
    pub default_channel: ChannelSpec,
    /// Whether frames carry a checksum, which turns corruption into loss.
    pub checksum: bool,
    /// The limits of the nodes that have no override.
    pub default_host: HostSpec,
    /// The limits of specific nodes. For each direction, the last entry with a rate applies.
    pub hosts: Vec<(NodeSet, HostSpec)>,
    /// The maximum size of a packet in bytes, if it is explicit.
    pub mtu: Option<u64>,
    /// Overrides for specific channels. If two entries match the same link, the later one takes
    /// precedence.
    pub overrides: Vec<ChannelOverride>,
    /// The placement of nodes in regions, and the latencies between regions.
    pub regions: Option<Regions>,
    /// Individual messages with an extra delay.
    pub delayed_messages: Vec<DelayedMessage>,
}

impl NetworkSpec {
    /// Returns whether the nodes have a limited uplink or downlink.
    pub const fn limits_nodes(&self) -> bool {
        self.default_host.has_rate() || !self.hosts.is_empty()
    }

    /// Returns whether any channel has a limited bandwidth.
    pub fn limits_channels(&self) -> bool {
        self.bandwidth.is_some() || self.overrides.iter().any(|it| it.changes.bandwidth.is_some())
    }

    /// Returns the first entry of `late` that loses its message.
    pub fn first_lost_message(&self) -> Option<&DelayedMessage> {
        self.delayed_messages.iter().find(|it| it.extra_delay == SimDuration::MAX)
    }
}

impl Default for NetworkSpec {
    fn default() -> NetworkSpec {
        NetworkSpec {
            default_channel: ChannelSpec::DEFAULT,
            checksum: true,
            default_host: HostSpec::default(),
            hosts: Vec::new(),
            mtu: None,
            overrides: Vec::new(),
            regions: None,
            delayed_messages: Vec::new(),
        }
    }
}

/// The limits on the total traffic of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct HostSpec {
    /// The rate at which the node can send, or `None` if it is unlimited.
    pub uplink: Option<Rate>,
    /// The rate at which the node can receive, or `None` if it is unlimited.
    pub downlink: Option<Rate>,
    /// The capacity of both queues in bytes, if it is explicit. By default, the node waits for its
    /// uplink, and its downlink has [`DEFAULT_QUEUE_BYTES`].
    pub queue_bytes: Option<u64>,
}

impl HostSpec {
    const fn has_rate(&self) -> bool {
        self.uplink.is_some() || self.downlink.is_some()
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
    /// The queue capacity in bytes. Messages that do not fit are dropped. Used only if the
    /// bandwidth is limited.
    pub queue_bytes: u64,
}

impl ChannelSpec {
    /// The channel of a scenario without `network`.
    const DEFAULT: ChannelSpec = ChannelSpec {
        latency: Delay::Fixed(DEFAULT_LATENCY),
        loss: Loss::NEVER,
        duplicate: Probability::NEVER,
        corrupt: Probability::NEVER,
        fifo: false,
        bandwidth: None,
        queue_bytes: DEFAULT_QUEUE_BYTES,
    };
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

    /// See [`ChannelSpec::queue_bytes`].
    pub queue_bytes: Option<u64>,
}

impl ChannelChanges {
    /// Returns a copy of `channel` with these changes applied.
    #[must_use]
    pub fn apply_to(&self, channel: &ChannelSpec) -> ChannelSpec {
        ChannelSpec {
            latency: self.latency.clone().unwrap_or_else(|| channel.latency.clone()),
            loss: self.loss.unwrap_or(channel.loss),
            duplicate: self.duplicate.unwrap_or(channel.duplicate),
            corrupt: self.corrupt.unwrap_or(channel.corrupt),
            fifo: self.fifo.unwrap_or(channel.fifo),
            bandwidth: self.bandwidth.or(channel.bandwidth),
            queue_bytes: self.queue_bytes.unwrap_or(channel.queue_bytes),
        }
    }
}

const DEFAULT_LATENCY: SimDuration = SimDuration::from_millis(1);

/// Default capacity of a queue in the network, in bytes.
pub const DEFAULT_QUEUE_BYTES: u64 = 64 << 10;

/// The smallest MTU that IPv4 allows, in bytes (RFC 791, section 3.2).
const MTU_MIN: u64 = 68;

/// Parses `network`, and records the locations of its fields in `spans`.
pub(crate) fn parse_network(f: &mut Fields<'_>, spans: &mut FieldSpans) -> NetworkSpec {
    let network = structure(|f| {
        spans.loss = f.span_if_present("loss");
        spans.duplicate = f.span_if_present("duplicate");
        spans.corrupt = f.span_if_present("corrupt");
        spans.late = f.span_if_present("late");
        parse_network_fields(f)
    });
    f.field("network", network, "Network model: latency, loss, duplication and bandwidth")
}

fn parse_network_fields(f: &mut Fields<'_>) -> NetworkSpec {
    let default_changes = parse_channel(f, true);
    let may_be_limited = f.has("bandwidth");
    let default_channel = default_changes.apply_to(&ChannelSpec::DEFAULT);
    let doc = "Add a checksum to each frame, so that corrupted frames are dropped";
    let checksum = f.field("checksum", flag().or(true), doc);
    let doc = "Rate at which each node can send, to all receivers together. Default: unlimited.";
    let uplink = f.optional("uplink", rate(), doc);
    let doc = "Rate at which each node can receive, from all senders together. Default: unlimited.";
    let downlink = f.optional("downlink", rate(), doc);
    let default_host = HostSpec { uplink, downlink, queue_bytes: default_changes.queue_bytes };
    let doc = "Maximum size of a packet, including 48B for headers. A larger message is split, and \
        `loss` and `corrupt` apply to each packet. Default: 1200B, as in `udp run`.";
    let mtu = f.optional("mtu", size(), doc);
    if mtu.is_some_and(|it| it < MTU_MIN) {
        let diagnostic = Diagnostic::error(Code::S105, f.span_of("mtu"), "`mtu` is out of range");
        f.report(diagnostic.label(format!("the minimum is {MTU_MIN}B")));
    }
    // The regions are parsed before `between`, which can refer to their names.
    let doc =
        "Latencies between regions. They are added to `latency`, which can then model jitter.";
    let regions = f.optional("regions", structure(parse_regions), doc).flatten();
    if let Some(regions) = &regions {
        let mut names = f.cx.node_names.borrow_mut();
        names.regions = regions.names.clone();
        names.node_regions = regions.node_regions.clone();
    }
    let doc = "Per-link overrides for the fields above, except `checksum`, `uplink`, `downlink` \
        and `mtu`. The last matching entry takes precedence.";
    let entries = list(structure(|f| parse_channel_override(f, may_be_limited)));
    let mut overrides = f.field("between", entries, doc);
    for (entry, index) in overrides.iter_mut().zip(f.retained_indices("between")) {
        entry.index = index;
    }
    let doc = "Uplinks and downlinks of specific nodes. The last matching entry takes precedence.";
    let host = structure(|f| parse_host(f, default_host.queue_bytes));
    let hosts = f.optional("hosts", list(host), doc).unwrap_or_default();
    f.move_to_end("regions");
    let doc = "Individual messages to delay or lose: `\"0->2 Vote #1 by 200ms\"` or `\"0->2 Vote \
        #1 lost\"`";
    let delayed_messages = f.optional("late", list(delayed_message()), doc).unwrap_or_default();
    for message in delayed_messages.iter().map(|delayed_messages| &delayed_messages.message) {
        let nodes = f.cluster_size();
        let last = message.from.max(message.to);
        if last >= nodes && !f.is_describing() {
            let title = format!("node {last} does not exist");
            let diagnostic = Diagnostic::error(Code::S120, f.span_of("late"), title);
            let label = format!("nodes are numbered 0 to {}", nodes - 1);
            f.report_with_cluster_size(diagnostic.label(label));
        }
    }
    NetworkSpec {
        default_channel,
        checksum,
        default_host,
        hosts,
        mtu,
        overrides,
        regions,
        delayed_messages,
    }
}

/// Parses one entry of `hosts`. `default_queue` is the explicit `queue` of the network.
fn parse_host(f: &mut Fields<'_>, default_queue: Option<u64>) -> (NodeSet, HostSpec) {
    let nodes = f.field("node", nodes(), "Nodes that have these limits");
    let uplink = f.optional("uplink", rate(), "Rate at which each of these nodes can send");
    let downlink = f.optional("downlink", rate(), "Rate at which each of these nodes can receive");
    let doc = "Queue capacity for the rates of this entry. Default: as in `network`.";
    let queue_bytes = f.optional("queue", size(), doc).or(default_queue);
    if !f.is_describing() && !f.has("uplink") && !f.has("downlink") {
        let diagnostic = Diagnostic::error(Code::S103, f.span(), "this `hosts` entry has no rate");
        let help = "add `uplink` or `downlink`, such as `uplink: \"1Gbit/s\"`";
        f.report(diagnostic.label("unused entry").help(help, Vec::new()));
    }
    (nodes, HostSpec { uplink, downlink, queue_bytes })
}

/// Returns a parser for a delayed message, such as `"0->2 Vote #1 by 200ms"`.
fn delayed_message() -> Leaf<DelayedMessage> {
    let placeholder =
        DelayedMessage { message: PLACEHOLDER_MESSAGE, extra_delay: SimDuration::ZERO };
    script_entry(
        "message",
        placeholder,
        "is not a valid message delay",
        "for example, \"0->2 Vote #1 by 200ms\" delays the first Vote from node 0 to node 2 by \
         200ms",
    )
}

const PLACEHOLDER_MESSAGE: MessageSelector =
    MessageSelector { from: 0, to: 0, kind: String::new(), number: 1 };

fn script_entry<T: FromStr + Display + Clone + 'static>(
    kind: &'static str,
    placeholder: T,
    error: &'static str,
    help: &'static str,
) -> Leaf<T> {
    Leaf::new(kind, placeholder, to_quoted_ron, move |field, raw| {
        let text = field.read_string(raw)?;
        let parsed = text.parse().ok();
        if parsed.is_none() {
            let title = format!("`{}` {error}", sanitize_input(&text));
            let diagnostic = Diagnostic::error(Code::S105, raw.span, title);
            field.parent.report(diagnostic.label("invalid syntax").help(help, Vec::new()));
        }
        parsed
    })
}

/// Parses one entry of `between`. `may_be_limited` is true if the default channel may have a
/// bandwidth limit.
fn parse_channel_override(f: &mut Fields<'_>, may_be_limited: bool) -> ChannelOverride {
    let errors_before = f.cx.diagnostic_count();
    let from = f.field("from", nodes(), "Senders");
    let to = f.field("to", nodes(), "Receivers");
    let is_bidirectional =
        f.field("both", flag().or(false), "Also apply the override in the reverse direction");
    let changes = parse_channel(f, false);
    if !f.is_describing()
        && changes == ChannelChanges::default()
        && f.cx.diagnostic_count() == errors_before
    {
        let diagnostic =
            Diagnostic::error(Code::S103, f.span(), "this `between` entry overrides nothing");
        f.report(diagnostic.label("same as the default channel").help(
            "add one of `latency`, `loss`, `duplicate`, `corrupt`, `fifo`, `bandwidth`, `queue`",
            Vec::new(),
        ));
    }
    check_queue_is_used(f, may_be_limited);
    ChannelOverride { index: 0, from, to, is_bidirectional, changes, span: f.span() }
}

/// Parses the settings of a channel. If `is_default_channel` is true, omitted fields get their
/// default values. If it is false, omitted fields are `None`.
fn parse_channel(f: &mut Fields<'_>, is_default_channel: bool) -> ChannelChanges {
    fn channel_field<F: Form>(
        f: &mut Fields<'_>,
        defaults: bool,
        name: &'static str,
        form: F,
        doc: &'static str,
    ) -> Option<F::Value> {
        if defaults { Some(f.field(name, form, doc)) } else { f.optional(name, form, doc) }
    }
    let use_defaults = is_default_channel;
    let never = || probability().or(Probability::NEVER);
    let latency = delay_distribution().or("Fixed(\"1ms\")");
    let latency =
        channel_field(f, use_defaults, "latency", latency, "Distribution of message latencies");
    let loss =
        channel_field(f, use_defaults, "loss", loss_model(), "Probability that a message is lost");
    let duplicate = channel_field(
        f,
        use_defaults,
        "duplicate",
        never(),
        "Probability that a message is duplicated",
    );
    let doc = "Probability that a message is corrupted";
    let corrupt = channel_field(f, use_defaults, "corrupt", never(), doc);
    let doc = "Deliver messages in send order";
    let fifo = channel_field(f, use_defaults, "fifo", flag().or(false), doc);
    let doc = "Bandwidth of each channel, or of each edge with `routing: ShortestPath`. Default: \
        unlimited.";
    let bandwidth = f.optional("bandwidth", rate(), doc);
    let limits_nodes =
        is_default_channel && ["uplink", "downlink", "hosts"].into_iter().any(|it| f.has(it));
    let doc = "Capacity of each queue. Packets that do not fit are dropped. Default: 64KiB, but a \
        node waits for its own uplink.";
    let queue_bytes = f.optional("queue", size(), doc);
    if is_default_channel {
        check_queue_is_used(f, limits_nodes);
    }
    ChannelChanges { latency, loss, duplicate, corrupt, fifo, bandwidth, queue_bytes }
}

/// Reports a `queue` field on a channel without a bandwidth limit.
fn check_queue_is_used(f: &mut Fields<'_>, may_be_limited: bool) {
    if may_be_limited || f.has("bandwidth") || !f.has("queue") {
        return;
    }
    let title = "`queue` has no effect without `bandwidth`, `uplink` or `downlink`";
    let diagnostic = Diagnostic::error(Code::S103, f.span_of("queue"), title);
    f.report(
        diagnostic
            .label("messages are never queued")
            .help("add a limit such as `bandwidth: \"10Mbit/s\"`", Vec::new()),
    );
}

options! {
    LOSSES: () = {
        example_template: "network: (loss: ..)",
    }
    /// Each message is lost independently with this probability
    "0.1" => (),
    /// Bursty loss: a link is in a good or a bad state, and may switch before each message
    "GilbertElliott(to_bad: 0.01, to_good: 0.3)" => (),
}

/// Returns a parser for a loss model: either a probability or `GilbertElliott(..)`.
fn loss_model() -> impl Form<Value = Loss> {
    let vocabulary = &LOSSES.vocabulary;
    let gilbert_elliott =
        Constructor::new(LOSSES.names().skip(1).collect(), Some(vocabulary), parse_gilbert_elliott);
    let bernoulli = probability().or(Probability::NEVER);
    either(vocabulary, bernoulli, Loss::Bernoulli, gilbert_elliott, |raw, name| {
        raw.text.ends_with(')') || closest_match(name, LOSSES.names().skip(1)).is_some()
    })
}

fn parse_gilbert_elliott(f: &mut Fields<'_>) -> Loss {
    let mut probability_field = |name, form, doc| f.field(name, form, doc);
    let never = Probability::NEVER;
    let always = Probability::ALWAYS;
    Loss::GilbertElliott {
        to_bad: probability_field(
            "to_bad",
            probability(),
            "Probability of switching from the good state to the bad state before each message",
        ),
        to_good: probability_field(
            "to_good",
            probability(),
            "Probability of switching from the bad state to the good state before each message",
        ),
        good: probability_field(
            "good",
            probability().or(never),
            "Loss probability in the good state",
        ),
        bad: probability_field(
            "bad",
            probability().or(always),
            "Loss probability in the bad state",
        ),
    }
}

options! {
    TIMINGS: OptionParser<Timing> = {
        example_template: "timing: ..",
    }
    /// Message delays are unbounded
    "Asynchronous" => |_| Timing::Asynchronous,
    /// Message delays are bounded after the global stabilization time
    "PartiallySynchronous(gst: \"2s\", bound: \"50ms\")" => |f| Timing::PartiallySynchronous {
        gst: f.field("gst", time(), "Global stabilization time (GST), after which the bound holds"),
        bound: f.field("bound", positive_time(), "Maximum message delay after GST"),
    },
}

/// Parses the `timing` field.
pub(crate) fn parse_timing(f: &mut Fields<'_>) -> Timing {
    let doc = "Timing model, which defines the assumptions about message delays";
    f.field("timing", TIMINGS.form().or("Asynchronous"), doc)
}

/// Parses the `interleaving` field. The planner sets its fault number.
pub(crate) fn parse_interleaving(f: &mut Fields<'_>) -> Option<Interleaving> {
    let form = structure(|f| {
        let doc = "Event after which the steps start, which ends all faults. With 0, they start \
            before the nodes boot, and the faults stay.";
        let after = f.field("after", integer(0..=u64::MAX).or(0), doc);
        let step = script_entry(
            "step",
            InterleavingStep::new(StepAction::Boot, NodeId(0)),
            "is not a valid step",
            "for example, \"deliver 0->2: Ping\", \"fire 0: election timeout\" or \"crash 1\"",
        );
        let doc = "Steps in order, such as \"deliver 0->2: Ping\" or \"fire 1 at 300ms: election\". A step \
            that is impossible is skipped, with a warning.";
        let steps = f.field("steps", list(step).required(), doc);
        let nodes = f.cluster_size();
        let ids = steps.iter().flat_map(|it| it.sender().into_iter().chain([it.node]));
        if let Some(node) = ids.max().filter(|node| node.0 >= nodes && !f.is_describing()) {
            let diagnostic = Diagnostic::error(
                Code::S120,
                f.span_of("steps"),
                format!("node {} does not exist", node.0),
            );
            f.report_with_cluster_size(
                diagnostic.label(format!("nodes are numbered 0 to {}", nodes - 1)),
            );
        }
        Interleaving { after, steps, ..Interleaving::default() }
    });
    let doc = "Exact order of requests, deliveries, timer firings and faults, as written by \
        `check` and `explore`. The remaining messages and timers proceed after the last step.";
    f.optional("interleaving", form, doc)
}
