//! At most once: no call has an effect twice, on whichever servers.
//!
//! A request that only reads has no effect, and neither has one that is refused. What failed servers do is not looked at.

use alloc::collections::VecDeque;
use alloc::format;

use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::call_set::CallSet;
use super::observer::{Observation, Observer, Occurrence};
use crate::rpc::port::{Key, Rpc};
use crate::rpc::service::Service;

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct AtMostOnceEffect {
    observer: Observer,
    effects: EffectSet,
    count: u64,
    /// Calls that were carried out and changed nothing.
    refused: u64,
}

/// Which calls have had an effect.
///
/// A call that only reads has none and leaves a gap between those that had: it is put in as soon as it begins, so that
/// nothing is to be remembered of it.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct EffectSet {
    had: CallSet,
    /// When the last effects were, to say when a call had its first.
    last: VecDeque<(Key, Moment)>,
}

/// How many effects are remembered with their times.
const LAST_MAX: usize = 4096;

impl EffectSet {
    pub(super) const fn new() -> Self {
        EffectSet {
            had: CallSet::new(),
            last: VecDeque::new(),
        }
    }

    /// Takes note of an effect.
    ///
    /// # Errors
    /// If a call has an effect, and has had one.
    pub(super) fn see<S: Service>(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, S>,
    ) -> Result<bool, Violation> {
        match observation {
            Observation::Begun { key, request, .. } if S::reads(request) => {
                self.had.insert(*key);
                Ok(false)
            }
            Observation::Executed {
                server,
                executed,
                honest: true,
                occurrence: Occurrence::New | Occurrence::Rewound,
            } if executed.effect.is_some()
                && !S::reads(&executed.request)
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
                let before = last.find(|(known, _)| *known == key).map(|(_, at)| *at);
                let when = before.map_or_else(|| "before".into(), |at| format!("at {}ms", at.at));
                let (node, request) = (server.0, summary(&executed.request));
                let what = format!(
                    "node {node} carried out {key} {request}, which had had its effect {when}"
                );
                Err(Violation {
                    before,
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
    /// For any number of processes.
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
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Rpc<S>>) -> Result<(), Violation> {
        if let Some(observation) = self.observer.see(moment, fact) {
            self.count += u64::from(self.effects.see(moment, &observation)?);
            if let Observation::Executed { executed, .. } = &observation {
                let took_effect = S::took_effect(&executed.request, &executed.reply);
                self.refused += u64::from(!took_effect);
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        match (self.count, self.refused) {
            (0, 1..) => Finding::Held("no call had an effect".into()),
            (count, _) => Finding::held(count, "effect"),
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

    /// Two effects are neither one at most nor exactly one, and that is all.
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
            Err("node 3 carried out #0.1 Add(1), which had had its effect at 0.000ms".into())
        );
    }

    /// Its last effect only, and only in the instant of its recovery; and what it could not say before is new.
    #[test]
    fn what_a_server_says_again_as_it_recovers_is_no_second_effect() {
        let mut harness = Harness::new(AtMostOnceEffect::new());
        let (one, two) = (harness.begin(0, Add(1)), harness.begin(0, Add(1)));
        harness.execute(2, one, Add(1), Is(1), Some(1));
        harness.execute(3, two, Add(1), Is(1), Some(1));
        harness.wait(5);
        harness.fact(&Fact::Crashed(NodeId(2))).unwrap();
        harness.fact(&Fact::Recovered(NodeId(2))).unwrap();
        harness.execute(2, one, Add(1), Is(1), Some(1));
        assert!(
            harness.executed(2, two, Add(1), Is(2), Some(2)).is_err(),
            "it did so before it crashed, and could not say it"
        );
        harness.wait(1);
        assert!(harness.executed(2, one, Add(1), Is(1), Some(1)).is_err());
    }

    #[test]
    fn reads_and_failed_servers_have_no_effects() {
        let mut harness = Harness::new(AtMostOnceEffect::new());
        let (read, add) = (harness.begin(0, Read), harness.begin(0, Add(1)));
        harness.fact(&Fact::Failed(NodeId(3))).unwrap();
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
