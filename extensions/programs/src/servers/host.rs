//! One machine between two power losses: the life cycle of its program, and its requests if it is a
//! client.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};

use kernel::prelude::*;
use kernel::protocol_spec::{HostingError, ProgramFailure};
use kernel::text::intern;
use links::Retransmit;
use serde_json::Value;
use supervisor::{
    Clocks, Crash, Image, Loss, LostChange, Machine, MachineOptions, Options, START_OF_RUN, Step,
    StepEnd,
};

use super::layer::{Fx, Layer, Timer};
use super::transport::Transport;
use super::{SHELL, ServerGroup, ServersSettings, address_of, antithesis};
use crate::maelstrom::{Assertion, AssertionKind, AssertionStatus, Indication, Request, Session};
use crate::output::{ASSERTIONS, OUTPUT_MAX, Output, STDERR, STDOUT, quote};
use crate::process::{Process, require};

/// Maximum time until a program starts, in nanoseconds. It keeps the timers of different nodes from
/// firing in lockstep.
const START_DELAY_MAX: u32 = 20_000_000;
/// Maximum virtual duration of a `setup` command.
const SETUP_TIME_MAX: SimDuration = SimDuration::from_secs(600);
/// Maximum time between two ticks.
const TICK_MAX: SimDuration = SimDuration::from_secs(3_600);

/// The results of the `setup` commands of this process. Each is identified by the scenario's
/// directory, the node's name, the names of all hosts, the variables and the command.
static IMAGES: Mutex<BTreeMap<SetupKey, Arc<Image>>> = Mutex::new(BTreeMap::new());
type SetupKey = (PathBuf, Vec<String>);

/// The parts of a node that survive a power loss.
#[derive(Clone)]
pub struct Hardware {
    machine: Machine,
    /// The number of `CorruptFile` faults that have been handled.
    corruptions: Rc<Cell<usize>>,
    /// The effect of the last one.
    last_corruption: Rc<RefCell<Option<String>>>,
}

pub struct Host {
    settings: ServersSettings,
    /// The node's group, or `None` if it is a client.
    group: Option<ServerGroup>,
    name: String,
    /// The position of the node in its group.
    index: u32,
    pub hardware: Hardware,
    transport: Transport,
    program: Program,
    output: Output,
    /// The operations, unless the client drives itself.
    session: Option<Session>,
    /// The requests that the client program has not received yet.
    requests: Vec<String>,
    /// The number of `Kill` faults that have been handled.
    kills: u32,
    /// The fault that ended the previous program.
    last_fault: Option<&'static str>,
    /// The damage in the last damaged file that the program has read.
    last_damage: Option<String>,
    /// The marks of the current event. They follow its packets, so that a fault at a mark does not
    /// hold those back.
    marks: Vec<&'static str>,
    /// The time of the pending tick.
    tick: Option<u64>,
}

enum Program {
    Stopped,
    /// The program starts at this time.
    Starting(u64),
    /// The program is idle until its next input or this deadline.
    Running(Process, Option<u64>),
    /// The run ends at the next event, so that the trace has the last lines of the log.
    Ended(Step),
    /// The client has exited, and does not start again.
    Finished,
}

/// Ends the run without a verdict.
fn abort(message: impl Display) -> ! {
    resume_unwind(Box::new(HostingError::new(message.to_string())))
}

fn abort_unsupported(error: &io::Error) -> ! {
    if matches!(error.kind(), io::ErrorKind::InvalidInput | io::ErrorKind::ArgumentListTooLong) {
        abort(format!("invalid command: {error}"));
    }
    abort(format!(
        "cannot create a simulated machine: {error}\n    servers need Linux 5.12 or later on \
         x86-64, ptrace, and unprivileged user namespaces (see docs/servers.md#requirements)"
    ))
}

fn new_machine(options: &MachineOptions) -> Machine {
    Machine::new(options).unwrap_or_else(|error| abort_unsupported(&error))
}

fn random_seed(mut fx: Fx<'_>) -> u64 {
    fx.pick("seed", u32::MAX).into()
}

impl Host {
    /// Boots the machine after a power loss, or else a new one.
    pub fn boot(
        settings: ServersSettings,
        previous: Option<Hardware>,
        is_restart: bool,
        fx: Fx<'_>,
    ) -> Host {
        // A machine mounts the scenario's directory even before it starts a program.
        require(settings.permit);
        if fx.env().host.is_real_time {
            abort("servers run only in a simulation; use `run`");
        }
        let me = fx.me();
        let groups = settings.groups();
        let options = MachineOptions {
            hosts: (0..).map(NodeId).map(address_of).zip(settings.host_names()).collect(),
            index: me.index(),
            directory: settings.directory.clone(),
        };
        let last_fault = previous.as_ref().map(|_| "a power loss");
        // A disk that replaces a lost one has none of the earlier damage.
        let corruptions = Rc::new(Cell::new(if is_restart || fx.monotonic().as_nanos() > 0 {
            fx.env().host.corruptions.len()
        } else {
            0
        }));
        let hardware = previous.unwrap_or_else(|| Hardware {
            machine: new_machine(&options),
            corruptions,
            last_corruption: Rc::default(),
        });
        let position = groups.partition_point(|(_, nodes)| nodes.end <= me.0);
        let mut host = Host {
            group: settings.group_of(me),
            name: options.hosts[me.index()].1.clone(),
            index: me.0 - groups[position].1.start,
            transport: Transport::new(hardware.machine.clone()),
            hardware,
            program: Program::Stopped,
            output: Output::default(),
            session: settings.workload.map(|it| Session::new(it, 1)),
            last_damage: None,
            marks: Vec::new(),
            requests: Vec::new(),
            kills: fx.env().host.kills.begun,
            last_fault,
            tick: None,
            settings,
        };
        if last_fault.is_some() {
            host.lose_power(fx);
        } else if let Some(setup) = host.group.as_ref().and_then(|it| it.setup.clone()) {
            let image = host.image(&setup, &options, me);
            host.hardware.machine.restore(&image).unwrap_or_else(|error| {
                abort(format!("cannot copy the files from the `setup` of {}: {error}", host.name))
            });
        }
        host
    }

    fn lose_power(&self, mut fx: Fx<'_>) {
        let mut losses =
            self.hardware.machine.lose_power(random_seed(fx)).unwrap_or_else(|error| {
                abort(format!("cannot undo the writes of {}: {error}", self.name))
            });
        // An explanation shows only the first few lines.
        losses.sort_by_key(|it| {
            std::cmp::Reverse(if let LostChange::Writes(bytes) = it.change { bytes } else { 0 })
        });
        for loss in losses {
            fx.mark("unsynced_writes_lost");
            fx.env().log.push(format!("power loss: {loss}"));
        }
    }

    /// Applies the `CorruptFile` faults since the last event.
    fn corrupt_files(&mut self, fx: Fx<'_>) {
        let Hardware { machine, corruptions, last_corruption } = &self.hardware;
        while let Some(fault) = fx.env().host.corruptions.get(corruptions.get()).cloned() {
            corruptions.update(|it| it + 1);
            let line =
                match machine.corrupt(Path::new(&fault.path), fault.truncates, random_seed(fx)) {
                    Ok(Some((path, offset))) if fault.truncates => {
                        format!("{} was truncated to {offset} bytes", path.display())
                    }
                    Ok(Some((path, offset))) => {
                        format!("a bit of {} was flipped at offset {offset}", path.display())
                    }
                    Ok(None) => abort(format!(
                        "`CorruptFile` found only empty files at `{}` on {}",
                        fault.path, self.name
                    )),
                    Err(error) => abort(format!(
                        "`CorruptFile` cannot change `{}` on {}: {error}",
                        fault.path, self.name
                    )),
                };
            fx.env().log.insert(0, format!("corruption: {line}"));
            self.marks.push("damaged_file_read");
            last_corruption.replace(Some(line));
            self.last_damage = None;
        }
    }

    /// Returns the files that a `setup` command creates. It runs on a separate machine, once per
    /// process.
    fn image(&mut self, script: &str, options: &MachineOptions, node: NodeId) -> Arc<Image> {
        let variables =
            self.settings.env.0.iter().map(|(name, value)| format!("{}={value}", name.as_str()));
        let texts = [self.name.clone(), self.settings.host_names().join(" ")]
            .into_iter()
            .chain(variables)
            .chain([script.to_owned()]);
        let key = (options.directory.clone(), texts.collect());
        let images = || IMAGES.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(image) = images().get(&key) {
            return Arc::clone(image);
        }
        let machine = new_machine(options);
        let mut process = self.spawn(&machine, script, node, node.0.into());
        let mut time = 0;
        loop {
            // The setup precedes the run, so that a certificate from it is already valid.
            let wall = START_OF_RUN - SETUP_TIME_MAX.as_nanos() + time;
            let mut step = process.step(Clocks { monotonic: time, wall, sync_delay: 0 }, None);
            self.take_lines(STDERR, &mut step).iter().for_each(|it| drop(self.output.remember(it)));
            let mut assertions = self
                .take_lines(ASSERTIONS, &mut step)
                .into_iter()
                .filter_map(|it| antithesis::parse(&it).ok()?);
            if let Some(failed) = assertions.find(|it| it.status == AssertionStatus::Violated) {
                abort(format!("the `setup` of {} reported {failed}", self.name));
            }
            if let Some(Crash { process, signal }) = step.crashes.first() {
                let problem = format!("ran `{}`, which died of {signal}", quote(process));
                abort(format!("the `setup` of {}", self.report(problem)));
            }
            match step.end {
                StepEnd::Idle(Some(deadline)) if deadline < SETUP_TIME_MAX.as_nanos() => {
                    time = deadline
                }
                StepEnd::Exited(status) if status.success() => break,
                _ => abort(format!("the `setup` of {}", self.report(self.describe_end(&step)))),
            }
        }
        drop(process);
        Arc::clone(images().entry(key).or_insert(Arc::new(machine.into_image())))
    }

    fn spawn(&self, machine: &Machine, script: &str, node: NodeId, seed: u64) -> Process {
        let mut command = Command::new(SHELL);
        // The outer shell is process 1, which reaps orphans and ignores most signals. In a
        // subshell, `$$` would refer to it.
        let redirection = if self.group.is_some() || self.session.is_none() { ">&2" } else { "" };
        command
            .args(["-c", &format!(r#"{SHELL} -c "$1" sh {redirection}; exit $?"#), "sh", script])
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .envs([
                ("HOME", "/data"),
                ("HOSTNAME", &self.name),
                ("TZ", "UTC"),
                ("PYTHONUNBUFFERED", "1"),
                ("ANTITHESIS_SDK_LOCAL_OUTPUT", supervisor::ASSERTIONS),
                (
                    "ANTITHESIS_OUTPUT_DIR",
                    supervisor::ASSERTIONS.rsplit_once('/').unwrap_or_default().0,
                ),
            ])
            .env("ADDRESS", address_of(node).to_string())
            .env(
                "SERVERS",
                self.settings.host_names()[..self.settings.server_count() as usize].join(" "),
            )
            .env("INDEX", self.index.to_string())
            .envs(self.settings.env.0.iter().map(|(name, value)| (name.as_str(), value)));
        let options = Options {
            seed,
            instance: 0,
            step_timeout: self.settings.busy_timeout.into(),
            output_limit: OUTPUT_MAX,
        };
        Process::spawn_on(require(self.settings.permit), machine, command, options)
            .unwrap_or_else(|error| abort_unsupported(&error))
    }

    pub fn handle(&mut self, event: Event<Layer>, mut fx: Fx<'_>) {
        let now = fx.monotonic().as_nanos().cast_unsigned();
        self.hardware.machine.advance(now);
        self.corrupt_files(fx);
        self.update_program(now, fx);
        match event {
            Event::Boot(Boot { incarnation, .. }) => {
                self.transport.on_tcp_event(Event::Boot(Boot { disk: (), incarnation }), fx)
            }
            Event::Request(request) => self.on_request(request, fx),
            Event::Indication(Arrival { from, msg }) => self.transport.on_packet(from, msg, fx),
            Event::Timer(Timer::Tcp) => self.transport.on_tcp_event(Event::Timer(Retransmit), fx),
            Event::Timer(Timer::Tick) => self.tick = None,
            Event::Timer(Timer::Timeout(id)) => self
                .session
                .iter_mut()
                .flat_map(|it| it.time_out(id))
                .for_each(|it| fx.indicate(Indication::Completion(it))),
        }
        self.transport.has_input |=
            self.tick.is_none_or(|it| it <= now) || !self.requests.is_empty();
        self.transport.exchange(fx);
        while std::mem::take(&mut self.transport.has_input) {
            self.step(now, fx);
            self.transport.exchange(fx);
        }
        self.marks.drain(..).for_each(|it| fx.mark(it));
        let deadline = match self.program {
            Program::Stopped | Program::Finished => None,
            Program::Ended(_) => Some(now),
            Program::Starting(time) => Some(time),
            Program::Running(_, deadline) => deadline,
        };
        let next = deadline
            .into_iter()
            .chain(self.hardware.machine.advance(now))
            .fold(now + TICK_MAX.as_nanos(), u64::min);
        if self.tick.replace(next) != Some(next) {
            fx.arm(Timer::Tick, SimDuration::from_nanos(next.saturating_sub(now).max(1_000)));
        }
    }

    /// Kills or starts the program.
    fn update_program(&mut self, now: u64, mut fx: Fx<'_>) {
        if let Program::Ended(step) = &self.program {
            self.end_run(step);
        }
        let kills = fx.env().host.kills;
        if std::mem::replace(&mut self.kills, kills.begun) != kills.begun
            && !matches!(self.program, Program::Finished)
        {
            self.program = Program::Stopped;
            self.last_fault = Some("a kill");
        }
        self.program = match self.program {
            Program::Stopped if kills.ended == kills.begun => {
                Program::Starting(now + u64::from(fx.pick("start", START_DELAY_MAX)))
            }
            Program::Starting(time) if time <= now => {
                self.output = Output::default();
                self.settings.switch_to(fx.env().host.version);
                self.group = self.settings.group_of(fx.me());
                let script = self.group.as_ref().map_or(&self.settings.client, |it| &it.command);
                let node = fx.me();
                Program::Running(
                    self.spawn(&self.hardware.machine, script, node, random_seed(fx)),
                    Some(now),
                )
            }
            _ => return,
        };
    }

    fn on_request(&mut self, request: Request, mut fx: Fx<'_>) {
        if self.group.is_none()
            && let Some((id, body)) = self.session.as_mut().map(|it| it.start(request))
        {
            self.requests.push(body.to_string());
            fx.arm(Timer::Timeout(id), self.settings.timeout);
        }
    }

    fn step(&mut self, monotonic: u64, mut fx: Fx<'_>) {
        let Program::Running(process, deadline) = &mut self.program else {
            return;
        };
        let clocks = Clocks {
            monotonic,
            wall: START_OF_RUN.saturating_add_signed(fx.now().as_nanos()),
            sync_delay: fx.env().host.sync_latency.as_nanos(),
        };
        let input = std::mem::take(&mut self.requests).join("\n");
        let mut step = process.step(clocks, Some(&*input).filter(|it| !it.is_empty()));
        if let StepEnd::Idle(next) = step.end {
            *deadline = next;
        }
        fx.env().host.reads.get_mut().syncs += step.syncs;
        self.marks.extend((0..step.syncs).map(|_| "sync"));
        self.hardware
            .machine
            .take_read_losses()
            .into_iter()
            .for_each(|it| self.on_damaged_file(&it, fx));
        for stream in [STDERR, ASSERTIONS] {
            self.take_lines(stream, &mut step)
                .into_iter()
                .for_each(|line| self.on_line(stream, line, fx));
        }
        for Crash { process, signal } in std::mem::take(&mut step.crashes) {
            let message = format!("the process `{}` died of {signal}", quote(&process));
            let details = format!("on {}, {message}{}", self.name, self.output);
            fx.indicate(Indication::Assertion(Assertion {
                kind: AssertionKind::Crash,
                message,
                status: AssertionStatus::Violated,
                details,
            }));
        }
        let responses = self.output.take_lines(STDOUT, std::mem::take(&mut step.stdout), false);
        for line in String::from_utf8_lossy(&responses).lines().filter(|it| !it.is_empty()) {
            let Some(id) =
                serde_json::from_str::<Value>(line).ok().and_then(|it| it["in_reply_to"].as_u64())
            else {
                abort(self.report(format!(
                    "wrote a line to stdout that is not a JSON object with `in_reply_to`; log to \
                     stderr instead\n    line: {}",
                    quote(line)
                )));
            };
            if let Some(completion) = self.session.as_mut().and_then(|it| it.complete(id, line)) {
                fx.disarm(Timer::Timeout(id));
                fx.indicate(Indication::Completion(completion));
            }
        }
        if let Some(exit) = self.client_exit(&step) {
            self.program = Program::Finished;
            fx.indicate(Indication::Assertion(exit));
        } else if !matches!(step.end, StepEnd::Idle(_)) {
            self.program = Program::Ended(step);
        }
    }

    fn on_damaged_file(&mut self, loss: &Loss, fx: Fx<'_>) {
        fx.env().log.insert(0, format!("reads a damaged file: {loss}"));
        self.marks.push("damaged_file_read");
        self.last_damage = Some(loss.to_string());
    }

    /// Handles a line of the log or of the file for assertions.
    fn on_line(&mut self, stream: usize, line: String, mut fx: Fx<'_>) {
        let text = match antithesis::parse(&line) {
            Ok(Some(assertion)) => {
                let text =
                    (assertion.status == AssertionStatus::Held).then(|| assertion.message.clone());
                fx.indicate(Indication::Assertion(assertion));
                text
            }
            Ok(None) if stream == STDERR => {
                fx.env().log.push(self.output.remember(&line));
                Some(line)
            }
            Ok(None) => None,
            Err(error) => abort(self.report(format!(
                "wrote an invalid assertion: {error}\n    line: {}",
                quote(&line)
            ))),
        };
        let matching = self
            .settings
            .marks
            .0
            .iter()
            .filter(|(_, pattern)| text.as_ref().is_some_and(|it| it.contains(pattern)));
        self.marks.extend(matching.filter_map(|(name, _)| intern(name.as_str())));
    }

    fn take_lines(&mut self, stream: usize, step: &mut Step) -> Vec<String> {
        let bytes =
            std::mem::take(if stream == STDERR { &mut step.stderr } else { &mut step.assertions });
        let may_end_record = bytes.trim_ascii_end().ends_with(b"}");
        let mut bytes =
            self.output.take_lines(stream, bytes, !matches!(step.end, StepEnd::Idle(_)));
        // A complete assertion counts immediately, because its newline may never follow.
        let parse = |line| antithesis::parse(&String::from_utf8_lossy(line));
        if may_end_record && matches!(parse(self.output.partial_line(stream)), Ok(Some(_))) {
            bytes.extend(self.output.take_lines(stream, Vec::new(), true));
        }
        String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect()
    }

    /// Returns the result of a client that has exited, unless it could not run here or still had
    /// operations to translate.
    fn client_exit(&self, step: &Step) -> Option<Assertion> {
        let (StepEnd::Exited(status), None, None) = (step.end, &self.group, &step.unsupported_call)
        else {
            return None;
        };
        let message = status.to_string();
        let (status, details) = match status.code() {
            Some(0) if self.session.is_none() => (AssertionStatus::Held, String::new()),
            // The shell has not found or could not execute the command.
            Some(0 | 126 | 127) => return None,
            _ => (AssertionStatus::Violated, self.report(self.describe_end(step))),
        };
        Some(Assertion { kind: AssertionKind::Exit, message, status, details })
    }

    /// Ends the run. A server that exits before it has served or has been restarted has failed only
    /// if a fault has fired.
    fn end_run(&self, step: &Step) -> ! {
        let restart = self.last_fault.map(|fault| format!(" after it was restarted from {fault}"));
        let status = match (step.end, &self.group, &step.unsupported_call) {
            (StepEnd::Exited(status), Some(_), None) => Some(status),
            _ => None,
        };
        let has_served = self.hardware.machine.has_served();
        let is_failure = status.is_some_and(|it| restart.is_some() || has_served && !it.success());
        let damage = self
            .last_damage
            .clone()
            .or(self.hardware.last_corruption.borrow().clone())
            .map(|it| format!("\n    last damaged file: {it}"));
        let problem =
            self.describe_end(step) + &restart.unwrap_or_default() + &damage.unwrap_or_default();
        let message = self.report(problem);
        // The shell returns these codes if it has not found or could not execute the command.
        if !is_failure && status.is_none_or(|it| matches!(it.code(), Some(126 | 127))) {
            resume_unwind(Box::new(HostingError::new(message)));
        }
        let reason = self.output.exit_reason();
        resume_unwind(Box::new(ProgramFailure { message, reason, needs_fault: !is_failure }))
    }

    fn describe_end(&self, step: &Step) -> String {
        let limit = self.settings.busy_timeout;
        match (step.end, &step.unsupported_call) {
            (StepEnd::Idle(_), _) => {
                format!("did not exit within {SETUP_TIME_MAX} of virtual time")
            }
            (StepEnd::Exited(status), Some(call)) => {
                format!("exited ({status}; it had tried the unsupported system call `{call}`)")
            }
            (StepEnd::Exited(status), None) if status.success() => {
                "exited (its command must stay in the foreground)".to_owned()
            }
            (StepEnd::Exited(status), None) => format!("exited ({status})"),
            (StepEnd::TimedOut, Some(call)) => {
                format!("hung in the system call `{call}`, which cannot block in a simulation")
            }
            (StepEnd::TimedOut, None) => format!(
                "hung in a loop{}, or needs more than {limit} of CPU time per virtual second \
                 (`busy_timeout`)",
                String::from_iter(step.busy_thread.iter().map(|it| format!(" ({it})")))
            ),
            (StepEnd::TooMuchOutput, _) => {
                format!("wrote more than {} MiB of output for one event", OUTPUT_MAX >> 20)
            }
        }
    }

    fn report(&self, problem: impl Display) -> String {
        format!("{} {problem}{}", self.name, self.output)
    }
}
