//! `stormglass script`: runs a test that another process controls. `testing.py` in the Python
//! package is the client.
//!
//! Both sides write lines of JSON. For each seed, the server sends `begin`, and then answers each
//! [`Action`] with a `state`. It sends `write` and `read_line` for the terminal of the nodes, and
//! ends with `report`. Times are in nanoseconds.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::panic::resume_unwind;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use kernel::id::NodeId;
use kernel::port_spec::Correlation;
use kernel::protocol::StateSummary;
use kernel::protocol_spec::{ForeignPanic, Terminal};
use kernel::time::SimTime;
use registry::{PortEvent, Registry};
use run::report::NoteCounts;
use run::{EncodedObservation, RecordedObservation};
use search::script::{FaultHandle, ScriptError, Session};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::args::OverrideArgs;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::terminal::StandardStreams;
use crate::testing::{ScenarioSource, run_script};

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
    Choose(std::num::NonZeroUsize),
    /// Returns the traffic of a node, and the size of its state.
    Measure(NodeId),
    /// Ends the test for this seed, with the message and the location of its failure if it has one.
    Finish(Option<(String, Option<String>)>),
}

/// Serves one test.
pub fn serve(registry: &Registry, args: &ScriptArgs) -> Result<Exit, Error> {
    let seeds: Vec<u64> = serde_json::from_str(&StandardStreams.read_line())
        .map_err(|it| Error::usage(format!("invalid seeds: {it}")))?;
    let ScriptArgs { file: path, overrides, runs_dir, rerun } = args.clone();
    let source = ScenarioSource {
        path,
        overrides,
        runs_dir,
        rerun,
        terminal: Some(Arc::new(ClientTerminal)),
    };
    let mut script = |session: &mut Session| Server::default().serve(session);
    let mut notes = NoteCounts::default();
    let (exit, text) = match run_script(registry, &source, &mut seeds.into_iter(), &mut script) {
        Ok(report) => {
            report.searches.iter().for_each(|it| notes.merge(&it.report.notes));
            (report.verdict.into(), report.text)
        }
        Err(error) => (error.exit, error.message),
    };
    send(&json!({ "report": text, "notes": notes, "has_passed": exit == Exit::Success }));
    Ok(exit)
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
    faults: Vec<FaultHandle>,
    /// The outputs that the client has not received.
    outputs: Vec<Value>,
    request_count: usize,
    /// The client's requests that their nodes have not received yet, each with its number, its time
    /// and its encoding.
    unreceived: Vec<(usize, NodeId, SimTime, Vec<u8>)>,
    /// The number of requests to the current incarnation of each node.
    received: BTreeMap<NodeId, u64>,
    /// The requests without a response, oldest first, each with its ID and the client's number for
    /// it.
    outstanding: Vec<(NodeId, u64, Option<usize>)>,
}

impl Server {
    fn serve(mut self, session: &mut Session) {
        let scenario = session.scenario();
        send(&json!({
            "begin": scenario.seed,
            "nodes": scenario.nodes,
            "protocol": scenario.protocol_name,
        }));
        // A rejected action may have advanced the run without being recorded, so the test fails
        // even if it catches the error.
        let mut rejection = None;
        let failure = loop {
            let result = match serde_json::from_str(&StandardStreams.read_line()) {
                Ok(Action::Finish(failure)) => break failure.or(rejection),
                Ok(action) => self.execute(session, action),
                Err(error) => {
                    break Some((format!("the test sent no valid action: {error}"), None));
                }
            };
            self.collect_outputs(session);
            let error = result.as_ref().err().map(ScriptError::to_string);
            rejection = rejection.or(error.clone().map(|it| (it, None)));
            let outputs = std::mem::take(&mut self.outputs);
            send(&json!({
                "state": statuses(session),
                "now": session.now(),
                "outputs": outputs,
                "result": result.ok(),
                "error": error,
            }));
        };
        if let Some((message, location)) = failure {
            resume_unwind(Box::new(ForeignPanic { message, location }));
        }
    }

    fn execute(&mut self, session: &mut Session, action: Action) -> Result<Value, ScriptError> {
        match action {
            Action::RunUntil(at) => session.run_until(at)?,
            Action::Step(deadline) => session.step(deadline)?,
            Action::AwaitChange(deadline) => {
                let before = statuses(session);
                while session.now() < deadline
                    && self.outputs.is_empty()
                    && statuses(session) == before
                {
                    session.step(deadline)?;
                    self.collect_outputs(session);
                }
            }
            Action::Request(node, operation) => {
                let request = session.request(node, &operation)?;
                self.unreceived.push((self.request_count, node, session.now(), request));
                self.request_count += 1;
                return Ok(json!(self.request_count - 1));
            }
            Action::Inject(fault) => {
                self.faults.push(session.inject(&fault)?);
                return Ok(json!(self.faults.len() - 1));
            }
            Action::End(number) => session.end(
                *self
                    .faults
                    .get(number)
                    .ok_or(ScriptError::Unsupported("this fault does not exist"))?,
            )?,
            Action::Choose(count) => return Ok(json!(session.choose(count.get()))),
            Action::Measure(node) => {
                return Ok(json!([session.traffic(node), session.state_size(node)]));
            }
            Action::Finish(_) => (),
        }
        Ok(Value::Null)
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
                EncodedObservation::Requested(node, bytes) => {
                    // A paused node receives a request later than it was issued.
                    let is_same = |it: &(_, NodeId, SimTime, Vec<u8>)| {
                        it.1 == node && (it.2 == moment.at || it.2 < moment.at && it.3 == bytes)
                    };
                    let number = self
                        .unreceived
                        .iter()
                        .position(is_same)
                        .map(|it| self.unreceived.remove(it).0);
                    let count = self.received.entry(node).or_default();
                    let id =
                        if let Some(Correlation::Started(id)) = correlation { id } else { *count };
                    *count += 1;
                    self.outstanding.extend(
                        (correlation != Some(Correlation::Unsupported))
                            .then_some((node, id, number)),
                    );
                }
                EncodedObservation::Indicated(node, _) => {
                    let is_finished = |it: &(NodeId, u64, _)| {
                        it.0 == node && correlation == Some(Correlation::Finished(it.1))
                    };
                    let request = self
                        .outstanding
                        .iter()
                        .position(is_finished)
                        .and_then(|it| self.outstanding.remove(it).2);
                    self.outputs.push(json!({
                        "time": moment.at,
                        "node": node,
                        "indication": indication,
                        "request": request,
                    }));
                }
                EncodedObservation::Recovered(node) => {
                    self.received.remove(&node);
                    self.outstanding.retain(|it| it.0 != node);
                    self.unreceived.retain(|it| it.1 != node || it.2 > moment.at);
                }
                _ => (),
            }
        }
    }
}

/// Returns whether each node is up, and its summary.
fn statuses(session: &Session) -> Vec<(bool, Option<StateSummary>)> {
    (0..session.scenario().nodes)
        .map(NodeId)
        .map(|it| (session.is_up(it), session.summary(it)))
        .collect()
}
