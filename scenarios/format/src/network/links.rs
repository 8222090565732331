//! The link layer between the protocol and the network, as specified in a scenario.

use kernel::settings::Settings;
use links::{BatchConfig, LinkConfig};
use registry::{ConfiguredProtocol, LinkGuarantee};

use crate::network::NetworkSpec;
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Constructor, Form, structure};
use crate::syntax::resolved::RonValue;
use crate::syntax::source_span::SourceSpan;
use crate::values::field_spans::FieldSpans;

/// The link layer between the protocol and the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkSpec {
    /// A simulated link layer that meets the protocol's requirements. Its messages are counted.
    Simulated(LinkConfig),
    /// No link layer. The network is assumed to provide the guarantee, so message counts match the
    /// textbook.
    Assumed(AssumedGuarantee),
    /// A simulated link layer that is deliberately weaker than the protocol requires.
    Weaker(LinkConfig),
    /// A simulated link layer on top of authenticated encryption. The encryption is symbolic and
    /// has no cost: the network drops forged and corrupted messages, and an eavesdropper cannot
    /// read any.
    Encrypted(LinkConfig),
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
                | LinkSpec::Simulated(LinkConfig::Authenticated(_))
                | LinkSpec::Encrypted(_)
        )
    }

    /// Returns the guarantee that these links provide.
    #[must_use]
    pub const fn guarantee(&self) -> LinkGuarantee {
        match self {
            LinkSpec::Encrypted(LinkConfig::Reliable(_)) => LinkGuarantee::Authenticated,
            LinkSpec::Simulated(layer) | LinkSpec::Weaker(layer) | LinkSpec::Encrypted(layer) => {
                layer_guarantee(layer)
            }
            LinkSpec::Assumed(AssumedGuarantee::Reliable) => LinkGuarantee::Reliable,
            LinkSpec::Assumed(AssumedGuarantee::Fifo) => LinkGuarantee::Fifo,
            LinkSpec::Assumed(AssumedGuarantee::Authenticated) => LinkGuarantee::Authenticated,
        }
    }

    /// Returns the name of the links without their settings, such as `Encrypted(Logged)`. Node
    /// databases store it.
    #[must_use]
    pub fn name(&self) -> String {
        let name = match self.layer() {
            None => "Assumed",
            Some(LinkConfig::PassThrough) => "FairLoss",
            Some(LinkConfig::Batching(_)) => "Batching",
            Some(LinkConfig::Stubborn(_)) => "Stubborn",
            Some(LinkConfig::Reliable(_)) => "Reliable",
            Some(LinkConfig::Logged(_)) => "Logged",
            Some(LinkConfig::Fifo(_)) => "Fifo",
            Some(LinkConfig::Authenticated(_)) => "Authenticated",
            Some(LinkConfig::Tcp(_)) => "Tcp",
        };
        if self.is_encrypted() { format!("Encrypted({name})") } else { name.to_owned() }
    }

    /// Returns whether the links are TCP connections.
    #[must_use]
    pub const fn is_tcp(&self) -> bool {
        matches!(self.layer(), Some(LinkConfig::Tcp(_)))
    }

    /// Returns the link layer, or `None` for assumed links.
    #[must_use]
    pub const fn layer(&self) -> Option<LinkConfig> {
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

/// Returns the guarantee that `layer` provides over a network that may lose, duplicate and reorder
/// messages.
const fn layer_guarantee(layer: &LinkConfig) -> LinkGuarantee {
    match layer {
        LinkConfig::PassThrough | LinkConfig::Batching(_) => LinkGuarantee::FairLoss,
        LinkConfig::Stubborn(_) => LinkGuarantee::Stubborn,
        LinkConfig::Reliable(_) => LinkGuarantee::Reliable,
        LinkConfig::Logged(_) => LinkGuarantee::Logged,
        LinkConfig::Fifo(_) => LinkGuarantee::Fifo,
        LinkConfig::Authenticated(_) => LinkGuarantee::Authenticated,
        LinkConfig::Tcp(settings) if settings.keeps_connections() => LinkGuarantee::Fifo,
        LinkConfig::Tcp(_) => LinkGuarantee::FairLoss,
    }
}

/// Formats the parsed `links` field in scenario syntax, without its default settings.
pub(crate) fn links_brief(f: &Fields<'_>) -> String {
    f.resolved_value("links").map(|links| brief(links).to_line()).unwrap_or_default()
}

fn brief(links: &RonValue) -> RonValue {
    match links.resolved().clone() {
        RonValue::Tuple(name, layers) => RonValue::Tuple(name, layers.iter().map(brief).collect()),
        mut layer => {
            // The interval determines every count of a stubborn link, so it is always shown.
            if let Some(interval) = layer.field_mut("every") {
                interval.expand_default();
            }
            layer.without_defaults()
        }
    }
}

options! {
    LAYERS: OptionParser<LinkConfig> = {
        noun: "link type",
        list_command: "list links",
        example_template: "links: ..",
    }
    /// The raw network, which may lose, duplicate and reorder messages
    "FairLoss" => |f| {
        let doc = "Combine messages to the same node into batches. By default, each message is \
            sent immediately.";
        let batching = f.optional("batching", structure(|f| BatchConfig::read(f)), doc);
        batching.map_or(LinkConfig::PassThrough, LinkConfig::Batching)
    },
    /// Retransmits every message periodically
    "Stubborn(every: \"100ms\")" => |f| LinkConfig::Stubborn(Settings::read(f)),
    /// Delivers each message exactly once, using acknowledgments and retransmission
    "Reliable" => |f| LinkConfig::Reliable(Settings::read(f)),
    /// Reliable even if the receiver crashes and recovers, because delivered messages are persisted
    "Logged" => |f| LinkConfig::Logged(Settings::read(f)),
    /// Reliable, with delivery in send order
    "Fifo(rto: \"50ms\")" => |f| LinkConfig::Fifo(Settings::read(f)),
    /// Reliable, and the sender cannot be forged
    "Authenticated(attempts: 20)" => |f| LinkConfig::Authenticated(Settings::read(f)),
    /// TCP connections, which deliver in send order but lose their messages if they end
    "Tcp(tls: Tls13)" => |f| LinkConfig::Tcp(Settings::read(f)),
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
pub(crate) fn parse_links(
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
        if LAYERS.names().any(|name| name == f.name()) {
            LinkSpec::Simulated(LAYERS.value_of(f.name())(f))
        } else {
            LINKS.value_of(f.name())(f)
        }
    });
    let parsed = f.field("links", form.or(default).none_if_invalid(), doc);
    let links = parsed.unwrap_or(LinkSpec::Simulated(LinkConfig::PassThrough));
    if parsed.is_some() && !matches!(links, LinkSpec::Weaker(_)) {
        let name = protocol.map_or("", |it| it.entry.info.name);
        if !links.guarantee().implies(required) {
            report_weak_links(f, span, name, required, links);
        }
    }
    if matches!(links, LinkSpec::Weaker(_))
        && !f.is_describing()
        && protocol.is_some()
        && links.guarantee().implies(required)
        && let Some(layer) = f.resolved_value("links").and_then(|it| it.children().pop())
    {
        let layer = brief(layer).to_line();
        let name = if links.is_tcp() { "Tcp" } else { links.guarantee().name() };
        let title = format!("{name} links are not weaker than the protocol requires");
        let diagnostic =
            Diagnostic::error(Code::S121, span, title).label("these links are sufficient");
        f.report(diagnostic.help(format!("write `links: {layer}`"), Vec::new()));
    }
    if links.is_assumed() && !f.is_describing() {
        check_assumed_links(f, span, links, network, spans);
    }
    links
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
        LinkSpec::Simulated(_) => links_brief(f),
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
        let title = format!("{} is incompatible with `{field}: {value}`", links_brief(f));
        let mut diagnostic =
            Diagnostic::error(Code::S121, span, title).label("this assumes a perfect network");
        if let Some(field_span) = field_span {
            diagnostic = diagnostic.secondary_label(field_span, format!("{field} is {value}"));
        }
        let help = format!("remove `{field}`, or {alternatives}");
        f.report(diagnostic.help(help, Vec::new()));
    }
}
