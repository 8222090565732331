//! The facts about a protocol that are known only after its code has been loaded.

use crate::property::Metric;
use crate::settings::MarkInfo;
use crate::settings::metadata::Choices;

/// The names that a protocol declares at run time. They replace those that its Rust types declare.
#[derive(Clone, Copy, Debug)]
pub struct Declarations {
    /// The name of the required link guarantee, such as `Reliable`.
    pub links: &'static str,
    /// The kinds of the protocol's messages, or `None` for those of its type.
    pub message_kinds: Option<&'static [&'static str]>,
    /// The marks that the protocol can emit.
    pub marks: &'static [MarkInfo],
    /// The gauges and the samples that the protocol reports.
    pub metrics: &'static [Metric],
    /// The operations that [`read_request`](super::ProtocolSpec::read_request) parses, or `None`
    /// for those of the port.
    pub operations: Option<&'static Choices>,
    /// Whether the protocol adds outputs to those of its port, so that not all are deliveries.
    pub has_own_outputs: bool,
    /// Whether the protocol uses stable storage.
    pub has_disk: bool,
}
