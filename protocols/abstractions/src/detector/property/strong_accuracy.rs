//! Strong accuracy: nobody is suspected before it has crashed (PFD2). Who suspects somebody that is no member is not wrong.
//!
//! A process that has recovered *has* crashed, so suspecting it is no violation.

use alloc::format;

use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::detector::port::{Detector, Opinion};

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct StrongAccuracy {
    failures: FailurePattern,
    suspicions: u64,
}

impl<G: Guarantee> Property<Detector<G>> for StrongAccuracy {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Detector<G>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        if let Fact::Indicated(observer, Opinion::Suspect(suspect)) = *fact
            && !self.failures.has_failed(observer)
            && !self.failures.is_away(*suspect)
        {
            // One that came back *has* crashed.
            if self.failures.is_well(*suspect) && !self.failures.has_crashed(*suspect) {
                let (who, whom) = (observer.0, suspect.0);
                let what = format!("node {who} suspected node {whom}, which had not crashed");
                return Err(Violation::new(moment, &[observer], what));
            }
            self.suspicions += 1;
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::Held(match self.suspicions {
            0 => "nobody was suspected".into(),
            1 => "1 suspicion, of a process that had crashed".into(),
            suspicions => format!("{suspicions} suspicions, of processes that had crashed"),
        })
    }
}
