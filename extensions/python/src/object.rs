//! A Python object that behaves like a Rust value.
//!
//! The state of a deterministic object is a function of its inputs, so an [`Object`] is the list of
//! those inputs. Cloning it copies a pointer. The interpreter builds the instance only when a
//! handler must run, by replaying the inputs that the instance has not seen. A step that an earlier
//! object has taken from the same history is read from a cache.

use std::cell::{Cell, OnceCell};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use kernel::canonical::StableHasher;

use crate::channel::{Failure, Limits};
use crate::host::{Callbacks, Outcome, Reply, Request, Unattended};
use crate::marshal::Writer;
use crate::program::{Lease, Program};
use crate::step::Step;

/// Maximum length of the history of one object, and of the histories of a cluster. Beyond them, an
/// object cannot be copied.
const HISTORY_MAX: u32 = 1_000;
const CLUSTER_HISTORY_MAX: u32 = 100_000;

const NOT_REPEATABLE: &str = "a Python handler had different effects for the same inputs
    Its behavior depends on something other than the object, such as a file, a global iterator, `id()`, or the order of a set of objects
    without `__hash__`.";

/// The rules for the objects of one execution.
#[derive(Clone, Copy, Debug)]
pub struct Policy {
    pub limits: Limits,
    /// Whether steps can come from the cache.
    pub reuses_steps: bool,
    /// Whether objects are compared by their attributes, instead of their histories.
    pub compares_attributes: bool,
}

/// A node or a property.
pub struct Object {
    lease: Rc<Lease>,
    policy: Policy,
    last: Option<Arc<Step>>,
    /// The ID of the instance in the interpreter, and that of the last step that the instance has
    /// taken.
    instance: Cell<Option<(u64, u64)>>,
    /// The encoded attributes after the last step. A step does not hold them, because the history
    /// would then keep every earlier state.
    attributes: OnceCell<Rc<str>>,
}

fn hash_bytes(bytes: &[u8]) -> u64 {
    let mut hasher = StableHasher::default();
    hasher.write_bytes(bytes);
    hasher.finish()
}

impl Object {
    /// Returns an object that does not exist yet. Its first event creates it.
    pub const fn new(lease: Rc<Lease>, policy: Policy) -> Object {
        Object { lease, policy, last: None, instance: Cell::new(None), attributes: OnceCell::new() }
    }

    pub fn program(&self) -> &'static Program {
        self.lease.program
    }

    /// Keeps this thread and the interpreter on one CPU for the next step.
    pub fn share_cpu(&self) {
        self.lease.share_cpu();
    }

    pub const fn has_started(&self) -> bool {
        self.last.is_some()
    }

    /// Handles an encoded event. `clocks` has the wall clock and the monotonic clock, and `nodes`
    /// is the size of the cluster.
    pub fn step(
        &mut self,
        event: Vec<u8>,
        clocks: [i64; 2],
        nodes: u32,
        callbacks: &mut dyn Callbacks,
    ) -> Result<Outcome, Failure> {
        self.attributes.take();
        // With a terminal, every handler must run, because it can print or start the debugger.
        let may_be_cached = self.policy.reuses_steps
            && callbacks.terminal().is_none()
            && self.last.as_ref().is_none_or(|it| it.is_cached);
        let key = (self.last.as_ref().map_or(0, |it| it.id), event);
        if may_be_cached && let Some(outcome) = self.lease.host.borrow().recall(&key) {
            self.last = Some(Arc::clone(&outcome.0));
            return Ok(outcome);
        }
        let mut recorder = PickRecorder { callbacks, picks: Vec::new() };
        let request = Request { event: Some((&key.1, clocks)), ..Request::default() };
        let reply = self.call(request, &mut recorder)?;
        let mut input = Writer(Vec::with_capacity(key.1.len() + 48));
        input.tuple(4).raw(&key.1);
        for (clock, was_read) in clocks.into_iter().zip(reply.reads) {
            input.integer(if was_read { clock } else { 0 });
        }
        input.integers(&recorder.picks);
        let mut history = StableHasher::default();
        history.write_word(self.last.as_ref().map_or(0, |it| it.history_hash));
        history.write_bytes(&input.0);
        let depth = self.last.as_ref().map_or(0, |it| it.depth.saturating_add(1));
        let has_history = depth <= HISTORY_MAX.min(CLUSTER_HISTORY_MAX / nodes.max(1));
        let is_pure = reply.reads == [false; 2] && recorder.picks.is_empty();
        let mut host = self.lease.host.borrow_mut();
        if !has_history {
            self.last = None;
        }
        let step = Arc::new(Step {
            id: host.new_id(),
            depth,
            previous: self.last.take(),
            input: input.0,
            effects_hash: hash_bytes(&reply.effects),
            history_hash: history.finish(),
            is_cached: may_be_cached && has_history && is_pure,
            log: reply.log,
            reads: reply.reads,
            attributes: OnceLock::new(),
            summary: OnceLock::new(),
        });
        self.instance.set(self.instance.get().map(|(instance, _)| (instance, step.id)));
        self.last = Some(Arc::clone(&step));
        let outcome = (step, Arc::new(reply.effects));
        if outcome.0.is_cached {
            host.remember(key, outcome.clone());
        }
        Ok(outcome)
    }

    /// Returns the result of the method `summary` in JSON, or an empty string.
    pub fn summary(&self) -> &str {
        self.last
            .as_ref()
            .map_or("", |it| it.summary.get_or_init(|| self.query("summary").unwrap_or_default()))
    }

    /// Returns the encoded attributes, unless the object has not started.
    pub fn attributes(&self) -> Result<Option<Rc<str>>, Failure> {
        if self.has_started() && self.attributes.get().is_none() {
            let answer = self.query("copy")?;
            self.attributes.get_or_init(|| answer.into());
        }
        Ok(self.attributes.get().cloned())
    }

    /// Handles the only event of this object, and returns its effects. The cache would gain nothing
    /// from them.
    pub fn evaluate(self, event: &[u8]) -> Result<Vec<u8>, Failure> {
        let request = Request { event: Some((event, [0; 2])), ..Request::default() };
        self.call(request, &mut Unattended).map(|reply| reply.effects)
    }

    /// Returns the answer to a query of `_host.py`, unless the object has not started or has failed.
    pub fn ask(&self, query: &str) -> Option<String> {
        self.has_started().then(|| self.query(query).ok()).flatten()
    }

    /// Returns a value that is equal only for equal states: the text of the attributes, whose length
    /// measures the state, and the hash of the history if that text is not enough.
    fn identity(&self) -> (&str, Option<u64>) {
        let Some(step) = &self.last else { return ("", None) };
        if !self.policy.compares_attributes {
            return ("", Some(step.history_hash));
        }
        let query = || self.query("identity").unwrap_or_else(|_| "?".to_owned());
        let text = step.attributes.get_or_init(query);
        (text, text.starts_with('?').then_some(step.history_hash))
    }

    fn query(&self, name: &str) -> Result<String, Failure> {
        let request = Request { query: Some(name), ..Request::default() };
        self.call(request, &mut Unattended).map(|it| it.answer)
    }

    /// Brings the instance up to date, and then executes a request for it.
    fn call<'a>(
        &'a self,
        mut request: Request<'a>,
        callbacks: &mut dyn Callbacks,
    ) -> Result<Reply, Failure> {
        let mut host = self.lease.host.borrow_mut();
        let (instance, seen) = self.instance.take().unwrap_or_else(|| (host.new_id(), 0));
        let history = std::iter::successors(self.last.as_deref(), |it| it.previous.as_deref());
        let mut missed = Vec::from_iter(history.take_while(|it| it.id != seen));
        missed.reverse();
        if missed.first().is_some_and(|it| it.previous.is_none() && it.depth > 0) {
            return Err(Failure::fatal(
                "a Python object has handled too many events to be copied; start from an earlier \
                 event"
                    .to_owned(),
            ));
        }
        request.instance = instance;
        request.replayed = missed.iter().map(|it| &it.input[..]).collect();
        let reply = host.call(&request, self.policy.limits, callbacks)?;
        let mut replayed = missed.iter().zip(&reply.replayed);
        if replayed.any(|(step, effects)| step.effects_hash != hash_bytes(effects)) {
            return Err(host.fail(Failure::fatal(NOT_REPEATABLE.to_owned())));
        }
        self.instance.set(Some((instance, self.last.as_ref().map_or(0, |it| it.id))));
        Ok(reply)
    }
}

impl Clone for Object {
    fn clone(&self) -> Object {
        let mut copy = Object::new(Rc::clone(&self.lease), self.policy);
        copy.last.clone_from(&self.last);
        copy.attributes.clone_from(&self.attributes);
        copy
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
        if self.has_started() {
            f.write_str(self.query("fields").as_deref().unwrap_or("Unavailable"))
        } else {
            f.write_str("Stopped")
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
