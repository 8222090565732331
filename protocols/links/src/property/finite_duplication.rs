//! The finite duplication property of links.

use alloc::collections::BTreeMap;
use alloc::format;

use kernel::overlay::Overlay;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Description, Ignored, Ledger, Liveness, Moment, ObligationStatus, Observation,
    Source, Unmet, Violation,
};
use kernel::summary::pluralize;

use super::transmission::{LinkEvent, Port, ROLES, Transmission, link_events};

/// Checker for finite duplication (FLL2): if a correct process sends a message a finite number of
/// times, the receiver does not deliver it infinitely often.
///
/// The checker uses a finite approximation: no copy may be delivered after the deadline of the last
/// send. The property must stay true.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FiniteDuplication<M> {
    overlay: Ignored<Overlay>,
    last_sends: BTreeMap<Transmission<M>, Ignored<Moment>>,
}

impl<M> FiniteDuplication<M> {
    pub(super) fn new(overlay: &Overlay) -> Self {
        FiniteDuplication { overlay: Ignored(overlay.clone()), last_sends: BTreeMap::new() }
    }
}

impl<M: Payload> Liveness<Port<M>> for FiniteDuplication<M> {
    type Key = Transmission<M>;
    type Data = ();

    const ROLES: [&'static str; 2] = ROLES;

    fn noun(&self) -> &'static str {
        ""
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key, Self::Data>,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in link_events(observation, &self.overlay, ledger.failures()) {
            let Transmission { from, to, .. } = transmission;
            if event == LinkEvent::Sent {
                ledger.require_stability(ledger.now());
                self.last_sends.insert(transmission, Ignored(ledger.now()));
            } else if let Some(&Ignored(sent)) = self.last_sends.get(&transmission) {
                // The copies have not stopped arriving until now.
                ledger.reopen(transmission.clone(), sent, to, Source::Correct(from), ());
                ledger.meet(&transmission);
            }
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, Self::Key, Self::Data>) -> Description {
        let ObligationStatus::Late(at) = unmet.status else {
            unreachable!("each obligation should be met when it is opened")
        };
        format!("{} and then stopped, but a copy still arrived at {at}ms", unmet.key).into()
    }

    fn summarize(&self, ledger: &Ledger<Self::Key, Self::Data>, _: u64) -> CheckResult {
        let sent = self.last_sends.keys();
        let sent =
            sent.filter(|sent| ledger.failures().is_correct(sent.from) && ledger.can_own(sent.to));
        match sent.count() as u64 {
            0 => {
                CheckResult::NotExercised("no correct node sent a message to a correct one".into())
            }
            count => CheckResult::Held(format!("{} died out", pluralize(count, "message"))),
        }
    }
}
