//! The at-most-once property of remote calls.

use alloc::collections::VecDeque;
use alloc::format;

use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::call_set::CallSet;
use super::observer::{Observer, Occurrence, RpcObservation};
use crate::rpc::port::{IdempotencyKey, Rpc};
use crate::rpc::service::Service;

/// A checker for at-most-once semantics: no call takes effect twice, whether on the same server or on different
/// servers.
///
/// Read-only requests and requests that the service rejects have no effect. Replaying a logged effect during recovery
/// does not count as a second effect. Executions on Byzantine or excluded servers are ignored.
#[derive(Clone, Debug, Default, Hash)]
pub struct AtMostOnceEffect {
    observer: Observer,
    effects: EffectSet,
    count: u64,
    /// The number of executions that the service rejected without changing its state.
    refused: u64,
}

/// The set of calls that have taken effect.
///
/// A read-only call never takes effect, so it would leave a permanent gap in the sequence numbers. It is inserted as
/// soon as it starts, which keeps the [`CallSet`] compact.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct EffectSet {
    had: CallSet,
    /// The most recent effects and their times, so that a violation can cite the first effect of a duplicated call.
    last: VecDeque<(IdempotencyKey, Moment)>,
}

/// The maximum number of effects whose times are retained.
const LAST_MAX: usize = 4096;

impl EffectSet {
    pub(super) const fn new() -> Self {
        EffectSet {
            had: CallSet::new(),
            last: VecDeque::new(),
        }
    }

    /// Records an observation and returns whether it is the first effect of a call.
    ///
    /// # Errors
    /// Returns a violation if the call has already taken effect.
    pub(super) fn see<S: Service>(
        &mut self,
        moment: Moment,
        observation: &RpcObservation<'_, S>,
    ) -> Result<bool, Violation> {
        match observation {
            RpcObservation::Begun { key, request, .. } if S::is_read_only(request) => {
                self.had.insert(*key);
                Ok(false)
            }
            RpcObservation::Executed {
                server,
                executed,
                honest: true,
                occurrence: Occurrence::New | Occurrence::Rewound,
            } if executed.effect.is_some()
                && !S::is_read_only(&executed.request)
                && S::took_effect(&executed.request, &executed.reply) =>
            {
                let key = executed.key;
                if self.had.insert(key) {
                    if self.last.len() == LAST_MAX {
                        self.last.pop_front();
                    }
                    self.last.push_back((key, moment));
                    return Ok(true);
                }
                let mut last = self.last.iter().rev();
                let conflicts_with = last.find(|(known, _)| *known == key).map(|(_, at)| *at);
                let when =
                    conflicts_with.map_or_else(|| "before".into(), |at| format!("at {}ms", at.at));
                let (node, request) = (server.0, summary(&executed.request));
                let what = format!(
                    "node {node} executed {key} {request}, which had already taken effect {when}"
                );
                Err(Violation {
                    conflicts_with,
                    ..Violation::new(moment, &[*server, key.client], what)
                })
            }
            _ => Ok(false),
        }
    }

    #[cfg(test)]
    pub(super) fn entries(&self) -> usize {
        self.had.entries()
    }
}

impl AtMostOnceEffect {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        AtMostOnceEffect {
            observer: Observer::new(),
            effects: EffectSet::new(),
            count: 0,
            refused: 0,
        }
    }
}

impl<S: Service> Property<Rpc<S>> for AtMostOnceEffect {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Rpc<S>>) -> Result<(), Violation> {
        if let Some(observation) = self.observer.see(moment, fact) {
            self.count += u64::from(self.effects.see(moment, &observation)?);
            if let RpcObservation::Executed { executed, .. } = &observation {
                let took_effect = S::took_effect(&executed.request, &executed.reply);
                self.refused += u64::from(!took_effect);
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        match (self.count, self.refused) {
            (0, 1..) => CheckResult::Held("no call had an effect".into()),
            (count, _) => CheckResult::held(count, "effect"),
        }
    }
}

#[cfg(test)]
mod tests {
    use sim_core::kernel::id::NodeId;

    use super::super::harness::{Harness, panel};
    use super::*;
    use crate::rpc::Counter;
    use crate::rpc::CounterReply::Is;
    use crate::rpc::CounterRequest::{Add, Read};

    /// A duplicate effect violates the at-most-once and exactly-once properties, and no others.
    #[test]
    fn a_retry_that_is_carried_out_again_is_caught() {
        let mut panel = panel::<Counter>();
        let call = panel.begin(0, Add(1));
        panel.execute(2, call, Add(1), Is(1), Some(1));
        panel.execute(2, call, Add(1), Is(2), Some(2));
        panel.succeed(call, Is(1));
        assert_eq!(
            panel.violated(),
            ["at_most_once_effect", "exactly_once_effect"]
        );
    }

    #[test]
    fn it_does_not_matter_which_server_it_is() {
        let mut harness = Harness::new(AtMostOnceEffect::new());
        let call = harness.begin(0, Add(1));
        harness.execute(2, call, Add(1), Is(1), Some(1));
        assert_eq!(
            harness.executed(3, call, Add(1), Is(1), Some(1)),
            Err("node 3 executed #0.1 Add(1), which had already taken effect at 0.000ms".into())
        );
    }

    /// A server may repeat only its last effect, and only at the instant of recovery. An effect that it had not
    /// reported before the crash counts as new.
    #[test]
    fn what_a_server_says_again_as_it_recovers_is_no_second_effect() {
        let mut harness = Harness::new(AtMostOnceEffect::new());
        let (one, two) = (harness.begin(0, Add(1)), harness.begin(0, Add(1)));
        harness.execute(2, one, Add(1), Is(1), Some(1));
        harness.execute(3, two, Add(1), Is(1), Some(1));
        harness.wait(5);
        harness.fact(&Observation::Crashed(NodeId(2))).unwrap();
        harness.fact(&Observation::Recovered(NodeId(2))).unwrap();
        harness.execute(2, one, Add(1), Is(1), Some(1));
        assert!(
            harness.executed(2, two, Add(1), Is(2), Some(2)).is_err(),
            "an effect that was not reported before the crash is new"
        );
        harness.wait(1);
        assert!(harness.executed(2, one, Add(1), Is(1), Some(1)).is_err());
    }

    #[test]
    fn reads_and_failed_servers_have_no_effects() {
        let mut harness = Harness::new(AtMostOnceEffect::new());
        let (read, add) = (harness.begin(0, Read), harness.begin(0, Add(1)));
        harness.fact(&Observation::Byzantine(NodeId(3))).unwrap();
        for effect in 1..3 {
            harness.execute(2, read, Read, Is(0), None);
            harness.execute(3, add, Add(1), Is(1), Some(effect));
        }
        harness.execute(2, add, Add(1), Is(1), Some(1));
        assert!(harness.executed(2, add, Add(1), Is(2), Some(2)).is_err());
    }

    #[test]
    fn forgets_calls_that_are_over() {
        let mut harness = Harness::new(AtMostOnceEffect::new());
        let most = harness.a_million_calls(|checker| checker.effects.entries());
        assert!(most <= 12, "{most}");
    }
}
