//! The saga coordinator (orchestrator). It calls the services in order. If a service rejects its
//! step, the coordinator compensates the completed steps.
//!
//! Source: the saga execution component and its log in Garcia-Molina and Salem 1987.
//!
//! * Requires fair-loss links.
//! * Cost without failures: 2 messages and one disk write per step.
//! * Fault model: crash-recovery. The coordinator retries each request until the service responds.
//!   After a restart, it resumes its sagas from the log.
//! * Limitations: sagas remain incomplete if a service fails permanently, or if the coordinator
//!   does not persist its log.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use consensus::atomic_commit::TransactionOutcome;
use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::bug::Bug;
use super::message::Message;
use crate::saga::{Begin, SagaEvent, SagaId, Sagas};

/// Coordinator settings. All coordinators must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CoordinatorSettings {
    /// Number of services, at least 1. The services are processes 1, 2 and so on. Each executes one
    /// step of a saga, starting with process 1.
    pub services: u32,
    /// Time to wait for a response before retrying.
    pub retry_interval: SimDuration,
    /// Deliberate bug to enable, if any.
    pub bug: Option<Bug>,
}

/// The current step of a saga.
#[payload(Copy)]
pub enum SagaStage {
    /// The given service must execute its step.
    Executing(NodeId),
    /// The given service must compensate its step.
    Compensating(NodeId),
}

/// The coordinator's saga log. The coordinator keeps it on disk, with a copy in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SagaLog {
    /// The sagas in progress.
    in_progress: BTreeMap<SagaId, SagaStage>,
    /// The saga that ended most recently, and its outcome.
    last_ended: Option<(SagaId, TransactionOutcome)>,
}

/// A record in the saga log.
#[payload(Copy)]
pub enum SagaLogRecord {
    /// A saga has advanced to the given stage.
    Reached(SagaId, SagaStage),
    /// A saga has committed or aborted.
    Ended(SagaId, TransactionOutcome),
}

impl fmt::Display for SagaLogRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SagaLogRecord::Reached(saga, SagaStage::Executing(node)) => {
                write!(f, "{saga}: node {} executing", node.0)
            }
            SagaLogRecord::Reached(saga, SagaStage::Compensating(node)) => {
                write!(f, "{saga}: node {} compensating", node.0)
            }
            SagaLogRecord::Ended(saga, outcome) => write!(f, "{saga}: {outcome}"),
        }
    }
}

impl Disk for SagaLog {
    type Write = SagaLogRecord;

    fn apply(&mut self, record: SagaLogRecord) {
        match record {
            SagaLogRecord::Reached(saga, stage) => {
                self.in_progress.insert(saga, stage);
            }
            SagaLogRecord::Ended(saga, outcome) => {
                self.in_progress.remove(&saga);
                self.last_ended = Some((saga, outcome));
            }
        }
    }
}

/// The timer that fires when a service has not responded to the current request of a saga.
#[payload(Copy)]
#[display("retry {_0}")]
pub struct RetryTimer(pub SagaId);

/// A process that coordinates sagas, over links `Q`.
///
/// The coordinator emits the mark `saga_message_rejected` when it receives a message that is meant
/// for a service.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Coordinator<Q> {
    settings: CoordinatorSettings,
    incarnation: u32,
    /// Sequence number of the next saga.
    next_number: u32,
    log: SagaLog,
    /// The services whose last report showed no spare capacity.
    full_services: BTreeSet<NodeId>,
    link: PhantomData<fn() -> Q>,
}

impl<Q> Coordinator<Q> {
    /// Creates a coordinator with an empty log.
    #[must_use]
    pub fn new(settings: CoordinatorSettings) -> Self {
        Coordinator {
            settings,
            incarnation: 0,
            next_number: 0,
            log: SagaLog::default(),
            full_services: BTreeSet::new(),
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for Coordinator<Q> {
    type Offers = Sagas;
    type Needs = Link<Message, Q>;
    type Timer = RetryTimer;
    type Disk = SagaLog;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(Begin) => self.begin(fx),
            Event::Indication(Arrival { from, msg }) => self.on_response(from, msg, fx),
            Event::Timer(RetryTimer(saga)) => self.send_request(saga, fx),
        }
    }
}

impl<Q: AtLeast<FairLoss>> Coordinator<Q> {
    fn on_boot(&mut self, boot: Boot<SagaLog>, fx: &mut impl Effects<Self>) {
        self.incarnation = boot.incarnation;
        self.log = boot.disk;
        // The coordinator may have crashed after it logged the outcome but before it indicated the
        // outcome.
        if let Some((saga, outcome)) = self.log.last_ended {
            fx.indicate(SagaEvent::Finished(saga, outcome));
        }
        let in_progress: Vec<SagaId> = self.log.in_progress.keys().copied().collect();
        for saga in in_progress {
            self.indicate_begun(saga, fx);
            self.send_request(saga, fx);
        }
    }

    fn begin(&mut self, fx: &mut impl Effects<Self>) {
        let saga =
            SagaId { coordinator: fx.me(), incarnation: self.incarnation, seq: self.next_number };
        self.next_number += 1;
        self.persist(SagaLogRecord::Reached(saga, SagaStage::Executing(NodeId(1))), fx);
        self.indicate_begun(saga, fx);
        if self.full_services.is_empty() {
            self.send_request(saga, fx);
        } else {
            self.end(saga, TransactionOutcome::Abort, fx);
        }
    }

    fn indicate_begun(&self, saga: SagaId, fx: &mut impl Effects<Self>) {
        let steps = self.settings.services;
        fx.indicate(SagaEvent::Started { saga, steps });
    }

    /// Sends the request for the saga's current step, and arms the retry timer.
    fn send_request(&self, saga: SagaId, fx: &mut impl Effects<Self>) {
        match self.log.in_progress.get(&saga) {
            Some(SagaStage::Executing(service)) => fx.send(*service, Message::Execute(saga)),
            Some(SagaStage::Compensating(service)) => fx.send(*service, Message::Compensate(saga)),
            None => return,
        }
        fx.arm(RetryTimer(saga), self.settings.retry_interval);
    }

    fn on_response(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        let saga = match msg {
            Message::Executed(saga) | Message::Rejected(saga) | Message::Compensated(saga) => saga,
            Message::HasCapacity(has_capacity) => {
                if has_capacity {
                    self.full_services.remove(&from);
                } else {
                    self.full_services.insert(from);
                }
                return;
            }
            Message::Execute(_) | Message::Compensate(_) => {
                return fx.mark("saga_message_rejected");
            }
        };
        let compensate_previous =
            || (from.0 > 1).then(|| SagaStage::Compensating(NodeId(from.0 - 1)));
        let (next, outcome) = match (self.log.in_progress.get(&saga), msg) {
            (Some(SagaStage::Executing(service)), Message::Executed(_)) if *service == from => {
                let is_last = from.0 >= self.settings.services;
                let next = (!is_last).then(|| SagaStage::Executing(NodeId(from.0 + 1)));
                (next, TransactionOutcome::Commit)
            }
            (Some(SagaStage::Executing(service)), Message::Rejected(_)) if *service == from => {
                (compensate_previous(), TransactionOutcome::Abort)
            }
            (Some(SagaStage::Compensating(service)), Message::Compensated(_))
                if *service == from =>
            {
                (compensate_previous(), TransactionOutcome::Abort)
            }
            // Ignore duplicate and stale responses.
            _ => return,
        };
        if let Some(stage) = next {
            self.persist(SagaLogRecord::Reached(saga, stage), fx);
            self.send_request(saga, fx);
        } else {
            fx.disarm(RetryTimer(saga));
            self.end(saga, outcome, fx);
        }
    }

    fn end(&mut self, saga: SagaId, outcome: TransactionOutcome, fx: &mut impl Effects<Self>) {
        self.persist(SagaLogRecord::Ended(saga, outcome), fx);
        fx.indicate(SagaEvent::Finished(saga, outcome));
    }

    /// Applies a record to the in-memory log and persists it.
    fn persist(&mut self, record: SagaLogRecord, fx: &mut impl Effects<Self>) {
        self.log.apply(record);
        if self.settings.bug != Some(Bug::KeepsLogInMemory) {
            fx.persist(record);
        }
    }
}
