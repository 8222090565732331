//! Batching settings, shared by links and producers.

use sim_core::kernel::time::SimDuration;
use spec::link::BatchConfig;

use crate::syntax::fields::Fields;
use crate::syntax::scalars::{integer, size, time};

/// Parses the conditions that flush a batch.
pub fn batching(f: &mut Fields<'_>) -> BatchConfig {
    let messages_max = 1_000_000;
    let doc = "Send the batch once it has this number of messages";
    let max_messages = f.field("messages", integer(1..=messages_max).or(messages_max), doc);
    let doc = "Send the batch once it reaches this size. Default: unlimited.";
    let max_bytes = f.optional("bytes", size(), doc).unwrap_or(u64::MAX);
    let doc = "Maximum time that the first message waits before the batch is sent";
    BatchConfig {
        max_messages,
        max_bytes,
        linger: f.field("linger", time().or(SimDuration::ZERO), doc),
    }
}
