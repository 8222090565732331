//! The requests and replies of `_host.py`, and the cache of the steps that a host has computed.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use affinity::{PinnedThread, pin_thread};
use kernel::protocol_spec::Terminal;

use crate::channel::{Channel, Failure, Limits};
use crate::marshal::{Reader, Writer, invalid};
use crate::step::Step;

/// The size at which the cache is cleared, and the size of an entry without its strings, in bytes.
const CACHE_BYTES_MAX: usize = 16 << 20;
const ENTRY_BYTES: usize = 320;

/// The period, in steps, at which a caller is unpinned for one step. The scheduler can then move it
/// away from a CPU that other work uses.
const PINNED_STEPS: u64 = 4096;

/// The services that a handler can use while it runs.
pub trait Callbacks {
    /// Returns a random integer below `count`.
    fn pick(&mut self, count: u32) -> u32;

    /// Returns the terminal, if a user watches this execution.
    fn terminal(&self) -> Option<&dyn Terminal>;
}

/// The callbacks of code that makes no random choices.
pub struct Unattended;

impl Callbacks for Unattended {
    fn pick(&mut self, _: u32) -> u32 {
        0
    }

    fn terminal(&self) -> Option<&dyn Terminal> {
        None
    }
}

/// The work that a host does for one instance, in this order.
#[derive(Default)]
pub struct Request<'a> {
    pub instance: u64,
    /// The earlier inputs that the instance has not seen.
    pub replayed: Vec<&'a [u8]>,
    /// A new event, and the readings of the wall clock and the monotonic clock.
    pub event: Option<(&'a [u8], [i64; 2])>,
    /// A question about the state.
    pub query: Option<&'a str>,
}

/// The result of a request.
#[derive(Default)]
pub struct Reply {
    /// The encoded effects of each replayed input.
    pub replayed: Vec<Vec<u8>>,
    /// The encoded effects of the new event.
    pub effects: Vec<u8>,
    /// The lines that the new event printed.
    pub log: Vec<String>,
    /// Whether the new event read the wall clock and the monotonic clock.
    pub reads: [bool; 2],
    /// The answer to the query.
    pub answer: String,
}

/// A step, and its encoded effects.
pub type Outcome = (Arc<Step>, Arc<Vec<u8>>);

/// A host, and the steps that it has computed.
pub struct Host {
    channel: Result<Box<dyn Channel>, Failure>,
    /// The steps by the ID of their predecessor and their event.
    cache: BTreeMap<(u64, Vec<u8>), Outcome>,
    cache_bytes: usize,
    /// The instances that the next request deletes.
    pub dropped: Vec<u64>,
    last_id: u64,
    /// The number of calls of [`Host::share_cpu`].
    steps: u64,
}

impl Host {
    pub fn new(channel: Result<Box<dyn Channel>, Failure>) -> Host {
        Host {
            channel,
            cache: BTreeMap::new(),
            cache_bytes: 0,
            dropped: Vec::new(),
            last_id: 0,
            steps: 0,
        }
    }

    pub const fn is_alive(&self) -> bool {
        self.channel.is_ok()
    }

    /// Prepares a step on the CPU of the calling thread. `pin` is the result of the previous call.
    pub fn share_cpu(&mut self, pin: Option<Rc<PinnedThread>>) -> Option<Rc<PinnedThread>> {
        self.steps += 1;
        if self.steps.is_multiple_of(PINNED_STEPS) {
            return None;
        }
        pin.or_else(|| {
            let pin = pin_thread();
            self.channel.as_mut().ok()?.follow(&pin);
            Some(pin)
        })
    }

    pub const fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub fn recall(&self, key: &(u64, Vec<u8>)) -> Option<Outcome> {
        self.cache.get(key).cloned()
    }

    pub fn remember(&mut self, key: (u64, Vec<u8>), outcome: Outcome) {
        if self.cache_bytes > CACHE_BYTES_MAX {
            self.cache.clear();
            self.cache_bytes = 0;
        }
        let (step, effects) = &outcome;
        let log: usize = step.log.iter().map(String::len).sum();
        self.cache_bytes += ENTRY_BYTES + 2 * key.1.len() + effects.len() + log;
        self.cache.insert(key, outcome);
    }

    /// Makes the next step of every object report a failure.
    pub fn fail(&mut self, failure: Failure) -> Failure {
        *self = Host { last_id: self.last_id, ..Host::new(Err(failure.clone())) };
        failure
    }

    /// Executes a request. After an exception, the instance no longer exists.
    pub fn call(
        &mut self,
        request: &Request<'_>,
        limits: Limits,
        callbacks: &mut dyn Callbacks,
    ) -> Result<Reply, Failure> {
        let bytes = self.encode(request, callbacks.terminal().is_some());
        let channel = self.channel.as_mut().map_err(|it| it.clone())?;
        let mut serve = |question: &[u8]| answer(Reader(question), callbacks);
        match channel.call(&bytes, limits, &mut serve).and_then(decode_reply) {
            Err(failure) if failure.is_fatal => Err(self.fail(failure)),
            Err(exception) => {
                self.dropped.push(request.instance);
                Err(exception)
            }
            reply => reply,
        }
    }

    fn encode(&mut self, request: &Request<'_>, is_attended: bool) -> Vec<u8> {
        let Request { instance, replayed, event, query } = request;
        let (event, [wall, monotonic]) = event.unwrap_or((b"N", [0; 2]));
        let mut writer = Writer(Vec::with_capacity(event.len() + 64));
        writer.tuple(5).integer(*instance).raw(event).integer(wall).integer(monotonic);
        if self.dropped.is_empty() && replayed.is_empty() && query.is_none() && !is_attended {
            return writer.none().finish();
        }
        writer.tuple(4).integers(&std::mem::take(&mut self.dropped)).tuple(replayed.len());
        for input in replayed {
            writer.raw(input);
        }
        writer.text(query.unwrap_or_default()).flag(is_attended).finish()
    }
}

/// Answers a question: a number asks for a random choice, a text is for the terminal, and `None`
/// asks for a line from it.
fn answer(question: Reader<'_>, callbacks: &mut dyn Callbacks) -> Vec<u8> {
    let mut writer = Writer::default();
    if let Ok(count @ 1..) = { question }.integer() {
        return writer.integer(callbacks.pick(count)).finish();
    }
    match (callbacks.terminal(), { question }.text()) {
        (Some(terminal), Ok(text)) => {
            terminal.write(text);
            writer.none()
        }
        (Some(terminal), Err(_)) => writer.text(&terminal.read_line()),
        (None, _) => writer.text(""),
    }
    .finish()
}

/// Removes the color codes from printed text, and replaces its tabs.
fn without_colors(text: &str) -> String {
    if !text.bytes().any(|it| it.is_ascii_control()) {
        return text.to_owned();
    }
    anstream::adapter::strip_str(text).to_string().replace('\t', " ")
}

/// Decodes a reply of `_host.py`.
pub fn decode_reply(bytes: Vec<u8>) -> Result<Reply, Failure> {
    // The common reply is only the list of effects.
    if bytes.first() == Some(&b'[') {
        return Ok(Reply { effects: bytes, ..Reply::default() });
    }
    let mut reader = Reader(&bytes);
    let text = |reader: &mut Reader<'_>| reader.text().map(str::to_owned);
    match reader.named()? {
        "done" => Ok(Reply {
            replayed: reader.list(|it| it.bytes().map(<[u8]>::to_vec))?,
            effects: reader.bytes()?.to_vec(),
            log: reader.list(|it| it.text().map(without_colors))?,
            reads: [reader.flag()?, reader.flag()?],
            answer: text(&mut reader)?,
        }),
        "failed" => Err(Failure {
            message: without_colors(reader.text()?),
            location: reader.optional(text)?,
            is_fatal: reader.flag()?,
        }),
        _ => Err(invalid()),
    }
}
