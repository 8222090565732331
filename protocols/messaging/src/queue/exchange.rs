//! Exchanges and bindings, which route messages to queues.
//!
//! Source: AMQP 0-9-1, section 3.1.3, and RabbitMQ's extensions: exchange-to-exchange bindings,
//! alternate exchanges and the consistent hash exchange. Consistent hashing uses rendezvous
//! (highest random weight) hashing (Thaler and Ravishankar 1998), so adding or removing a queue
//! moves only the keys of that queue.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::text::Text;

use crate::HeaderCondition;
use crate::publish_subscribe::matches;
use crate::{MessageProperties, Publish};

/// The routing algorithm of an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum ExchangeType {
    /// Matches bindings whose key equals the routing key.
    Direct,
    /// Matches bindings whose pattern matches the routing key. `*` matches one dot-separated word,
    /// and `#` matches any number of words.
    Topic,
    /// Matches all bindings.
    Fanout,
    /// Matches bindings by their conditions on the message headers.
    Headers,
    /// Selects one binding by hashing the routing key.
    ConsistentHash,
}

/// The way in which a binding combines its header conditions (`x-match`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum HeaderMatch {
    /// All conditions must hold.
    All,
    /// At least one condition must hold.
    Any,
}

/// An exchange, which receives published messages and routes them along its bindings.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Exchange {
    /// Exchange name.
    pub name: Text,
    /// Routing algorithm.
    pub exchange_type: ExchangeType,
    /// Alternate exchange, which receives the messages that match no binding.
    pub alternate: Option<Text>,
    /// Producers that may publish to this exchange. If empty, all may publish.
    pub publishers: Vec<NodeId>,
}

/// A binding from an exchange to a queue or another exchange.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Binding {
    /// Name of the source exchange.
    pub source: Text,
    /// Name of the destination queue or exchange.
    pub destination: Text,
    /// Binding key, or a pattern for a topic exchange.
    pub key: Text,
    /// Header conditions, for a headers exchange.
    pub headers: Vec<HeaderCondition>,
    /// Whether all header conditions must hold, or any one.
    pub header_match: HeaderMatch,
    /// Relative share of the keys, for a consistent hash exchange.
    pub weight: u32,
}

/// The routing topology of a broker: queues, exchanges and bindings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RoutingTable {
    /// Queue names.
    pub queues: Vec<Text>,
    /// Declared exchanges.
    pub exchanges: Vec<Exchange>,
    /// Bindings of all exchanges.
    pub bindings: Vec<Binding>,
}

impl RoutingTable {
    /// Returns the indices of the queues that a message is routed to, or `None` if its exchange
    /// does not exist. The default exchange routes a message to the queue whose name equals the
    /// routing key.
    #[must_use]
    pub fn route(&self, publish: &Publish) -> Option<BTreeSet<usize>> {
        match exchange_name(publish) {
            "" => Some(self.default_exchange_queue(publish).into_iter().collect()),
            name => {
                let exchange = self.exchange(name)?;
                Some(self.route_from(exchange, publish))
            }
        }
    }

    /// Returns the index of the queue that a message addresses through the default exchange, if
    /// any.
    #[must_use]
    pub fn default_exchange_queue(&self, publish: &Publish) -> Option<usize> {
        match exchange_name(publish) {
            "" => self.queue(&publish.key),
            _ => None,
        }
    }

    /// Returns `true` if `producer` may publish to the message's exchange.
    #[must_use]
    pub fn may_publish(&self, producer: NodeId, publish: &Publish) -> bool {
        let properties = publish.properties.as_deref();
        let exchange =
            properties.and_then(|properties| self.exchange(properties.exchange.as_str()));
        exchange.is_none_or(|exchange| {
            exchange.publishers.is_empty() || exchange.publishers.contains(&producer)
        })
    }

    /// Returns the indices of the queues that a message reaches through the queue or exchange named
    /// `destination`. Ignores the message's own exchange property.
    #[must_use]
    pub fn route_to(&self, destination: &Text, publish: &Publish) -> BTreeSet<usize> {
        match self.exchange(destination.as_str()) {
            Some(exchange) => self.route_from(exchange, publish),
            None => self.queue(destination).into_iter().collect(),
        }
    }

    /// Returns the index of the queue named `name`.
    #[must_use]
    pub fn queue(&self, name: &Text) -> Option<usize> {
        self.queues.iter().position(|queue| queue == name)
    }

    fn exchange(&self, name: &str) -> Option<&Exchange> {
        let mut exchanges = self.exchanges.iter();
        exchanges.find(|exchange| exchange.name.as_str() == name)
    }

    /// Returns the queues that a message reaches from the given exchange. Visits each exchange
    /// once, so routing terminates even if the bindings form a cycle.
    fn route_from(&self, source_exchange: &Exchange, publish: &Publish) -> BTreeSet<usize> {
        let mut queues = BTreeSet::new();
        let mut visited = vec![&source_exchange.name];
        let mut next = 0;
        while let Some(exchange) = visited.get(next).and_then(|name| self.exchange(name.as_str())) {
            next += 1;
            let mut destinations = self.matching_destinations(exchange, publish);
            if destinations.is_empty() {
                destinations.extend(&exchange.alternate);
            }
            for destination in destinations {
                if let Some(queue) = self.queue(destination) {
                    queues.insert(queue);
                } else if !visited.contains(&destination) {
                    visited.push(destination);
                }
            }
        }
        queues
    }

    /// Returns the destination of each binding of `exchange` that matches the message.
    fn matching_destinations(&self, exchange: &Exchange, publish: &Publish) -> Vec<&Text> {
        let bindings = self.bindings.iter();
        let bindings = bindings.filter(|binding| binding.source == exchange.name);
        if exchange.exchange_type == ExchangeType::ConsistentHash {
            let winner = bindings.max_by_key(|binding| binding.rendezvous_score(&publish.key));
            return winner.map(|binding| &binding.destination).into_iter().collect();
        }
        let is_match = |binding: &&Binding| match exchange.exchange_type {
            ExchangeType::Direct => binding.key == publish.key,
            ExchangeType::Topic => binding.matches_topic(publish.key.as_str()),
            ExchangeType::Fanout | ExchangeType::ConsistentHash => true,
            ExchangeType::Headers => binding.matches_headers(publish.properties.as_deref()),
        };
        let matched = bindings.filter(is_match);
        matched.map(|binding| &binding.destination).collect()
    }
}

fn exchange_name(publish: &Publish) -> &str {
    let properties = publish.properties.as_deref();
    properties.map_or("", |properties| properties.exchange.as_str())
}

impl Binding {
    fn matches_topic(&self, key: &str) -> bool {
        let pattern = self.key.as_str();
        match key {
            // An empty key has no words, so `*` does not match it.
            "" => pattern.is_empty() || pattern.split('.').all(|word| word == "#"),
            _ => matches(pattern, key, '.', "*"),
        }
    }

    fn matches_headers(&self, properties: Option<&MessageProperties>) -> bool {
        let headers = properties.map_or(&[][..], |properties| &properties.headers);
        // Arguments that start with `x-` are reserved (AMQP 0-9-1, §3.1.3.4).
        let mut conditions = self.headers.iter().filter(
            |(HeaderCondition::Exact(name) | HeaderCondition::Comparison { name, .. })| {
                !name.as_str().starts_with("x-")
            },
        );
        match self.header_match {
            HeaderMatch::All => conditions.all(|condition| condition.matches(headers)),
            HeaderMatch::Any => conditions.any(|condition| condition.matches(headers)),
        }
    }

    /// Returns this binding's rendezvous hashing score for `key`. The key and the destination are
    /// hashed `weight` times, and the score is the highest hash.
    fn rendezvous_score(&self, key: &Text) -> Option<u64> {
        let draws = 0..self.weight;
        draws.map(|draw| digest(&(key, &self.destination, draw)).hash).max()
    }
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;

    use super::*;

    fn exchange(name: &str, exchange_type: ExchangeType) -> Exchange {
        Exchange { name: name.into(), exchange_type, alternate: None, publishers: Vec::new() }
    }

    fn binding(source: &str, key: &str, destination: &str) -> Binding {
        Binding {
            source: source.into(),
            destination: destination.into(),
            key: key.into(),
            headers: Vec::new(),
            header_match: HeaderMatch::All,
            weight: 1,
        }
    }

    /// Returns a routing table with the queues `a`, `b` and `c`, an exchange `x` of the given type,
    /// and `bindings`.
    fn routes(exchange_type: ExchangeType, bindings: Vec<Binding>) -> RoutingTable {
        RoutingTable {
            queues: ["a", "b", "c"].map(Text::from).to_vec(),
            exchanges: vec![exchange("x", exchange_type)],
            bindings,
        }
    }

    fn publish(exchange_name: &str, key: &str, headers: &[&str]) -> Publish {
        Publish {
            properties: Some(Arc::new(MessageProperties {
                exchange: exchange_name.into(),
                headers: headers.iter().map(|header| Text::from(*header)).collect(),
                ..MessageProperties::default()
            })),
            ..Publish::with_key(key)
        }
    }

    /// Returns the concatenated names of the destination queues, or `-` if the exchange does not
    /// exist.
    fn routed_queues(routes: &RoutingTable, publish: &Publish) -> alloc::string::String {
        let Some(queues) = routes.route(publish) else {
            return "-".into();
        };
        let names = queues.iter().map(|queue| routes.queues[*queue].as_str());
        names.collect()
    }

    #[test]
    fn default_exchange_routes_by_queue_name() {
        let routes = routes(ExchangeType::Direct, Vec::new());
        assert_eq!(routed_queues(&routes, &Publish::with_key("b")), "b");
        assert_eq!(routed_queues(&routes, &Publish::with_key("d")), "");
        assert_eq!(routed_queues(&routes, &publish("y", "b", &[])), "-");
    }

    #[test]
    fn direct_topic_and_fanout_routing() {
        use ExchangeType::{Direct, Fanout, Topic};
        let bindings = || {
            vec![
                binding("x", "eu.fr", "a"),
                binding("x", "eu.*", "b"),
                binding("x", "#", "c"),
                binding("x", "eu.#", "c"),
            ]
        };
        for (exchange_type, key, queues) in [
            (Direct, "eu.fr", "a"),
            (Direct, "eu.*", "b"),
            (Topic, "eu.fr", "abc"),
            (Topic, "eu.fr.new", "c"),
            (Topic, "eu", "c"),
            (Fanout, "us", "abc"),
        ] {
            let actual = routed_queues(&routes(exchange_type, bindings()), &publish("x", key, &[]));
            assert_eq!(actual, queues, "{exchange_type:?} {key}");
        }
    }

    #[test]
    fn headers_exchange_matches_all_or_any() {
        let is_match = |header_match, queue| Binding {
            headers: ["pdf", "urgent"].into_iter().filter_map(HeaderCondition::parse).collect(),
            header_match,
            ..binding("x", "", queue)
        };
        let bindings = vec![is_match(HeaderMatch::All, "a"), is_match(HeaderMatch::Any, "b")];
        let routes = routes(ExchangeType::Headers, bindings);
        let route = |headers: &[&str]| routed_queues(&routes, &publish("x", "", headers));
        assert_eq!(route(&["pdf", "large", "urgent"]), "ab");
        assert_eq!(route(&["pdf"]), "b");
        assert_eq!(route(&[]), "");
    }

    /// Each key maps to one queue, the shares are proportional to the weights, and removing a queue
    /// remaps only that queue's keys.
    #[test]
    fn consistent_hashing_is_weighted_and_stable() {
        let mut bindings = ["a", "b", "c"].map(|queue| binding("x", "", queue)).to_vec();
        bindings[2].weight = 2;
        let three_queues = routes(ExchangeType::ConsistentHash, bindings.clone());
        let two_queues = routes(ExchangeType::ConsistentHash, bindings[..2].to_vec());
        let mut keys_in_c = 0;
        for key in 0..1000 {
            let publish = publish("x", &alloc::format!("user {key}"), &[]);
            match routed_queues(&three_queues, &publish).as_str() {
                "c" => keys_in_c += 1,
                queue => assert_eq!(routed_queues(&two_queues, &publish), queue),
            }
        }
        assert!(
            (450..550).contains(&keys_in_c),
            "expected about half of 1000 keys, got {keys_in_c}"
        );
    }

    #[test]
    fn exchange_can_restrict_publishers() {
        let mut routes = routes(ExchangeType::Fanout, vec![binding("x", "", "a")]);
        let may_publish = |routes: &RoutingTable, exchange_name| {
            routes.may_publish(NodeId(4), &publish(exchange_name, "", &[]))
        };
        assert!(may_publish(&routes, "x"));
        routes.exchanges[0].publishers = vec![NodeId(3)];
        assert!(!may_publish(&routes, "x") && may_publish(&routes, ""));
    }

    #[test]
    fn exchange_to_exchange_routing_terminates_on_cycles() {
        let mut routes = routes(
            ExchangeType::Direct,
            vec![
                binding("x", "k", "y"),
                binding("y", "", "a"),
                binding("y", "", "x"),
                binding("rest", "", "c"),
            ],
        );
        routes.exchanges.push(exchange("y", ExchangeType::Fanout));
        routes.exchanges.push(exchange("rest", ExchangeType::Fanout));
        assert_eq!(routed_queues(&routes, &publish("x", "k", &[])), "a");
        assert_eq!(routed_queues(&routes, &publish("x", "other", &[])), "");
        routes.exchanges[0].alternate = Some("rest".into());
        assert_eq!(routed_queues(&routes, &publish("x", "other", &[])), "c");
        let from_y = routes.route_to(&"y".into(), &Publish::with_key("k"));
        assert_eq!(from_y, BTreeSet::from([0]));
    }
}
