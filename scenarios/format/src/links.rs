//! The link layer between the protocol and the network, as specified in a scenario.

use std::fmt;

use derive_more::Display;
use kernel::settings::Settings;
use kernel::time::SimDuration;
use links::BatchConfig;
use links::tcp::TcpSettings;
use registry::{ConfiguredProtocol, LinkGuarantee};

use super::field_spans::FieldSpans;
use super::network::NetworkSpec;
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Constructor, Form, structure};
use crate::syntax::scalars::{flag, integer, positive_time, time};
use crate::syntax::source_span::SourceSpan;
use crate::syntax::units::format_size;

/// The link layer between the protocol and the network. It is displayed in scenario syntax.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
pub enum LinkSpec {
    /// A simulated link layer that meets the protocol's requirements. Its messages are counted.
    Simulated(LinkLayerSpec),
    /// No link layer. The network is assumed to provide the guarantee, so message counts match the
    /// textbook.
    #[display("Assumed({_0:?})")]
    Assumed(AssumedGuarantee),
    /// A simulated link layer that is deliberately weaker than the protocol requires.
    #[display("Weaker({_0})")]
    Weaker(LinkLayerSpec),
    /// A simulated link layer on top of authenticated encryption. The encryption is symbolic and
    /// has no cost: the network drops forged and corrupted messages, and an eavesdropper cannot
    /// read any.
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
    /// A fixed, positive retransmission timeout. `None` adapts the timeout to the measured
    /// round-trip time.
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
    pub const fn is_authenticated(&self) -> bool {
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

    /// Returns the guarantee that this layer provides over a network that may lose, duplicate and
    /// reorder messages.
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
            LinkLayerSpec::Batching(BatchConfig { max_messages, max_bytes, linger }) => {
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
                options.extend(settings.attempts.map(|attempts| format!("attempts: {attempts}")));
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

options! {
    LAYERS: OptionParser<LinkLayerSpec> = {
        noun: "link type",
        list_command: "list links",
        example_template: "links: ..",
    }
    /// The raw network, which may lose, duplicate and reorder messages
    "FairLoss" => |f| {
        let doc = "Combine messages to the same node into batches. By default, each message is \
            sent immediately.";
        let batching = f.optional("batching", structure(|f| BatchConfig::read(f)), doc);
        batching.map_or(LinkLayerSpec::FairLoss, LinkLayerSpec::Batching)
    },
    /// Retransmits every message periodically
    "Stubborn(every: \"100ms\")" => |f| {
        let every = positive_time().or(SimDuration::from_millis(100));
        let doc = "Stop retransmitting a message once it is acknowledged";
        LinkLayerSpec::Stubborn {
            every: f.field("every", every, "Retransmission interval"),
            acks: f.field("acks", flag().or(false), doc),
        }
    },
    /// Delivers each message exactly once, using acknowledgments and retransmission
    "Reliable" => |f| LinkLayerSpec::Reliable(parse_retransmit_settings(f)),
    /// Reliable even if the receiver crashes and recovers, because delivered messages are persisted
    "Logged" => |f| LinkLayerSpec::Logged(parse_retransmit_settings(f)),
    /// Reliable, with delivery in send order
    "Fifo(rto: \"50ms\")" => |f| LinkLayerSpec::Fifo(parse_retransmit_settings(f)),
    /// Reliable, and the sender cannot be forged
    "Authenticated(attempts: 20)" => |f| LinkLayerSpec::Authenticated(parse_retransmit_settings(f)),
    /// TCP connections, which deliver in send order but lose their messages if they end
    "Tcp(tls: Tls13)" => |f| LinkLayerSpec::Tcp(TcpSettings::read(f)),
}

options! {
    /// The options for `links` in addition to the link layers in `LAYERS`.
    LINKS: OptionParser<LinkSpec> = {
        example_template: "links: ..",
        parent: Some(&LAYERS.vocabulary),
    }
    /// Textbook links, whose guarantee is assumed to hold at no message cost
    "Assumed(Reliable)" => |f| {
        f.omit_names();
        let doc = "Guarantee that is assumed to hold without extra messages";
        LinkSpec::Assumed(f.field("guarantee", GUARANTEES.choice(), doc))
    },
    /// Any link type on top of authenticated encryption: senders cannot be forged, and
    /// eavesdroppers cannot read messages
    "Encrypted(Reliable)" => |f| {
        f.omit_names();
        LinkSpec::Encrypted(f.field("layer", LAYERS.form().or("Reliable"), "Link type whose messages are encrypted"))
    },
    /// Links that are deliberately weaker than the protocol requires, to show which properties fail
    "Weaker(FairLoss)" => |f| {
        f.omit_names();
        LinkSpec::Weaker(f.field("layer", LAYERS.form(), "Link type that is weaker than the \
            protocol requires"))
    },
}

options! {
    GUARANTEES: AssumedGuarantee = {
        example_template: "links: Assumed(..)",
    }
    /// Messages are neither lost nor duplicated
    "Reliable" => AssumedGuarantee::Reliable,
    /// Reliable, with delivery in send order
    "Fifo" => AssumedGuarantee::Fifo,
    /// Reliable, and the sender cannot be forged
    "Authenticated" => AssumedGuarantee::Authenticated,
}

/// Parses `links` and checks that they meet the protocol's requirements.
pub(super) fn parse_links(
    f: &mut Fields<'_>,
    protocol: Option<&ConfiguredProtocol>,
    network: &NetworkSpec,
    spans: &FieldSpans,
) -> LinkSpec {
    let required = protocol.map_or(LinkGuarantee::FairLoss, |it| it.entry.required_links);
    let default = if f.is_describing() {
        "the link type that the protocol requires"
    } else {
        required.name()
    };
    let span = f.span_of("links");
    let doc = "Link layer between the protocol and the network";
    let names = LAYERS.names().chain(LINKS.names()).collect();
    let form = Constructor::new(names, Some(&LINKS.vocabulary), |f| {
        match LAYERS.names().any(|name| name == f.name()) {
            true => LinkSpec::Simulated(LAYERS.value_of(f.name())(f)),
            false => LINKS.value_of(f.name())(f),
        }
    });
    let parsed = f.field("links", form.or(default).none_if_invalid(), doc);
    let links = parsed.unwrap_or(LinkSpec::Simulated(LinkLayerSpec::FairLoss));
    if parsed.is_some() && !matches!(links, LinkSpec::Weaker(_)) {
        let name = protocol.map_or("", |it| it.entry.info.name);
        if !links.guarantee().implies(required) {
            report_weak_links(f, span, name, required, links);
        }
    }
    if let (LinkSpec::Weaker(layer), false) = (links, f.is_describing())
        && parsed.is_some()
        && protocol.is_some()
        && layer.guarantee().implies(required)
    {
        let title = format!("{} links are not weaker than the protocol requires", layer.name());
        let diagnostic =
            Diagnostic::error(Code::S121, span, title).label("these links are sufficient");
        f.report(diagnostic.help(format!("write `links: {layer}`"), Vec::new()));
    }
    if links.is_assumed() && !f.is_describing() {
        check_assumed_links(f, span, links, network, spans);
    }
    links
}

fn parse_retransmit_settings(f: &mut Fields<'_>) -> RetransmitSettings {
    let doc = "Retransmission timeout. By default, it adapts to the measured round-trip time.";
    let rto = f.optional("rto", time(), doc);
    if rto == Some(SimDuration::ZERO) {
        f.report_zero("rto", "the link would retransmit forever without time advancing");
    }
    let doc = "Maximum number of transmissions per message. Default: unlimited.";
    let attempts = f.optional("attempts", integer(1..=u32::MAX), doc);
    let doc = "Limit messages in flight with a TCP-style congestion window. Otherwise, the limit \
        is 1024.";
    let congestion = f.optional("congestion", flag(), doc) == Some(true);
    RetransmitSettings { rto, attempts, congestion }
}

/// Reports that the links are weaker than the protocol requires.
fn report_weak_links(
    f: &mut Fields<'_>,
    span: SourceSpan,
    name: &str,
    required: LinkGuarantee,
    links: LinkSpec,
) {
    let reason = match links.guarantee() {
        LinkGuarantee::FairLoss if links.is_tcp() => {
            "Tcp links with a timeout or a connection limit may lose messages"
        }
        LinkGuarantee::FairLoss => "FairLoss links may lose messages",
        LinkGuarantee::Stubborn => "Stubborn links deliver duplicates",
        _ if required == LinkGuarantee::Logged => {
            "these links lose track of delivered messages when a node crashes"
        }
        _ if required == LinkGuarantee::Fifo => "these links may reorder messages",
        _ if required == LinkGuarantee::Authenticated => "these links allow forged senders",
        _ => "these links stop retransmitting after delivery",
    };
    let required_name = required.name();
    let title = format!("`{name}` requires {required_name} links, but {reason}");
    let diagnostic = Diagnostic::error(Code::S121, span, title).label("too weak");
    let can_be_assumed = GUARANTEES.names().any(|guarantee| guarantee == required_name);
    let weaker = match links {
        LinkSpec::Simulated(layer) => layer.to_string(),
        _ => links.guarantee().name().to_owned(),
    };
    let help = if links.is_encrypted() {
        format!("use `Encrypted({required_name})`")
    } else if can_be_assumed {
        format!(
            "use `{required_name}` to simulate such links, `Assumed({required_name})` to assume \
             them, or `Weaker({weaker})` to allow weaker links"
        )
    } else {
        format!(
            "use `{required_name}` to simulate such links, or `Weaker({weaker})` to allow weaker \
             links"
        )
    };
    f.report(diagnostic.help(help, Vec::new()));
}

/// Reports loss, duplication and corruption settings, which contradict assumed links.
fn check_assumed_links(
    f: &mut Fields<'_>,
    span: SourceSpan,
    links: LinkSpec,
    network: &NetworkSpec,
    spans: &FieldSpans,
) {
    let guarantee_name = links.guarantee().name();
    let mut conflicts = Vec::new();
    let default_channel = &network.default_channel;
    conflicts.extend(
        (!default_channel.loss.is_never())
            .then(|| ("loss", default_channel.loss.to_string(), spans.loss)),
    );
    for (field, p, field_span) in [
        ("duplicate", default_channel.duplicate, spans.duplicate),
        ("corrupt", default_channel.corrupt, spans.corrupt),
    ] {
        conflicts.extend((!p.is_never()).then(|| (field, p.to_string(), field_span)));
    }
    conflicts.extend(network.first_lost_message().map(|it| ("late", format!("[\"{it}\"]"), None)));
    for entry in &network.overrides {
        let changes = &entry.changes;

        if let Some(loss) = changes.loss.filter(|loss| !loss.is_never()) {
            conflicts.push(("loss", loss.to_string(), Some(entry.span)));
        }
        for (field, p) in [("duplicate", changes.duplicate), ("corrupt", changes.corrupt)] {
            if let Some(p) = p.filter(|p| !p.is_never()) {
                conflicts.push((field, p.to_string(), Some(entry.span)));
            }
        }
    }
    let alternatives = format!(
        "write `links: {guarantee_name}` to simulate the link layer, or `links: Weaker(FairLoss)` \
         to see which properties fail"
    );
    for (field, value, field_span) in conflicts {
        let title = format!("{links} is incompatible with `{field}: {value}`");
        let mut diagnostic =
            Diagnostic::error(Code::S121, span, title).label("this assumes a perfect network");
        if let Some(field_span) = field_span {
            diagnostic = diagnostic.secondary_label(field_span, format!("{field} is {value}"));
        }
        let help = format!("remove `{field}`, or {alternatives}");
        f.report(diagnostic.help(help, Vec::new()));
    }
}
