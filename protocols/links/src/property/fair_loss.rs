//! The fair-loss property of links.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use kernel::overlay::Overlay;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Description, Ignored, Ledger, Liveness, ObligationStatus, Observation, Source,
    Unmet, Violation,
};
use kernel::summary::pluralize;

use super::transmission::{LinkEvent, Port, ROLES, Transmission, link_events};

/// The number of sends that approximates "infinitely often" in a finite run.
pub const MIN_SENDS: u32 = 100;

/// Checker for fair loss (FLL1): if a correct process sends a message infinitely often to a correct
/// process, the receiver delivers it infinitely often.
///
/// The checker uses a finite approximation. If a message has been sent [`MIN_SENDS`] times since
/// its last delivery and since the last repair, another copy must be delivered. A repair is the end
/// of a temporary fault, or a start of the sender or the receiver. The time limit starts at the
/// send that reaches this count.
///
/// Random loss can cause a false positive. For each delivery, its probability is at most 2^-100 at
/// a loss rate of 50%, and about 1 in 40,000 at 90%.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FairDelivery<M> {
    overlay: Ignored<Overlay>,
    sends: BTreeMap<Transmission<M>, SendCounts>,
    /// The messages that have met an obligation.
    got_through: Ignored<BTreeSet<Transmission<M>>>,
}

/// The sends of one message, counted up to one more than [`MIN_SENDS`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct SendCounts {
    since_repair: u32,
    since_delivery: u32,
}

impl<M: Payload> FairDelivery<M> {
    pub(super) fn new(overlay: &Overlay) -> Self {
        FairDelivery {
            overlay: Ignored(overlay.clone()),
            sends: BTreeMap::new(),
            got_through: Ignored(BTreeSet::new()),
        }
    }

    fn on_send(&mut self, transmission: Transmission<M>, ledger: &mut Ledger<Transmission<M>>) {
        let Transmission { from, to, .. } = transmission;
        let counts = self.sends.entry(transmission.clone()).or_default();
        counts.since_repair = counts.since_repair.min(MIN_SENDS) + 1;
        counts.since_delivery = counts.since_delivery.min(MIN_SENDS) + 1;
        if counts.since_delivery == MIN_SENDS {
            ledger.open(transmission, to, Source::Correct(from), ());
        } else if counts.since_repair == MIN_SENDS {
            // One of these copies has already arrived. A link that never loses so many in a row
            // exercises the property only here.
            ledger.open(transmission.clone(), to, Source::Correct(from), ());
            self.meet(transmission, ledger);
        }
    }

    fn on_delivery(&mut self, transmission: Transmission<M>, ledger: &mut Ledger<Transmission<M>>) {
        if let Some(counts) = self.sends.get_mut(&transmission) {
            counts.since_delivery = 0;
        }
        self.meet(transmission, ledger);
    }

    fn meet(&mut self, transmission: Transmission<M>, ledger: &mut Ledger<Transmission<M>>) {
        let was_open = ledger.is_open(&transmission);
        ledger.meet(&transmission);
        if was_open {
            self.got_through.insert(transmission);
        }
    }

    /// Forgets the sends of the selected messages, because a fault may have lost them all.
    fn on_repair(
        &mut self,
        is_repaired: impl Fn(&Transmission<M>) -> bool,
        ledger: &mut Ledger<Transmission<M>>,
    ) {
        for (transmission, _) in self.sends.extract_if(.., |sent, _| is_repaired(sent)) {
            ledger.supersede(&transmission);
        }
    }
}

impl<M: Payload> Liveness<Port<M>> for FairDelivery<M> {
    type Key = Transmission<M>;
    type Data = ();

    const ROLES: [&'static str; 2] = ROLES;

    fn noun(&self) -> &'static str {
        "message"
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key, Self::Data>,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        match *observation {
            Observation::Healed => self.on_repair(|_| true, ledger),
            Observation::Recovered(node) => {
                self.on_repair(|sent| sent.from == node || sent.to == node, ledger);
            }
            _ => (),
        }
        for (transmission, event) in link_events(observation, &self.overlay, ledger.failures()) {
            match event {
                LinkEvent::Sent => self.on_send(transmission, ledger),
                LinkEvent::Delivered => self.on_delivery(transmission, ledger),
            }
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, Self::Key, Self::Data>) -> Description {
        let outcome = match unmet.status {
            ObligationStatus::Late(at) => format!("and the first copy arrived only at {at}ms"),
            ObligationStatus::Violated => "but no copy arrived".into(),
            ObligationStatus::Pending => "and no copy had arrived when the run ended".into(),
        };
        format!("{} {MIN_SENDS} times in a row, {outcome}", unmet.key).into()
    }

    fn summarize(&self, _: &Ledger<Self::Key, Self::Data>, completed: u64) -> CheckResult {
        match completed {
            0 => CheckResult::NotExercised(format!("no message was sent {MIN_SENDS} times")),
            _ => {
                let messages = pluralize(self.got_through.len() as u64, "message");
                CheckResult::Held(format!("{messages} got through"))
            }
        }
    }
}
