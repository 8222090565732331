//! The processes of a run with their types: programs, disks, and every value of the protocol that waits for something.

use std::hash::{Hash, Hasher};
use std::rc::Rc;

use crate::kernel::canonical::{Fold, digest};
use crate::kernel::disk::{Boot, Disk};
use crate::kernel::env::{Choices, Env};
use crate::kernel::id::NodeId;
use crate::kernel::invariant::{Found, Invariant};
use crate::kernel::port::{Arrival, Ind, Req, Transmit};
use crate::kernel::property::{End, Fact, Measure, Moment, Property};
use crate::kernel::protocol::{Effect, Emit, Event, Node, Protocol};
use crate::kernel::time::Span;
use crate::kernel::wire;

use super::cluster::{
    Cluster, Data, HandlerContext, PlainEffect, PlainEvent, PlainFact, Transmission, Value,
};
use super::engine::node_id;
use super::footprint::{Sample, bytes_of};
use super::judge::Judge;
use super::live::Life;
use super::outcome::Verdict;
use super::rows::Rows;
use super::schedule::Due;

/// Builds the program of a process.
pub(super) type Build<'p, P> = Rc<dyn Fn(NodeId) -> P + 'p>;

/// The processes of a run.
pub(super) struct Programs<'p, P: Node> {
    build: Build<'p, P>,
    processes: Vec<Process<P>>,
    values: Values<P>,
    jobs: Vec<Asked<Req<P::Offers>>>,
    judge: Judge<P::Offers>,
    /// A process before the event that it is working on, for invariants of steps.
    before: Option<(NodeId, P)>,
}

/// One process. The program comes first and the numbers last: see [`Programs::prefetch`].
#[repr(C)]
struct Process<P: Protocol> {
    program: P,
    /// What its disk holds for certain.
    disk: P::Disk,
    /// How many choices it has made and how often it has sent, in all its lives: the ordinals of the next ones.
    choices: u32,
    sends: u32,
}

impl<P: Protocol> Process<P> {
    /// Adds the layers of `program`, which it is or has been.
    fn layers<'a>(
        &'a self,
        program: &'a P,
        (node, is_up): (NodeId, bool),
        to: &mut Vec<Found<'a>>,
    ) {
        program.show(&self.disk, &mut |layer| {
            to.push(Found { node, is_up, layer });
        });
    }
}

/// Values that wait for something, each in its row.
struct Values<P: Node> {
    messages: Rows<P::Wire>,
    timers: Rows<P::Timer>,
    requests: Rows<Req<P::Offers>>,
    indications: Rows<Ind<P::Offers>>,
    writes: Rows<<P::Disk as Disk>::Write>,
}

/// What a job asks for: the first time, and the n-th time after it.
#[derive(Clone)]
pub(super) struct Asked<R> {
    pub(super) request: R,
    pub(super) again: fn(&R, u64) -> R,
}

impl<'p, P: Node> Programs<'p, P> {
    /// Processes that may take so much memory: once they take more, no further ones are built.
    pub(super) fn new(nodes: u32, build: Build<'p, P>, memory: u64) -> Self {
        let mut programs = Programs {
            processes: Vec::new(),
            build,
            values: Values::new(),
            jobs: Vec::new(),
            judge: Judge::new(),
            before: None,
        };
        programs.build_all(nodes, memory);
        programs
    }

    fn build_all(&mut self, nodes: u32, memory: u64) {
        self.processes.clear();
        self.processes.reserve_exact(nodes as usize);
        let mut sample = Sample::default();
        for (place, id) in (0..nodes).enumerate() {
            self.processes.push(Process {
                program: (self.build)(NodeId(id)),
                disk: P::Disk::default(),
                choices: 0,
                sends: 0,
            });
            let is_known = sample.look(place, || self.state_bytes(NodeId(id)));
            if is_known && sample.of(place + 1) > memory {
                return;
            }
        }
    }

    /// The same processes in the same state. Both go on by themselves.
    pub(super) fn fork(&self) -> Self {
        let fork = |process: &Process<P>| Process {
            program: process.program.clone(),
            disk: process.disk.clone(),
            choices: process.choices,
            sends: process.sends,
        };
        Programs {
            build: Rc::clone(&self.build),
            processes: self.processes.iter().map(fork).collect(),
            values: self.values.clone(),
            jobs: self.jobs.clone(),
            judge: self.judge.fork(),
            before: None,
        }
    }

    /// The last words of a process.
    #[cold]
    fn leave(&mut self, node: NodeId, step: &mut HandlerContext) {
        let process = &mut self.processes[node.index()];
        if let Choices::Keyed { made, .. } = &mut step.env.choices {
            *made = process.choices;
        }
        process.program.leave(&mut EffectBuffer {
            values: &mut self.values,
            step,
            sends: &mut process.sends,
        });
        if let Choices::Keyed { made, .. } = step.env.choices {
            process.choices = made;
        }
    }

    pub(super) fn program(&self, node: NodeId) -> &P {
        &self.processes[node.index()].program
    }

    pub(super) fn add_job(&mut self, asked: Asked<Req<P::Offers>>) {
        self.jobs.push(asked);
    }

    pub(super) fn watch(&mut self, property: Box<dyn Property<P::Offers>>, within: Span) {
        self.judge.watch(property, within);
    }

    /// The last property that is watched measures figures: it can be read while the run goes on.
    pub(super) fn mark_as_metric(&mut self) {
        self.judge.mark_as_metric();
    }

    pub(super) fn watch_invariant(&mut self, name: &str) -> bool {
        let mut all = P::invariants().into_iter();
        let invariant = all.find(|invariant| invariant.about.name == name);
        let is_there = invariant.is_some();
        if let Some(invariant) = invariant {
            self.judge.watch_invariant(invariant);
        }
        is_there
    }
}

impl<P: Node> Values<P> {
    const fn new() -> Self {
        Values {
            messages: Rows::new(),
            timers: Rows::new(),
            requests: Rows::new(),
            indications: Rows::new(),
            writes: Rows::new(),
        }
    }

    fn clear(&mut self) {
        self.messages.clear();
        self.timers.clear();
        self.requests.clear();
        self.indications.clear();
        self.writes.clear();
    }
}

impl<P: Node> Clone for Values<P> {
    fn clone(&self) -> Self {
        Values {
            messages: self.messages.clone(),
            timers: self.timers.clone(),
            requests: self.requests.clone(),
            indications: self.indications.clone(),
            writes: self.writes.clone(),
        }
    }
}

/// What a handler writes to: each effect becomes plain data at once, and what has a type gets a row.
struct EffectBuffer<'a, P: Node> {
    values: &'a mut Values<P>,
    step: &'a mut HandlerContext,
    sends: &'a mut u32,
}

impl<P: Node> Emit<P> for EffectBuffer<'_, P> {
    #[inline]
    fn emit(&mut self, effect: Effect<P>) {
        let effect = match effect {
            Effect::Request(Transmit { to, msg }) => {
                let digest = digest(&msg);
                let body = self.values.messages.insert(msg);
                let ordinal = *self.sends;
                *self.sends = ordinal.wrapping_add(1);
                PlainEffect::Send(Transmission {
                    to,
                    body,
                    ordinal,
                    digest,
                })
            }
            Effect::Indicate(said) => {
                let hash = digest(&said).hash;
                let row = self.values.indications.insert(said);
                PlainEffect::Indicate { row, hash }
            }
            Effect::Arm(tag, span) => {
                let hash = digest(&tag).hash;
                let row = self.values.timers.insert(tag);
                PlainEffect::Arm { row, hash, span }
            }
            Effect::Disarm(tag) => {
                let hash = digest(&tag).hash;
                let row = self.values.timers.insert(tag);
                PlainEffect::Disarm { row, hash }
            }
            Effect::Persist(write) => {
                let hash = digest(&write).hash;
                let row = self.values.writes.insert(write);
                PlainEffect::Persist { row, hash }
            }
            Effect::Mark(name) => PlainEffect::Mark(name),
            Effect::Level(name, value) => PlainEffect::Level(name, value),
        };
        self.step.effects.push(effect);
    }

    #[inline]
    fn env(&mut self) -> &mut Env {
        &mut self.step.env
    }
}

impl<P: Node> Cluster for Programs<'_, P> {
    fn handle(&mut self, node: NodeId, input: PlainEvent, step: &mut HandlerContext) {
        let process = &mut self.processes[node.index()];
        let values = &mut self.values;
        let event = match input {
            PlainEvent::Message { from, row, last } => {
                let msg = if last {
                    values.messages.take(row)
                } else {
                    values.messages.get(row).clone()
                };
                Event::Indication(Arrival { from, msg })
            }
            PlainEvent::Timer(row) => Event::Timer(values.timers.take(row)),
            PlainEvent::Request(row) => Event::Request(values.requests.take(row)),
            PlainEvent::Boot { incarnation } => Event::Boot(Boot {
                disk: process.disk.clone(),
                incarnation,
            }),
            PlainEvent::Leave => return self.leave(node, step),
        };
        if let Choices::Keyed { made, .. } = &mut step.env.choices {
            *made = process.choices;
        }
        // The one place from which the handler is called, so that it is inlined.
        let sends = &mut process.sends;
        let mut effects = EffectBuffer {
            values,
            step,
            sends,
        };
        process.program.on(event, &mut effects);
        if let Choices::Keyed { made, .. } = step.env.choices {
            process.choices = made;
        }
    }

    fn prefetch(&self, next: &[(NodeId, Due)]) -> u32 {
        let mut seen = 0;
        for (_, due) in next {
            if let Due::Unicast(row) = due {
                seen ^= u32::from(self.values.messages.is_taken(*row));
            }
        }
        for (node, _) in next {
            // A process can lie across two lines of memory. Its own numbers are in the last one, those of the process before it
            // in the first one.
            let before = node.index().saturating_sub(1);
            if let Some([before, process]) = self.processes.get(before..before + 2) {
                seen ^= process.choices ^ before.choices;
            }
        }
        seen
    }

    fn value(&self, value: Value) -> &dyn Data {
        match value {
            Value::Message(row) => self.values.messages.get(row),
            Value::Timer(row) => self.values.timers.get(row),
            Value::Request(row) => self.values.requests.get(row),
            Value::Indication(row) => self.values.indications.get(row),
            Value::Write(row) => self.values.writes.get(row),
        }
    }

    fn free(&mut self, value: Value) {
        match value {
            Value::Message(row) => drop(self.values.messages.take(row)),
            Value::Timer(row) => drop(self.values.timers.take(row)),
            Value::Request(row) => drop(self.values.requests.take(row)),
            Value::Indication(row) => drop(self.values.indications.take(row)),
            Value::Write(row) => drop(self.values.writes.take(row)),
        }
    }

    fn take_back_sends(&mut self, node: NodeId, count: u32) {
        let sends = &mut self.processes[node.index()].sends;
        *sends = sends.wrapping_sub(count);
    }

    fn copy_message(&mut self, row: u32) -> u32 {
        let copy = self.values.messages.get(row).clone();
        self.values.messages.insert(copy)
    }

    fn read_message(&mut self, bytes: &[u8]) -> Option<u32> {
        let message = wire::decode(bytes)?;
        Some(self.values.messages.insert(message))
    }

    fn read_request(&mut self, bytes: &[u8]) -> Option<(u32, u64)> {
        let request: Req<P::Offers> = wire::decode(bytes)?;
        let hash = digest(&request).hash;
        Some((self.values.requests.insert(request), hash))
    }

    fn request(&mut self, job: u32, n: u64) -> (u32, u64) {
        let Asked { request, again } = &self.jobs[job as usize];
        let request = match n {
            0 => request.clone(),
            n => again(request, n),
        };
        let hash = digest(&request).hash;
        (self.values.requests.insert(request), hash)
    }

    fn is_same_timer(&self, one: u32, other: u32) -> bool {
        self.values.timers.get(one) == self.values.timers.get(other)
    }

    fn rebuild(&mut self, node: NodeId) {
        self.processes[node.index()].program = (self.build)(node);
    }

    fn restart(&mut self, nodes: u32, memory: u64) {
        self.build_all(nodes, memory);
        self.values.clear();
        self.judge.restart();
    }

    fn built(&self) -> usize {
        self.processes.len()
    }

    fn state_bytes(&self, node: NodeId) -> u64 {
        let Process { program, disk, .. } = &self.processes[node.index()];
        bytes_of(&(program, disk))
    }

    fn checker_bytes(&self) -> u64 {
        self.judge.bytes()
    }

    fn apply(&mut self, node: NodeId, write: u32) {
        let write = self.values.writes.take(write);
        self.processes[node.index()].disk.apply(write);
    }

    fn lose_disk(&mut self, node: NodeId) {
        self.processes[node.index()].disk = P::Disk::default();
    }

    fn restore(&mut self, life: &Life) -> bool {
        let Some(disk) = restored::<P::Disk>(life) else {
            return false;
        };
        let process = &mut self.processes[life.node.index()];
        process.disk = disk;
        // Draws go on across lives: what an earlier one sent has had its own.
        process.sends = life.draws_before();
        true
    }

    fn disk(&self, node: NodeId) -> Vec<u8> {
        wire::encode(&self.processes[node.index()].disk)
    }

    fn observe(&mut self, moment: Moment, seen: PlainFact) {
        if self.judge.is_idle() {
            return;
        }
        let fact = match seen {
            PlainFact::Requested(node, row) => Fact::Requested(node, self.values.requests.get(row)),
            PlainFact::Indicated(node, row) => {
                Fact::Indicated(node, self.values.indications.get(row))
            }
            PlainFact::Away(node) => Fact::Away(node),
            PlainFact::Crashed(node) => Fact::Crashed(node),
            PlainFact::Recovered(node) => Fact::Recovered(node),
            PlainFact::Failed(node) => Fact::Failed(node),
            PlainFact::Omitted(node) => Fact::Omitted(node),
            PlainFact::Disrupted(until) => Fact::Disrupted(until),
            PlainFact::Healed => Fact::Healed,
        };
        self.judge.see(moment, &fact);
    }

    fn remember(&mut self, node: NodeId) {
        if self.judge.has_open(Invariant::is_of_steps) {
            let program = self.processes[node.index()].program.clone();
            self.before = Some((node, program));
        }
    }

    fn inspect(&mut self, moment: Moment, node: NodeId, is_up: &dyn Fn(NodeId) -> bool) {
        // Who asks only for invariants of steps does not want to see all processes.
        let mut all = Vec::new();
        if self.judge.has_open(|invariant| !invariant.is_of_steps()) {
            all.reserve(4 * self.processes.len());
            for (place, process) in self.processes.iter().enumerate() {
                let node = node_id(place);
                process.layers(&process.program, (node, is_up(node)), &mut all);
            }
        }
        // What it was before is known if it has handled an event. A crash of another one is none of its own.
        let before = self.before.take_if(|(which, _)| *which == node);
        let process = &self.processes[node.index()];
        let (mut then, mut now) = (Vec::new(), Vec::new());
        if let Some((_, before)) = &before {
            process.layers(before, (node, true), &mut then);
            process.layers(&process.program, (node, true), &mut now);
        }
        self.judge.inspect(moment, node, [all, then, now]);
    }

    fn finish(&mut self, end: &End) -> Vec<Verdict> {
        self.judge.finish(end)
    }

    fn measure(&self, end: &End) -> Vec<Measure> {
        self.judge.measure(end)
    }

    fn verdicts(&self, end: &End) -> Vec<Verdict> {
        self.judge.fork().finish(end)
    }

    fn state_text(&self, node: NodeId) -> String {
        let Process { program, disk, .. } = &self.processes[node.index()];
        if *disk == P::Disk::default() {
            return format!("{program:#?}");
        }
        format!("{program:#?}\ndisk {disk:#?}")
    }

    fn hash_process(&self, node: NodeId, hash: &mut Fold) {
        let Process { program, disk, .. } = &self.processes[node.index()];
        let mut hasher = StateHasher(*hash);
        (program, disk).hash(&mut hasher);
        *hash = hasher.0;
    }

    fn rows(&self) -> usize {
        let values = &self.values;
        values.messages.taken()
            + values.timers.taken()
            + values.requests.taken()
            + values.indications.taken()
            + values.writes.taken()
    }
}

/// The disk of a process as it stands after the writes of its earlier lives.
fn restored<D: Disk>(life: &Life) -> Option<D> {
    let mut disk: D = match &life.snapshot {
        Some(bytes) => wire::decode(bytes)?,
        None => D::default(),
    };
    for bytes in &life.writes {
        disk.apply(wire::decode(bytes)?);
    }
    Some(disk)
}

/// Takes the state of a program, which is `Hash`, into a digest. Only good for comparing states within one process: `std` hashes
/// lengths in the width of the machine.
struct StateHasher(Fold);

impl Hasher for StateHasher {
    fn finish(&self) -> u64 {
        self.0.digest()
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0.bytes(bytes);
    }

    fn write_u8(&mut self, n: u8) {
        self.0.word(n.into());
    }

    fn write_u32(&mut self, n: u32) {
        self.0.word(n.into());
    }

    fn write_u64(&mut self, n: u64) {
        self.0.word(n);
    }
}
