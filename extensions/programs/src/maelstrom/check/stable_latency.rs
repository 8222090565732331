//! The metric `stable_latency`, as Jepsen's checker `set-full` defines it.
//!
//! A message is *known* once its broadcast, or a read that contains it, has completed. It is *stable*
//! if the read that started last contains it. Its latency is the time from when it was known to the
//! start of the last read that missed it, or zero if that read started earlier.

use std::collections::BTreeMap;

use kernel::property::{Moment, Operations, Sample};

use super::convergence::{contains, reads};
use super::history::{Call, History};
use crate::maelstrom::Operation;

/// Records a sample for each stable message of the workload, and a failure for each lost one.
pub fn record(history: &History, table: &mut Operations<()>) {
    let mut broadcasts: BTreeMap<i64, Vec<&Call>> = BTreeMap::new();
    for call in history.calls.iter().filter(|call| call.attempt.is_none()) {
        if let Operation::Broadcast(message) = call.operation {
            broadcasts.entry(message).or_default().push(call);
        }
    }
    for (message, calls) in broadcasts {
        if let Some((known, end, sample)) = measure(history, message, &calls) {
            table.record(known.at, end, [sample]);
        }
    }
}

/// Returns the start, the end and the outcome of a message's latency. Returns `None` if the message
/// was never known, or if no read shows whether it stayed.
fn measure(
    history: &History,
    message: i64,
    broadcasts: &[&Call],
) -> Option<(Moment, Moment, Sample)> {
    let order = |moment: &Moment| moment.event;
    let later_reads = reads(history).filter(|read| read.end().event > broadcasts[0].invoked.event);
    let (present, absent): (Vec<&Call>, Vec<&Call>) =
        later_reads.partition(|read| contains(read, message));
    let acknowledged = broadcasts.iter().filter(|call| call.reply().is_some());
    let known = acknowledged.chain(&present).map(|call| call.end()).min_by_key(order)?;

    let last_start = |reads: &[&Call]| reads.iter().map(|read| read.invoked).max_by_key(order);
    let (last_present, last_absent) = (last_start(&present), last_start(&absent));
    let last_stale = last_absent.filter(|start| start.event > known.event);
    if last_present.as_ref().map(order) > last_absent.as_ref().map(order) {
        Some((known, last_stale.unwrap_or(known), Sample::Elapsed))
    } else {
        Some((known, last_stale?, Sample::Failed))
    }
}
