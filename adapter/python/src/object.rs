//! A Python object that behaves like a Rust value.
//!
//! The state of a deterministic object is a function of its inputs, so an [`Object`] is the list of
//! those inputs. Cloning it copies a pointer. The interpreter builds the instance only when a
//! handler must run, by replaying the inputs that the instance has not seen. A step that an earlier
//! object has taken from the same history is read from a cache.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::hash::{Hash, Hasher};
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use crate::interpreter::{Callbacks, Failure, Interpreter, Reply, Unattended};
use crate::program::{Lease, Program};

/// The size at which the cache of a host is cleared, and the size of an entry without its strings,
/// in bytes.
const CACHE_BYTES_MAX: usize = 16 << 20;
const ENTRY_BYTES: usize = 320;

/// Maximum length of the history of one object, and of the histories of a cluster. Beyond them, an
/// object cannot be copied.
const HISTORY_MAX: u32 = 1_000;
const CLUSTER_HISTORY_MAX: u32 = 100_000;

const NOT_REPEATABLE: &str = "a Python handler had different effects for the same inputs
    Its behavior depends on something other than the object, such as a file, a global iterator, `id()`, or the order of a set of objects
    without `__hash__`.";

/// An interpreter, and the steps that it has computed.
pub struct Host {
    interpreter: Result<Interpreter, Failure>,
    /// The steps by the ID of their predecessor and their event.
    cache: BTreeMap<(u64, String), Arc<Step>>,
    cache_bytes: usize,
    /// The instances that the next request deletes.
    dropped: Vec<u64>,
    last_id: u64,
}

impl Host {
    pub const fn new(interpreter: Result<Interpreter, Failure>) -> Host {
        Host {
            interpreter,
            cache: BTreeMap::new(),
            cache_bytes: 0,
            dropped: Vec::new(),
            last_id: 0,
        }
    }

    pub const fn is_alive(&self) -> bool {
        self.interpreter.is_ok()
    }

    const fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn remember(&mut self, key: (u64, String), step: &Arc<Step>) {
        if self.cache_bytes > CACHE_BYTES_MAX {
            (self.cache, self.cache_bytes) = Default::default();
        }
        self.cache_bytes += ENTRY_BYTES
            + 2 * key.1.len()
            + step.effects.get().len()
            + step.log.iter().map(String::len).sum::<usize>();
        self.cache.insert(key, Arc::clone(step));
    }
}

/// One call of a handler, and the state after it.
pub struct Step {
    id: u64,
    /// The number of earlier steps.
    depth: u32,
    /// The previous step, unless this is the first one or the history is too long.
    previous: Option<Arc<Step>>,
    /// The event, the clocks and the random choices, in JSON.
    input: String,
    effects: Box<RawValue>,
    /// Whether another object can reach this step through the cache.
    is_cached: bool,
    /// The lines that the handler printed.
    pub log: Vec<String>,
    /// Whether the handler read the wall clock and the monotonic clock.
    pub reads: [bool; 2],
    identity: OnceLock<String>,
    summary: OnceLock<String>,
}

impl Step {
    /// Parses the effects of the handler.
    pub fn effects<T: DeserializeOwned>(&self) -> Vec<T> {
        let invalid = |error| {
            Failure::Fatal(format!("a Python handler had an invalid effect: {error}")).raise()
        };
        serde_json::from_str(self.effects.get()).unwrap_or_else(invalid)
    }
}

/// A node or a property. Two objects are equal if their attributes are.
pub struct Object {
    lease: Rc<Lease>,
    last: Option<Arc<Step>>,
    /// The ID of the instance in the interpreter, and that of the last step that the instance has
    /// taken.
    instance: Cell<Option<(u64, u64)>>,
}

impl Object {
    /// Returns an object that does not exist yet. Its first event creates it.
    pub const fn new(lease: Rc<Lease>) -> Object {
        Object { lease, last: None, instance: Cell::new(None) }
    }

    pub fn program(&self) -> &'static Program {
        self.lease.program
    }

    pub const fn has_started(&self) -> bool {
        self.last.is_some()
    }

    /// Handles an event in JSON. `clocks` has the wall clock and the monotonic clock, and `nodes`
    /// is the size of the cluster.
    pub fn step(
        &mut self,
        event: String,
        clocks: [i64; 2],
        nodes: u32,
        callbacks: &mut dyn Callbacks,
    ) -> Result<&Step, Failure> {
        // With a terminal, every handler must run, because it can print or start the debugger.
        let may_be_cached =
            callbacks.terminal().is_none() && self.last.as_ref().is_none_or(|it| it.is_cached);
        let key = (self.last.as_ref().map_or(0, |it| it.id), event);
        if let Some(step) =
            may_be_cached.then(|| self.lease.host.borrow().cache.get(&key).cloned()).flatten()
        {
            return Ok(self.last.insert(step));
        }
        let mut input = format!("[{},{},{},", key.1, clocks[0], clocks[1]);
        let mut recorder = PickRecorder { callbacks, picks: Vec::new() };
        let mut reply = self.call(&format!("{input}null]"), "null", &mut recorder)?;
        let _ = write!(input, "{:?}]", recorder.picks);
        let depth = self.last.as_ref().map_or(0, |it| it.depth.saturating_add(1));
        let has_history = depth <= HISTORY_MAX.min(CLUSTER_HISTORY_MAX / nodes.max(1));
        let mut host = self.lease.host.borrow_mut();
        if !has_history {
            self.last = None;
        }
        let step = Arc::new(Step {
            id: host.new_id(),
            depth,
            previous: self.last.take(),
            input,
            effects: reply.effects.pop().expect("the host should return the effects of each input"),
            is_cached: may_be_cached
                && has_history
                && reply.reads == [false; 2]
                && recorder.picks.is_empty(),
            log: reply.log,
            reads: reply.reads,
            identity: OnceLock::new(),
            summary: OnceLock::new(),
        });
        if step.is_cached {
            host.remember(key, &step);
        }
        self.instance.set(self.instance.get().map(|(instance, _)| (instance, step.id)));
        Ok(self.last.insert(step))
    }

    /// Returns the result of the method `summary` in JSON, or an empty string.
    pub fn summary(&self) -> &str {
        self.last
            .as_ref()
            .map_or("", |it| it.summary.get_or_init(|| self.query("summary").unwrap_or_default()))
    }

    /// Returns a text that is equal only for equal states, and whose length measures the state.
    fn identity(&self) -> &str {
        self.last.as_ref().map_or("", |step| {
            step.identity.get_or_init(|| match self.query("identity") {
                Ok(text) if !text.starts_with('?') => text,
                // A state that cannot be read completely is equal only to itself.
                partial => format!("{:016x}{}", step.id, partial.unwrap_or_default()),
            })
        })
    }

    fn query(&self, name: &str) -> Result<String, Failure> {
        self.call("null", &format!("\"{name}\""), &mut Unattended).map(|it| it.answer)
    }

    /// Brings the instance up to date, and then passes it an input and a query.
    fn call(
        &self,
        input: &str,
        query: &str,
        callbacks: &mut dyn Callbacks,
    ) -> Result<Reply, Failure> {
        let mut host = self.lease.host.borrow_mut();
        let (instance, seen) = self.instance.take().unwrap_or_else(|| (host.new_id(), 0));
        let history = std::iter::successors(self.last.as_deref(), |it| it.previous.as_deref());
        let mut missed = Vec::from_iter(history.take_while(|it| it.id != seen));
        missed.reverse();
        if missed.first().is_some_and(|it| it.previous.is_none() && it.depth > 0) {
            return Err(Failure::Fatal(
                "a Python object has handled too many events to be copied; start from an earlier \
                 event"
                    .to_owned(),
            ));
        }
        let replayed = Vec::from_iter(missed.iter().map(|it| it.input.as_str())).join(",");
        let dropped = std::mem::take(&mut host.dropped);
        let is_attended = callbacks.terminal().is_some();
        let line = format!("[{dropped:?},{instance},[{replayed}],{input},{query},{is_attended}]");
        let mut result = host
            .interpreter
            .as_mut()
            .map_err(|it| it.clone())
            .and_then(|it| it.request(line, callbacks));
        if result.as_ref().is_ok_and(|reply| {
            missed.iter().zip(&reply.effects).any(|(a, b)| a.effects.get() != b.get())
        }) {
            result = Err(Failure::Fatal(NOT_REPEATABLE.to_owned()));
        }
        match &result {
            Ok(_) => self.instance.set(Some((instance, self.last.as_ref().map_or(0, |it| it.id)))),
            Err(Failure::Exception { .. }) => host.dropped.push(instance),
            // Without the cache, the next step of every object reports the failure.
            Err(fatal) => *host = Host { last_id: host.last_id, ..Host::new(Err(fatal.clone())) },
        }
        result
    }
}

impl Clone for Object {
    fn clone(&self) -> Object {
        Object { lease: Rc::clone(&self.lease), last: self.last.clone(), instance: Cell::new(None) }
    }
}

impl Drop for Object {
    fn drop(&mut self) {
        self.lease
            .host
            .borrow_mut()
            .dropped
            .extend(self.instance.get().map(|(instance, _)| instance));
    }
}

impl PartialEq for Object {
    fn eq(&self, other: &Object) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for Object {}

impl Hash for Object {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.identity().hash(hasher);
    }
}

/// Formats the attributes like the fields of a struct.
impl fmt::Debug for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.has_started() {
            true => f.write_str(self.query("fields").as_deref().unwrap_or("Unavailable")),
            false => f.write_str("Stopped"),
        }
    }
}

struct PickRecorder<'a> {
    callbacks: &'a mut dyn Callbacks,
    picks: Vec<u32>,
}

impl Callbacks for PickRecorder<'_> {
    fn pick(&mut self, count: u32) -> u32 {
        let value = self.callbacks.pick(count);
        self.picks.push(value);
        value
    }

    fn terminal(&self) -> Option<&dyn kernel::protocol_spec::Terminal> {
        self.callbacks.terminal()
    }
}
