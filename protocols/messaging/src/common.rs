//! The node roles, parameters and checks that the messaging protocols share.

use alloc::format;
use alloc::vec::Vec;

use base::MAX_COUNT;
use kernel::prelude::*;
use links::BatchConfig;

use super::outbox::PublishStrategy;
use super::producer::ProducerSettings;
use crate::{MessageBody, Messaging, MessagingCluster, MessagingRequest, Replay};

/// The broker node of a queue or an unreplicated log.
pub(super) const BROKER: NodeId = NodeId(0);

/// The properties that need an idempotent broker. A broker that is not idempotent enqueues a copy
/// for every retry. This causes duplicates, and the copies can arrive faster than consumers process
/// them.
pub(super) const NEED_IDEMPOTENCE: &[&str] = &[
    "no_duplicate_effect",
    "key_order",
    "partition_order",
    "exact_counts",
    "every_publish_answered",
    "every_reply_received",
];

/// The parameters of the producers of any queue or log.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) struct ProducerParameters {
    /// Producer-side batching. Default: none.
    #[setting(vary = [(messages: 2, linger: "20ms"), (linger: "5ms")])]
    pub(super) batching: Option<BatchConfig>,
    /// Time after which a producer retransmits an unconfirmed message.
    #[setting(name = "retry_every", default = "1s", positive, vary = ["200ms", "500ms"])]
    pub(super) retry_interval: SimDuration,
    /// Maximum number of unconfirmed messages per producer. Default: unlimited.
    #[setting(name = "in_flight", range = 1..=MAX_COUNT, vary = [1, 2, 4])]
    max_in_flight: Option<u32>,
}

impl ProducerParameters {
    /// Returns the settings of a producer that publishes to [`BROKER`] and waits for confirms.
    pub(super) fn settings(
        self,
        strategy: PublishStrategy,
        details_size: MessageBody,
    ) -> ProducerSettings {
        ProducerSettings {
            broker: BROKER,
            mirror: None,
            await_confirms: true,
            retry_interval: self.retry_interval,
            max_in_flight: self.max_in_flight,
            batching: self.batching,
            strategy,
            database: None,
            persist_requests: true,
            details_size,
        }
    }
}

/// Returns `consumers`, or reports an error and returns a placeholder if the cluster is too small
/// for them.
pub(super) fn fit_consumers(consumers: u32, reader: &dyn Reader) -> u32 {
    if reader.has_nodes_excluding("the broker", "consumers", consumers.into()) {
        consumers
    } else {
        1
    }
}

/// Returns the roles with these sizes and names, followed by the producers. If `may_fail` names a
/// role, the nodes of all others must stay correct.
pub(super) fn roles(sizes: &[(u32, &'static str)], may_fail: Option<&str>) -> Vec<Role> {
    let present = sizes.iter().filter(|(count, _)| *count > 0);
    let fixed = present.map(|(count, name)| Role::exactly(*count, *name));
    let limit = |role: Role| match may_fail {
        Some(name) if name != role.name() => role.numbered().faulty(0),
        _ => role.numbered(),
    };
    fixed.chain([Role::at_least(0, "producer").takes_requests()]).map(limit).collect()
}

/// Converts the value of `response_size`, and reports a size above the limit.
pub(super) fn response_body(bytes: Option<u64>, reader: &dyn Reader) -> MessageBody {
    MessageBody::from_size(bytes.unwrap_or(0), "response_size", reader)
}

/// Reports a replay request for a consumer group that does not exist. `groups` is the number of
/// consumer groups, or 0 if the protocol is `Queue`.
pub(super) fn check_group(
    operation: &dyn Reader,
    request: &Req<MessagingCluster<Messaging>>,
    groups: u8,
) {
    let Either::Left(MessagingRequest::Replay(Replay { group, .. })) = request else {
        return;
    };
    if *group > 0 && (groups == 1 || *group > groups) {
        let label = match groups {
            0 => "only a log has consumer groups",
            1 => "remove this: there is only one consumer group",
            _ => &format!("`groups` is {groups}"),
        };
        operation.error(
            ErrorKind::OutOfRange,
            "group",
            format!("there is no group {group}"),
            label,
        );
    }
}
