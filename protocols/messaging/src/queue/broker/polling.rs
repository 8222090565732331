//! Polling consumers, which pull messages from the broker. This module also rejects consumers that
//! lack read permission.
//!
//! Source: short and long polling with Amazon SQS's `ReceiveMessage`; `basic.get` in AMQP 0-9-1.
//! Cost: 2 messages per poll, even if the queue is empty.

use alloc::vec::Vec;

use kernel::prelude::*;

use super::super::message::ConsumerMessage;
use super::{Broker, BrokerTimer};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Handles a poll from an idle consumer. Delivers a message immediately if one is ready, and
    /// otherwise waits up to `poll_wait` for one.
    pub(super) fn on_poll(&mut self, from: NodeId, poll: (u32, u32), fx: &mut impl Effects<Self>) {
        let Some(wait) = self.settings.poll_wait else {
            return fx.mark("broker_message_rejected");
        };
        let Some(state) = self.consumer(from) else {
            return self.deny_read(from, fx);
        };
        // Ignore duplicate and stale polls.
        if state.last_poll >= Some(poll) {
            return;
        }
        state.last_poll = Some(poll);
        state.poll_pending = true;
        self.expire(fx);
        self.deliver(fx);
        if self.consumer(from).is_some_and(|state| state.poll_pending) {
            match wait {
                SimDuration::ZERO => self.send_empty(from, fx),
                wait => fx.arm(BrokerTimer::PollTimeout(from), wait),
            }
        }
    }

    /// Completes a consumer's pending poll with an empty response.
    pub(super) fn send_empty(&mut self, consumer: NodeId, fx: &mut impl Effects<Self>) {
        if let Some(state) = self.consumer(consumer)
            && core::mem::take(&mut state.poll_pending)
        {
            fx.send(consumer, Either::Right(ConsumerMessage::Empty));
        }
    }

    /// Notifies the consumers that lack read permission. A push consumer never polls, so the broker
    /// has no request to reject and must send the notification unprompted.
    pub(super) fn notify_denied_consumers(&mut self, fx: &mut impl Effects<Self>) {
        let queues = self.settings.queues.iter();
        let denied: Vec<NodeId> =
            queues.flat_map(|queue| &queue.denied_consumers).copied().collect();
        for consumer in denied {
            self.deny_read(consumer, fx);
        }
    }

    fn deny_read(&self, consumer: NodeId, fx: &mut impl Effects<Self>) {
        fx.mark("read_forbidden");
        fx.send(consumer, Either::Right(ConsumerMessage::Forbidden));
    }
}
