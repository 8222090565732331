//! A saga participant. The service executes one step of each saga if it has capacity, and
//! compensates the step on request.
//!
//! Source: Garcia-Molina and Salem 1987.
//!
//! * Requires fair-loss links.
//! * Cost: one disk write and one response per request.
//! * Fault model: crash-recovery.
//! * Limitations: if compensation is not idempotent, duplicate requests free capacity that is still
//!   in use.
//!
//! The service records the result for every saga, because requests can be duplicated and delayed.
//! Without that record, a duplicate of a rejected request could arrive when capacity is available
//! again, and the service would execute a step of a saga that has already aborted.

use alloc::collections::BTreeMap;
use core::marker::PhantomData;

use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::bug::Bug;
use super::message::Message;
use crate::IndicationOnly;
use crate::saga::{SagaEvent, SagaId, Sagas};

/// Service settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ServiceSettings {
    /// Maximum number of completed, uncompensated steps. `None` means unlimited.
    pub capacity: Option<u32>,
    /// Interval between capacity reports. If set, the service accepts every step, and coordinators
    /// use the reports for admission control. If `None`, the service rejects steps itself.
    pub report_interval: Option<SimDuration>,
    /// Deliberate bug to enable, if any.
    pub bug: Option<Bug>,
}

/// The status of a step at one service.
#[payload(Copy)]
pub enum StepStatus {
    /// The step was executed, and uses one unit of capacity.
    Executed,
    /// The step was rejected for lack of capacity.
    Rejected,
    /// The step was undone, and its capacity is free again.
    Compensated,
}

/// The status of all steps at a service. The service keeps this log on disk, with a copy in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StepLog {
    steps: BTreeMap<SagaId, StepStatus>,
    /// Units of capacity in use.
    used_capacity: u32,
    last_record: Option<StepRecord>,
}

/// A record in the step log: the new status of a saga's step.
#[payload(Copy)]
#[display("{_0}: {_1:?}")]
pub struct StepRecord(pub SagaId, pub StepStatus);

impl Disk for StepLog {
    type Write = StepRecord;

    fn apply(&mut self, record: StepRecord) {
        let StepRecord(saga, status) = record;
        match status {
            StepStatus::Executed => self.used_capacity += 1,
            StepStatus::Rejected => (),
            StepStatus::Compensated => self.used_capacity = self.used_capacity.saturating_sub(1),
        }
        self.steps.insert(saga, status);
        self.last_record = Some(record);
    }
}

/// The timer for periodic capacity reports.
#[payload(Copy)]
#[display("capacity report")]
pub struct ReportTimer;

/// A process that executes one step of each saga, over links `Q`.
///
/// The service emits the mark `saga_message_rejected` when it drops an invalid request. The gauge
/// `used_capacity` reports the capacity in use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SagaService<Q> {
    settings: ServiceSettings,
    log: StepLog,
    link: PhantomData<fn() -> Q>,
}

impl<Q> SagaService<Q> {
    /// Creates a service with an empty log.
    #[must_use]
    pub fn new(settings: ServiceSettings) -> Self {
        SagaService { settings, log: StepLog::default(), link: PhantomData }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for SagaService<Q> {
    type Offers = IndicationOnly<Sagas>;
    type Needs = Link<Message, Q>;
    type Timer = ReportTimer;
    type Disk = StepLog;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.log = boot.disk;
                // The service may have crashed after logging the step but before indicating it.
                if let Some(last_record) = self.log.last_record {
                    Self::indicate_progress(last_record, fx);
                }
                self.report_capacity(fx);
            }
            // Capacity reports from other services are meant for coordinators.
            Event::Indication(Arrival { msg: Message::HasCapacity(_), .. }) => (),
            Event::Indication(Arrival { from, msg }) => self.on_request(from, msg, fx),
            Event::Timer(ReportTimer) => self.report_capacity(fx),
        }
    }
}

impl<Q: AtLeast<FairLoss>> SagaService<Q> {
    fn on_request(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        let (saga, status) = match msg {
            Message::Execute(saga) if saga.coordinator == from => {
                let recorded_status = self.log.steps.get(&saga).copied();
                (saga, recorded_status.unwrap_or_else(|| self.try_step(saga, fx)))
            }
            Message::Compensate(saga) if saga.coordinator == from => {
                let is_idempotent = self.settings.bug != Some(Bug::CompensatesTwice);
                match self.log.steps.get(&saga) {
                    Some(StepStatus::Compensated) if is_idempotent => (),
                    Some(StepStatus::Executed | StepStatus::Compensated) => {
                        self.persist(StepRecord(saga, StepStatus::Compensated), fx);
                    }
                    // A correct coordinator never compensates a step that was not executed.
                    Some(StepStatus::Rejected) | None => return fx.mark("saga_message_rejected"),
                }
                (saga, StepStatus::Compensated)
            }
            _ => return fx.mark("saga_message_rejected"),
        };
        let response = match status {
            StepStatus::Executed => Message::Executed(saga),
            StepStatus::Rejected => Message::Rejected(saga),
            StepStatus::Compensated => Message::Compensated(saga),
        };
        fx.send(from, response);
    }

    fn has_capacity(&self) -> bool {
        let used_capacity = self.log.used_capacity;
        self.settings.capacity.is_none_or(|capacity| used_capacity < capacity)
    }

    fn report_capacity(&self, fx: &mut impl Effects<Self>) {
        if let Some(interval) = self.settings.report_interval {
            fx.send(Group::Others, Message::HasCapacity(self.has_capacity()));
            fx.arm(ReportTimer, interval);
        }
    }

    fn try_step(&mut self, saga: SagaId, fx: &mut impl Effects<Self>) -> StepStatus {
        let can_execute = self.settings.report_interval.is_some() || self.has_capacity();
        let status = if can_execute { StepStatus::Executed } else { StepStatus::Rejected };
        self.persist(StepRecord(saga, status), fx);
        status
    }

    /// Applies a record to the in-memory log, persists it, and notifies the layer above.
    fn persist(&mut self, record: StepRecord, fx: &mut impl Effects<Self>) {
        self.log.apply(record);
        fx.persist(record);
        fx.gauge("used_capacity", self.log.used_capacity.into());
        Self::indicate_progress(record, fx);
    }

    fn indicate_progress(StepRecord(saga, status): StepRecord, fx: &mut impl Effects<Self>) {
        fx.indicate(match status {
            StepStatus::Executed => SagaEvent::Executed(saga),
            StepStatus::Rejected => SagaEvent::Rejected(saga),
            StepStatus::Compensated => SagaEvent::Compensated(saga),
        });
    }
}
