//! Compiles the steps of a handler to a flat program with jumps, so that a job needs only a program
//! counter.
//!
//! Repetitions are unrolled. Every call and write then has its own instruction, and therefore a
//! subcall number that is the same in all attempts of the request.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use kernel::settings::{Span, SpannedText};

use super::Builder;
use crate::Operation;
use crate::program::{BODY_MAX, CacheEntry, Command, Instruction, Label, Op, Program, THROW};
use crate::settings::Store;
use crate::step::Step;

/// The maximum number of instructions in all programs.
const INSTRUCTIONS_MAX: usize = 200_000;
/// The maximum number of rows that a `Changes` step returns.
const CHANGES_MAX: u32 = 100;

/// The state of the compilation of one handler.
pub(super) struct Compiler<'b, 'r> {
    builder: &'b mut Builder<'r>,
    service: usize,
    /// The location for errors in steps that have no string.
    span: Span,
    program: Program,
    /// The number of `Idempotent` steps so far.
    idempotent_steps: u32,
    /// Whether the handler must run on the primary of a database.
    needs_primary: bool,
}

impl<'b, 'r> Compiler<'b, 'r> {
    /// Compiles `steps`, followed by `last`. Returns the program, and whether it must run on the
    /// primary.
    pub(super) fn compile(
        builder: &'b mut Builder<'r>,
        (service, span): (usize, Span),
        steps: &[Step],
        last: Vec<Op>,
    ) -> (Program, bool) {
        let mut compiler = Compiler {
            builder,
            service,
            span,
            program: Program::default(),
            idempotent_steps: 0,
            needs_primary: false,
        };
        compiler.label();
        compiler.steps(steps, THROW);
        for op in last.into_iter().chain([Op::Return]) {
            compiler.emit(op, THROW);
        }
        compiler.place(THROW);
        compiler.emit(Op::Throw, THROW);
        if compiler.builder.work > INSTRUCTIONS_MAX {
            let title = format!("the handlers have more than {INSTRUCTIONS_MAX} steps");
            compiler.builder.error(span, title, "repetitions count toward this limit");
            compiler.builder.work = 0;
        }
        (compiler.program, compiler.needs_primary)
    }

    fn label(&mut self) -> Label {
        self.program.labels.push(0);
        Label(self.program.labels.len() - 1)
    }

    /// Points a label to the next instruction.
    fn place(&mut self, label: Label) {
        self.program.labels[label.0] = self.program.instructions.len();
    }

    fn emit(&mut self, op: Op, on_error: Label) {
        self.program.instructions.push(Instruction { op, on_error, subcall: 0 });
    }

    fn steps(&mut self, steps: &[Step], on_error: Label) {
        for step in steps {
            self.builder.work += 1;
            if self.builder.work <= INSTRUCTIONS_MAX {
                self.step(step, on_error);
            }
        }
    }

    /// Compiles one step. Returns `None` after reporting an error.
    fn step(&mut self, step: &Step, on_error: Label) -> Option<()> {
        let op = match step {
            Step::Cpu { time } => Op::Cpu(time.clone()),
            Step::Io { time } => Op::Io(time.clone()),
            Step::Call { endpoint, size } => Op::Call {
                endpoint: self.builder.resolve_call(self.service, endpoint)?,
                size: self.size(*size)?,
            },
            Step::Publish { to } => {
                Op::Call { endpoint: self.builder.resolve_queue(self.service, to)?, size: 0 }
            }
            Step::Receive => Op::Receive,
            Step::Body { size } => Op::Body(self.size(*size)?),
            Step::Stream { size } => Op::Stream(self.size(*size)?),
            &Step::Fail { probability, permanent } => Op::Fail { probability, permanent },
            Step::Read { primary } => self.execute("Read", Operation::Read, *primary)?,
            Step::Write => self.execute("Write", Operation::Write, true)?,
            Step::Changes => self.execute("Changes", Operation::Changes(CHANGES_MAX), false)?,
            Step::Invalidate { cache, prefix } => {
                self.builder.invalidations.push(prefix.clone());
                let entry = CacheEntry {
                    prefix: self.builder.prefix(Some(prefix)),
                    is_per_call: false,
                    ttl: None,
                };
                return self.cache(cache, entry, Command::Delete, None, on_error);
            }
            Step::Parallel { steps } => return self.fork(steps.chunks(1), on_error),
            Step::Repeat { times, run, parallel } => {
                let times =
                    (*times as usize).min(INSTRUCTIONS_MAX.saturating_sub(self.builder.work) + 1);
                let repetitions =
                    core::iter::repeat_n(run.as_slice(), if run.is_empty() { 0 } else { times });
                if *parallel {
                    return self.fork(repetitions, on_error);
                }
                repetitions.for_each(|run| self.steps(run, on_error));
                return Some(());
            }
            Step::Try { run, otherwise } => {
                let failed = self.label();
                let done = self.label();
                self.steps(run, failed);
                self.emit(Op::Jump(done), THROW);
                self.place(failed);
                self.steps(otherwise, on_error);
                self.place(done);
                return Some(());
            }
            Step::Cached { cache, miss, ttl, coalesce, prefix } => {
                self.builder
                    .cached_prefixes
                    .extend(prefix.iter().map(|it| String::from(it.as_str())));
                let entry = CacheEntry {
                    prefix: self.builder.prefix(prefix.as_ref()),
                    is_per_call: false,
                    ttl: *ttl,
                };
                return self.cached(cache, entry, miss, *coalesce, on_error);
            }
            Step::Idempotent { cache, run, ttl } => {
                self.idempotent_steps += 1;
                let entry =
                    CacheEntry { prefix: self.idempotent_steps, is_per_call: true, ttl: *ttl };
                return self.idempotent(cache, entry, run, on_error);
            }
        };
        self.emit(op, on_error);
        Some(())
    }

    fn fork<'s>(
        &mut self,
        branches: impl ExactSizeIterator<Item = &'s [Step]>,
        on_error: Label,
    ) -> Option<()> {
        if branches.len() == 0 {
            return Some(());
        }
        let labels: Vec<Label> = (0..branches.len()).map(|_| self.label()).collect();
        let join = self.label();
        self.emit(Op::Fork { branches: labels.clone(), join }, on_error);
        let mut computing = 0;
        for (label, steps) in labels.into_iter().zip(branches) {
            self.place(label);
            self.steps(steps, THROW);
            let branch = &self.program.instructions[self.program.address(label)..];
            computing += usize::from(branch.iter().any(|it| matches!(it.op, Op::Cpu(_))));
            self.emit(Op::Return, THROW);
        }
        self.place(join);
        let server = &self.builder.graph.services[self.service].settings.server;
        if computing > 1 && server.confines_request_to_one_core() {
            let label =
                "a process of this server model uses one core; put the `Cpu` steps in sequence";
            self.builder.error(self.span, "this handler cannot compute in parallel", label);
            return None;
        }
        Some(())
    }

    /// Starts a single branch, which ends with a `Return` before `join`. A branch has its own data
    /// and tracks its own effects, so the steps before it do not affect a cache entry or a claim.
    fn start_scope(&mut self, join: Label, on_error: Label) {
        let branch = self.label();
        self.emit(Op::Fork { branches: alloc::vec![branch], join }, on_error);
        self.place(branch);
    }

    fn cached(
        &mut self,
        cache: &SpannedText,
        entry: CacheEntry,
        miss: &[Step],
        is_coalesced: bool,
        on_error: Label,
    ) -> Option<()> {
        let [missed, coalesce, stored, computed, failed, done] = [(); 6].map(|()| self.label());
        self.cache(cache, entry, Command::Get, Some(done), missed)?;
        self.place(missed);
        self.start_scope(done, on_error);
        self.place(coalesce);
        if is_coalesced {
            self.emit(Op::Coalesce(computed), THROW);
        }
        self.steps(miss, failed);
        self.cache(cache, entry, Command::Set, None, stored)?;
        for (start, is_error, end) in [(stored, false, Op::Return), (failed, true, Op::Throw)] {
            self.place(start);
            if is_coalesced {
                self.emit(Op::Publish { coalesce, is_error }, THROW);
            }
            if !is_error {
                self.place(computed);
            }
            self.emit(end, THROW);
        }
        self.place(done);
        Some(())
    }

    fn idempotent(
        &mut self,
        cache: &SpannedText,
        entry: CacheEntry,
        run: &[Step],
        on_error: Label,
    ) -> Option<()> {
        let [stored, failed, done] = [(); 3].map(|()| self.label());
        self.start_scope(done, on_error);
        self.cache(cache, entry, Command::Claim, Some(stored), THROW)?;
        self.steps(run, failed);
        self.cache(cache, entry, Command::Set, None, stored)?;
        self.place(stored);
        self.emit(Op::Return, THROW);
        // The claim is released only if a second execution is known to be safe.
        self.place(failed);
        self.emit(Op::JumpIfEffect(THROW), THROW);
        self.cache(cache, entry, Command::Delete, None, THROW)?;
        self.emit(Op::Throw, THROW);
        self.place(done);
        Some(())
    }

    fn cache(
        &mut self,
        cache: &SpannedText,
        entry: CacheEntry,
        command: Command,
        on_hit: Option<Label>,
        on_error: Label,
    ) -> Option<()> {
        let endpoint = self.builder.resolve_cache(self.service, cache, command == Command::Get)?;
        self.emit(Op::Cache { endpoint, entry, command, on_hit }, on_error);
        Some(())
    }

    fn execute(&mut self, name: &str, operation: Operation, needs_primary: bool) -> Option<Op> {
        let service = &self.builder.graph.services[self.service];
        if !matches!(service.settings.store, Some(Store::Database { .. })) {
            let title =
                format!("`{name}` needs a database, but `{}` has none", service.name.as_str());
            self.builder.error(
                self.span,
                title,
                "add `store: Database` to the service, or call a service that has one",
            );
            return None;
        }
        self.needs_primary |= needs_primary;
        Some(Op::Execute(operation))
    }

    fn size(&mut self, bytes: u64) -> Option<u32> {
        let size = u32::try_from(bytes).ok().filter(|size| *size <= BODY_MAX);
        if size.is_none() {
            self.builder.error(
                self.span,
                "a message of this handler is too large",
                "the limit is 1GiB",
            );
        }
        size
    }
}
