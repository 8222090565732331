//! The user's Python code: its declarations, and the interpreters that have loaded it.

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::rc::{Rc, Weak};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use affinity::PinnedThread;
use kernel::property::{Metric, PropertyInfo, PropertyKind};
use kernel::protocol_spec::{Declarations, Permit};
use kernel::settings::MarkInfo;
use kernel::settings::metadata::{Choices, TypeHint};
use serde::{Deserialize, Serialize};

use crate::channel::{Failure, Limits};
use crate::host::{Host, Request, Unattended};
use crate::interpreter::Interpreter;
use crate::marshal::Writer;
use crate::name::Name;

/// The limits for importing a program.
const IMPORT_LIMITS: Limits = Limits { busy_timeout: Duration::from_secs(60), memory: u64::MAX };

/// The programs that this process has loaded. A scenario is parsed many times, and its program only
/// once.
static LOADED: Mutex<Vec<&'static Program>> = Mutex::new(Vec::new());

/// The programs that this process could not load, each with its error.
static FAILED: Mutex<Vec<(Source, Failure)>> = Mutex::new(Vec::new());

thread_local! {
    /// The hosts that the objects of this thread use.
    static LEASES: RefCell<Vec<Weak<Lease>>> = const { RefCell::new(Vec::new()) };
}

/// The settings that identify a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Source {
    /// The working directory, as an absolute path.
    #[serde(skip)]
    pub directory: PathBuf,
    /// The class of the first nodes, followed by those of the other groups.
    pub classes: Vec<String>,
    pub properties: Option<String>,
}

/// The port that a node class implements, which is determined by its base class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum PortName {
    /// Any requests and outputs.
    Open,
    /// Point-to-point links.
    Link,
    /// Multicast.
    Multicast,
    /// Failure detection.
    FailureDetector,
    /// Uniform consensus.
    Consensus,
    /// A replicated log.
    ReplicatedLog,
    /// An atomic register.
    Register,
    /// Mutual exclusion.
    MutualExclusion,
    /// Remote procedure calls.
    Rpc,
    /// Events with logical timestamps.
    Clocked,
}

/// The declarations that `_describe.py` finds.
#[derive(Debug, Deserialize)]
pub struct Description {
    pub port: PortName,
    links: Name,
    message_kinds: Vec<Name>,
    marks: Vec<Name>,
    gauges: Vec<Name>,
    samples: Vec<Name>,
    /// The class attributes that a scenario can set, each with a value of its type.
    pub settings: Vec<(Name, serde_json::Value)>,
    /// The settings that have one value in all classes, with that value.
    pub defaults: Vec<(Name, serde_json::Value)>,
    pub operations: Vec<Operation>,
    pub properties: Vec<PropertyClass>,
    pub invariants: Vec<InvariantClass>,
    /// The name of the first class.
    pub name: String,
    /// The role of each class.
    pub groups: Vec<GroupClass>,
    pub has_summary: bool,
    has_own_outputs: bool,
    has_disk: bool,
    /// A hash of the source files.
    pub code_hash: u64,
    /// The name and version of the interpreter.
    pub interpreter: String,
    /// The reason why this code may behave differently in other interpreters.
    pub interpreter_limit: Option<String>,
}

/// A class of nodes, with the keywords of its definition.
#[derive(Debug, Deserialize)]
pub struct GroupClass {
    pub name: String,
    /// Whether its nodes are replicas of the first class, and so share its size and its budget.
    pub is_replica: bool,
    pub exactly: Option<u32>,
    pub at_least: Option<u32>,
    pub faulty: Option<u32>,
    pub correct: Option<u32>,
    pub takes_requests: bool,
}

/// A subclass of `Invariant` or `Eventually`.
#[derive(Debug, Deserialize)]
pub struct InvariantClass {
    pub name: Name,
    pub description: String,
    pub is_liveness: bool,
    pub is_timed: bool,
}

/// A method with `@operation`.
#[derive(Debug, Deserialize)]
pub struct Operation {
    pub name: Name,
    description: String,
    /// The parameters, each with whether it has a default and with its type hint.
    pub parameters: Vec<(Name, bool, TypeHint)>,
    /// The parameter that the workload makes unique.
    pub unique: Option<Name>,
}

/// A subclass of `Safety`, `Liveness` or `SystemLiveness`.
#[derive(Debug, Deserialize)]
pub struct PropertyClass {
    pub name: Name,
    description: String,
    pub is_liveness: bool,
    pub is_timed: bool,
    /// Whether a violation belongs to the whole history, so that the check cannot continue.
    is_cross_node: bool,
    /// The kinds of output for which the class has a handler.
    pub outputs: Vec<Name>,
    /// Whether the class has a handler for the messages that nodes send.
    pub observes_messages: bool,
}

impl PropertyClass {
    pub fn info(&'static self) -> PropertyInfo {
        let kind = if self.is_liveness { PropertyKind::Liveness } else { PropertyKind::Safety };
        let info = PropertyInfo {
            is_timed: self.is_timed,
            ..PropertyInfo::new(self.name.0, kind, &self.description)
        };
        if self.is_cross_node { info.cross_node() } else { info }
    }
}

/// Python code that has been loaded.
pub struct Program {
    pub source: Source,
    pub interpreter: Interpreter,
    pub description: &'static Description,
    declarations: OnceLock<Declarations>,
    idle_hosts: Mutex<Vec<Host>>,
}

impl Program {
    /// Returns the program if this process has loaded it. No code runs.
    pub fn find(source: &Source) -> Option<&'static Program> {
        lock(&LOADED).iter().copied().find(|it| it.source == *source)
    }

    /// Returns the error of the last attempt to load a program.
    pub fn find_error(source: &Source) -> Option<Failure> {
        lock(&FAILED).iter().rfind(|it| it.0 == *source).map(|it| it.1.clone())
    }

    /// Imports the code.
    pub fn load(permit: Permit, source: &Source) -> Result<&'static Program, Failure> {
        Program::import(permit, source.clone())
            .inspect_err(|it| lock(&FAILED).push((source.clone(), it.clone())))
    }

    fn import(permit: Permit, source: Source) -> Result<&'static Program, Failure> {
        let interpreter = Interpreter::find()?;
        let (host, description) = start(permit, &interpreter, &source)?;
        let description: &Description = Box::leak(Box::new(description));
        let idle_hosts = Mutex::new(vec![host]);
        let program = Box::leak(Box::new(Program {
            source,
            interpreter,
            description,
            declarations: OnceLock::new(),
            idle_hosts,
        }));
        lock(&LOADED).push(program);
        Ok(program)
    }

    /// Returns the declared names. `inherited` has the operations of the class's port.
    pub fn declarations(&self, inherited: &Choices) -> Declarations {
        *self.declarations.get_or_init(|| declare(self.description, inherited))
    }

    /// Returns the host of this thread, and starts an interpreter if none is idle. A failure is
    /// reported by the host's first request.
    pub fn lease(&'static self, permit: Option<Permit>) -> Rc<Lease> {
        let new =
            |host| Rc::new(Lease { program: self, host: RefCell::new(host), pin: Cell::new(None) });
        let Some(permit) = permit else {
            let message = "a scenario from a received file cannot start a program without consent";
            return new(Host::new(Err(Failure::fatal(message.to_owned()))));
        };
        LEASES.with_borrow_mut(|leases| {
            leases.retain(|it| it.strong_count() > 0);
            let is_usable =
                |it: &Rc<Lease>| std::ptr::eq(it.program, self) && it.host.borrow().is_alive();
            leases.iter().filter_map(Weak::upgrade).find(is_usable).unwrap_or_else(|| {
                let idle = lock(&self.idle_hosts).pop();
                let lease = new(idle.unwrap_or_else(|| self.restart(permit)));
                leases.push(Rc::downgrade(&lease));
                lease
            })
        })
    }

    fn restart(&self, permit: Permit) -> Host {
        match start(permit, &self.interpreter, &self.source) {
            Ok((host, description)) if description.code_hash == self.description.code_hash => host,
            Ok(_) => Host::new(Err(Failure::fatal(
                "a Python file has changed since this command started; run it again".to_owned(),
            ))),
            Err(failure) => Host::new(Err(failure)),
        }
    }
}

impl std::fmt::Debug for Program {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.source.fmt(f)
    }
}

/// A thread's exclusive use of a host, which becomes idle when the thread's last object is dropped.
pub struct Lease {
    pub program: &'static Program,
    pub host: RefCell<Host>,
    pin: Cell<Option<Rc<PinnedThread>>>,
}

impl Lease {
    /// Keeps this thread and the host on one CPU for the next step.
    pub fn share_cpu(&self) {
        self.pin.set(self.host.borrow_mut().share_cpu(self.pin.take()));
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let host = self.host.replace(Host::new(Err(Failure::fatal(String::new()))));
        lock(&self.program.idle_hosts).extend(Some(host).filter(Host::is_alive));
    }
}

/// Ends the idle interpreters and waits for them, so that they do not outlive the process and their
/// CPU time counts as its own.
pub fn stop_interpreters() {
    lock(&LOADED).iter().for_each(|it| lock(&it.idle_hosts).clear());
}

fn start(
    permit: Permit,
    interpreter: &Interpreter,
    source: &Source,
) -> Result<(Host, Description), Failure> {
    let mut host = Host::new(Ok(interpreter.start(permit, &source.directory)?));
    let event = Writer::named("load", 1).text(&serde_json::json!(source).to_string()).finish();
    let request =
        Request { event: Some((&event, [0; 2])), query: Some("describe"), ..Request::default() };
    let reply = host.call(&request, IMPORT_LIMITS, &mut Unattended)?;
    let description =
        serde_json::from_str(&reply.answer).map_err(|error| Failure::fatal(error.to_string()))?;
    Ok((host, description))
}

fn declare(description: &'static Description, inherited: &Choices) -> Declarations {
    let marks = description
        .marks
        .iter()
        .map(|it| MarkInfo { name: it.0, description: "a mark of the Python node" });
    let gauges =
        description.gauges.iter().map(|it| Metric::gauge(it.0, "a gauge of the Python node"));
    let samples =
        description.samples.iter().map(|it| Metric::samples(it.0, "samples of the Python node"));
    let own = description.operations.iter().map(|it| (it.name.0, it.description.as_str()));
    let options = Vec::from_iter(inherited.options.iter().copied().chain(own)).leak();
    Declarations {
        links: description.links.0,
        message_kinds: Some(Vec::from_iter(description.message_kinds.iter().map(|it| it.0)).leak()),
        marks: Vec::from_iter(marks).leak(),
        metrics: Vec::from_iter(gauges.chain(samples)).leak(),
        operations: Some(Box::leak(Box::new(Choices { options, example: inherited.example }))),
        has_own_outputs: description.has_own_outputs,
        has_disk: description.has_disk,
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
