//! The properties that observe a layer through probes: liveness on its state, and safety of its
//! messages.

use core::hash::Hash;
use std::collections::BTreeMap;

use crate::driver::ProbeSource;
use crate::id::NodeId;
use crate::invariant::{AnyPort, Invariant};
use crate::port::{Group, Payload, Port, Req, Transmit};
use crate::port_spec::PropertySpec;
use crate::property::{
    CheckResult, Description, Ignored, Ledger, Liveness, Moment, ObligationStatus, Observation,
    PropertyInfo, PropertyKind, Source, Unmet, Violation, eventually,
};
use crate::protocol::Protocol;
use crate::protocol_spec::{Checks, Properties};
use crate::summary::pluralize;
use crate::wire;

impl Invariant {
    /// Creates a liveness property on the state of the layer `P`, asserted as
    /// `eventually name within 1s`. `holds` must become true at every correct node that runs the
    /// layer, and then stay true.
    ///
    /// The time counts from the start of the run, and again from each request, each failure of a
    /// node and each restart.
    pub fn eventually<P: Protocol>(
        name: &'static str,
        description: &'static str,
        holds: impl Fn(&P, NodeId) -> bool + Send + Sync + 'static,
    ) -> Invariant {
        Invariant::eventually_once_started(name, description, move |layer: &P, node| {
            Some(holds(layer, node))
        })
    }

    /// Like [`Invariant::eventually`]. `holds` returns `None` for a layer that has no state yet.
    #[doc(hidden)] // For the adapters.
    pub fn eventually_once_started<P: Protocol>(
        name: &'static str,
        description: &'static str,
        holds: impl Fn(&P, NodeId) -> Option<bool> + Send + Sync + 'static,
    ) -> Invariant {
        let info = PropertyInfo::new(name, PropertyKind::Liveness, description);
        let property = PropertySpec::new(info, move |_| {
            eventually::<AnyPort, _>(StaysTrue {
                description: Ignored(description),
                values: BTreeMap::new(),
                trigger: Ignored(Moment::START),
            })
        });
        Invariant::probed::<P>(ProbeSource::of_state(name, holds), property)
    }

    /// Creates a safety property of the messages that the layer `P` sends, asserted as
    /// `always name`.
    ///
    /// `rule` receives its own state, which starts as `state` in each run, and the sender, the
    /// destination and the message of each send. It omits Byzantine senders, and states its
    /// conditions with [`Checks::assert`].
    pub fn sends<P, M, S>(
        name: &'static str,
        description: &'static str,
        state: S,
        rule: impl Fn(&mut S, NodeId, Group, &M, &mut Checks) + Clone + 'static,
    ) -> Invariant
    where
        P: Protocol<Needs: Port<Request = Transmit<M>>>,
        M: Payload,
        S: Clone + Eq + Hash + 'static,
    {
        Invariant::sends_among::<P, M, S>(name, description, state, |send| Some(send), rule)
    }

    /// Like [`Invariant::sends`], for a layer that also has other requests.
    pub(crate) fn sends_among<P: Protocol, M: Payload, S: Clone + Eq + Hash + 'static>(
        name: &'static str,
        description: &'static str,
        state: S,
        as_send: fn(&Req<P::Needs>) -> Option<&Transmit<M>>,
        rule: impl Fn(&mut S, NodeId, Group, &M, &mut Checks) + Clone + 'static,
    ) -> Invariant {
        let encode = move |request: &Req<P::Needs>| as_send(request).map(wire::encode);
        let check = move |state: &mut S, event: Observation<'_, AnyPort>, checks: &mut Checks| {
            if let Observation::Probed(from, probe) = event {
                let Transmit { to, msg } = wire::decode::<Transmit<M>>(&probe.bytes)
                    .expect("a message should decode from its own encoding");
                rule(state, from, to, &msg, checks);
                checks.concern(&msg);
            }
        };
        let declared = Properties::collect(|list| list.safety(name, description, state, check));
        let property = declared.into_iter().next().expect("one property should be declared");
        Invariant::probed::<P>(ProbeSource::of_requests::<P, _>(name, encode), property)
    }
}

/// The rule of a predicate that must become true at every correct node, and stay true.
#[derive(Clone, Hash)]
struct StaysTrue {
    description: Ignored<&'static str>,
    /// The value at each node that is up and has reported one.
    values: BTreeMap<NodeId, bool>,
    /// The latest event from which the time limit counts.
    trigger: Ignored<Moment>,
}

impl StaysTrue {
    fn record_value(&mut self, ledger: &mut Ledger<NodeId>, node: NodeId, holds: bool) {
        self.values.insert(node, holds);
        if !holds {
            ledger.reopen(node, *self.trigger, node, Source::None, ());
        } else if ledger.is_open(&node) {
            ledger.meet(&node);
        } else if ledger.can_own(node) {
            ledger.count_met();
        }
    }

    fn restart_deadlines(&mut self, ledger: &mut Ledger<NodeId>) {
        let now = ledger.now();
        self.trigger = Ignored(now);
        ledger.require_stability(now);
        for node in Vec::from_iter(ledger.iter().map(|(node, ())| *node)) {
            ledger.supersede(&node);
            ledger.reopen(node, now, node, Source::None, ());
        }
    }
}

impl Liveness<AnyPort> for StaysTrue {
    type Key = NodeId;
    type Data = ();

    fn noun(&self) -> &'static str {
        ""
    }

    fn start(&mut self, ledger: &mut Ledger<NodeId>) {
        ledger.require_stability(Moment::START);
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<NodeId>,
        observation: &Observation<'_, AnyPort>,
    ) -> Result<(), Violation> {
        match *observation {
            Observation::Probed(node, probe) => {
                self.record_value(ledger, node, wire::decode(&probe.bytes) == Some(true));
            }
            Observation::Crashed(node, _) => {
                self.values.remove(&node);
                self.restart_deadlines(ledger);
            }
            Observation::Requested(..)
            | Observation::Recovered(_)
            | Observation::Byzantine(_)
            | Observation::Omitted(_) => self.restart_deadlines(ledger),
            _ => (),
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, NodeId>) -> Description {
        let node = unmet.key.named();
        let finding = match unmet.status {
            ObligationStatus::Late(at) => format!("was false at {node} until {}", at.rounded()),
            ObligationStatus::Violated => format!("did not become and stay true at {node}"),
            ObligationStatus::Pending => format!("was false at {node} when the run ended"),
        };
        format!("this {finding}: {}", self.description.trim_end_matches('.')).into()
    }

    fn summarize(&self, ledger: &Ledger<NodeId>, _: u64) -> CheckResult {
        let holders = self.values.iter().filter(|(node, holds)| **holds && ledger.can_own(**node));
        match holders.count() as u64 {
            0 => CheckResult::NotExercised("no correct node was up at the end".to_owned()),
            count => CheckResult::Held(format!("true at {}", pluralize(count, "node"))),
        }
    }
}
