//! Transient messages, which the broker forwards without storing them.
//!
//! Source: Tanenbaum and van Steen, *Distributed Systems*, section 4.1, on transient and persistent
//! communication. A consumer that is down when a message arrives never receives it, unless the
//! producer waits for delivery or processing and therefore retransmits the message.

use kernel::prelude::*;

use super::super::message::{ConsumerMessage, Delivery};
use super::super::settings::ConfirmMode;
use super::Broker;
use crate::{ConfirmStatus, MessageEvent, MessageId, Publish};

impl<Q: AtLeast<FairLoss>> Broker<Q> {
    /// Forwards a message to the next consumer of each destination queue in round-robin order,
    /// ignoring the prefetch limit.
    pub(super) fn relay(&mut self, id: MessageId, publish: &Publish, fx: &mut impl Effects<Self>) {
        let Some(copies) = self.route_copies(id, publish) else {
            fx.mark("unroutable");
            return self.confirm(id, ConfirmStatus::Rejected, fx);
        };
        // With named queues, each copy has a separate ID.
        if copies.iter().any(|copy| copy.producer.queue > 0) {
            let queues = copies.iter().map(|copy| copy.producer.queue).collect();
            fx.indicate(MessageEvent::Routed { id, queues });
        }
        for id in copies {
            if let Some(state) = self.queues[super::queue_index(id)].next_round_robin() {
                let delivery = Delivery {
                    incarnation: self.incarnation,
                    delivery_tag: state.next_delivery_tag,
                    offset: 0,
                    id,
                    attempt: 1,
                    publish: publish.clone(),
                };
                state.next_delivery_tag += 1;
                fx.send(state.node, Either::Right(ConsumerMessage::Deliver(delivery)));
            }
        }
        if self.settings.confirm_mode == ConfirmMode::UntilAccepted {
            self.confirm(id, ConfirmStatus::Accepted, fx);
        }
    }

    /// Turns a consumer's receipt or acknowledgment into a publisher confirm, if it is the response
    /// that the confirm mode waits for. The broker keeps no state for transient messages.
    pub(super) fn on_transient_ack(&mut self, msg: &ConsumerMessage, fx: &mut impl Effects<Self>) {
        match (msg, self.settings.confirm_mode) {
            (ConsumerMessage::Received { id, .. }, ConfirmMode::UntilDelivered)
            | (ConsumerMessage::Ack { id, .. }, ConfirmMode::UntilProcessed) => {
                self.confirm(id.in_queue(0), ConfirmStatus::Accepted, fx);
            }
            _ => (),
        }
    }
}
