//! The link layer between the protocol and the network, as specified in a scenario.

use std::fmt;

use derive_more::Display;
use sim_core::kernel::time::SimDuration;
use spec::link::BatchConfig;
use spec::link::tcp::TcpSettings;

use super::entry::LinkGuarantee;
use crate::syntax::units::format_size;

/// The link layer between the protocol and the network. It is displayed in scenario syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
pub enum LinkSpec {
    /// A simulated link layer that meets the protocol's requirements. Its messages are counted.
    Simulated(LinkLayerSpec),
    /// No link layer. The network is assumed to provide the guarantee, so message counts match the textbook.
    #[display("Assumed({_0:?})")]
    Assumed(AssumedGuarantee),
    /// A simulated link layer that is deliberately weaker than the protocol requires.
    #[display("Weaker({_0})")]
    Weaker(LinkLayerSpec),
    /// A simulated link layer on top of authenticated encryption. The encryption is symbolic and has no cost: the
    /// network drops forged and corrupted messages, and an eavesdropper cannot read any.
    #[display("Encrypted({_0})")]
    Encrypted(LinkLayerSpec),
}

/// A link layer implementation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkLayerSpec {
    /// The raw network. Messages may be lost, duplicated and reordered.
    FairLoss,
    /// Fair-loss links that combine several messages into one batch.
    Batching(BatchConfig),
    /// Retransmits every message periodically.
    Stubborn {
        /// The retransmission interval. Always positive.
        every: SimDuration,
        /// Whether retransmission stops once the receiver acknowledges the message.
        acks: bool,
    },
    /// Uses acknowledgments, retransmission and deduplication to deliver each message exactly once.
    Reliable(RetransmitSettings),
    /// Reliable links that persist each message before delivering it.
    Logged(RetransmitSettings),
    /// Reliable links that deliver messages in send order.
    Fifo(RetransmitSettings),
    /// Reliable links on which the sender cannot be forged.
    Authenticated(RetransmitSettings),
    /// One TCP connection per sender and receiver. The messages on a connection that ends are lost.
    Tcp(TcpSettings),
}

/// The retransmission settings of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetransmitSettings {
    /// A fixed, positive retransmission timeout. `None` adapts the timeout to the measured round-trip time.
    pub rto: Option<SimDuration>,
    /// The maximum number of transmissions per message, at least 1. `None` means unlimited.
    pub attempts: Option<u32>,
    /// Whether a congestion window limits the number of messages in flight.
    pub congestion: bool,
}

/// The guarantee of assumed links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssumedGuarantee {
    /// Messages are neither lost nor duplicated.
    Reliable,
    /// Reliable, with delivery in send order.
    Fifo,
    /// Reliable, and the sender cannot be forged.
    Authenticated,
}

impl LinkSpec {
    /// Returns whether the links reject a message with a forged sender.
    pub(crate) const fn is_authenticated(&self) -> bool {
        matches!(
            self,
            LinkSpec::Assumed(AssumedGuarantee::Authenticated)
                | LinkSpec::Simulated(LinkLayerSpec::Authenticated(_))
                | LinkSpec::Encrypted(_)
        )
    }

    /// Returns the guarantee that these links provide.
    #[must_use]
    pub const fn guarantee(&self) -> LinkGuarantee {
        match self {
            LinkSpec::Encrypted(LinkLayerSpec::Reliable(_)) => LinkGuarantee::Authenticated,
            LinkSpec::Simulated(layer) | LinkSpec::Weaker(layer) | LinkSpec::Encrypted(layer) => {
                layer.guarantee()
            }
            LinkSpec::Assumed(AssumedGuarantee::Reliable) => LinkGuarantee::Reliable,
            LinkSpec::Assumed(AssumedGuarantee::Fifo) => LinkGuarantee::Fifo,
            LinkSpec::Assumed(AssumedGuarantee::Authenticated) => LinkGuarantee::Authenticated,
        }
    }

    /// Returns whether the links are TCP connections.
    #[must_use]
    pub const fn is_tcp(&self) -> bool {
        matches!(self.layer(), Some(LinkLayerSpec::Tcp(_)))
    }

    /// Returns the link layer, or `None` for assumed links.
    #[must_use]
    pub const fn layer(&self) -> Option<LinkLayerSpec> {
        match self {
            LinkSpec::Simulated(layer) | LinkSpec::Weaker(layer) | LinkSpec::Encrypted(layer) => {
                Some(*layer)
            }
            LinkSpec::Assumed(_) => None,
        }
    }

    /// Returns whether messages are encrypted.
    #[must_use]
    pub const fn is_encrypted(&self) -> bool {
        matches!(self, LinkSpec::Encrypted(_))
    }

    /// Returns whether the guarantee is assumed rather than implemented by a link layer.
    #[must_use]
    pub const fn is_assumed(&self) -> bool {
        matches!(self, LinkSpec::Assumed(_))
    }
}

impl LinkLayerSpec {
    /// Returns the keyword of this layer in a scenario.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            LinkLayerSpec::Tcp(_) => "Tcp",
            _ => self.guarantee().name(),
        }
    }

    /// Returns the guarantee that this layer provides over a network that may lose, duplicate and reorder messages.
    #[must_use]
    pub const fn guarantee(&self) -> LinkGuarantee {
        match self {
            LinkLayerSpec::FairLoss | LinkLayerSpec::Batching(_) => LinkGuarantee::FairLoss,
            LinkLayerSpec::Stubborn { .. } => LinkGuarantee::Stubborn,
            LinkLayerSpec::Reliable(_) => LinkGuarantee::Reliable,
            LinkLayerSpec::Logged(_) => LinkGuarantee::Logged,
            LinkLayerSpec::Fifo(_) => LinkGuarantee::Fifo,
            LinkLayerSpec::Authenticated(_) => LinkGuarantee::Authenticated,
            LinkLayerSpec::Tcp(settings) if settings.keeps_connections() => LinkGuarantee::Fifo,
            LinkLayerSpec::Tcp(_) => LinkGuarantee::FairLoss,
        }
    }
}

/// Formats the layer in scenario syntax, omitting optional settings that are not set.
impl fmt::Display for LinkLayerSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        let mut options = Vec::new();
        match self {
            LinkLayerSpec::FairLoss => {}
            LinkLayerSpec::Batching(BatchConfig {
                max_messages,
                max_bytes,
                linger,
            }) => {
                let max_bytes = Some(*max_bytes).filter(|max_bytes| *max_bytes < u64::MAX);
                let max_bytes =
                    max_bytes.map(|max_bytes| format!("bytes: \"{}\", ", format_size(max_bytes)));
                options.push(format!(
                    "batching: (messages: {max_messages}, {}linger: \"{linger}\")",
                    max_bytes.unwrap_or_default()
                ));
            }
            LinkLayerSpec::Stubborn { every, acks } => {
                options.push(format!("every: \"{every}\""));
                options.extend(acks.then(|| "acks: true".to_owned()));
            }
            LinkLayerSpec::Reliable(settings)
            | LinkLayerSpec::Logged(settings)
            | LinkLayerSpec::Fifo(settings)
            | LinkLayerSpec::Authenticated(settings) => {
                options.extend(settings.rto.map(|rto| format!("rto: \"{rto}\"")));
                options.extend(
                    settings
                        .attempts
                        .map(|attempts| format!("attempts: {attempts}")),
                );
                options.extend(settings.congestion.then(|| "congestion: true".to_owned()));
            }
            LinkLayerSpec::Tcp(settings) => {
                options = tcp_options(settings);
                let defaults = tcp_options(&TcpSettings::DEFAULT);
                options.retain(|option| !defaults.contains(option));
            }
        }
        if options.is_empty() {
            return Ok(());
        }
        write!(f, "({})", options.join(", "))
    }
}

/// Formats each TCP setting that has a value.
fn tcp_options(settings: &TcpSettings) -> Vec<String> {
    let TcpSettings {
        tls,
        nodelay,
        delayed_ack,
        window,
        backlog,
        max_connections,
        idle_timeout,
        ports,
        time_wait,
        user_timeout,
    } = *settings;
    let options = [
        Some(format!("tls: {tls}")),
        Some(format!("nodelay: {nodelay}")),
        Some(format!("delayed_ack: \"{delayed_ack}\"")),
        Some(format!("window: \"{}\"", format_size(window))),
        Some(format!("backlog: {backlog}")),
        max_connections.map(|limit| format!("max_connections: {limit}")),
        idle_timeout.map(|timeout| format!("idle_timeout: \"{timeout}\"")),
        Some(format!("ports: {ports}")),
        Some(format!("time_wait: \"{time_wait}\"")),
        user_timeout.map(|timeout| format!("user_timeout: \"{timeout}\"")),
    ];
    options.into_iter().flatten().collect()
}
