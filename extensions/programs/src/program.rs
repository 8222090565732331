//! Connects a program to the simulated network, clocks and disk, and reports its misbehavior.

use std::collections::VecDeque;
use std::fmt::Display;
use std::panic::resume_unwind;
use std::path::{PathBuf, is_separator};
use std::process::Command;
use std::sync::Arc;

use hosted_rust::{Context, Log, StateMachine};
use kernel::prelude::*;
use kernel::protocol_spec::{ExternalProgram, HostingError, Permit, ProgramFailure};
use kernel::settings::Named;
use macros::Settings;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use supervisor::{Clocks, Options, START_OF_RUN, StepEnd};

use crate::message::{Message, SERVICES, parse_client, parse_node};
use crate::node_directory::{Needs, NodeDirectory, SharedTemplate};
use crate::output::{OUTPUT_MAX, Output, STDERR, STDOUT, quote};
use crate::process::{Mode, Process, require};

/// The variables that a program inherits. Others could make a run depend on the shell from which it
/// is started.
const INHERITED_VARIABLES: [&str; 4] = ["PATH", "HOME", "SYSTEMROOT", "USERPROFILE"];

/// The destination of messages that are persisted, and the name of their file.
const DISK: &str = "disk";

/// The program that each node runs.
#[derive(Clone, Debug, Settings)]
pub struct ProgramSettings {
    /// Path of the executable, relative to `directory`, or its name on the `PATH`.
    program: String,
    /// Command-line arguments.
    args: Vec<String>,
    /// Directory of the program, relative to the scenario file. Each node works in its own copy.
    directory: PathBuf,
    /// Environment variables. The program inherits only `PATH` and `HOME`, and on Windows
    /// `SYSTEMROOT` and `USERPROFILE`.
    env: Named<String>,
    /// Way in which the program is executed.
    #[setting(default = "Supervised")]
    mode: Mode,
    /// Maximum CPU time (real time in `Library` mode) that a node takes for one second of virtual
    /// time. More is reported as a busy loop.
    #[setting(default = "10s", positive)]
    busy_timeout: SimDuration,
    /// Maximum number of messages that one node sends in a second of virtual time. More are
    /// reported as a message storm.
    #[setting(default = 5000)]
    max_message_rate: u32,
    #[setting(value = None)]
    pub(crate) permit: Option<Permit>,
    #[setting(value = SharedTemplate::default())]
    template: SharedTemplate,
}

impl ProgramSettings {
    pub fn describe(&self) -> ExternalProgram {
        ExternalProgram {
            path: self.program.clone(),
            arguments: self.args.clone(),
            directory: self.directory.clone(),
            is_reproducible: self.mode.effective() != Mode::RealTime,
            code_hash: None,
            interpreter: None,
            interpreter_limit: None,
        }
    }

    fn needs(&self) -> Needs<'_> {
        let values = self.env.0.iter().map(|(_, value)| value);
        let words = [&self.program].into_iter().chain(&self.args).chain(values);
        Needs {
            source: &self.directory,
            is_guarded: self.mode.effective() == Mode::Supervised,
            named: words.flat_map(|word| word.split(['=', ':', ';', ' '])).collect(),
        }
    }

    fn command(&self, directories: &NodeDirectory, seed: u64) -> Command {
        let directory = directories.path();
        // Platforms differ in whether they resolve a relative program before or after they change
        // the directory.
        let mut command = if self.program.contains(is_separator) {
            Command::new(directory.join(&self.program))
        } else {
            Command::new(&self.program)
        };
        let inherited = INHERITED_VARIABLES.map(|name| Some((name, std::env::var_os(name)?)));
        command
            .args(&self.args)
            .current_dir(directory)
            .env_clear()
            .envs(inherited.into_iter().flatten())
            .env(if cfg!(windows) { "TEMP" } else { "TMPDIR" }, directories.temporary.path());
        // Otherwise the first run would compile modules, and later runs would load them from the
        // cache.
        command.env("PYTHONDONTWRITEBYTECODE", "1");
        if self.mode == Mode::Library {
            let seed = (seed >> 32).to_string();
            command.env("PYTHONHASHSEED", &seed).env("STORMGLASS_SEED", &seed);
        }
        command.envs(self.env.0.iter().map(|(name, value)| (name.as_str(), value)));
        command
    }
}

/// A line of standard output.
#[derive(Deserialize)]
struct Envelope<'a> {
    src: String,
    dest: String,
    #[serde(borrow)]
    body: &'a RawValue,
}

/// A line of standard output with which a program in `Mode::Library` adds a line to the trace.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LogLine {
    log: String,
}

/// One incarnation of a program.
pub struct Program<M: StateMachine> {
    cx: Context<M>,
    settings: ProgramSettings,
    process: Process,
    directory: Arc<NodeDirectory>,
    /// The number of nodes that run the program. If the cluster has one more, that node hosts the
    /// services.
    servers: u32,
    /// The file for messages to `disk`. It is created by the first one, because a search restarts
    /// nodes that write.
    disk: Option<Log<String>>,
    /// The program's next deadline, for which a tick is pending.
    deadline: Option<u64>,
    /// The number of messages that the program has received.
    received: u64,
    /// The current second of the monotonic clock, and the number of messages sent in it.
    sent: (u64, u32),
    streams: Output,
    /// The lines of standard output that have not been executed yet.
    output: VecDeque<Vec<u8>>,
}

impl<M: StateMachine<Message = Message>> Program<M> {
    /// The `msg_id` of the `init` request.
    pub const INIT_ID: u64 = 1;

    /// Starts the program, and sends the `init` request from `client`.
    pub fn start(settings: &ProgramSettings, servers: u32, client: &str, cx: &Context<M>) -> Self {
        let me = cx.me();
        let seed = cx.random_seed();
        let instance = u64::from(me.0) + u64::from(servers) * u64::from(cx.incarnation());
        let options = Options {
            seed,
            instance: u16::try_from(instance % (1 << 16)).unwrap_or_default(),
            step_timeout: settings.busy_timeout.into(),
            output_limit: OUTPUT_MAX,
        };
        let permit = require(settings.permit);
        let directory = NodeDirectory::open(settings.needs(), &settings.template, cx.storage());
        let directory = directory.unwrap_or_else(|error| {
            let source = settings.directory.display();
            let message = format!("cannot copy `{source}` for node {}: {error}", me.0);
            resume_unwind(Box::new(HostingError::new(message)))
        });
        let command = settings.command(&directory, seed);
        let process = Process::spawn(permit, settings.mode, command, options);
        let mut process = process.unwrap_or_else(|error| {
            let hint = match error.kind() {
                std::io::ErrorKind::NotFound => {
                    "; check its path, and the interpreter in its `#!` line"
                }
                _ => "",
            };
            fail(
                format!("node {} cannot start `{}`: {error}{hint}", me.0, settings.program),
                String::new(),
            )
        });
        process.set_guard(directory.clone());
        let has_disk = cx.storage().list().iter().any(|name| name == DISK);
        let (disk, records) = has_disk.then(|| Log::<String>::open(cx.storage(), DISK)).unzip();
        let mut program = Program {
            cx: cx.clone(),
            settings: settings.clone(),
            process,
            directory,
            servers,
            disk,
            deadline: None,
            received: 0,
            sent: (0, 0),
            streams: Output::default(),
            output: VecDeque::new(),
        };
        let names: Vec<String> = (0..servers).map(|node| NodeId(node).to_string()).collect();
        let mut init = json!({
            "type": "init",
            "msg_id": Self::INIT_ID,
            "node_id": me.to_string(),
            "node_ids": names,
        });
        if let Some(record) = records.unwrap_or_default().last() {
            init["disk"] = serde_json::from_str(record).unwrap_or_default();
        }
        program.deliver(client, &init);
        program
    }

    /// Delivers a message from the network.
    pub fn on_message(&mut self, message: &Message) {
        // A corruption fault can produce a message that no program could have sent.
        if is_object(&message.body) && !message.body.contains('\n') {
            self.deliver(&message.src, &message.body);
        }
    }

    /// Delivers a message whose body is a JSON object.
    pub fn deliver(&mut self, sender: &str, body: &dyn Display) {
        self.received += 1;
        let id = self.received;
        let src = json!(sender);
        let dest = self.cx.me();
        self.step(Some(&format!(r#"{{"id":{id},"src":{src},"dest":"{dest}","body":{body}}}"#)));
    }

    /// Fires the program's timers.
    pub fn on_tick(&mut self) {
        self.deadline = None;
        self.step(None);
    }

    /// Executes the program's output up to the next message to a client, and returns that message.
    /// Call it after each event until it returns `None`, so that all effects keep the order in
    /// which the program wrote them.
    pub fn next_output(&mut self) -> Option<Message> {
        loop {
            let line = self.output.pop_front()?;
            if let Some(message) = self.route(&line) {
                return Some(message);
            }
        }
    }

    fn step(&mut self, message: Option<&str>) {
        let clocks = Clocks {
            monotonic: self.cx.elapsed().as_nanos().try_into().unwrap_or(u64::MAX),
            wall: START_OF_RUN.saturating_add_signed(self.cx.now().as_nanos()),
            sync_delay: 0,
        };
        let step = self.process.step(clocks, message);
        let has_ended = !matches!(step.end, StepEnd::Idle(_));
        let stderr = self.streams.take_lines(STDERR, step.stderr, has_ended);
        for line in String::from_utf8_lossy(&stderr).lines() {
            self.cx.log(self.streams.remember(&self.directory.with_source_paths(line)));
        }
        if self.cx.is_real_time()
            && let Err(error) = self.directory.back_up(self.cx.storage())
        {
            let message = self.report(format!("cannot store its files: {error}"));
            resume_unwind(Box::new(HostingError::new(message)));
        }
        let deadline = match step.end {
            StepEnd::Idle(deadline) => deadline,
            StepEnd::Exited(status) => {
                fail(self.report(format!("exited ({status})")), self.streams.exit_reason())
            }
            StepEnd::TooMuchOutput => self.fail(format!(
                "wrote more than {} MiB for one event, probably in an endless loop",
                OUTPUT_MAX >> 20
            )),
            StepEnd::TimedOut => resume_unwind(Box::new(HostingError::new(self.report(format!(
                "was busy for more than {} (`busy_timeout`){}; {}",
                self.settings.busy_timeout,
                String::from_iter(step.busy_thread.iter().map(|it| format!(" in {it}"))),
                match self.settings.mode {
                    Mode::Library =>
                        "look for an endless loop, and check that the program implements `Library` \
                         mode",
                    _ =>
                        "look for an endless loop, and replace polling with a blocking call or a \
                         sleep",
                }
            ))))),
        };
        let stdout = self.streams.take_lines(STDOUT, step.stdout, false);
        let lines = stdout.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
        self.output.extend(lines.filter(|line| !line.is_empty()).map(<[u8]>::to_vec));
        // In real time, a busy node must not postpone the collection of its output.
        let is_polling = self.process.is_real_time() && self.deadline.is_some();
        if deadline != self.deadline && !is_polling {
            self.deadline = deadline;
            let delay = |deadline: u64| {
                SimDuration::from_nanos(deadline.saturating_sub(clocks.monotonic).max(1_000))
            };
            self.cx.tick_after(deadline.map(delay));
        }
    }

    /// Executes one line of standard output, or returns it if it is a message to a client.
    fn route(&mut self, line: &[u8]) -> Option<Message> {
        let excerpt = || quote(&String::from_utf8_lossy(line));
        let Envelope { src, dest, body } = match serde_json::from_slice(line) {
            Ok(envelope) => envelope,
            Err(error) => match serde_json::from_slice(line) {
                Ok(LogLine { log }) if self.settings.mode == Mode::Library => {
                    self.cx.log(self.streams.remember(&log));
                    return None;
                }
                _ => self.fail(format!(
                    "wrote a line to stdout that is not a message; log to stderr instead\n    \
                     line: {}\n    error: {error}",
                    excerpt()
                )),
            },
        };
        if !is_object(body.get()) {
            self.fail(format!(
                "sent a message whose `body` is not an object\n    line: {}",
                excerpt()
            ));
        }
        if parse_node(&src, self.servers).is_none() && parse_client(&src).is_none() {
            self.fail(format!("sent a message whose `src` is not a node\n    line: {}", excerpt()));
        }
        let second = self.cx.elapsed().as_secs();
        self.sent = (second, if self.sent.0 == second { self.sent.1 + 1 } else { 1 });
        if self.sent.1 > self.settings.max_message_rate {
            self.fail(format!(
                "sent more than {} messages in one second (`max_message_rate`); this message storm \
                 often means that nodes forward or acknowledge the same messages forever\n    \
                 line: {}",
                self.settings.max_message_rate,
                excerpt()
            ));
        }
        let message = Message { src, dest, body: body.get().to_owned() };
        if let Some(node) = parse_node(&message.dest, self.servers) {
            message.send(node, &self.cx);
        } else if SERVICES.contains(&message.dest.as_str()) && self.servers < self.cx.nodes() {
            message.send(NodeId(self.servers), &self.cx);
        } else if parse_client(&message.dest).is_some() {
            return Some(message);
        } else if message.dest == DISK {
            let disk = self.disk.get_or_insert_with(|| Log::open(self.cx.storage(), DISK).0);
            disk.append(&message.body);
            disk.sync();
        } else {
            self.fail(format!(
                "sent a message whose `dest` does not exist\n    line: {}",
                excerpt()
            ));
        }
        None
    }

    /// Ends the run with a report about this node. `problem` starts with a verb.
    pub fn fail(&self, problem: impl Display) -> ! {
        let problem = problem.to_string();
        fail(self.report(&problem), problem.lines().next().unwrap_or_default().to_owned())
    }

    fn report(&self, problem: impl Display) -> String {
        format!("node {} {problem}{}", self.cx.me().0, self.streams)
    }
}

/// Ends the run like a panic in a protocol, but without a location in this crate.
fn fail(message: String, reason: String) -> ! {
    resume_unwind(Box::new(ProgramFailure { message, reason, needs_fault: false }))
}

fn is_object(json: &str) -> bool {
    json.starts_with('{') && serde_json::from_str::<&RawValue>(json).is_ok()
}
