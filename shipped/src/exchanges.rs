//! Parsing and validation of the queues, exchanges and bindings of `Queue`. The terms follow RabbitMQ's definitions
//! format.

use protocols::messaging::{MessagingRequest, Publish};
use protocols::queue::{
    Binding, Exchange, ExchangeType, FieldPolicy, HeaderMatch, QueueLimit, QueueSettings,
    RoutingTable,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Code, Diagnostic, Fields, Form, SourceSpan, list, node, one_of, similar, size, structure, text,
    time_above_zero, whole,
};

use scenarios::conditions;

use super::queue::{MAX_COUNT, consumers};

/// The queues of a broker and, if they are named, the routing table.
#[derive(Clone, Debug)]
pub(super) struct Queues {
    /// The settings of each queue. Consumers are assigned to the queues in order, starting at node 1.
    pub(super) queues: Vec<QueueSettings>,
    pub(super) routes: Option<RoutingTable>,
    /// The total number of consumer nodes.
    pub(super) consumers: u32,
    /// For each named queue, the message fields that its consumers require and are permitted to see.
    fields: Vec<FieldPolicy>,
}

impl Queues {
    /// Returns the field policy of the queue that `consumer` reads, or the default policy if there is none.
    pub(super) fn fields_of(&self, consumer: NodeId) -> FieldPolicy {
        let mut queues = self.queues.iter().zip(&self.fields);
        let own = queues.find(|(queue, _)| queue.consumers.contains(&consumer));
        own.map_or_else(FieldPolicy::default, |(_, fields)| fields.clone())
    }
}

/// A name and its location in the scenario file.
type Name = (SourceSpan, String);

/// The maximum number of queues. A message ID reserves higher queue numbers for consumer groups.
const QUEUES_MAX: usize = protocols::messaging::MAX_QUEUES as usize;

/// A named queue as declared in the scenario.
struct NamedQueue {
    name: Name,
    consumers: u32,
    readers: Vec<NodeId>,
    publishers: Vec<NodeId>,
    requester: Option<NodeId>,
    ttl: Option<SimDuration>,
    dead_letters: Option<Name>,
    limit: Option<QueueLimit>,
    attempts: Option<u32>,
    visibility: Option<SimDuration>,
    fields: FieldPolicy,
}

pub(super) fn queues(args: &mut Fields<'_>) -> Queues {
    let alone = consumers(args);
    let doc = "Message time to live, on the broker's wall clock. Default: unlimited.";
    let ttl = args.optional("ttl", time_above_zero(), doc);
    let doc = "Named queues; a message is routed to zero or more of them. Default: a single queue for all messages.";
    let mut named = args.field("queues", list(structure(named_queue)), doc);
    for queue in &mut named {
        // Only the requester reads a reply queue.
        if queue.requester.is_some() {
            queue.consumers = 0;
        }
    }
    let doc = "Exchanges that route messages to queues. The default exchange always exists and routes to the queue named by the key.";
    let exchanges = args.field("exchanges", list(structure(exchange)), doc);
    let doc = "Bindings from an exchange to a queue or to another exchange";
    let bindings = args.field("bindings", list(structure(binding)), doc);
    check(args, &named, &exchanges, &bindings);
    if !named.is_empty() && alone != 1 {
        let title = "named queues declare their consumers individually";
        let problem = Diagnostic::error(Code::S104, args.place_of("consumers"), title);
        let help = "use `queues: [(name: \"billing\", consumers: 2)]`";
        args.report(
            problem
                .label("not assigned to a queue")
                .help(help, Vec::new()),
        );
    }
    if named.is_empty() {
        return Queues {
            queues: vec![QueueSettings {
                consumers: (1..=alone).map(NodeId).collect(),
                ttl,
                ..QueueSettings::default()
            }],
            routes: None,
            consumers: alone,
            fields: Vec::new(),
        };
    }
    let total: u64 = named.iter().map(|queue| u64::from(queue.consumers)).sum();
    let is_there = args.has_nodes_excluding("the broker", "queues", total);
    let mut last = 0;
    let mut queues = Vec::new();
    for queue in &named {
        let first = last + 1;
        last += if is_there { queue.consumers } else { 0 };
        let all = (first..=last).map(NodeId).chain(queue.requester);
        let may_read = |node: &NodeId| queue.readers.is_empty() || queue.readers.contains(node);
        let (consumers, denied_consumers): (Vec<NodeId>, Vec<NodeId>) = all.partition(may_read);
        if let Some(stranger) = queue.readers.iter().find(|node| !consumers.contains(node)) {
            let title = format!(
                "node {} does not consume from `{}`",
                stranger.0, queue.name.1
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

fn name_text((_, name): &Name) -> Text {
    Text::from(name.as_str())
}

fn named_queue(f: &mut Fields<'_>) -> NamedQueue {
    let name = f.field("name", text().placed(), "Queue name, used in bindings");
    let doc = "Number of consumers; they are the nodes after those of the previous queue";
    let consumers = f.field("consumers", whole(0..=MAX_COUNT).or(1), doc);
    let doc = "Consumers that are authorized to read the queue. Default: all.";
    let readers = f.field("readers", list(node()), doc);
    let doc = "Nodes that are authorized to publish to the queue through the default exchange. Default: all.";
    let publishers = f.field("publishers", list(node()), doc);
    let doc =
        "For a reply queue, the producer that reads it; its requests name this queue in `reply_to`";
    let requester = f.optional("requester", node(), doc);
    let doc = "Message time to live. Default: the broker's `ttl`.";
    let ttl = f.optional("ttl", time_above_zero(), doc);
    let doc = "Maximum number of messages; this and `limit_bytes` replace the broker's limits";
    let messages = f.optional("limit", whole(1..=MAX_COUNT), doc);
    let doc = "Maximum total size of the messages";
    let bytes = f.optional("limit_bytes", size(), doc);
    let doc = "Number of failed deliveries before a message is dead-lettered. Default: the broker's `attempts`.";
    let attempts = f.optional("attempts", whole(1..=MAX_COUNT), doc);
    let doc = "Visibility timeout. Default: the broker's `visibility`.";
    let visibility = f.optional("visibility", time_above_zero(), doc);
    let doc = "Fields that consumers need to process a message, such as `total` for the header `total=120`";
    let required = f.field("needs", list(text().placed()), doc);
    let required = names_of_fields(f, &required);
    let doc = "Fields that consumers are permitted to see; checked by `no_leaked_field`, not enforced. Default: all.";
    let allowed = f.optional("may_know", list(text().placed()), doc);
    let allowed = allowed.map(|names| names_of_fields(f, &names));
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
        dead_letters: f.optional("dead_letters", text().placed(), doc),
        fields: FieldPolicy { required, allowed },
    }
}

/// Converts a list of field names, and reports entries that are headers (`field=value`) instead.
fn names_of_fields(f: &Fields<'_>, names: &[Name]) -> Vec<Text> {
    for (place, name) in names {
        if let Some((field, _)) = name.split_once('=') {
            let title = format!("expected a field name, found the header `{name}`");
            let problem = Diagnostic::error(Code::S105, *place, title);
            f.report(problem.label(format!("write `{}`", field.trim())));
        }
    }
    names.iter().map(name_text).collect()
}

/// Parses an exchange. Also returns its name and the name of its alternate exchange, with their source spans.
fn exchange(f: &mut Fields<'_>) -> (Exchange, Name, Option<Name>) {
    use ExchangeType::{ConsistentHash, Direct, Fanout, Headers, Topic};
    let name = f.field(
        "name",
        text().placed(),
        "Exchange name, used by publishers and bindings",
    );
    let types = one_of([Direct, Topic, Fanout, Headers, ConsistentHash]).or(Direct);
    let doc = "Routing method: exact key, key pattern, all bindings, headers, or a hash of the key";
    let exchange_type = f.field("type", types, doc);
    let doc = "Alternate exchange for messages that match no binding";
    let alternate = f.optional("alternate", text().placed(), doc);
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
fn binding(f: &mut Fields<'_>) -> (Binding, Name, Name) {
    let source = f.field("source", text().placed(), "Source exchange");
    let doc = "Destination queue or exchange";
    let destination = f.field("destination", text().placed(), doc);
    let doc = "Binding key. For `Topic` it is a pattern in which `*` matches one dot-separated word and `#` any number.";
    let key = f.field("key", text().or(String::new()), doc);
    let doc = "Header conditions for a `Headers` exchange, such as `format=pdf` or `total>=100`";
    let conditions = conditions(f, doc)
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
        weight: f.field("weight", whole(1..=1000).or(1), doc),
    };
    (binding, source, destination)
}

/// Validates the declarations. Reports empty, duplicate and undefined names, invalid requesters, exchanges without
/// queues, and too many queues.
fn check(
    args: &Fields<'_>,
    queues: &[NamedQueue],
    exchanges: &[(Exchange, Name, Option<Name>)],
    bindings: &[(Binding, Name, Name)],
) {
    if args.describing() {
        return;
    }
    let queue_names: Vec<&Name> = queues.iter().map(|queue| &queue.name).collect();
    let exchange_names: Vec<&Name> = exchanges.iter().map(|(_, name, _)| name).collect();
    let all = [&queue_names[..], &exchange_names[..]].concat();
    for (number, (place, name)) in all.iter().enumerate() {
        if name.is_empty() {
            let problem =
                Diagnostic::error(Code::S104, *place, "a queue or an exchange needs a name");
            args.report(problem.label("empty name"));
        } else if let Some((first, _)) = all[..number].iter().find(|(_, other)| other == name) {
            let title = format!("two queues or exchanges are named `{name}`");
            let problem = Diagnostic::error(Code::S106, *place, title).label("redefined here");
            args.report(problem.also(*first, "first defined here"));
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
    for to in queues
        .iter()
        .filter_map(|queue| queue.dead_letters.as_ref())
    {
        check_known_name(args, to, "queue or exchange", &all);
    }
    for (number, queue) in queues.iter().enumerate() {
        let is_same = |other: &&NamedQueue| other.requester == queue.requester;
        if let (Some(NodeId(node)), Some(first)) =
            (queue.requester, queues[..number].iter().find(is_same))
        {
            let title = format!("node {node} reads two reply queues");
            let problem = Diagnostic::error(Code::S106, queue.name.0, title).label("second queue");
            args.report(problem.also(first.name.0, "first queue"));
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
            let problem = Diagnostic::error(Code::S105, queue.name.0, title);
            args.report(problem.label(format!("`requester` must be greater than {consumers}")));
        }
    }
    if queues.is_empty() && !exchanges.is_empty() {
        let title = "exchanges require named queues";
        let problem = Diagnostic::error(Code::S103, args.place_of("exchanges"), title);
        let help = "add `queues: [(name: \"billing\")]`";
        args.report(
            problem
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
fn check_known_name(args: &Fields<'_>, (place, name): &Name, what: &str, names: &[&Name]) {
    let names: Vec<&str> = names.iter().map(|(_, name)| name.as_str()).collect();
    if let Some((problem, near)) = unknown(*place, name, what, &names) {
        args.report(match near {
            Some(near) => {
                let edits = vec![(place.range(), format!("\"{near}\""))];
                problem.help(format!("did you mean `{near}`?"), edits)
            }
            None => problem,
        });
    }
}

/// Returns a diagnostic and the most similar known name, or `None` if `name` is in `names`.
fn unknown<'n>(
    place: SourceSpan,
    name: &str,
    what: &str,
    names: &[&'n str],
) -> Option<(Diagnostic, Option<&'n str>)> {
    let title = format!("no {what} is named `{name}`");
    let problem = Diagnostic::error(Code::S102, place, title).label("unknown name");
    let near = similar(name, names.iter().copied());
    (!names.contains(&name)).then_some((problem, near))
}

/// Reports an undefined exchange or reply queue in a published message.
pub(super) fn check_names(
    operation: &Fields<'_>,
    demand: &MessagingRequest,
    routes: Option<&RoutingTable>,
) {
    let (MessagingRequest::Publish(publish) | MessagingRequest::Change(publish)) = demand else {
        return;
    };
    let none = RoutingTable::default();
    let routes = routes.unwrap_or(&none);
    let exchanges = routes.exchanges.iter().map(|it| it.name.as_str()).collect();
    let queues = routes.queues.iter().map(Text::as_str).collect();
    let named_queue: [(&'static str, &str, &str, Vec<&str>); 2] = [
        ("exchange", exchange_of(publish), "exchange", exchanges),
        (
            "reply_to",
            publish.reply_to().map_or("", Text::as_str),
            "queue",
            queues,
        ),
    ];
    for (field, name, what, names) in named_queue {
        let place = operation.place_of(field);
        if !name.is_empty()
            && let Some((problem, near)) = unknown(place, name, what, &names)
        {
            operation.report(match near {
                Some(near) => {
                    let edits = vec![(place.range(), format!("{field}: \"{near}\""))];
                    problem.help(format!("did you mean `{near}`?"), edits)
                }
                None => problem,
            });
        }
    }
}

fn exchange_of(publish: &Publish) -> &str {
    let properties = publish.properties.as_deref();
    properties.map_or("", |check_known_name| check_known_name.exchange.as_str())
}
