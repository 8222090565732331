//! The checker that runs a subclass of `Safety`, `Liveness` or `SystemLiveness`.

use kernel::either::Either;
use kernel::id::NodeId;
use kernel::port::{Group, Port, Transmit};
use kernel::property::{
    CheckResult, CrashKind, Description, Eventually, Ignored, Judge, Ledger, Liveness, Moment,
    ObligationStatus, Observation, Property, RunEnd, Source, Unmet, Violation, eventually,
};
use kernel::time::SimTime;
use kernel::wire;

use crate::channel::Failure;
use crate::host::Unattended;
use crate::marshal::{Reader, Writer, invalid};
use crate::message::Message;
use crate::object::Object;
use crate::open_port::{EmptyPort, Extended, Indication};
use crate::program::PropertyClass;
use crate::value::{Value, to_value};

/// The owner of an obligation, which is [`NodeId::ALL`] for the system, and the obligation's key.
type Key = (NodeId, Value);

/// A result of one event, in `properties.py`.
enum Finding {
    /// A handler has examined an output or a response.
    Checked,
    Violated(String),
    Inconclusive(String),
    /// The reason why the events so far have no verdict, or `None` if they have one again.
    Undecided(Option<String>),
    /// An obligation is open. Has its description, its source, and whether it is volatile.
    Required(Key, String, Option<NodeId>, bool),
    Met(Key),
    Withdrawn(Key),
}

impl Finding {
    fn read(reader: &mut Reader<'_>, nodes: u32) -> Result<Finding, Failure> {
        let node = |it: &mut Reader<'_>| match it.integer()? {
            node if node < nodes => Ok(NodeId(node)),
            _ => Err(invalid()),
        };
        let key = |it: &mut Reader<'_>| {
            let owner = it.optional(node)?.unwrap_or(NodeId::ALL);
            Ok::<_, Failure>((owner, it.copy()?.canonical()))
        };
        Ok(match reader.named()? {
            "checked" => Finding::Checked,
            "violated" => Finding::Violated(reader.text()?.to_owned()),
            "inconclusive" => Finding::Inconclusive(reader.text()?.to_owned()),
            "undecided" => Finding::Undecided(reader.optional(|it| it.text().map(str::to_owned))?),
            "required" => {
                let key = key(reader)?;
                let message = reader.text()?.to_owned();
                Finding::Required(key, message, reader.optional(node)?, reader.flag()?)
            }
            "met" => Finding::Met(key(reader)?),
            "withdrawn" => Finding::Withdrawn(key(reader)?),
            _ => return Err(invalid()),
        })
    }
}

/// One instance of a property.
#[derive(Clone, Hash)]
pub struct Checker(Eventually<Instance, Key, String>);

/// The Python object of a property. A safety property opens no obligations.
#[derive(Clone, Hash)]
struct Instance {
    object: Object,
    class: Ignored<&'static PropertyClass>,
    nodes: u32,
    /// The number of checked outputs and responses.
    count: Ignored<u64>,
    is_exercised: bool,
    /// The reason why the property has given up.
    doubt: Option<String>,
    /// The reason why the property needs further events for a verdict.
    undecided: Option<String>,
    /// The failure of the `start` method.
    start_error: Option<String>,
}

impl Checker {
    pub fn new(object: Object, class: &'static PropertyClass, nodes: u32) -> Checker {
        Checker(eventually::<Extended<EmptyPort>, _>(Instance {
            object,
            class: Ignored(class),
            nodes,
            count: Ignored(0),
            is_exercised: false,
            doubt: None,
            undecided: None,
            start_error: None,
        }))
    }
}

impl<P: Port> Property<Extended<P>> for Checker {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Extended<P>>,
    ) -> Result<(), Violation> {
        self.0.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let result = Property::<Extended<P>>::finish(&mut self.0, end);
        let Instance { doubt, undecided, start_error, .. } = self.0.rule();
        let doubt = match result {
            CheckResult::Violated(_) => None,
            _ => doubt.as_ref().or(undecided.as_ref()),
        };
        start_error.as_ref().or(doubt).cloned().map_or(result, CheckResult::Pending)
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        if self.0.rule().class.is_liveness {
            Property::<Extended<P>>::judge(&mut self.0)
        } else {
            None
        }
    }
}

impl Instance {
    /// Passes an event to the object, and returns the message of a violation.
    fn handle(
        &mut self,
        ledger: &mut Ledger<Key, String>,
        event: Vec<u8>,
        reporter: NodeId,
    ) -> Result<Option<String>, Failure> {
        let now = i64::try_from(ledger.now().at.as_nanos()).unwrap_or(i64::MAX);
        let (_, effects) = self.object.step(event, [now; 2], 1, &mut Unattended)?;
        for finding in Reader(&effects).list(|it| Finding::read(it, self.nodes))? {
            match finding {
                Finding::Violated(message) => return Ok(Some(message)),
                Finding::Inconclusive(reason) => {
                    self.doubt = Some(reason);
                    // No handler will meet them, but those that are overdue stay violated.
                    ledger.withdraw_if(|_, _| true);
                }
                Finding::Undecided(reason) => self.undecided = reason,
                Finding::Checked if self.class.is_liveness => (),
                Finding::Checked => {
                    *self.count += 1;
                    self.is_exercised = true;
                }
                Finding::Required(key, message, source, is_volatile) => {
                    let owner = key.0;
                    let source = match source {
                        _ if is_volatile => Source::Volatile(source.unwrap_or(owner)),
                        Some(node) => Source::Correct(node),
                        None => Source::None,
                    };
                    match ledger.data_mut(&key) {
                        Some(earlier) => *earlier = message,
                        None if owner == NodeId::ALL => {
                            ledger.open_for_system(key, reporter, message)
                        }
                        None => ledger.open(key, owner, source, message),
                    }
                }
                Finding::Met(key) => ledger.meet(&key),
                Finding::Withdrawn(key) => ledger.withdraw(&key),
            }
        }
        Ok(None)
    }
}

impl<P: Port> Liveness<Extended<P>> for Instance {
    type Key = Key;
    type Data = String;

    const ROLES: [&'static str; 2] = ["the node", "the source"];

    fn noun(&self) -> &'static str {
        "obligation"
    }

    fn start(&mut self, ledger: &mut Ledger<Key, String>) {
        let event = Writer::named("watch", 2).text(self.class.name.0).integer(self.nodes).finish();
        let result = self.handle(ledger, event, NodeId::ALL);
        self.start_error = result.unwrap_or_else(|failure| Some(failure.message));
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Key, String>,
        observation: &Observation<'_, Extended<P>>,
    ) -> Result<(), Violation> {
        // An exception in a property is no evidence about the protocol.
        if let Some(message) = &self.start_error {
            Failure::fatal(message.clone()).raise();
        }
        let moment = ledger.now();
        let about = |name, node: NodeId, count: usize| {
            let mut writer = Writer::named(name, count + 1);
            writer.integer(node.0);
            writer
        };
        let call = |name, node, Message { kind, fields }: &Message| {
            (node, about(name, node, 2).text(kind.0).fields(fields).finish())
        };
        let sent = |node, receivers: Vec<u32>, Message { kind, fields }: &Message| {
            (node, about("sent", node, 3).integers(&receivers).text(kind.0).fields(fields).finish())
        };
        let plain = |name, node| (node, about(name, node, 0).finish());
        let (node, event) = match *observation {
            _ if self.doubt.is_some() => return Ok(()),
            Observation::Requested(node, Either::Left(request)) => {
                (node, about("port_request", node, 1).value(&to_value(request)).finish())
            }
            Observation::Indicated(node, Either::Left(indication)) => {
                (node, about("port_output", node, 1).value(&to_value(indication)).finish())
            }
            Observation::Requested(node, Either::Right(request)) => {
                call("requested", node, &request.operation)
            }
            Observation::Indicated(node, Either::Right(Indication::Response(number, _, value))) => {
                (node, about("responded", node, 2).integer(*number).value(value).finish())
            }
            Observation::Indicated(node, Either::Right(Indication::Output(output)))
                if self.class.outputs.contains(&output.kind) =>
            {
                call("output", node, output)
            }
            Observation::Indicated(node, Either::Right(Indication::Transmission(to, message)))
                if self.class.observes_messages =>
            {
                sent(node, Vec::from_iter(to.iter().map(|receiver| receiver.0)), message)
            }
            Observation::Probed(node, probe) => {
                let Transmit { to, msg } = wire::decode::<Transmit<Message>>(&probe.bytes)
                    .expect("a message should decode from its own encoding");
                let receivers = match to {
                    Group::One(receiver) => vec![receiver.0],
                    Group::Others => (0..self.nodes).filter(|other| *other != node.0).collect(),
                    _ => (0..self.nodes).collect(),
                };
                sent(node, receivers, &msg)
            }
            Observation::Crashed(node, kind) => {
                (node, about("crashed", node, 1).flag(kind == CrashKind::Permanent).finish())
            }
            // Only a node that joins late is absent before all nodes have booted. Its first start
            // is not a restart.
            Observation::Absent(node)
                if moment.at == SimTime::ZERO && moment.event <= u64::from(self.nodes) =>
            {
                plain("unstarted", node)
            }
            Observation::Recovered(node) => plain("recovered", node),
            Observation::Omitted(node) => plain("omitted", node),
            Observation::Byzantine(node) => plain("byzantine", node),
            _ => return Ok(()),
        };
        let result = self.handle(ledger, event, observation.reporter());
        match result.unwrap_or_else(|failure| Failure { is_fatal: true, ..failure }.raise()) {
            Some(message) => Err(Violation::new(moment, &[node], message)),
            None => Ok(()),
        }
    }

    fn describe(&self, unmet: Unmet<'_, Key, String>) -> Description {
        match unmet.status {
            ObligationStatus::Late(at) => format!("{} (until {})", unmet.data, at.rounded()).into(),
            _ => unmet.data.clone().into(),
        }
    }

    fn summarize(&self, _: &Ledger<Key, String>, completed: u64) -> CheckResult {
        if self.class.is_liveness {
            CheckResult::held(completed, "obligation")
        } else {
            CheckResult::held(*self.count, "output")
        }
    }
}
