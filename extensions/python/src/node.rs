//! The layer that runs a Python node on any port. The requests and indications of a built-in port
//! reach Python in their JSON representation.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Write;
use std::marker::PhantomData;
use std::sync::Arc;

use kernel::canonical::digest;
use kernel::either::Either;
use kernel::env::Env;
use kernel::prelude::*;
use kernel::property::Ignored;
use kernel::protocol::Hooks;
use kernel::protocol::StateSummary;
use kernel::protocol_spec::Terminal;
use kernel::summary::summarize_into;
use macros::payload;
use serde::{Deserialize, Serialize};

use crate::channel::Failure;
use crate::host::{Callbacks, Unattended};
use crate::marshal::{Reader, Writer, invalid};
use crate::message::Message;
use crate::name::Name;
use crate::object::Object;
use crate::open_port::{Extended, Indication};
use crate::settings::PythonSettings;
use crate::value::{Value, to_value};

/// The number of steps into which the jitter of a timer is divided.
const JITTER_STEPS: u32 = 1_000_000;

/// A method and its arguments.
#[payload(Copy, Display)]
pub struct Timer {
    method: Name,
    arguments_hash: u64,
    /// The start of the arguments' text in UTF-8, padded with zeros.
    label: [u8; 24],
}

impl Timer {
    fn new(method: Name, arguments: &[Value]) -> Timer {
        let arguments = Vec::from_iter(arguments.iter().map(Value::canonical));
        let mut text = String::new();
        let mut label = [0; 24];
        let shown = match &arguments[..] {
            // The timer of a wait has its subject and its number.
            [Value::Str(subject), _] if method.0.starts_with('#') => subject.as_str().to_owned(),
            _ => Vec::from_iter(arguments.iter().map(Value::to_string)).join(", "),
        };
        summarize_into(&mut text, &shown, label.len() - 2);
        // A longer text is truncated.
        let _ = (&mut label[..]).write(text.as_bytes());
        Timer { method, arguments_hash: digest(arguments.as_slice()).hash, label }
    }
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let method = self.method.0.trim_start_matches('#');
        match String::from_utf8_lossy(&self.label).trim_end_matches('\0') {
            "" => f.write_str(method),
            label => write!(f, "{method}({label})"),
        }
    }
}

/// The call that a timer makes. Durations are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Schedule {
    arguments: Vec<Value>,
    delay: u64,
    jitter: u64,
    is_periodic: bool,
}

/// The contents of `self.disk`.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Storage(BTreeMap<Value, Value>);

/// An atomic update of some keys. A key without a value is deleted.
#[payload(Display)]
pub struct Update(Vec<(Value, Option<Value>)>);

impl Storage {
    pub(crate) fn write(&self, writer: &mut Writer) {
        writer.tuple(self.0.len());
        for (key, value) in &self.0 {
            writer.tuple(2).value(key).value(value);
        }
    }
}

impl Disk for Storage {
    type Write = Update;

    fn apply(&mut self, Update(entries): Update) {
        for (key, value) in entries {
            match value {
                Some(value) => self.0.insert(key, value),
                None => self.0.remove(&key),
            };
        }
    }
}

impl fmt::Debug for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        crate::value::write_items(f, ["", ""], &self.0, |f, (key, value)| match value {
            Some(value) => write!(f, "{key}: {value}"),
            None => write!(f, "del {key}"),
        })
    }
}

/// An effect of a handler.
enum Action {
    Send(Vec<Group>, Message),
    /// An indication of a built-in port.
    Indicate(Value),
    Output(Indication),
    Arm(Timer, Schedule),
    Cancel(Timer),
    Persist(Update),
    Mark(Name),
    Gauge(Name, u64),
    Sample(Name, f64),
}

impl Action {
    fn read(reader: &mut Reader<'_>, nodes: u32) -> Result<Action, Failure> {
        let message = |it: &mut Reader<'_>| Ok(Message { kind: it.name()?, fields: it.fields()? });
        let timer = |it: &mut Reader<'_>| match (it.name()?, it.copy()?) {
            (method, Value::Tuple(arguments)) => Ok((Timer::new(method, &arguments), arguments)),
            _ => Err(invalid()),
        };
        let node = |it: &mut Reader<'_>| match it.integer()? {
            node if node < nodes => Ok(Group::One(NodeId(node))),
            _ => Err(invalid()),
        };
        Ok(match reader.named()? {
            "send" => Action::Send(reader.list(node)?, message(reader)?),
            "send_to_all" => Action::Send(vec![Group::All], message(reader)?),
            "send_to_others" => Action::Send(vec![Group::Others], message(reader)?),
            "indicate" => Action::Indicate(reader.value()?),
            "output" => Action::Output(Indication::Output(message(reader)?)),
            "respond" => {
                let number = reader.integer()?;
                Action::Output(Indication::Response(number, message(reader)?, reader.copy()?))
            }
            "arm" => {
                let (timer, arguments) = timer(reader)?;
                let delay = reader.integer()?;
                let jitter = reader.integer()?;
                Action::Arm(
                    timer,
                    Schedule { arguments, delay, jitter, is_periodic: reader.flag()? },
                )
            }
            "cancel" => Action::Cancel(timer(reader)?.0),
            "persist" => Action::Persist(Update(reader.list(|it| {
                it.sequence()?;
                Ok((it.copy()?, it.optional(Reader::copy)?))
            })?)),
            "mark" => Action::Mark(reader.name()?),
            "gauge" => Action::Gauge(reader.name()?, reader.integer()?),
            "sample" => match (reader.name()?, reader.value()?) {
                (name, Value::Float(bits)) => Action::Sample(name, f64::from_bits(bits)),
                _ => return Err(invalid()),
            },
            _ => return Err(invalid()),
        })
    }
}

/// One incarnation of a node.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Process<P> {
    object: Object,
    timers: BTreeMap<Timer, Schedule>,
    settings: Ignored<Arc<PythonSettings>>,
    port: PhantomData<fn() -> P>,
}

impl<P> Process<P> {
    pub fn new(settings: Arc<PythonSettings>) -> Self {
        let object = settings.new_object();
        Process { object, timers: BTreeMap::new(), settings: Ignored(settings), port: PhantomData }
    }

    pub const fn object(&self) -> &Object {
        &self.object
    }
}

impl<P> fmt::Debug for Process<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.object.fmt(f)
    }
}

impl<P: Port> Protocol for Process<P> {
    type Offers = Extended<P>;
    type Needs = Net<Message>;
    type Timer = Timer;
    type Disk = Storage;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let event = match event {
            Event::Boot(boot) => boot_event(&self.settings, &boot, fx.env()),
            Event::Request(Either::Left(request)) => {
                Writer::named("port_request", 1).value(&to_value(&request)).finish()
            }
            Event::Request(Either::Right(request)) => {
                let Message { kind, fields } = &request.operation;
                Writer::named("request", 2).text(kind.0).fields(fields).finish()
            }
            Event::Indication(Arrival { from, msg: Message { kind, fields } }) => {
                Writer::named("message", 3).integer(from.0).text(kind.0).fields(&fields).finish()
            }
            Event::Timer(timer) => {
                let Some(schedule) = self.timers.remove(&timer) else { return };
                let event = Writer::named("timer", 2)
                    .text(timer.method.0)
                    .values(&schedule.arguments)
                    .finish();
                // The handler can then cancel the next call.
                if schedule.is_periodic {
                    self.arm(timer, schedule, fx);
                }
                event
            }
        };
        self.handle(event, fx).unwrap_or_else(|it| it.raise());
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.handle(Writer::named("leave", 0).finish(), fx).unwrap_or_else(|it| it.raise());
    }

    fn state_summary(&self) -> Option<StateSummary> {
        let summary =
            self.object.program().description.has_summary.then(|| self.object.summary())?;
        let (phase, detail, items): (Name, String, Vec<String>) =
            serde_json::from_str(summary).ok()?;
        Some(StateSummary { phase: phase.0, detail, items })
    }

    fn hooks() -> Hooks<Self> {
        Hooks {
            waiting_tasks: |process| {
                let tasks = process.object.ask("tasks");
                tasks.and_then(|json| serde_json::from_str(&json).ok()).unwrap_or_default()
            },
            export_state: |process| process.object.ask("attributes"),
            decodes: Process::decodes,
            ..Hooks::default()
        }
    }
}

impl<P: Port> Process<P> {
    /// Rebuilds all values of a disk in a new instance, which runs no handler.
    fn decodes(&self, disk: &Storage, node: NodeId, nodes: u32) -> bool {
        let mut writer = Writer::named("decode", 6);
        writer.integer(node.0).integer(nodes).integers(&self.settings.group_sizes);
        writer.none().integer(0);
        disk.write(&mut writer);
        self.settings.new_object().step(writer.finish(), [0; 2], nodes, &mut Unattended).is_ok()
    }

    fn handle(&mut self, event: Vec<u8>, fx: &mut impl Effects<Self>) -> Result<(), Failure> {
        let env = fx.env();
        let clocks = [env.now.as_nanos(), env.monotonic.as_nanos()];
        let nodes = env.nodes;
        let terminal = self
            .settings
            .context
            .terminal
            .as_deref()
            .or(env.host.is_real_time.then_some(&StandardError));
        // A node in real time sleeps between its events, and should wake on any free CPU.
        if !env.host.is_real_time {
            self.object.share_cpu();
        }
        let (step, effects) =
            self.object.step(event, clocks, nodes, &mut Environment { env, terminal })?;
        env.host.reads.get_mut().wall += u64::from(step.reads[0]);
        env.host.reads.get_mut().monotonic += u64::from(step.reads[1]);
        env.log.extend_from_slice(&step.log);
        let actions = Reader(&effects).list(|it| Action::read(it, nodes))?;
        actions.into_iter().try_for_each(|action| self.execute(action, fx))
    }

    fn execute(&mut self, action: Action, fx: &mut impl Effects<Self>) -> Result<(), Failure> {
        match action {
            Action::Send(groups, message) => {
                groups.into_iter().for_each(|to| fx.send(to, message.clone()))
            }
            Action::Indicate(value) => {
                let indication = serde_json::from_value(value.to_json()).map_err(|_| invalid())?;
                fx.indicate(Either::Left(indication));
            }
            Action::Output(indication) => fx.indicate(Either::Right(indication)),
            Action::Arm(timer, schedule) => self.arm(timer, schedule, fx),
            Action::Cancel(timer) => {
                if self.timers.remove(&timer).is_some() {
                    fx.disarm(timer);
                }
            }
            Action::Persist(update) => fx.persist(update),
            Action::Mark(name) => fx.mark(name.0),
            Action::Gauge(name, value) => fx.gauge(name.0, value),
            Action::Sample(name, value) => fx.sample(name.0, value),
        }
        Ok(())
    }

    fn arm(&mut self, timer: Timer, schedule: Schedule, fx: &mut impl Effects<Self>) {
        let steps =
            if schedule.jitter > 0 { fx.jitter("timer_jitter", JITTER_STEPS + 1) } else { 0 };
        let jitter = u128::from(schedule.jitter) * u128::from(steps) / u128::from(JITTER_STEPS);
        fx.arm(
            timer,
            SimDuration::from_nanos(
                schedule.delay.saturating_add(u64::try_from(jitter).unwrap_or(u64::MAX)),
            ),
        );
        self.timers.insert(timer, schedule);
    }
}

fn boot_event(settings: &PythonSettings, boot: &Boot<Storage>, env: &Env) -> Vec<u8> {
    let Env { me, nodes, overlay, .. } = env;
    let mut writer = Writer::named("boot", 7);
    writer.integer(me.0).integer(*nodes).integers(&settings.group_sizes);
    if overlay.is_complete() {
        writer.none();
    } else {
        let neighbors = (0..overlay.degree(*me)).map(|it| overlay.neighbor(*me, it).0);
        writer.integers(&Vec::from_iter(neighbors));
    }
    writer.integer(boot.incarnation);
    boot.disk.write(&mut writer);
    writer.fields(&settings.attributes).finish()
}

struct Environment<'a> {
    env: &'a mut Env,
    terminal: Option<&'a dyn Terminal>,
}

impl Callbacks for Environment<'_> {
    fn pick(&mut self, count: u32) -> u32 {
        self.env.pick("self.random", count)
    }

    fn terminal(&self) -> Option<&dyn Terminal> {
        self.terminal
    }
}

/// The terminal of a node that runs in real time, which cannot wait for a debugger.
#[derive(Debug)]
struct StandardError;

impl Terminal for StandardError {
    fn write(&self, text: &str) {
        let _ = std::io::stderr().write_all(text.as_bytes());
    }

    fn read_line(&self) -> String {
        "continue\n".to_owned()
    }
}
