//! Replays experiments that were recorded on RabbitMQ and Mosquitto against `Queue` and `Topics`.
//!
//! `tests/validation/brokers.py` creates the recordings and describes their format.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use format::{Overrides, Sources, read};
use kernel::prelude::*;
use kernel::test_harness::TestHarness;
use messaging::publish_subscribe::{self, Indication, Request, TopicFilter, TopicsSettings};
use messaging::queue::{
    Broker, BrokerTimer, ConsumerMessage, Delivery, Message, QueueSettings, QueueStore,
};
use messaging::{
    ConfirmStatus, MessageBody, MessageId, MessageProperties, ProducerMessage, Publish,
};

/// The duration of the operation `W`.
const TICK: SimDuration = SimDuration::from_secs(2);
const BROKER: NodeId = NodeId(0);

/// Parses protocol settings as in a scenario file.
fn parse_settings<S: ProtocolSpec + Send>(protocol: &str) -> S {
    let mut sources = Sources::new();
    let file =
        sources.add("", format!("Scenario(name: \"replay\", nodes: 10, protocol: {protocol})"));
    let registry = builtin::builtin_registry().entries();
    let parsed = read(&sources, file, &Overrides::default(), registry);
    let settings = parsed.scenario.and_then(|it| it.protocol.settings().cloned());
    settings.unwrap_or_else(|| panic!("{protocol}: {:?}", parsed.diagnostics))
}

/// A model that executes recorded operations.
trait Model {
    /// Executes an operation, given as its comma-separated fields, and returns the outcome.
    fn execute(&mut self, fields: &[&str]) -> String;
}

/// Asserts that the model reproduces every experiment, except those that demonstrate a documented
/// difference.
fn replay<M: Model>(recording: &str, min_agreeing: usize, new_model: impl Fn(&str) -> M) {
    let mut failures = Vec::new();
    let mut agreeing = 0;
    for line in recording.lines() {
        let [name, protocol, steps] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("malformed experiment: {line}");
        };
        let mut model = new_model(protocol);
        let difference = steps.split(' ').enumerate().find_map(|(index, step)| {
            let (operation, recorded) =
                step.split_once('>').expect("a step should have an outcome");
            let outcome = model.execute(&operation.split(',').collect::<Vec<_>>());
            (outcome != recorded)
                .then(|| format!("step {index} is `{step}`, but the model returns `{outcome}`"))
        });
        match (difference, name.starts_with("differs-")) {
            (None, false) => agreeing += 1,
            (Some(_), true) => (),
            (Some(difference), false) => failures.push(format!("{line}\n  {difference}")),
            (None, true) => {
                failures.push(format!("{line}\n  the documented difference no longer exists"))
            }
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
    assert!(agreeing >= min_agreeing, "only {agreeing} experiments");
}

fn join<T: ToString>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(separator)
}

/// Formats pairs of consumer and message number, grouped by consumer.
fn format_deliveries(mut deliveries: Vec<(NodeId, u32)>) -> String {
    deliveries.sort_by_key(|(node, _)| *node);
    join(deliveries.iter().map(|(node, message)| format!("{}:{message}", node.0)), ",")
}

fn parse_node(field: &str) -> NodeId {
    NodeId(field.parse().expect("the node should be a number"))
}

/// A queue broker with scripted clients.
struct QueueModel {
    broker: TestHarness<Broker<FairLoss>>,
    disk: QueueStore,
    /// Unacknowledged deliveries of each consumer, oldest first.
    held: BTreeMap<NodeId, VecDeque<Delivery>>,
    /// Deliveries during the current operation.
    deliveries: Vec<(NodeId, u32)>,
    confirm: &'static str,
    /// Deadline of the expiry timer. The other timers are longer than an experiment.
    expiry_timer: Option<LocalTime>,
    depths: Vec<usize>,
    published: u32,
    /// Number of operations so far. It serves as the increasing number of a poll or an incarnation.
    step: u32,
}

impl QueueModel {
    const PRODUCER: NodeId = NodeId(9);

    fn new(protocol: &str) -> QueueModel {
        let settings = parse_settings::<QueueSettings>(protocol).broker();
        let depths = vec![0; settings.queues.len()];
        let mut broker = TestHarness::new(Broker::new(settings));
        broker.boot();
        QueueModel {
            broker,
            disk: QueueStore::default(),
            held: BTreeMap::new(),
            deliveries: Vec::new(),
            confirm: "",
            expiry_timer: None,
            depths,
            published: 0,
            step: 0,
        }
    }

    fn send(&mut self, from: NodeId, msg: Message) {
        self.broker.indication(Arrival { from, msg });
        self.apply_effects();
    }

    fn apply_effects(&mut self) {
        for effect in self.broker.effects() {
            match effect {
                Effect::Persist(change) => self.disk.apply(change),
                Effect::Arm(BrokerTimer::Expiry, duration) => {
                    self.expiry_timer = Some(self.broker.env().now.after(duration))
                }
                Effect::Request(Transmit { to: Group::One(node), msg }) => match msg {
                    Either::Right(ConsumerMessage::Deliver(delivery)) => {
                        self.deliveries.push((node, delivery.id.seq));
                        self.held.entry(node).or_default().push_back(delivery);
                    }
                    Either::Left(ProducerMessage::Confirm { status, .. }) => {
                        self.confirm = if status == ConfirmStatus::Accepted { "+" } else { "-" };
                    }
                    _ => (),
                },
                _ => (),
            }
        }
    }

    fn wait(&mut self, duration: SimDuration) {
        let end = self.broker.env().now.after(duration);
        while let Some(deadline) = self.expiry_timer.take_if(|deadline| *deadline <= end) {
            self.broker.env().now = deadline;
            self.broker.timer(BrokerTimer::Expiry);
            self.apply_effects();
        }
        self.broker.env().now = end;
    }

    fn publish(&mut self, fields: &[&str]) {
        let field = |index: usize| fields.get(index).copied().unwrap_or_default();
        let properties = MessageProperties {
            exchange: field(1).into(),
            body: MessageBody(field(4).parse().unwrap_or(0)),
            headers: field(5).split_terminator('&').map(Into::into).collect(),
            mandatory: field(6) == "m",
            ..MessageProperties::default()
        };
        let publish = Publish {
            priority: field(3).parse().unwrap_or(0),
            properties: Some(Arc::new(properties)),
            ..Publish::with_key(field(2))
        };
        let id = MessageId::in_first_incarnation(Self::PRODUCER, self.published);
        self.published += 1;
        self.send(Self::PRODUCER, Either::Left(ProducerMessage::Publish { id, publish }));
    }

    /// Executes an operation of a consumer.
    fn consume(&mut self, kind: &str, node: NodeId) {
        let held = self.held.entry(node).or_default();
        let msg = match (kind, held.pop_front()) {
            ("A", Some(Delivery { offset, id, .. })) => ConsumerMessage::Ack { offset, id },
            ("N", Some(Delivery { offset, id, .. })) => ConsumerMessage::Nack { offset, id },
            ("G", None) => ConsumerMessage::Poll { incarnation: 0, number: self.step },
            ("C", _) => {
                held.clear();
                ConsumerMessage::HeartbeatAck(self.step)
            }
            _ => panic!("invalid operation {kind} of {node}"),
        };
        self.send(node, Either::Right(msg));
    }

    /// Returns the numbers of the undelivered messages of each queue, by priority and offset.
    fn undelivered(&self) -> Vec<Vec<u32>> {
        let held: BTreeSet<u64> = self.held.values().flatten().map(|it| it.offset).collect();
        let mut messages: Vec<_> =
            self.disk.messages.iter().filter(|(offset, _)| !held.contains(offset)).collect();
        messages.sort_by_key(|(_, stored)| u8::MAX - stored.publish.priority);
        let mut queues = vec![Vec::new(); self.depths.len()];
        for (_, stored) in messages {
            queues[usize::from(stored.id.producer.queue) - 1].push(stored.id.seq);
        }
        queues
    }
}

impl Model for QueueModel {
    fn execute(&mut self, fields: &[&str]) -> String {
        self.step += 1;
        match fields[0] {
            "P" => self.publish(fields),
            "W" => self.wait(TICK),
            "E" => return join(self.undelivered().iter().map(|queue| join(queue, ",")), "/"),
            kind => self.consume(kind, parse_node(fields[1])),
        }
        // Real operations are not simultaneous, and their order determines the order of expiries.
        self.wait(SimDuration::from_millis(1));
        let mut outcome = std::mem::take(&mut self.confirm).to_owned();
        outcome += &format_deliveries(std::mem::take(&mut self.deliveries));
        let depths: Vec<usize> = self.undelivered().iter().map(Vec::len).collect();
        if depths != self.depths {
            outcome = format!("{outcome}/{}", join(&depths, ","));
            self.depths = depths;
        }
        outcome
    }
}

#[test]
fn queue_agrees_with_rabbitmq() {
    replay(include_str!("../../../tests/validation/recordings/rabbitmq.tsv"), 500, QueueModel::new);
}

/// A broker and three clients on a network without delay. No timer fires.
struct TopicsModel<P: Protocol> {
    nodes: Vec<TopicsNode<P>>,
}

struct TopicsNode<P: Protocol> {
    initial_state: P,
    harness: TestHarness<P>,
    disk: P::Disk,
    incarnation: u32,
    is_down: bool,
    /// Acknowledgments that are withheld until the operation `A`.
    acks: VecDeque<publish_subscribe::Message>,
}

impl<P: Layers<TopicsSettings, Message = publish_subscribe::Message>> TopicsModel<P> {
    const PUBLISHER: NodeId = NodeId(3);

    fn new(layers: impl Fn(NodeId) -> P) -> Self {
        let new_node = |node| {
            let mut harness = TestHarness::new(layers(node));
            harness.as_node(node, 4).boot();
            TopicsNode {
                initial_state: layers(node),
                harness,
                disk: P::Disk::default(),
                incarnation: 0,
                is_down: false,
                acks: VecDeque::new(),
            }
        };
        TopicsModel { nodes: (0..4).map(NodeId).map(new_node).collect() }
    }

    fn node(&mut self, node: NodeId) -> &mut TopicsNode<P> {
        &mut self.nodes[node.0 as usize]
    }

    /// Exchanges messages until no node has effects, starting with `first`. Returns the outcome.
    fn settle(&mut self, first: NodeId, is_boot: bool) -> String {
        let mut confirm = "";
        let mut deliveries = Vec::new();
        let mut effects: VecDeque<_> =
            self.node(first).harness.effects().into_iter().map(|it| (first, it)).collect();
        // A client repeats its last indication at startup, which is not a delivery by the broker.
        effects.retain(|(_, effect)| !(is_boot && matches!(effect, Effect::Indicate(_))));
        while let Some((from, effect)) = effects.pop_front() {
            match effect {
                Effect::Persist(write) => self.node(from).disk.apply(write),
                Effect::Request(Transmit {
                    msg: msg @ publish_subscribe::Message::NotifyAck(_),
                    ..
                }) => self.node(from).acks.push_back(msg),
                Effect::Request(Transmit { to: Group::One(to), msg }) if !self.node(to).is_down => {
                    let harness = self.node(to).harness.indication(Arrival { from, msg });
                    effects.extend(harness.effects().into_iter().map(|it| (to, it)));
                }
                Effect::Indicate(Either::Left(indication)) => match indication {
                    Indication::Accepted(_) => confirm = "+",
                    Indication::Rejected(_) => confirm = "-",
                    Indication::Notified { id, .. } => deliveries.push((from, id.seq)),
                    _ => (),
                },
                _ => (),
            }
        }
        format!("{confirm}{}", format_deliveries(deliveries))
    }
}

impl<P: Layers<TopicsSettings, Message = publish_subscribe::Message>> Model for TopicsModel<P> {
    fn execute(&mut self, fields: &[&str]) -> String {
        let kind = fields[0];
        let id = match kind {
            "P" | "R" => Self::PUBLISHER,
            _ => parse_node(fields[1]),
        };
        let node = self.node(id);
        let request = match kind {
            "P" | "R" => Request::Publish { topic: fields[1].into(), retain: kind == "R" },
            "S" => Request::Subscribe(TopicFilter(fields[2].into())),
            "U" => Request::Unsubscribe(TopicFilter(fields[2].into())),
            "A" => {
                let msg = node.acks.pop_front().expect("the client should hold an event");
                self.node(BROKER).harness.indication(Arrival { from: id, msg });
                return self.settle(BROKER, false);
            }
            _ => {
                node.acks.clear();
                node.is_down = kind == "D";
                if kind == "C" {
                    node.incarnation += 1;
                    node.harness.layer = node.initial_state.clone();
                    let disk = node.disk.clone();
                    let incarnation = node.incarnation;
                    node.harness.boot_with(Boot { disk, incarnation });
                }
                return self.settle(id, true);
            }
        };
        node.harness.request(Either::Left(request));
        self.settle(id, false)
    }
}

#[test]
fn topics_agrees_with_mosquitto() {
    replay(include_str!("../../../tests/validation/recordings/mosquitto.tsv"), 200, |protocol| {
        let settings: TopicsSettings = parse_settings(protocol);
        TopicsModel::new(|node| settings.layers(node))
    });
}
