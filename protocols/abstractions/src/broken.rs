//! Shows properties what happens, and tells which of them are broken.

use alloc::boxed::Box;
use alloc::vec::Vec;

use sim_core::kernel::port::Port;
use sim_core::kernel::property::{About, Disruptions, End, Fact, Finding, Moment, Property};
use sim_core::kernel::time::{SimTime, Span};

/// The names of those properties that are violated if this happens, a millisecond after the other, and then nothing for long.
pub(crate) fn broken<P: Port>(
    askable: &[About],
    checker: fn(&str) -> Option<Box<dyn Property<P>>>,
    facts: &[Fact<'_, P>],
) -> Vec<&'static str> {
    let is_broken = |name: &str| {
        let mut checker = checker(name).expect("it is judged");
        for (fact, ms) in facts.iter().zip(1..) {
            let at = SimTime::ZERO.after(Span::from_millis(ms));
            if checker.see(Moment { at, event: ms }, fact).is_err() {
                return true;
            }
        }
        matches!(checker.finish(&end()), Finding::Violated(_))
    };
    let names = askable.iter().map(|about| about.name);
    names.filter(|name| is_broken(name)).collect()
}

/// Returns whether a property is violated by these facts, each with its time in milliseconds, in a run that ends at [`end`].
pub(crate) fn is_violated<P: Port>(
    checker: Option<Box<dyn Property<P>>>,
    facts: &[(u64, Fact<'_, P>)],
) -> bool {
    let mut checker = checker.expect("the property exists");
    let mut end = end();
    for ((ms, fact), event) in facts.iter().zip(1..) {
        let at = SimTime::ZERO.after(Span::from_millis(*ms));
        if let Fact::Disrupted(until) = fact {
            end.disruptions.add(at, *until);
        }
        if checker.see(Moment { at, event }, fact).is_err() {
            return true;
        }
    }
    matches!(checker.finish(&end), Finding::Violated(_))
}

/// The end of a run that was quiet, long after all deadlines.
pub(crate) fn end() -> End {
    let at = SimTime::ZERO.after(Span::from_secs(1));
    End {
        at,
        complete: true,
        quiet_since: Some(at),
        within: Span::from_millis(100),
        disruptions: Disruptions::new(),
    }
}
