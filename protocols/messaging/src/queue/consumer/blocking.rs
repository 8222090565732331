//! The handler of a consumer that waits for other nodes, because it publishes events or uses the
//! idempotency store. It starts a message only after it has acknowledged or rejected the previous
//! one.

use kernel::prelude::*;

use super::{Consumer, ConsumerTimer, Job, Step, StoreMode};

impl<Q: AtLeast<FairLoss>> Consumer<Q> {
    pub(super) fn is_blocking(&self) -> bool {
        self.settings.emits.is_some() || self.settings.store.is_some()
    }

    /// Starts buffered messages until one of them has to wait.
    pub(super) fn start_jobs(&mut self, fx: &mut impl Effects<Self>) {
        while self.step.is_none() && !self.has_stopped && !self.buffer.is_empty() {
            if self.store_mode() == Some(StoreMode::CheckThenAct) {
                self.step = Some(Step::Lookup);
                self.lookup_count += 1;
                self.call_store(fx);
            } else {
                self.start_work(fx);
            }
        }
    }

    pub(super) fn start_work(&mut self, fx: &mut impl Effects<Self>) {
        self.step = Some(Step::Work);
        match self.buffer.front() {
            Some(job) if self.settings.processing_time.is_some() => {
                fx.arm(ConsumerTimer::ProcessingDone(job.delivery.id), job.processing_time)
            }
            _ => self.finish_work(fx),
        }
    }

    /// Applies the effect of the first buffered message, unless the attempt fails.
    pub(super) fn finish_work(&mut self, fx: &mut impl Effects<Self>) {
        let Some(job) = self.buffer.front().cloned() else {
            return;
        };
        if !self.attempt(&job.delivery, &job.copies, fx) {
            self.pop_job();
        } else if self.store_mode() == Some(StoreMode::Transactional) {
            self.step = Some(Step::Record);
            self.call_store(fx);
        } else {
            self.step = Some(Step::Commit);
            self.commit((&job.delivery).into(), self.settings.emits.clone(), fx);
        }
    }

    /// Continues after a local commit. Does nothing in the store and in a consumer that does not
    /// block.
    pub(super) fn on_committed(&mut self, fx: &mut impl Effects<Self>) {
        match (self.step, self.settings.store) {
            (Some(Step::Commit), Some(_)) => {
                self.step = Some(Step::Record);
                self.call_store(fx);
            }
            (Some(Step::Commit), None) => self.complete_job(fx),
            _ => (),
        }
    }

    /// Acknowledges the first buffered message and its copies.
    pub(super) fn complete_job(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(job) = self.pop_job() {
            self.ack_all(&job.delivery, &job.copies, fx);
        }
    }

    pub(super) fn pop_job(&mut self) -> Option<Job> {
        self.step = None;
        self.buffer.pop_front()
    }
}
