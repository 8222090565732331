//! The reductions and the node IDs of the network.
//!
//! A reduction never removes a guarantee, such as FIFO order or a bound on the latency. Without it,
//! a correct protocol could fail in a way that the original network rules out.

use kernel::time::SimDuration;

use super::{
    ChannelChanges, ChannelOverride, ChannelSpec, DEFAULT_LATENCY, HostSpec, NetworkSpec, Timing,
};
use crate::values::delay::upper_bound;
use crate::values::nodes::{NodeSet, renumber};
use crate::values::reduce::{Reduce, Selector};

impl Reduce for NetworkSpec {
    fn reduce(&mut self, selector: &mut Selector) {
        let NetworkSpec {
            default_channel,
            checksum,
            default_host,
            hosts,
            mtu,
            overrides,
            regions,
            delayed_messages,
        } = self;
        let ChannelSpec { latency, loss, duplicate, corrupt, fifo: _, bandwidth, queue_bytes } =
            default_channel;
        let HostSpec { uplink, downlink, queue_bytes: host_queue_bytes } = default_host;
        let default = ChannelSpec::DEFAULT;

        if upper_bound(latency) >= DEFAULT_LATENCY {
            selector.reset(latency, default.latency);
        }
        latency.reduce(selector);
        selector.reset(loss, default.loss);
        selector.reset(duplicate, default.duplicate);
        selector.reset(corrupt, default.corrupt);
        selector.reset(checksum, true);
        selector.reset(bandwidth, None);
        selector.reset(uplink, None);
        selector.reset(downlink, None);
        selector.reset(mtu, None);
        overrides.reduce(selector);
        hosts.reduce(selector);
        selector.reset(regions, None);
        selector.remove_items(delayed_messages, |_| true);

        // The default queue may be shorter, so a queue is removed only with the last rate.
        if bandwidth.or(*uplink).or(*downlink).is_none() && hosts.is_empty() {
            *queue_bytes = default.queue_bytes;
            *host_queue_bytes = None;
        }
    }
}

impl Reduce for ChannelOverride {
    fn reduce(&mut self, selector: &mut Selector) {
        let is_removable = self.is_removable();
        let ChannelOverride { index: _, from, to, is_bidirectional, changes, span: _ } = self;
        let ChannelChanges { latency, loss, duplicate, corrupt, fifo: _, bandwidth, queue_bytes } =
            changes;
        if is_removable {
            from.reduce(selector);
            to.reduce(selector);
            selector.reset(is_bidirectional, false);
        }
        latency.reduce(selector);
        selector.reset(loss, None);
        selector.reset(duplicate, None);
        selector.reset(corrupt, None);
        if bandwidth.is_some() && selector.offer() {
            *bandwidth = None;
            *queue_bytes = None;
        }
    }

    fn is_removable(&self) -> bool {
        self.changes.fifo != Some(true)
    }
}

impl Reduce for (NodeSet, HostSpec) {
    fn reduce(&mut self, selector: &mut Selector) {
        let (nodes, HostSpec { uplink, downlink, queue_bytes: _ }) = self;
        nodes.reduce(selector);
        selector.reset(uplink, None);
        selector.reset(downlink, None);
    }
}

impl Timing {
    /// Offers the reductions for a run on `network` that stops at `end`.
    pub(crate) fn reduce(
        &mut self,
        selector: &mut Selector,
        network: &NetworkSpec,
        end: SimDuration,
    ) {
        let Timing::PartiallySynchronous { gst, bound } = self else { return };
        let is_needed = *gst < end || selector.limits.keeps_recovery;
        if !(is_needed && network.may_exceed(*bound)) && selector.offer() {
            *self = Timing::Asynchronous;
        } else if !selector.limits.keeps_recovery {
            gst.reduce(selector);
            bound.reduce(selector);
        }
    }
}

impl NetworkSpec {
    /// Returns whether the latency of some channel can be longer than `bound`.
    fn may_exceed(&self, bound: SimDuration) -> bool {
        let overrides = self.overrides.iter().filter_map(|it| it.changes.latency.as_ref());
        self.regions.is_some() || overrides.chain([&self.latency]).any(|it| upper_bound(it) > bound)
    }

    /// Removes one of `nodes` nodes, with the entries that only concern it.
    pub(crate) fn remove_node(&mut self, removed: u32, nodes: u32) {
        let NetworkSpec {
            default_channel: _,
            checksum: _,
            default_host: _,
            hosts,
            mtu: _,
            overrides,
            regions,
            delayed_messages,
        } = self;
        hosts.retain_mut(|(nodes, _)| nodes.remove_node(removed));
        overrides.retain_mut(|it| it.from.remove_node(removed) && it.to.remove_node(removed));
        delayed_messages.retain_mut(|it| {
            renumber(&mut it.message.from, removed) && renumber(&mut it.message.to, removed)
        });
        if let Some(regions) = regions {
            regions.remove_node(removed, nodes);
        }
    }
}
