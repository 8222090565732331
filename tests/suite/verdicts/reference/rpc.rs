//! Remote procedure calls.

use base::linearizability::SequentialSpec;
use kernel::either::Either;
use kernel::id::NodeId;
use rpc::{CallEvent, CallOutcome, ExampleServices, Executed, IdempotencyKey};

use super::history::{History, Moment};
use super::obligations::{Deadlines, Source, Trigger};
use super::{Evidence, Operation, earliest};
use crate::verdicts::assertion::Claim;

type Request = <ExampleServices as SequentialSpec>::Request;
type Reply = <ExampleServices as SequentialSpec>::Reply;
type Output = Either<CallEvent<Request, Reply>, Executed<Request, Reply>>;

/// A call that has started.
struct Call {
    key: IdempotencyKey,
    started: Moment,
    finished: Moment,
    outcome: Option<CallOutcome<Reply>>,
}

struct Execution {
    server: NodeId,
    moment: Moment,
    report: Executed<Request, Reply>,
}

impl Call {
    const fn has_succeeded(&self) -> bool {
        matches!(self.outcome, Some(CallOutcome::Success(_)))
    }

    fn source(&self, history: &History) -> Source {
        Source::volatile(history, self.key.client, self.started)
    }
}

pub fn check(claim: &Claim, deadlines: &Deadlines<'_>) -> Evidence {
    let history = deadlines.history;
    let (calls, executions) = read(history);
    let executions_of = |key| executions.iter().filter(move |it| it.report.key == key);
    let replies = calls.iter().filter(|it| it.has_succeeded());
    let replies = Vec::from_iter(replies.map(|it| (it.key.client, it.finished)));
    match *claim {
        Claim::Always("at_most_once_effect") => {
            let effects = executions.iter().filter(|it| it.report.effect.is_some());
            let effects = Vec::from_iter(effects.filter(|it| history.covers(it.server, it.moment)));
            let repeated = effects.iter().filter(|later| {
                effects
                    .iter()
                    .any(|it| it.report.key == later.report.key && it.moment < later.moment)
            });
            let violations = repeated.map(|it| vec![it.server]).collect();
            Evidence::of_comparisons(history, violations, !effects.is_empty())
        }
        Claim::Always("honest_outcome") => {
            let finished = calls.iter().filter(|it| history.covers(it.key.client, it.finished));
            let checked = Vec::from_iter(finished.filter_map(|call| {
                let mut executions = executions_of(call.key);
                let is_honest = match call.outcome.as_ref()? {
                    CallOutcome::Success(reply) => {
                        executions.any(|it| it.moment < call.finished && it.report.reply == *reply)
                    }
                    CallOutcome::Rejected | CallOutcome::Failed(_) => !executions.any(|it| {
                        it.moment <= history.simulated
                            && history.faults.is_correct(it.server, it.moment)
                    }),
                    CallOutcome::Expired | CallOutcome::Unknown => return None,
                };
                Some((call.key.client, is_honest))
            }));
            let violations = checked.iter().filter(|it| !it.1).map(|it| vec![it.0]).collect();
            Evidence::of_comparisons(history, violations, !checked.is_empty())
        }
        Claim::Eventually("every_call_answered", _) => {
            // A client starts its calls in order, and these services make no follow-up calls.
            let requests = history
                .requests
                .iter()
                .filter(|it| !history.faults.is_byzantine(it.node, it.moment))
                .map(|request| {
                    let own = calls.iter().filter(|it| it.key.client == request.node);
                    let started =
                        earliest(own.map(|it| it.started).filter(|it| *it > request.moment));
                    let source = Source::volatile(history, request.node, request.moment);
                    let mut trigger = Trigger::single(source, request.node, started);
                    trigger.is_preliminary = true;
                    trigger
                });
            let starts = calls
                .iter()
                .map(|it| Trigger::single(it.source(history), it.key.client, it.finished));
            deadlines.check(&Vec::from_iter(requests.chain(starts)), &replies)
        }
        Claim::Eventually("no_lost_call", _) => {
            let triggers = calls.iter().map(|call| {
                let executed = earliest(executions_of(call.key).map(|it| it.moment));
                Trigger::single(call.source(history), call.key.client, executed)
            });
            deadlines.check(&Vec::from_iter(triggers), &replies)
        }
        Claim::MaxLatency("call_latency", bound) => {
            let operations = calls.iter().map(|call| {
                let byzantine = history.faults.byzantine_from(call.key.client).max(call.started);
                let stopped = history.faults.next_stop(call.key.client, call.started);
                Operation {
                    start: call.started.at,
                    success: (call.has_succeeded() && call.finished < byzantine)
                        .then_some(call.finished.at),
                    failure: call.finished.min(stopped).min(byzantine).at,
                }
            });
            Evidence::of_latencies(history, &Vec::from_iter(operations), bound.as_nanos())
        }
        _ => panic!("the reference does not support {claim:?}"),
    }
}

fn read(history: &History) -> (Vec<Call>, Vec<Execution>) {
    let (mut calls, mut executions) = (Vec::<Call>::new(), Vec::new());
    for event in &history.outputs {
        let moment = event.moment;
        match event.value::<Output>() {
            Either::Left(_) if history.faults.is_byzantine(event.node, moment) => (),
            Either::Left(CallEvent::Started { key, .. }) => {
                calls.push(Call { key, started: moment, finished: Moment::NEVER, outcome: None })
            }
            Either::Left(CallEvent::Finished { key, outcome, .. }) => {
                let call = calls.iter_mut().find(|it| it.key == key && it.outcome.is_none());
                let call = call.expect("a call should finish once, after its start");
                (call.finished, call.outcome) = (moment, Some(outcome));
            }
            Either::Right(report) => {
                executions.push(Execution { server: event.node, moment, report })
            }
        }
    }
    (calls, executions)
}
