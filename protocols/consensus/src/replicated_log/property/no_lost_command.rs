//! The `no_lost_command` property.

use alloc::collections::BTreeSet;
use alloc::format;

use kernel::port::Payload;
use kernel::property::{Checker, Exempt, Observation, leads_to};
use kernel::summary::summary;

use super::log_agreement::MAX_STORED_COMMANDS;
use crate::replicated_log::port::{LogIndication, LogRequest, ReplicatedLog};

/// Checks that every command that is submitted to a correct process is eventually committed.
///
/// A command counts as committed once a single replica reports it, because the other replicas may
/// receive it in a snapshot. A crash cancels the pending requests of the crashed process. Equal
/// commands are separate requests, and each needs a separate index.
pub(super) fn no_lost_command<C: Payload>() -> impl Checker<ReplicatedLog<C>> {
    // The number of requests so far, which orders the requests for equal commands, and the recently
    // committed entries. Later reports of an entry are ignored, so it discharges only one request.
    let state = (0_u64, BTreeSet::<(u64, C)>::new());
    leads_to::<ReplicatedLog<C>, (C, u64), (), _>(
        "command",
        Exempt::Faulty,
        state,
        |pending, (requests, entries), cx, observation| match *observation {
            Observation::Requested(node, LogRequest::Append(command))
                if !cx.failures.is_untrusted(node) =>
            {
                *requests += 1;
                pending.add((command.clone(), *requests), cx.moment, node, ());
            }
            Observation::Indicated(_, LogIndication::Committed { index, command })
                if entries.insert((*index, command.clone())) =>
            {
                if entries.len() > MAX_STORED_COMMANDS {
                    entries.pop_first();
                }
                let oldest = pending.first_key_from(&(command.clone(), 0));
                if let Some(request) = oldest.filter(|(known, _)| known == command).cloned() {
                    cx.count_if(pending.discharge(&request, cx.moment));
                }
            }
            _ => (),
        },
        |(command, _), obligation, status| {
            let status = status.describe("was committed", "was never committed");
            let node = obligation.node.named();
            let command = summary(command);
            format!("{node} submitted {command}, which {status}").into()
        },
    )
}
