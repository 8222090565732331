//! The queues, exchanges and bindings of `Queue` in a scenario. The terms follow RabbitMQ's
//! definitions format.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::settings::{SettingError, SpannedText};
use kernel::text::Text;

use super::{
    Binding, Exchange, ExchangeType, FieldPolicy, HeaderMatch, QueueConfig, QueueLimit,
    RoutingTable,
};
use crate::common::fit_consumers;
use crate::{HeaderCondition, MAX_QUEUES, MessageProperties, MessagingRequest, Publish};

/// The maximum number of queues. Message IDs contain a queue number, and the higher numbers are
/// reserved for consumer groups.
const QUEUES_MAX: usize = MAX_QUEUES as usize;

/// The queues, exchanges and bindings as declared in the scenario.
#[derive(Clone, Debug, macros::Settings)]
pub(super) struct Declarations {
    /// Number of consumers, starting at node 1. Node 0 is the broker, and the remaining nodes are
    /// producers.
    #[setting(default = 1, range = 1..=MAX_COUNT, map = fit_consumers(consumers, reader))]
    consumers: u32,
    /// Message time to live, on the broker's wall clock. Default: unlimited.
    #[setting(positive)]
    ttl: Option<SimDuration>,
    /// Named queues; a message is routed to zero or more of them. Default: a single queue for all
    /// messages.
    queues: Vec<NamedQueue>,
    /// Exchanges that route messages to queues. The default exchange always exists and routes to
    /// the queue named by the key.
    exchanges: Vec<NamedExchange>,
    /// Bindings from an exchange to a queue or to another exchange.
    bindings: Vec<NamedBinding>,
}

/// A named queue as declared in the scenario.
#[derive(Clone, Debug, macros::Settings)]
struct NamedQueue {
    /// Queue name, used in bindings.
    name: SpannedText,
    /// Number of consumers; they are the nodes after those of the previous queue.
    #[setting(default = 1, range = 0..=MAX_COUNT)]
    consumers: u32,
    /// Consumers that are authorized to read the queue. Default: all.
    readers: Vec<NodeId>,
    /// Nodes that are authorized to publish to the queue through the default exchange. Default:
    /// all.
    publishers: Vec<NodeId>,
    /// For a reply queue, the producer that reads it; its requests name this queue in `reply_to`.
    requester: Option<NodeId>,
    /// Message time to live. Default: the broker's `ttl`.
    #[setting(positive)]
    ttl: Option<SimDuration>,
    /// Maximum number of undelivered messages; this and `limit_bytes` replace the broker's limits.
    #[setting(range = 1..=MAX_COUNT)]
    limit: Option<u32>,
    /// Maximum total body size of the undelivered messages.
    #[setting(size)]
    limit_bytes: Option<u64>,
    /// Number of failed deliveries before a message is dead-lettered. Default: the broker's
    /// `attempts`.
    #[setting(range = 1..=MAX_COUNT)]
    attempts: Option<u32>,
    /// Visibility timeout. Default: the broker's `visibility`.
    #[setting(positive)]
    visibility: Option<SimDuration>,
    /// Fields that consumers need to process a message, such as `total` for the header `total=120`.
    #[setting(from = Vec<SpannedText>, map = field_names(required_fields, reader))]
    required_fields: Vec<Text>,
    /// Fields that consumers are permitted to see; checked by `no_leaked_field`, not enforced.
    /// Default: all.
    #[setting(from = Option<Vec<SpannedText>>)]
    #[setting(map = allowed_fields.map(|names| field_names(names, reader)))]
    allowed_fields: Option<Vec<Text>>,
    /// Dead-letter queue or exchange for messages that expire, overflow or exceed their attempts.
    dead_letters: Option<SpannedText>,
    /// Event that a consumer publishes for each message that it processes, as specified by
    /// `publishing`. Default: none.
    emits: Option<EmittedEvent>,
}

/// The event that the consumers of a queue publish, as declared in the scenario.
#[derive(Clone, Debug, macros::Settings)]
struct EmittedEvent {
    /// Exchange to publish to. Default: the default exchange, which routes to the queue named by
    /// the key.
    exchange: Option<SpannedText>,
    /// Routing key.
    key: SpannedText,
}

impl EmittedEvent {
    fn to_publish(&self) -> Publish {
        let properties = self.exchange.as_ref().map(|exchange| MessageProperties {
            exchange: exchange.text.clone(),
            ..MessageProperties::default()
        });
        Publish { properties: properties.map(Arc::new), ..Publish::with_key(self.key.as_str()) }
    }
}

/// An exchange as declared in the scenario.
#[derive(Clone, Debug, macros::Settings)]
struct NamedExchange {
    /// Exchange name, used by publishers and bindings.
    name: SpannedText,
    /// Routing method: exact key, key pattern, all bindings, headers, or a hash of the key.
    #[setting(name = "type", default = Direct)]
    exchange_type: ExchangeType,
    /// Alternate exchange for messages that match no binding.
    alternate: Option<SpannedText>,
    /// Nodes that are authorized to publish to the exchange. Default: all.
    publishers: Vec<NodeId>,
}

/// A binding as declared in the scenario.
#[derive(Clone, Debug, macros::Settings)]
struct NamedBinding {
    /// Source exchange.
    source: SpannedText,
    /// Destination queue or exchange.
    destination: SpannedText,
    /// Binding key. For `Topic` it is a pattern in which `*` matches one dot-separated word and `#`
    /// any number.
    #[setting(default = "")]
    key: Text,
    /// Header conditions for a `Headers` exchange, such as `format=pdf` or `total>=100`.
    #[setting(from = Vec<SpannedText>, map = conditions(&headers, reader))]
    headers: Vec<HeaderCondition>,
    /// Whether all header conditions must match, or any.
    #[setting(name = "match", default = All)]
    header_match: HeaderMatch,
    /// Weight of the destination in a `ConsistentHash` exchange.
    #[setting(default = 1, range = 1..=1000)]
    weight: u32,
}

/// The queues of a broker. If the scenario declares named queues, this includes the routing table.
#[derive(Clone, Debug)]
pub(super) struct Queues {
    /// The settings of each queue. Consumers are assigned to the queues in order, starting at
    /// node 1.
    pub(super) queues: Vec<QueueConfig>,
    pub(super) routes: Option<RoutingTable>,
    /// The total number of consumer nodes.
    pub(super) consumers: u32,
    /// For each named queue, the message fields that its consumers require and the fields that they
    /// may see.
    fields: Vec<FieldPolicy>,
    /// For each named queue, the event that its consumers publish.
    events: Vec<Option<Publish>>,
}

impl Queues {
    /// Validates the declarations and assigns the consumers to the queues.
    pub(super) fn new(mut declared: Declarations, reader: &dyn Reader) -> Queues {
        for queue in &mut declared.queues {
            // Only the requester reads a reply queue.
            if queue.requester.is_some() {
                queue.consumers = 0;
            }
        }
        declared.check_names(reader);
        declared.check_queues(reader);
        let Declarations { consumers, ttl, .. } = declared;
        if declared.queues.is_empty() {
            return Queues {
                queues: vec![QueueConfig {
                    consumers: (1..=consumers).map(NodeId).collect(),
                    ttl,
                    ..QueueConfig::default()
                }],
                routes: None,
                consumers,
                fields: Vec::new(),
                events: Vec::new(),
            };
        }
        let routes = declared.routes();
        let events = declared.queues.iter();
        let events = events.map(|queue| queue.emits.as_ref().map(EmittedEvent::to_publish));
        let events: Vec<_> = events.collect();
        declared.check_events(&events, &routes, reader);
        let has_enough_nodes =
            reader.has_nodes_excluding("the broker", "queues", declared.named_consumers());
        let mut last = 0;
        let mut queues = Vec::new();
        let mut fields = Vec::new();
        for queue in declared.queues {
            let first = last + 1;
            last += if has_enough_nodes { queue.consumers } else { 0 };
            let all = (first..=last).map(NodeId).chain(queue.requester);
            let may_read = |node: &NodeId| queue.readers.is_empty() || queue.readers.contains(node);
            let (consumers, denied_consumers): (Vec<NodeId>, Vec<NodeId>) = all.partition(may_read);
            if let Some(NodeId(node)) = queue.readers.iter().find(|node| !consumers.contains(node))
            {
                let title = format!("node {node} does not consume from `{}`", queue.name.as_str());
                let label = if first <= last {
                    &format!("its consumers are nodes {first} to {last}")
                } else {
                    "it has no consumers"
                };
                reader.error(ErrorKind::OutOfRange, queue.name.span, title, label);
            }
            let messages = queue.limit;
            let bytes = queue.limit_bytes;
            queues.push(QueueConfig {
                consumers,
                denied_consumers,
                requester: queue.requester,
                ttl: queue.ttl.or(ttl),
                dead_letter_target: queue.dead_letters.map(|name| name.text),
                publishers: queue.publishers,
                limit: (messages.is_some() || bytes.is_some())
                    .then_some(QueueLimit { messages, bytes }),
                max_attempts: queue.attempts,
                visibility_timeout: queue.visibility,
            });
            fields.push(FieldPolicy {
                required: queue.required_fields,
                allowed: queue.allowed_fields,
            });
        }
        Queues { queues, routes: Some(routes), consumers: last, fields, events }
    }

    /// Returns whether the consumers of any queue publish events.
    pub(super) fn has_events(&self) -> bool {
        self.events.iter().any(Option::is_some)
    }

    /// Returns the event that `consumer` publishes for each message, if any.
    pub(super) fn event(&self, consumer: NodeId) -> Option<Publish> {
        let mut queues = self.queues.iter().zip(&self.events);
        let (_, event) = queues.find(|(queue, _)| queue.consumers.contains(&consumer))?;
        event.clone()
    }

    /// Returns the field policy of the queue that `consumer` reads. Returns the default policy if
    /// `consumer` does not read a named queue.
    pub(super) fn field_policy(&self, consumer: NodeId) -> FieldPolicy {
        let mut queues = self.queues.iter().zip(&self.fields);
        let assigned = queues.find(|(queue, _)| queue.consumers.contains(&consumer));
        assigned.map_or_else(FieldPolicy::default, |(_, fields)| fields.clone())
    }
}

impl Declarations {
    /// Returns the total number of consumers of the named queues.
    fn named_consumers(&self) -> u64 {
        self.queues.iter().map(|it| u64::from(it.consumers)).sum()
    }

    fn routes(&self) -> RoutingTable {
        let exchanges = self.exchanges.iter().cloned().map(|exchange| Exchange {
            name: exchange.name.text,
            exchange_type: exchange.exchange_type,
            alternate: exchange.alternate.map(|name| name.text),
            publishers: exchange.publishers,
        });
        let bindings = self.bindings.iter().cloned().map(|binding| Binding {
            source: binding.source.text,
            destination: binding.destination.text,
            key: binding.key,
            headers: binding.headers,
            header_match: binding.header_match,
            weight: binding.weight,
        });
        RoutingTable {
            queues: self.queues.iter().map(|it| it.name.text.clone()).collect(),
            exchanges: exchanges.collect(),
            bindings: bindings.collect(),
        }
    }

    /// Reports empty, duplicate and undefined names.
    fn check_names(&self, reader: &dyn Reader) {
        let exchanges = self.exchanges.iter().map(|exchange| &exchange.name);
        let queues = self.queues.iter().map(|queue| &queue.name);
        let all: Vec<&SpannedText> = queues.chain(exchanges).collect();
        for (index, name) in all.iter().enumerate() {
            if name.as_str().is_empty() {
                let title = "a queue or an exchange needs a name";
                reader.error(ErrorKind::Malformed, name.span, title, "empty name");
            } else if let Some(first) = all[..index].iter().find(|it| it.text == name.text) {
                let title = format!("two queues or exchanges are named `{}`", name.as_str());
                let error =
                    SettingError::new(ErrorKind::Conflict, name.span, title, "redefined here");
                reader.report_error(error.related(first.span, "first defined here"));
            }
        }
        let all: Vec<&str> = all.into_iter().map(SpannedText::as_str).collect();
        let exchanges = &all[self.queues.len()..];
        let check = |name: &SpannedText, kind, known| {
            reader.check_name(name.span.into(), kind, name.as_str(), known)
        };
        for binding in &self.bindings {
            check(&binding.source, "exchange", exchanges);
            check(&binding.destination, "queue or exchange", &all);
        }
        for alternate in self.exchanges.iter().flat_map(|it| &it.alternate) {
            check(alternate, "exchange", exchanges);
        }
        for target in self.queues.iter().flat_map(|it| &it.dead_letters) {
            check(target, "queue or exchange", &all);
        }
        for event in self.queues.iter().flat_map(|it| &it.emits) {
            match &event.exchange {
                Some(exchange) => check(exchange, "exchange", exchanges),
                None => check(&event.key, "queue", &all[..self.queues.len()]),
            }
        }
    }

    /// Reports events that no consumer publishes, and the first event that causes itself. Consumers
    /// publish unconditionally, so such a cycle would never end.
    fn check_events(&self, events: &[Option<Publish>], routes: &RoutingTable, reader: &dyn Reader) {
        let route = |event: &Option<Publish>| routes.route(event.as_ref()?);
        let targets: Vec<_> = events.iter().map(route).collect();
        for (index, queue) in self.queues.iter().enumerate().take(QUEUES_MAX) {
            let Some(EmittedEvent { key, .. }) = &queue.emits else {
                continue;
            };
            let name = queue.name.as_str();
            if queue.consumers == 0 {
                let title = format!("`{name}` has no consumers that could publish this event");
                reader.error(ErrorKind::Conflict, key.span, title, "never published");
            }
            let mut reached = BTreeSet::new();
            let mut unvisited = vec![index];
            while let Some(next) = unvisited.pop() {
                let targets = targets[next].iter().flatten().copied();
                unvisited.extend(targets.filter(|target| reached.insert(*target)));
            }
            if reached.contains(&index) {
                let title = format!("the events of `{name}` form an endless cycle");
                let label = format!("this event, or one that it causes, is routed to `{name}`");
                let error = SettingError::new(ErrorKind::Conflict, key.span, title, label);
                let help = "declare a separate queue for each kind of event that a service handles";
                return reader.report_error(error.help(help));
            }
        }
    }

    /// Reports invalid requesters, exchanges without queues, too many queues, and consumers without
    /// a queue.
    fn check_queues(&self, reader: &dyn Reader) {
        let consumers = self.named_consumers();
        for (index, queue) in self.queues.iter().enumerate() {
            let (Some(NodeId(node)), span) = (queue.requester, queue.name.span) else {
                continue;
            };
            let mut earlier = self.queues[..index].iter();
            if let Some(first) = earlier.find(|other| other.requester == queue.requester) {
                let title = format!("node {node} reads two reply queues");
                let error = SettingError::new(ErrorKind::Conflict, span, title, "second queue");
                reader.report_error(error.related(first.name.span, "first queue"));
            }
            if u64::from(node) <= consumers {
                let title = format!("node {node} is a consumer and cannot send requests");
                let label = format!("`requester` must be greater than {consumers}");
                reader.error(ErrorKind::OutOfRange, span, title, label);
            }
        }
        if self.queues.is_empty() && !self.exchanges.is_empty() {
            let title = "exchanges require named queues";
            let label = "no queues are declared";
            let error = SettingError::new(ErrorKind::Missing, "exchanges", title, label);
            reader.report_error(error.help("add `queues: [(name: \"billing\")]`"));
        }
        if let Some(extra) = self.queues.get(QUEUES_MAX) {
            let title = format!("a broker has at most {QUEUES_MAX} queues");
            reader.error(ErrorKind::OutOfRange, extra.name.span, title, "one too many");
        }
        if !self.queues.is_empty() && self.consumers != 1 {
            let title = "named queues declare their consumers individually";
            let label = "not assigned to a queue";
            let error = SettingError::new(ErrorKind::Malformed, "consumers", title, label);
            reader.report_error(error.help("use `queues: [(name: \"billing\", consumers: 2)]`"));
        }
    }
}

/// Converts a list of field names. Reports an error for each entry that is a whole header
/// (`field=value`) rather than a field name.
fn field_names(names: Vec<SpannedText>, reader: &dyn Reader) -> Vec<Text> {
    for SpannedText { span, text } in &names {
        let name = text.as_str();
        if let Some((field, _)) = name.split_once('=') {
            let title = format!("expected a field name, found the header `{name}`");
            let label = format!("write `{}`", field.trim());
            reader.error(ErrorKind::OutOfRange, *span, title, label);
        }
    }
    names.into_iter().map(|name| name.text).collect()
}

/// Parses the header conditions of a binding. Reports and skips those that are invalid.
fn conditions(headers: &[SpannedText], reader: &dyn Reader) -> Vec<HeaderCondition> {
    let parse = |header| HeaderCondition::parse_or_report(header, reader);
    headers.iter().filter_map(parse).collect()
}

/// Reports an undefined exchange or reply queue in a published message.
pub(super) fn check_names(
    operation: &dyn Reader,
    request: &MessagingRequest,
    routes: Option<&RoutingTable>,
) {
    let (MessagingRequest::Publish(publish) | MessagingRequest::Change(publish)) = request else {
        return;
    };
    let empty_table = RoutingTable::default();
    let routes = routes.unwrap_or(&empty_table);
    let exchange = publish.properties.as_deref().map(|it| &it.exchange);
    let exchanges: Vec<&str> = routes.exchanges.iter().map(|it| it.name.as_str()).collect();
    let queues = routes.queues.iter().map(Text::as_str).collect();
    for (keyword, name, kind, known) in [
        ("exchange", exchange, "exchange", exchanges),
        ("reply_to", publish.reply_to(), "queue", queues),
    ] {
        if let Some(name) = name.map(Text::as_str).filter(|name| !name.is_empty()) {
            operation.check_name(keyword.into(), kind, name, &known);
        }
    }
}
