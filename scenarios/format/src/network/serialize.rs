//! Serializes the network in scenario syntax.

use engine::sim::Loss;
use kernel::random::Probability;
use serde::ser::{SerializeStruct, SerializeStructVariant};
use serde::{Serialize, Serializer};

use super::{ChannelChanges, ChannelOverride, ChannelSpec, HostSpec, NetworkSpec};
use crate::syntax::serialize::{Literal, OptionalFields, Quoted, unless};
use crate::syntax::units::format_size;
use crate::values::delay::Distribution;
use crate::values::nodes::NodeSet;

impl Serialize for NetworkSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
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
        let HostSpec { uplink, downlink, queue_bytes } = *default_host;
        let mut changes = default_channel.changes();
        changes.queue_bytes = changes.queue_bytes.or(queue_bytes);
        let hosts = hosts.iter().map(|(nodes, host)| Host {
            nodes,
            limits: HostSpec {
                queue_bytes: unless(queue_bytes, host.queue_bytes).flatten(),
                ..*host
            },
        });

        let mut out = serializer.serialize_struct("Network", 1)?;
        changes.serialize_fields(&mut out)?;
        out.optional("checksum", unless(true, *checksum))?;
        out.optional("uplink", uplink.map(Quoted))?;
        out.optional("downlink", downlink.map(Quoted))?;
        out.optional("mtu", mtu.map(format_size))?;
        out.list("between", overrides)?;
        out.list("hosts", hosts)?;
        out.optional("regions", regions.as_ref())?;
        out.list("late", delayed_messages.iter().map(Quoted))?;
        out.end()
    }
}

impl ChannelSpec {
    /// Returns the differences from the default channel.
    fn changes(&self) -> ChannelChanges {
        let ChannelSpec { latency, loss, duplicate, corrupt, fifo, bandwidth, queue_bytes } =
            self.clone();
        let default = ChannelSpec::DEFAULT;
        ChannelChanges {
            latency: unless(default.latency, latency),
            loss: unless(default.loss, loss),
            duplicate: unless(default.duplicate, duplicate),
            corrupt: unless(default.corrupt, corrupt),
            fifo: unless(default.fifo, fifo),
            bandwidth,
            queue_bytes: unless(default.queue_bytes, queue_bytes),
        }
    }
}

impl ChannelChanges {
    fn serialize_fields<S: SerializeStruct>(&self, out: &mut S) -> Result<(), S::Error> {
        let ChannelChanges { latency, loss, duplicate, corrupt, fifo, bandwidth, queue_bytes } =
            self;
        out.optional("latency", latency.as_ref().map(Distribution))?;
        out.optional("loss", loss.map(LossModel))?;
        out.optional("duplicate", duplicate.map(Literal))?;
        out.optional("corrupt", corrupt.map(Literal))?;
        out.optional("fifo", *fifo)?;
        out.optional("bandwidth", bandwidth.map(Quoted))?;
        out.optional("queue", queue_bytes.map(format_size))
    }
}

impl Serialize for ChannelOverride {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let ChannelOverride { index: _, from, to, is_bidirectional, changes, span: _ } = self;
        let mut out = serializer.serialize_struct("ChannelOverride", 2)?;
        out.serialize_field("from", from)?;
        out.serialize_field("to", to)?;
        out.optional("both", unless(false, *is_bidirectional))?;
        changes.serialize_fields(&mut out)?;
        out.end()
    }
}

/// An entry of `hosts`.
struct Host<'h> {
    nodes: &'h NodeSet,
    limits: HostSpec,
}

impl Serialize for Host<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let HostSpec { uplink, downlink, queue_bytes } = self.limits;
        let mut out = serializer.serialize_struct("Host", 1)?;
        out.serialize_field("node", self.nodes)?;
        out.optional("uplink", uplink.map(Quoted))?;
        out.optional("downlink", downlink.map(Quoted))?;
        out.optional("queue", queue_bytes.map(format_size))?;
        out.end()
    }
}

struct LossModel(Loss);

impl Serialize for LossModel {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Loss::Bernoulli(probability) => Literal(probability).serialize(serializer),
            Loss::GilbertElliott { to_bad, to_good, good, bad } => {
                let mut out =
                    serializer.serialize_struct_variant("Loss", 1, "GilbertElliott", 2)?;
                out.serialize_field("to_bad", &Literal(to_bad))?;
                out.serialize_field("to_good", &Literal(to_good))?;
                if good != Probability::NEVER {
                    out.serialize_field("good", &Literal(good))?;
                }
                if bad != Probability::ALWAYS {
                    out.serialize_field("bad", &Literal(bad))?;
                }
                out.end()
            }
        }
    }
}
