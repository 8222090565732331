//! Parsing and validation of the queues, exchanges and bindings of `Queue`. The terms follow RabbitMQ's definitions
//! format.

use protocols::messaging::queue::{
    Binding, Exchange, ExchangeType, FieldPolicy, HeaderMatch, QueueLimit, QueueSettings,
    RoutingTable,
};
use protocols::messaging::{MessagingRequest, Publish};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Code, Diagnostic, Fields, Form, SourceSpan, closest_match, integer, list, node, one_of,
    positive_time, size, structure, text,
};

use scenarios::parse_header_filters;

use super::queue::{MAX_COUNT, read_consumer_count};

/// The queues of a broker. If the scenario declares named queues, this includes the routing table.
#[derive(Clone, Debug)]
pub(super) struct Queues {
    /// The settings of each queue. Consumers are assigned to the queues in order, starting at node 1.
    pub(super) queues: Vec<QueueSettings>,
    pub(super) routes: Option<RoutingTable>,
    /// The total number of consumer nodes.
    pub(super) consumers: u32,
    /// For each named queue, the message fields that its consumers require and the fields that they may see.
    fields: Vec<FieldPolicy>,
}

impl Queues {
    /// Returns the field policy of the queue that `consumer` reads. Returns the default policy if `consumer` does not
    /// read a named queue.
    pub(super) fn field_policy(&self, consumer: NodeId) -> FieldPolicy {
        let mut queues = self.queues.iter().zip(&self.fields);
        let assigned = queues.find(|(queue, _)| queue.consumers.contains(&consumer));
        assigned.map_or_else(FieldPolicy::default, |(_, fields)| fields.clone())
    }
}

/// A name and its location in the scenario file.
type SpannedName = (SourceSpan, String);

/// The maximum number of queues. Message IDs contain a queue number, and the higher numbers are reserved for consumer
/// groups.
const QUEUES_MAX: usize = protocols::messaging::MAX_QUEUES as usize;

/// A named queue as declared in the scenario.
struct NamedQueue {
    name: SpannedName,
    consumers: u32,
    readers: Vec<NodeId>,
    publishers: Vec<NodeId>,
    requester: Option<NodeId>,
    ttl: Option<SimDuration>,
    dead_letters: Option<SpannedName>,
    limit: Option<QueueLimit>,
    attempts: Option<u32>,
    visibility: Option<SimDuration>,
    fields: FieldPolicy,
}

pub(super) fn read_queues(args: &mut Fields<'_>) -> Queues {
    let unnamed_consumers = read_consumer_count(args);
    let doc = "Message time to live, on the broker's wall clock. Default: unlimited.";
    let ttl = args.optional("ttl", positive_time(), doc);
    let doc = "Named queues; a message is routed to zero or more of them. Default: a single queue for all messages.";
    let mut named = args.field("queues", list(structure(read_named_queue)), doc);
    for queue in &mut named {
        // Only the requester reads a reply queue.
        if queue.requester.is_some() {
            queue.consumers = 0;
        }
    }
    let doc = "Exchanges that route messages to queues. The default exchange always exists and routes to the queue named by the key.";
    let exchanges = args.field("exchanges", list(structure(read_exchange)), doc);
    let doc = "Bindings from an exchange to a queue or to another exchange";
    let bindings = args.field("bindings", list(structure(read_binding)), doc);
    check_declarations(args, &named, &exchanges, &bindings);
    if !named.is_empty() && unnamed_consumers != 1 {
        let title = "named queues declare their consumers individually";
        let diagnostic = Diagnostic::error(Code::S104, args.span_of("consumers"), title);
        let help = "use `queues: [(name: \"billing\", consumers: 2)]`";
        args.report(
            diagnostic
                .label("not assigned to a queue")
                .help(help, Vec::new()),
        );
    }
    if named.is_empty() {
        return Queues {
            queues: vec![QueueSettings {
                consumers: (1..=unnamed_consumers).map(NodeId).collect(),
                ttl,
                ..QueueSettings::default()
            }],
            routes: None,
            consumers: unnamed_consumers,
            fields: Vec::new(),
        };
    }
    let total: u64 = named.iter().map(|queue| u64::from(queue.consumers)).sum();
    let has_enough_nodes = args.has_nodes_excluding("the broker", "queues", total);
    let mut last = 0;
    let mut queues = Vec::new();
    for queue in &named {
        let first = last + 1;
        last += if has_enough_nodes { queue.consumers } else { 0 };
        let all = (first..=last).map(NodeId).chain(queue.requester);
        let may_read = |node: &NodeId| queue.readers.is_empty() || queue.readers.contains(node);
        let (consumers, denied_consumers): (Vec<NodeId>, Vec<NodeId>) = all.partition(may_read);
        if let Some(non_consumer) = queue.readers.iter().find(|node| !consumers.contains(node)) {
            let title = format!(
                "node {} does not consume from `{}`",
                non_consumer.0, queue.name.1
            );
            let label = match first <= last {
                true => format!("its consumers are nodes {first} to {last}"),
                false => "it has no consumers".to_owned(),
            };
            args.report(Diagnostic::error(Code::S105, queue.name.0, title).label(label));
        }
        queues.push(QueueSettings {
            consumers,
            denied_consumers,
            requester: queue.requester,
            ttl: queue.ttl.or(ttl),
            dead_letter_target: queue.dead_letters.as_ref().map(name_text),
            publishers: queue.publishers.clone(),
            limit: queue.limit,
            max_attempts: queue.attempts,
            visibility_timeout: queue.visibility,
        });
    }
    Queues {
        queues,
        routes: Some(RoutingTable {
            queues: named.iter().map(|queue| name_text(&queue.name)).collect(),
            exchanges: exchanges
                .into_iter()
                .map(|(exchange, ..)| exchange)
                .collect(),
            bindings: bindings.into_iter().map(|(binding, ..)| binding).collect(),
        }),
        consumers: last,
        fields: named.into_iter().map(|queue| queue.fields).collect(),
    }
}

fn name_text((_, name): &SpannedName) -> Text {
    Text::from(name.as_str())
}

fn read_named_queue(f: &mut Fields<'_>) -> NamedQueue {
    let name = f.field("name", text().spanned(), "Queue name, used in bindings");
    let doc = "Number of consumers; they are the nodes after those of the previous queue";
    let consumers = f.field("consumers", integer(0..=MAX_COUNT).or(1), doc);
    let doc = "Consumers that are authorized to read the queue. Default: all.";
    let readers = f.field("readers", list(node()), doc);
    let doc = "Nodes that are authorized to publish to the queue through the default exchange. Default: all.";
    let publishers = f.field("publishers", list(node()), doc);
    let doc =
        "For a reply queue, the producer that reads it; its requests name this queue in `reply_to`";
    let requester = f.optional("requester", node(), doc);
    let doc = "Message time to live. Default: the broker's `ttl`.";
    let ttl = f.optional("ttl", positive_time(), doc);
    let doc = "Maximum number of messages; this and `limit_bytes` replace the broker's limits";
    let messages = f.optional("limit", integer(1..=MAX_COUNT), doc);
    let doc = "Maximum total size of the messages";
    let bytes = f.optional("limit_bytes", size(), doc);
    let doc = "Number of failed deliveries before a message is dead-lettered. Default: the broker's `attempts`.";
    let attempts = f.optional("attempts", integer(1..=MAX_COUNT), doc);
    let doc = "Visibility timeout. Default: the broker's `visibility`.";
    let visibility = f.optional("visibility", positive_time(), doc);
    let doc = "Fields that consumers need to process a message, such as `total` for the header `total=120`";
    let required = f.field("required_fields", list(text().spanned()), doc);
    let required = field_names(f, &required);
    let doc = "Fields that consumers are permitted to see; checked by `no_leaked_field`, not enforced. Default: all.";
    let allowed = f.optional("allowed_fields", list(text().spanned()), doc);
    let allowed = allowed.map(|names| field_names(f, &names));
    let doc =
        "Dead-letter queue or exchange for messages that expire, overflow or exceed their attempts";
    NamedQueue {
        name,
        consumers,
        readers,
        publishers,
        limit: (messages.is_some() || bytes.is_some()).then_some(QueueLimit { messages, bytes }),
        attempts,
        visibility,
        requester,
        ttl,
        dead_letters: f.optional("dead_letters", text().spanned(), doc),
        fields: FieldPolicy { required, allowed },
    }
}

/// Converts a list of field names. Reports an error for each entry that is a whole header (`field=value`) rather than a
/// field name.
fn field_names(f: &Fields<'_>, names: &[SpannedName]) -> Vec<Text> {
    for (span, name) in names {
        if let Some((field, _)) = name.split_once('=') {
            let title = format!("expected a field name, found the header `{name}`");
            let diagnostic = Diagnostic::error(Code::S105, *span, title);
            f.report(diagnostic.label(format!("write `{}`", field.trim())));
        }
    }
    names.iter().map(name_text).collect()
}

/// Parses an exchange. Also returns its name and the name of its alternate exchange, with their source spans.
fn read_exchange(f: &mut Fields<'_>) -> (Exchange, SpannedName, Option<SpannedName>) {
    use ExchangeType::{ConsistentHash, Direct, Fanout, Headers, Topic};
    let name = f.field(
        "name",
        text().spanned(),
        "Exchange name, used by publishers and bindings",
    );
    let types = one_of([Direct, Topic, Fanout, Headers, ConsistentHash]).or(Direct);
    let doc = "Routing method: exact key, key pattern, all bindings, headers, or a hash of the key";
    let exchange_type = f.field("type", types, doc);
    let doc = "Alternate exchange for messages that match no binding";
    let alternate = f.optional("alternate", text().spanned(), doc);
    let doc = "Nodes that are authorized to publish to the exchange. Default: all.";
    let publishers = f.field("publishers", list(node()), doc);
    let exchange = Exchange {
        publishers,
        name: name_text(&name),
        exchange_type,
        alternate: alternate.as_ref().map(name_text),
    };
    (exchange, name, alternate)
}

/// Parses a binding. Also returns the names of its source and destination, with their source spans.
fn read_binding(f: &mut Fields<'_>) -> (Binding, SpannedName, SpannedName) {
    let source = f.field("source", text().spanned(), "Source exchange");
    let doc = "Destination queue or exchange";
    let destination = f.field("destination", text().spanned(), doc);
    let doc = "Binding key. For `Topic` it is a pattern in which `*` matches one dot-separated word and `#` any number.";
    let key = f.field("key", text().or(String::new()), doc);
    let doc = "Header conditions for a `Headers` exchange, such as `format=pdf` or `total>=100`";
    let conditions = parse_header_filters(f, doc)
        .into_iter()
        .map(|(_, condition)| condition);
    let conditions = conditions.collect();
    let doc = "Whether all header conditions must match, or any";
    let header_match = f.field(
        "match",
        one_of([HeaderMatch::All, HeaderMatch::Any]).or(HeaderMatch::All),
        doc,
    );
    let doc = "Weight of the destination in a `ConsistentHash` exchange";
    let binding = Binding {
        source: name_text(&source),
        destination: name_text(&destination),
        key: Text::from(key.as_str()),
        headers: conditions,
        header_match,
        weight: f.field("weight", integer(1..=1000).or(1), doc),
    };
    (binding, source, destination)
}

/// Validates the declarations. Reports empty, duplicate and undefined names, invalid requesters, exchanges without
/// queues, and too many queues.
fn check_declarations(
    args: &Fields<'_>,
    queues: &[NamedQueue],
    exchanges: &[(Exchange, SpannedName, Option<SpannedName>)],
    bindings: &[(Binding, SpannedName, SpannedName)],
) {
    if args.is_describing() {
        return;
    }
    let queue_names: Vec<&SpannedName> = queues.iter().map(|queue| &queue.name).collect();
    let exchange_names: Vec<&SpannedName> = exchanges.iter().map(|(_, name, _)| name).collect();
    let all = [&queue_names[..], &exchange_names[..]].concat();
    for (number, (span, name)) in all.iter().enumerate() {
        if name.is_empty() {
            let diagnostic =
                Diagnostic::error(Code::S104, *span, "a queue or an exchange needs a name");
            args.report(diagnostic.label("empty name"));
        } else if let Some((first, _)) = all[..number].iter().find(|(_, other)| other == name) {
            let title = format!("two queues or exchanges are named `{name}`");
            let diagnostic = Diagnostic::error(Code::S106, *span, title).label("redefined here");
            args.report(diagnostic.secondary_label(*first, "first defined here"));
        }
    }
    for (_, source, destination) in bindings {
        check_known_name(args, source, "exchange", &exchange_names);
        check_known_name(args, destination, "queue or exchange", &all);
    }
    for alternate in exchanges
        .iter()
        .filter_map(|(.., alternate)| alternate.as_ref())
    {
        check_known_name(args, alternate, "exchange", &exchange_names);
    }
    for target in queues
        .iter()
        .filter_map(|queue| queue.dead_letters.as_ref())
    {
        check_known_name(args, target, "queue or exchange", &all);
    }
    for (number, queue) in queues.iter().enumerate() {
        let is_same = |other: &&NamedQueue| other.requester == queue.requester;
        if let (Some(NodeId(node)), Some(first)) =
            (queue.requester, queues[..number].iter().find(is_same))
        {
            let title = format!("node {node} reads two reply queues");
            let diagnostic =
                Diagnostic::error(Code::S106, queue.name.0, title).label("second queue");
            args.report(diagnostic.secondary_label(first.name.0, "first queue"));
        }
    }
    let consumers: u64 = queues.iter().map(|queue| u64::from(queue.consumers)).sum();
    for queue in queues {
        if let Some(node) = queue
            .requester
            .filter(|node| u64::from(node.0) <= consumers)
        {
            let node = node.0;
            let title = format!("node {node} is a consumer and cannot send requests");
            let diagnostic = Diagnostic::error(Code::S105, queue.name.0, title);
            args.report(diagnostic.label(format!("`requester` must be greater than {consumers}")));
        }
    }
    if queues.is_empty() && !exchanges.is_empty() {
        let title = "exchanges require named queues";
        let diagnostic = Diagnostic::error(Code::S103, args.span_of("exchanges"), title);
        let help = "add `queues: [(name: \"billing\")]`";
        args.report(
            diagnostic
                .label("no queues are declared")
                .help(help, Vec::new()),
        );
    }
    if let Some(extra) = queues.get(QUEUES_MAX) {
        let title = format!("a broker has at most {QUEUES_MAX} queues");
        args.report(Diagnostic::error(Code::S105, extra.name.0, title).label("one too many"));
    }
}

/// Reports a name that is not in `names`.
fn check_known_name(
    args: &Fields<'_>,
    (span, name): &SpannedName,
    kind: &str,
    names: &[&SpannedName],
) {
    let names: Vec<&str> = names.iter().map(|(_, name)| name.as_str()).collect();
    if let Some((diagnostic, suggestion)) = unknown_name_diagnostic(*span, name, kind, &names) {
        args.report(match suggestion {
            Some(suggestion) => {
                let edits = vec![(span.range(), format!("\"{suggestion}\""))];
                diagnostic.help(format!("did you mean `{suggestion}`?"), edits)
            }
            None => diagnostic,
        });
    }
}

/// Returns a diagnostic and the most similar known name if `name` is not in `names`. Returns `None` if the name is
/// known.
fn unknown_name_diagnostic<'n>(
    span: SourceSpan,
    name: &str,
    kind: &str,
    names: &[&'n str],
) -> Option<(Diagnostic, Option<&'n str>)> {
    let title = format!("no {kind} is named `{name}`");
    let diagnostic = Diagnostic::error(Code::S102, span, title).label("unknown name");
    let suggestion = closest_match(name, names.iter().copied());
    (!names.contains(&name)).then_some((diagnostic, suggestion))
}

/// Reports an undefined exchange or reply queue in a published message.
pub(super) fn check_names(
    operation: &Fields<'_>,
    request: &MessagingRequest,
    routes: Option<&RoutingTable>,
) {
    let (MessagingRequest::Publish(publish) | MessagingRequest::Change(publish)) = request else {
        return;
    };
    let empty_table = RoutingTable::default();
    let routes = routes.unwrap_or(&empty_table);
    let exchanges = routes.exchanges.iter().map(|it| it.name.as_str()).collect();
    let queues = routes.queues.iter().map(Text::as_str).collect();
    let references: [(&'static str, &str, &str, Vec<&str>); 2] = [
        ("exchange", exchange_of(publish), "exchange", exchanges),
        (
            "reply_to",
            publish.reply_to().map_or("", Text::as_str),
            "queue",
            queues,
        ),
    ];
    for (field, name, kind, names) in references {
        let span = operation.span_of(field);
        if !name.is_empty()
            && let Some((diagnostic, suggestion)) =
                unknown_name_diagnostic(span, name, kind, &names)
        {
            operation.report(match suggestion {
                Some(suggestion) => {
                    let edits = vec![(span.range(), format!("{field}: \"{suggestion}\""))];
                    diagnostic.help(format!("did you mean `{suggestion}`?"), edits)
                }
                None => diagnostic,
            });
        }
    }
}

fn exchange_of(publish: &Publish) -> &str {
    let properties = publish.properties.as_deref();
    properties.map_or("", |properties| properties.exchange.as_str())
}
