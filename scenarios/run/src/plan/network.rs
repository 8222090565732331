//! Translates the network of a scenario into the simulator's network model, and numbers the network
//! faults.

use std::fmt::Display;
use std::sync::Arc;

use engine::sim::{
    self, Bandwidth, ChannelFaultNumbers, Distances, MessageScript, PartialSynchrony,
};
use engine::trace::FaultNumber;
use format::overlay::{ShortestPaths, TopologySpec};
use format::{
    AssumedGuarantee, ChannelSpec, DEFAULT_QUEUE_BYTES, LinkSpec, Loss, MessageSelector, NodeSet,
    Regions, Scenario, SourceSpan, Timing,
};
use kernel::id::NodeId;
use kernel::random::{Delay, DrawKey, Purpose, Sampler};
use kernel::time::SimDuration;

use super::identity::{link_ends, link_stream};
use super::{FaultReport, to_u32};

/// The source of message latencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LatencyMode {
    /// The latencies that the scenario specifies.
    Configured,
    /// One millisecond per message, for counting communication steps.
    Unit,
}

/// Builds the network model. Network faults are numbered after the scenario's faults.
pub(super) fn network(scenario: &Scenario, latency: LatencyMode) -> sim::NetworkModel {
    let mut network = sim::NetworkModel::new(scenario.nodes);
    network.overlay = scenario.protocol_overlay();
    network.shared_medium = scenario.topology == TopologySpec::Bus;
    network.mtu = scenario.mtu();
    // A TCP segment includes its own headers.
    if scenario.links.is_tcp() {
        network.header_bytes = 0;
    } else if scenario.protocol.entry.info.has_own_transport {
        network.has_own_headers = Some(links::tcp::is_segment_kind);
    }
    network.retransmitted_kinds = scenario.retransmitted_kinds();
    network.checksum = scenario.network.checksum || scenario.links.is_encrypted();
    if let Timing::PartiallySynchronous { gst, bound } = scenario.timing
        && latency == LatencyMode::Configured
    {
        network.partial_synchrony = Some(PartialSynchrony { gst, bound });
    }
    if latency == LatencyMode::Configured {
        network.distances = distances(scenario);
    }
    network.delayed_messages =
        if latency == LatencyMode::Configured { delayed_messages(scenario) } else { None };
    // An assumed link has no link layer, so the simulated network must provide its guarantees.
    network.buffer_during_partition = scenario.links.is_assumed();
    network.authenticated = scenario.links == LinkSpec::Assumed(AssumedGuarantee::Authenticated)
        || scenario.links.is_encrypted();
    let in_order = scenario.links == LinkSpec::Assumed(AssumedGuarantee::Fifo);
    let model = |channel: &ChannelSpec, first_fault_number: u32| {
        let model = channel_model(channel, latency, first_fault_number);
        // An assumed link never loses messages, so its queue is unbounded.
        let bandwidth = model.bandwidth.map(|bandwidth| Bandwidth {
            queue: if scenario.links.is_assumed() { u64::MAX } else { bandwidth.queue },
            ..bandwidth
        });
        sim::ChannelModel { fifo: model.fifo || in_order, bandwidth, ..model }
    };
    let mut first_fault_number = to_u32(scenario.faults.len());
    network.default_channel = model(&scenario.network.default_channel, first_fault_number);
    for (index, between) in scenario.network.overrides.iter().enumerate() {
        first_fault_number += 4;

        let draws = |end| {
            let key = DrawKey::new(scenario.seed, Purpose::Selection);
            key.at(end, link_stream(scenario, index).key())
        };
        let set = |nodes: &NodeSet, end| -> sim::NodeBitSet {
            let nodes = nodes.resolve(scenario.nodes, || draws(end));
            nodes.into_iter().collect()
        };
        // Streams 0 and 1 are used by faults and jobs.
        let [from, to] = link_ends(scenario, between);
        let from = set(from, 2);
        let to = set(to, 3);
        let model = model(&channel(scenario, index), first_fault_number);
        if between.is_bidirectional {
            network.overrides.push(sim::ChannelOverride {
                from: to.clone(),
                to: from.clone(),
                model: model.clone(),
            });
        }
        network.overrides.push(sim::ChannelOverride { from, to, model });
    }
    if latency == LatencyMode::Configured {
        limit_hosts(scenario, &mut network);
        if scenario.has_detours() {
            network.router = Some(Arc::new(shortest_paths(scenario, &network)));
        }
    }
    network
}

/// Sets the limits of the uplinks and the downlinks.
fn limit_hosts(scenario: &Scenario, network: &mut sim::NetworkModel) {
    let key = DrawKey::new(scenario.seed, Purpose::Selection);
    let all = (NodeSet::All, scenario.network.default_host);
    for (index, (nodes, host)) in (0..).zip([&all].into_iter().chain(&scenario.network.hosts)) {
        for (limits, rate, default_queue) in [
            (&mut network.uplinks, host.uplink, u64::MAX),
            (&mut network.downlinks, host.downlink, DEFAULT_QUEUE_BYTES),
        ] {
            let Some(rate) = rate else { continue };
            let queue = if scenario.links.is_assumed() {
                u64::MAX
            } else {
                host.queue_bytes.unwrap_or(default_queue)
            };
            // Streams 0 to 3 are used by faults, jobs and channels.
            let nodes = nodes.resolve(scenario.nodes, || key.at(4, index));
            let limit = Bandwidth { bits_per_second: rate.bits_per_second(), queue };
            limits.0.push((nodes.into_iter().collect(), limit));
        }
    }
}

fn shortest_paths(scenario: &Scenario, network: &sim::NetworkModel) -> ShortestPaths {
    let default_latency = median(&network.default_channel.latency);
    ShortestPaths::new(&scenario.overlay, |from, to| {
        let model = network.channel_model(from, to);
        let is_default = std::ptr::eq(model, &raw const network.default_channel);
        let latency = if is_default { default_latency } else { median(&model.latency) };
        latency.saturating_add(network.distances.between(from, to))
    })
}

/// Estimates the median of a distribution from a fixed sample.
fn median(sampler: &Sampler) -> SimDuration {
    percentile(sampler, 50)
}

/// Estimates a percentile of a distribution from 101 fixed samples.
pub fn percentile(sampler: &Sampler, percent: usize) -> SimDuration {
    let draws = DrawKey::new(0, Purpose::Delay).at(0, 0);
    let mut samples: Vec<SimDuration> = (0..101).map(|lane| sampler.sample(draws, lane)).collect();
    samples.sort();
    samples[percent]
}

fn delayed_messages(scenario: &Scenario) -> Option<sim::DelayedMessages> {
    let late = &scenario.network.delayed_messages;
    late_fault_number(scenario).map(|number| sim::DelayedMessages {
        copies: message_script(late.iter().map(|entry| (&entry.message, entry.extra_delay))),
        number,
    })
}

/// Returns the fault number of `network.late`, if it is set.
pub(crate) fn late_fault_number(scenario: &Scenario) -> Option<FaultNumber> {
    let number = to_u32(scenario.faults.len()) + channel_fault_count(scenario);
    (!scenario.network.delayed_messages.is_empty()).then_some(FaultNumber(number))
}

fn message_script<'m>(
    entries: impl Iterator<Item = (&'m MessageSelector, SimDuration)>,
) -> MessageScript {
    let mut all = MessageScript::default();
    for (message, time) in entries {
        let key = (NodeId(message.from), NodeId(message.to), message.kind.clone());
        all.add(key, message.number, time);
    }
    all
}

/// Returns the latency that the geographic placement of nodes adds.
fn distances(scenario: &Scenario) -> Distances {
    match &scenario.network.regions {
        Some(Regions { names, delays, node_regions, .. }) => Distances::Regions {
            node_regions: node_regions.clone(),
            count: to_u32(names.len()),
            delays: delays.clone(),
        },
        None if scenario.edge_delays.is_empty() => Distances::None,
        None => Distances::Channels(scenario.edge_delays.clone()),
    }
}

/// Returns the channel model of one entry of `network.between`, applied on top of the default
/// model.
fn channel(scenario: &Scenario, index: usize) -> ChannelSpec {
    scenario.network.overrides[index].changes.apply_to(&scenario.network.default_channel)
}

fn channel_model(
    channel: &ChannelSpec,
    latency: LatencyMode,
    first_fault_number: u32,
) -> sim::ChannelModel {
    let delay = match latency {
        LatencyMode::Configured => channel.latency.clone(),
        LatencyMode::Unit => Delay::Fixed(SimDuration::from_millis(1)),
    };
    let bandwidth = channel.bandwidth.map(|rate| Bandwidth {
        bits_per_second: rate.bits_per_second(),
        queue: channel.queue_bytes,
    });
    sim::ChannelModel {
        latency: delay.sampler().expect("the parser should have validated the delay distribution"),
        loss: channel.loss,
        duplicate: channel.duplicate,
        corrupt: channel.corrupt,
        fifo: channel.fifo,
        bandwidth: if latency == LatencyMode::Configured { bandwidth } else { None },

        fault_numbers: ChannelFaultNumbers {
            loss: FaultNumber(first_fault_number),
            duplicate: FaultNumber(first_fault_number + 1),
            corrupt: FaultNumber(first_fault_number + 2),
            overflow: FaultNumber(first_fault_number + 3),
        },
    }
}

/// Returns whether all messages have the same latency. If so, counting communication steps needs no
/// second run.
pub(crate) fn has_uniform_latency(scenario: &Scenario) -> bool {
    let network = &scenario.network;
    let channels = (0..network.overrides.len()).map(|index| channel(scenario, index));
    let is_same =
        |channel: &ChannelSpec| channel.latency == network.latency && channel.bandwidth.is_none();
    matches!(network.latency, Delay::Fixed(_))
        && scenario.interleaving.is_none()
        && !network.limits_nodes()
        && !scenario.has_detours()
        && network.delayed_messages.is_empty()
        && matches!(distances(scenario), Distances::None)
        && is_same(&network.default_channel)
        && channels.into_iter().all(|channel| is_same(&channel))
}

/// Returns how many fault numbers the network uses.
pub(super) fn fault_count(scenario: &Scenario) -> u32 {
    channel_fault_count(scenario) + u32::from(!scenario.network.delayed_messages.is_empty())
}

/// Returns how many fault numbers the channel models use.
fn channel_fault_count(scenario: &Scenario) -> u32 {
    4 * to_u32(1 + scenario.network.overrides.len())
}

/// Returns a report for each network fault, ordered by fault number. The entry is `None` for a
/// fault that cannot fire.
pub(super) fn fault_reports(scenario: &Scenario) -> Vec<Option<FaultReport>> {
    let network = &scenario.network;
    let mut all = channel_faults("network", &network.default_channel, |field| match field {
        "loss" => scenario.spans.loss,
        "duplicate" => scenario.spans.duplicate,
        "corrupt" => scenario.spans.corrupt,
        _ => None,
    });
    if network.limits_nodes() {
        all[3] = Some(FaultReport {
            id: "network.queue".to_owned(),
            description: "drops messages when a queue is full".to_owned(),
            is_optional: true,
            ..FaultReport::default()
        });
    }
    for (index, between) in network.overrides.iter().enumerate() {
        let id = format!("network.between[{index}]");
        let mut entry_faults =
            channel_faults(&id, &channel(scenario, index), |_| Some(between.span));
        // If this `network.between` entry only inherits a fault from the default model, the fault
        // does not have to fire on the entry's channels.
        let overrides = &between.changes;
        let is_overridden = [
            overrides.loss.is_some(),
            overrides.duplicate.is_some(),
            overrides.corrupt.is_some(),
            overrides.bandwidth.is_some() || overrides.queue_bytes.is_some(),
        ];
        for (fault, is_overridden) in entry_faults.iter_mut().zip(is_overridden) {
            if let Some(fault) = fault.as_mut()
                && !is_overridden
            {
                fault.is_optional = true;
            }
        }
        all.append(&mut entry_faults);
    }
    if !network.delayed_messages.is_empty() {
        all.push(Some(FaultReport {
            id: "network.late".to_owned(),
            delays_messages: true,
            description: match network.first_lost_message() {
                Some(_) => "loses or delays the listed messages",
                None => "delays the listed messages",
            }
            .to_owned(),
            is_optional: false,
            span: None,
            ..FaultReport::default()
        }));
    }
    all
}

fn channel_faults(
    id: &str,
    channel: &ChannelSpec,
    span_of: impl Fn(&str) -> Option<SourceSpan>,
) -> Vec<Option<FaultReport>> {
    let fault = |field: &str, description: String| FaultReport {
        id: format!("{id}.{field}"),
        description,
        is_optional: false,
        span: span_of(field),
        ..FaultReport::default()
    };
    let with_probability =
        |description: &str, p: &dyn Display| format!("{description} with probability {p}");
    let describe_loss = || match channel.loss {
        Loss::Bernoulli(p) => with_probability("loses a message", &p),
        bursts @ Loss::GilbertElliott { .. } => format!("loses messages in {bursts}"),
    };
    vec![
        (!channel.loss.is_never()).then(|| fault("loss", describe_loss())),
        (!channel.duplicate.is_never()).then(|| {
            fault("duplicate", with_probability("duplicates a message", &channel.duplicate))
        }),
        (!channel.corrupt.is_never()).then(|| {
            fault("corrupt", with_probability("flips a bit in a message", &channel.corrupt))
        }),
        channel.bandwidth.map(|rate| FaultReport {
            // A queue that never overflows is not reported as a fault that failed to fire.
            is_optional: true,
            ..fault("queue", format!("drops messages when the queue is full (bandwidth {rate})"))
        }),
    ]
}
