//! `stormglass script`: runs a test that another process controls. `testing.py` in the Python
//! package is the client.
//!
//! Both sides write lines of JSON. For each seed, the server sends `begin`, and then answers each
//! [`Action`] with a `state`. It sends `write` and `read_line` for the terminal of the nodes, and
//! ends with `report`. Times are in nanoseconds.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::overrides::OverrideArgs;
use frontend::testing::{RemoteScript, ScenarioSource, run_script};
use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::port_spec::Correlation;
use kernel::protocol::StateSummary;
use kernel::protocol_spec::{ForeignPanic, Terminal};
use kernel::time::SimTime;
use registry::{PortEvent, Registry};
use run::report::NoteCounts;
use run::storage::OutputPath;
use run::storage::run_directory::RESOLVED;
use run::{EncodedObservation, RecordedObservation};
use search::script::{FaultHandle, ScriptError, Session};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::output::terminal::StandardStreams;

/// Arguments of `stormglass script`.
#[derive(Clone, Debug, Args)]
pub struct ScriptArgs {
    /// A scenario file
    file: PathBuf,
    /// Overrides
    #[command(flatten)]
    overrides: OverrideArgs,
    /// Directory in which the recording of a failure is saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    runs_dir: PathBuf,
    /// Command that repeats the test if a seed is appended
    #[arg(long, value_name = "COMMAND")]
    rerun: Option<String>,
}

/// A line from the client, after the first one, which lists the seeds.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    /// Runs to a time.
    RunUntil(SimTime),
    /// Runs the next instant, but not beyond a time.
    Step(SimTime),
    /// Runs until there is an output or the status of a node changes, but not beyond a time.
    AwaitChange(SimTime),
    /// Passes an operation to a node, and returns the number of the request.
    Request(NodeId, String),
    /// Starts a fault, and returns its number.
    Inject(String),
    /// Ends the fault with this number.
    End(usize),
    /// Returns an index below this number.
    Choose(NonZeroUsize),
    /// Returns the traffic of a node, and the size of its state.
    Measure(NodeId),
    /// Returns a copy of the state of a node, if it has one.
    Export(NodeId),
    /// Saves the recording so far, and returns it with its last event, as `RUN#EVENT`.
    Checkpoint(()),
    /// Ends the test for this seed, with its failure if it has one.
    Finish(Option<TestFailure>),
}

/// The reason why a test failed. The client sends the fields as an array.
#[derive(Deserialize)]
struct TestFailure {
    message: String,
    /// The source location as `file:line`, if it is known.
    location: Option<String>,
}

/// Serves one test.
pub fn serve(registry: &Registry, args: &ScriptArgs) -> Result<Exit, Error> {
    let seeds: Vec<u64> = serde_json::from_str(&StandardStreams.read_line())
        .map_err(|it| Error::usage(format!("invalid seeds: {it}")))?;
    let source =
        ScenarioSource::new(&args.file).overrides(args.overrides.clone()).output(&args.runs_dir);
    let remote = RemoteScript { terminal: Arc::new(ClientTerminal), rerun: args.rerun.clone() };
    let mut script = |session: &mut Session| Server::new(&args.runs_dir).serve(session);
    match run_script(registry, &source, Some(&remote), &mut seeds.into_iter(), &mut script) {
        Ok(report) => {
            let mut notes = NoteCounts::default();
            for search in &report.searches {
                notes.merge(&search.report.notes);
            }
            let exit = Exit::from(report.verdict);
            send_report(&report.text, &notes, exit);
            Ok(exit)
        }
        Err(error) => {
            send_report(&error.message, &NoteCounts::default(), error.exit);
            Ok(error.exit)
        }
    }
}

fn send_report(text: &str, notes: &NoteCounts, exit: Exit) {
    send(&json!({ "report": text, "notes": notes, "has_passed": exit == Exit::Success }));
}

fn send(line: &Value) {
    // If the client has ended, the next read reports that.
    let _ = io::stdout().write_all(format!("{line}\n").as_bytes());
}

#[derive(Debug)]
struct ClientTerminal;

impl Terminal for ClientTerminal {
    fn write(&self, text: &str) {
        send(&json!({ "write": text }));
    }

    fn read_line(&self) -> String {
        send(&json!({ "read_line": true }));
        serde_json::from_str(&StandardStreams.read_line()).unwrap_or_default()
    }
}

/// The state of the test for one seed.
#[derive(Default)]
struct Server {
    runs_dir: PathBuf,
    faults: Vec<FaultHandle>,
    /// The outputs that the client has not received.
    outputs: Vec<Value>,
    requests: RequestTracker,
}

impl Server {
    fn new(runs_dir: &Path) -> Server {
        Server { runs_dir: runs_dir.to_owned(), ..Server::default() }
    }

    fn serve(mut self, session: &mut Session) {
        let scenario = session.scenario();
        send(&json!({
            "begin": scenario.seed,
            "nodes": scenario.nodes,
            "protocol": scenario.protocol_name,
        }));
        if let Some(TestFailure { message, location }) = self.serve_actions(session) {
            resume_unwind(Box::new(ForeignPanic { message, location }));
        }
    }

    /// Saves the recording so far as a run directory that `explore` can read.
    fn save_checkpoint(&self, session: &Session) -> Result<String, ScriptError> {
        let (scenario, event) = session.checkpoint()?;
        let hash = digest(scenario.resolved_text().as_str()).hash >> 40;
        let name = format!("test-s{}-{hash:06x}", scenario.seed);
        let directory = OutputPath::named(&self.runs_dir).join(&scenario.name).join(name);
        let write = || directory.join(RESOLVED).write(scenario.resolved_text_in(&directory));
        let saved = directory.create_dir().and_then(|()| write());
        saved.map_err(|error| ScriptError::Invalid(error.to_string()))?;
        Ok(format!("{}#{event}", directory.display()))
    }

    /// Executes the client's actions until the test ends, and returns its failure if it has one.
    fn serve_actions(&mut self, session: &mut Session) -> Option<TestFailure> {
        // A rejected action may have advanced the run without being recorded, so the test fails
        // even if it catches the error.
        let mut first_rejection = None;
        loop {
            let action = match serde_json::from_str(&StandardStreams.read_line()) {
                Ok(Action::Finish(failure)) => return failure.or(first_rejection),
                Ok(action) => action,
                Err(error) => {
                    let message = format!("the test sent no valid action: {error}");
                    return Some(TestFailure { message, location: None });
                }
            };
            let result = self.execute(session, action);
            if let Err(error) = &result
                && first_rejection.is_none()
            {
                first_rejection = Some(TestFailure { message: error.to_string(), location: None });
            }
            self.collect_outputs(session);
            self.send_state(session, result);
        }
    }

    /// Executes an action, and returns its result for the client.
    fn execute(&mut self, session: &mut Session, action: Action) -> Result<Value, ScriptError> {
        match action {
            Action::RunUntil(at) => session.run_until(at)?,
            Action::Step(deadline) => session.step(deadline)?,
            Action::AwaitChange(deadline) => self.await_change(session, deadline)?,
            Action::Request(node, operation) => {
                let encoding = session.request(node, &operation)?;
                let number = self.requests.issue(node, session.now(), encoding);
                return Ok(json!(number));
            }
            Action::Inject(fault) => {
                let number = self.faults.len();
                self.faults.push(session.inject(&fault)?);
                return Ok(json!(number));
            }
            Action::End(number) => {
                let Some(&fault) = self.faults.get(number) else {
                    return Err(ScriptError::Unsupported("this fault does not exist"));
                };
                session.end(fault)?;
            }
            Action::Choose(count) => return Ok(json!(session.choose(count.get()))),
            Action::Measure(node) => {
                return Ok(json!([session.traffic(node), session.state_size(node)]));
            }
            Action::Export(node) => return Ok(json!(session.export_state(node))),
            Action::Checkpoint(()) => return Ok(json!(self.save_checkpoint(session)?)),
            Action::Finish(_) => (),
        }
        Ok(Value::Null)
    }

    fn await_change(
        &mut self,
        session: &mut Session,
        deadline: SimTime,
    ) -> Result<(), ScriptError> {
        let before = statuses(session);
        while session.now() < deadline && self.outputs.is_empty() && statuses(session) == before {
            session.step(deadline)?;
            self.collect_outputs(session);
        }
        Ok(())
    }

    /// Converts the new outputs, and matches responses to the client's requests.
    fn collect_outputs(&mut self, session: &mut Session) {
        for RecordedObservation { moment, observation } in session.take_observations() {
            let Some(PortEvent { correlation, indication }) =
                PortEvent::new(&session.scenario().protocol.entry, &observation)
            else {
                continue;
            };
            match observation {
                EncodedObservation::Requested(node, encoding) => {
                    self.requests.on_request(node, moment.at, &encoding, correlation);
                }
                EncodedObservation::Indicated(node, _) => {
                    let request = self.requests.on_indication(node, correlation);
                    self.outputs.push(json!({
                        "time": moment.at,
                        "node": node,
                        "indication": indication,
                        "request": request,
                    }));
                }
                EncodedObservation::Recovered(node) => self.requests.on_recovery(node, moment.at),
                _ => (),
            }
        }
    }

    /// Sends the result of an action, with the new outputs and the status of each node.
    fn send_state(&mut self, session: &Session, result: Result<Value, ScriptError>) {
        let state = Vec::from_iter(statuses(session).iter().map(NodeStatus::to_json));
        let outputs = std::mem::take(&mut self.outputs);
        let error = result.as_ref().err().map(ScriptError::to_string);
        send(&json!({
            "state": state,
            "now": session.now(),
            "outputs": outputs,
            "result": result.ok(),
            "error": error,
        }));
    }
}

/// The requests without a response. The client identifies a request by a number, and the port by
/// an ID.
#[derive(Default)]
struct RequestTracker {
    next_number: usize,
    /// The client's requests that their nodes have not received yet, oldest first.
    issued: Vec<IssuedRequest>,
    /// The requests that their nodes have received, oldest first.
    outstanding: Vec<OutstandingRequest>,
    /// The number of requests to the current incarnation of each node.
    received_counts: BTreeMap<NodeId, u64>,
}

struct IssuedRequest {
    number: usize,
    node: NodeId,
    at: SimTime,
    encoding: Vec<u8>,
}

struct OutstandingRequest {
    /// The client's number, or `None` for a request of the scenario's workload.
    number: Option<usize>,
    node: NodeId,
    id: u64,
}

impl RequestTracker {
    /// Records a request of the client, and returns its number.
    fn issue(&mut self, node: NodeId, at: SimTime, encoding: Vec<u8>) -> usize {
        let number = self.next_number;
        self.next_number += 1;
        self.issued.push(IssuedRequest { number, node, at, encoding });
        number
    }

    /// Records that a node received a request.
    fn on_request(
        &mut self,
        node: NodeId,
        now: SimTime,
        encoding: &[u8],
        correlation: Option<Correlation>,
    ) {
        let number = self.take_issued(node, now, encoding);
        let count = self.received_counts.entry(node).or_default();
        let id = match correlation {
            Some(Correlation::Started(id)) => id,
            _ => *count,
        };
        *count += 1;
        if correlation != Some(Correlation::Unsupported) {
            self.outstanding.push(OutstandingRequest { number, node, id });
        }
    }

    /// Removes the client's request that a node receives now, and returns its number.
    fn take_issued(&mut self, node: NodeId, now: SimTime, encoding: &[u8]) -> Option<usize> {
        let index = self.issued.iter().position(|request| {
            // A paused node receives a request later than it was issued.
            let was_delayed = request.at < now && request.encoding == encoding;
            request.node == node && (request.at == now || was_delayed)
        })?;
        Some(self.issued.remove(index).number)
    }

    /// Removes the request to which an indication responds, and returns its number.
    fn on_indication(&mut self, node: NodeId, correlation: Option<Correlation>) -> Option<usize> {
        let (id, count) = match correlation? {
            Correlation::Finished(id) => (id, 1),
            Correlation::FinishedAll(id) => (id, usize::MAX),
            Correlation::Started(_) | Correlation::Unsupported => return None,
        };
        let ended = self.outstanding.extract_if(.., |it| it.node == node && it.id == id);
        Vec::from_iter(ended.take(count)).first()?.number
    }

    /// Discards the requests to the earlier incarnations of a node.
    fn on_recovery(&mut self, node: NodeId, now: SimTime) {
        self.received_counts.remove(&node);
        self.outstanding.retain(|request| request.node != node);
        self.issued.retain(|request| request.node != node || request.at > now);
    }
}

/// The part of a node's state that the client can observe.
#[derive(PartialEq)]
struct NodeStatus {
    is_up: bool,
    summary: Option<StateSummary>,
}

impl NodeStatus {
    fn to_json(&self) -> Value {
        json!([self.is_up, self.summary])
    }
}

/// Returns the status of each node.
fn statuses(session: &Session) -> Vec<NodeStatus> {
    (0..session.scenario().nodes)
        .map(NodeId)
        .map(|node| NodeStatus { is_up: session.is_up(node), summary: session.summary(node) })
        .collect()
}
