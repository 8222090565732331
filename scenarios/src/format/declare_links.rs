//! Declares the `links` field.

use super::batching::batching;
use super::entry::{LinkGuarantee, ProtocolWithEntry};
use super::links::{AssumedGuarantee, LinkLayerSpec, LinkSpec, RetransmitSettings};
use super::network::NetworkSpec;
use super::recorded::NetworkRecording;
use super::scenario::FieldSpans;
use crate::reader::choices::{Reader, words};
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::fields::Fields;
use crate::reader::forms::{Built, Form, structure};
use crate::reader::scalars::{flag, time, time_above_zero, whole};
use crate::reader::source_span::SourceSpan;
use sim_core::kernel::time::SimDuration;

words! {
    LAYERS: Reader<LinkLayerSpec> = {
        noun: "link type",
        told_by: "list links",
        around: "links: ..",
    }
    /// The raw network, which may lose, duplicate and reorder messages
    "FairLoss" => |f| {
        let doc = "Combine messages to the same node into batches. By default, each message is sent immediately.";
        let batching = f.optional("batching", structure(batching), doc);
        batching.map_or(LinkLayerSpec::FairLoss, LinkLayerSpec::Batching)
    },
    /// Retransmits every message periodically
    "Stubborn(every: \"100ms\")" => |f| {
        let every = time_above_zero().or(SimDuration::from_millis(100));
        let doc = "Stop retransmitting a message once it is acknowledged";
        LinkLayerSpec::Stubborn {
            every: f.field("every", every, "Retransmission interval"),
            acks: f.field("acks", flag().or(false), doc),
        }
    },
    /// Delivers each message exactly once, using acknowledgments and retransmission
    "Reliable" => |f| LinkLayerSpec::Reliable(retries(f)),
    /// Reliable even if the receiver crashes and recovers, because delivered messages are persisted
    "Logged" => |f| LinkLayerSpec::Logged(retries(f)),
    /// Reliable, with delivery in send order
    "Fifo(rto: \"50ms\")" => |f| LinkLayerSpec::Fifo(retries(f)),
    /// Reliable, and the sender cannot be forged
    "Authenticated(attempts: 20)" => |f| LinkLayerSpec::Authenticated(retries(f)),
}

words! {
    /// The options for `links` in addition to the link layers in `LAYERS`.
    LINKS: Reader<LinkSpec> = {
        around: "links: ..",
        like: Some(&LAYERS.vocabulary),
    }
    /// Textbook links, whose guarantee is assumed to hold at no message cost
    "Assumed(Reliable)" => |f| {
        f.positional();
        let doc = "Guarantee that is assumed to hold without extra messages";
        LinkSpec::Assumed(f.field("guarantee", GUARANTEES.choice(), doc))
    },
    /// Links that are deliberately weaker than the protocol requires, to show which properties fail
    "Weaker(FairLoss)" => |f| {
        f.positional();
        LinkSpec::Weaker(f.field("layer", LAYERS.form(), "Link type that is weaker than the protocol requires"))
    },
}

words! {
    GUARANTEES: AssumedGuarantee = {
        around: "links: Assumed(..)",
    }
    /// Messages are neither lost nor duplicated
    "Reliable" => AssumedGuarantee::Reliable,
    /// Reliable, with delivery in send order
    "Fifo" => AssumedGuarantee::Fifo,
    /// Reliable, and the sender cannot be forged
    "Authenticated" => AssumedGuarantee::Authenticated,
}

/// Parses `links` and checks that they meet the protocol's requirements.
pub(super) fn links(
    f: &mut Fields<'_>,
    protocol: Option<&ProtocolWithEntry<'_>>,
    network: &NetworkSpec,
    spans: &FieldSpans,
) -> LinkSpec {
    let required = protocol.map_or(LinkGuarantee::FairLoss, |(entry, _)| entry.required_links());
    let default = if f.describing() {
        "the link type that the protocol requires"
    } else {
        required.name()
    };
    let span = f.place_of("links");
    let doc = "Link layer between the protocol and the network";
    let names = LAYERS.names().chain(LINKS.names()).collect();
    let form = Built::new(names, Some(&LINKS.vocabulary), |f| {
        match LAYERS.names().any(|name| name == f.name()) {
            true => LinkSpec::Built(LAYERS.meant(f.name())(f)),
            false => LINKS.meant(f.name())(f),
        }
    });
    let read = f.field("links", form.or(default).checked(), doc);
    let links = read.unwrap_or(LinkSpec::Built(LinkLayerSpec::FairLoss));
    if read.is_some() && !matches!(links, LinkSpec::Weaker(_)) {
        let name = protocol.map_or("", |(entry, _)| entry.info().name);
        if !links.guarantee().implies(required) {
            report_weak_links(f, span, name, required, links);
        }
    }
    if let (LinkSpec::Weaker(layer), false) = (links, f.describing())
        && read.is_some()
        && layer.guarantee().implies(required)
    {
        let title = format!(
            "{} links are not weaker than the protocol requires",
            layer.guarantee().name()
        );
        let diagnostic =
            Diagnostic::error(Code::S121, span, title).label("these links are sufficient");
        f.report(diagnostic.help(format!("write `links: {layer}`"), Vec::new()));
    }
    if links.is_assumed() && !f.describing() {
        check_assumed_links(f, span, links, network, spans);
    }
    links
}

fn retries(f: &mut Fields<'_>) -> RetransmitSettings {
    let doc = "Retransmission timeout. By default, it adapts to the measured round-trip time.";
    let rto = f.optional("rto", time(), doc);
    if rto == Some(SimDuration::ZERO) {
        f.zero(
            "rto",
            "the link would retransmit forever without time advancing",
        );
    }
    let doc = "Maximum number of transmissions per message. Default: unlimited.";
    let attempts = f.optional("attempts", whole(1..=u32::MAX), doc);
    let doc = "Limit messages in flight with a TCP-style congestion window. Otherwise, the limit is 1024.";
    let congestion = f.optional("congestion", flag(), doc) == Some(true);
    RetransmitSettings {
        rto,
        attempts,
        congestion,
    }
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
        LinkGuarantee::FairLoss => "FairLoss links may lose messages",
        LinkGuarantee::Stubborn => "Stubborn links deliver duplicates",
        _ if required == LinkGuarantee::Logged => {
            "these links lose track of delivered messages when a node crashes"
        }
        _ if required == LinkGuarantee::Fifo => "these links may reorder messages",
        _ if required == LinkGuarantee::Authenticated => "these links allow forged senders",
        _ => "these links stop retransmitting after delivery",
    };
    let needed = required.name();
    let title = format!("`{name}` requires {needed} links, but {reason}");
    let diagnostic = Diagnostic::error(Code::S121, span, title).label("too weak");
    let assumed = GUARANTEES.names().any(|known| known == needed);
    let weaker = match links {
        LinkSpec::Built(layer) => layer.to_string(),
        _ => links.guarantee().name().to_owned(),
    };
    let help = if assumed {
        format!(
            "use `{needed}` to simulate such links, `Assumed({needed})` to assume them, or `Weaker({weaker})` to allow weaker links"
        )
    } else {
        format!(
            "use `{needed}` to simulate such links, or `Weaker({weaker})` to allow weaker links"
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
    let built = links.guarantee().name();
    let mut conflicts = Vec::new();
    let default_channel = &network.default_channel;
    conflicts.extend(
        (!default_channel.loss.is_never())
            .then(|| ("loss", default_channel.loss.to_string(), spans.loss)),
    );
    for (field, p, at) in [
        ("duplicate", default_channel.duplicate, spans.duplicate),
        ("corrupt", default_channel.corrupt, spans.corrupt),
    ] {
        conflicts.extend((!p.is_never()).then(|| (field, p.to_string(), at)));
    }
    let loses = |recorded: &Option<NetworkRecording>| {
        recorded.as_ref().is_some_and(|it| it.conditions.is_lossy())
    };
    let mut recorded = Vec::new();
    recorded.extend(loses(&default_channel.recorded).then_some(span));
    for entry in &network.between {
        let changes = &entry.changes;
        recorded.extend(loses(&changes.recorded).then_some(entry.span));
        if let Some(loss) = changes.loss.filter(|loss| !loss.is_never()) {
            conflicts.push(("loss", loss.to_string(), Some(entry.span)));
        }
        for (field, p) in [
            ("duplicate", changes.duplicate),
            ("corrupt", changes.corrupt),
        ] {
            if let Some(p) = p.filter(|p| !p.is_never()) {
                conflicts.push((field, p.to_string(), Some(entry.span)));
            }
        }
    }
    let alternatives = format!(
        "write `links: {built}` to simulate the link layer, or `links: Weaker(FairLoss)` to see which properties fail"
    );
    for span in recorded {
        let title = format!("{links} is incompatible with a recording that contains message loss");
        let diagnostic = Diagnostic::error(Code::S121, span, title);
        f.report(
            diagnostic
                .label("this assumes a perfect network")
                .help(&alternatives, Vec::new()),
        );
    }
    for (field, value, at) in conflicts {
        let title = format!("{links} is incompatible with `{field}: {value}`");
        let mut diagnostic =
            Diagnostic::error(Code::S121, span, title).label("this assumes a perfect network");
        if let Some(at) = at {
            diagnostic = diagnostic.also(at, format!("{field} is {value}"));
        }
        let help = format!("remove `{field}`, or {alternatives}");
        f.report(diagnostic.help(help, Vec::new()));
    }
}
