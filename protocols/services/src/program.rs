//! The instructions that a handler is compiled to.

use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::random::Sampler;

use crate::Operation;

/// The maximum size of a message body, in bytes.
pub(super) const BODY_MAX: u32 = 1 << 30;

/// An index into [`Program::labels`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Label(pub usize);

/// The label that ends a job or a branch with the current error.
pub(super) const THROW: Label = Label(0);

/// The instructions of one handler.
#[derive(Clone, Debug, Default)]
pub(super) struct Program {
    pub instructions: Vec<Instruction>,
    pub labels: Vec<usize>,
}

#[derive(Clone, Debug)]
pub(super) struct Instruction {
    pub op: Op,
    /// The instruction that runs next if this one fails.
    pub on_error: Label,
    /// The subcall number of this instruction, relative to that of the request.
    pub subcall: u32,
}

#[derive(Clone, Debug)]
pub(super) enum Op {
    Cpu(Sampler),
    Io(Sampler),
    Call {
        endpoint: usize,
        size: u32,
    },
    Receive,
    /// Stores the request in this node's queue.
    Enqueue,
    /// Calls the consumer of this node's queue, and acknowledges the message if that succeeds. Each
    /// delivery starts here.
    Deliver {
        endpoint: usize,
    },
    /// Calls a cache. Jumps to `on_hit` if the command finds a value.
    Cache {
        endpoint: usize,
        entry: CacheEntry,
        command: Command,
        on_hit: Option<Label>,
    },
    /// Operates on this node's table.
    Execute(Operation),
    /// Runs the request's command on this node's cache.
    RunCacheCommand,
    /// Calls an endpoint with the poller's cursor.
    Poll {
        endpoint: usize,
    },
    /// Runs each branch until its `Return`, and then jumps to `join`.
    Fork {
        branches: Vec<Label>,
        join: Label,
    },
    /// If another job with the same key has passed this instruction, waits for its `Publish` and
    /// jumps.
    Coalesce(Label),
    /// Passes the result, or the current error, to the jobs that wait at the `Coalesce` with this
    /// label.
    Publish {
        coalesce: Label,
        is_error: bool,
    },
    Body(u32),
    Stream(u32),
    Fail {
        probability: Probability,
        permanent: bool,
    },
    Jump(Label),
    /// Jumps if the job may have had an effect.
    JumpIfEffect(Label),

    Return,
    /// Ends the job with the current error.
    Throw,
}

impl Op {
    /// Returns whether the instruction also runs in a job that was dropped. All others fail
    /// immediately.
    pub(super) const fn is_cleanup(&self) -> bool {
        match self {
            Op::Cache { entry, command: Command::Delete, .. } => entry.is_per_call,
            op => matches!(
                op,
                Op::Publish { .. } | Op::Jump(_) | Op::JumpIfEffect(_) | Op::Return | Op::Throw
            ),
        }
    }
}

/// The cache entry of a step.
#[derive(Clone, Copy, Debug)]
pub(super) struct CacheEntry {
    pub prefix: u32,
    /// Whether the entry belongs to the request's idempotency key instead of its row.
    pub is_per_call: bool,
    pub ttl: Option<SimDuration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Get,
    Set,
    Claim,
    Delete,
}

impl Program {
    /// Returns the index of the instruction at a label.
    pub(super) fn address(&self, label: Label) -> usize {
        self.labels[label.0]
    }
}
