//! The timers that matter to a failure: those that lead to it, and those that a stuck node lacks.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::TraceEventKind as Kind;
use kernel::id::NodeId;
use kernel::summary::first_word;
use kernel::time::SimTime;

use super::keys::Topic;
use super::rows::first_items;
use super::select::Focus;
use crate::explanation::millis;
use crate::steps::{Step, Steps};

/// Maximum number of armed timers, and of lapsed ones, that are listed for a node.
const ARMED_MAX: usize = 6;
const LAPSED_MAX: usize = 3;

/// The way in which a timer stopped being armed.
#[derive(Clone, Copy, PartialEq, Eq, derive_more::Display)]
enum End {
    /// Holds the event of the cancellation.
    #[display("was canceled")]
    Canceled(u64),
    #[display("last fired")]
    Fired,
    #[display("was lost in the crash")]
    Lost,
}

/// A timer that was not armed again.
#[derive(Clone, Copy)]
struct Lapse<'a> {
    text: &'a str,
    step: usize,
    end: End,
}

/// The timers of a stuck node.
pub(super) struct StuckTimers<'a> {
    armed: Vec<&'a str>,
    /// The latest lapse of each timer with a key, and of each kind that is no longer armed.
    lapses: Vec<Lapse<'a>>,
    /// Those that have a key, or all if the node has no timer left.
    suspects: Vec<Lapse<'a>>,
}

impl<'a> StuckTimers<'a> {
    /// `armings` has the events that armed the timers which `node` has at the time `end`.
    pub(super) fn new(
        steps: &Steps<'a>,
        focus: &Focus<'_>,
        (node, end): (NodeId, SimTime),
        armings: &BTreeSet<u64>,
    ) -> StuckTimers<'a> {
        let events = armings.iter().filter_map(|event| steps.trace.get(*event));
        let texts = events.filter_map(|event| event.kind.fields().text);
        let mut armed = Vec::from_iter(texts.map(|text| steps.trace.string(text)));
        armed.sort_by_key(|text| focus.keys.topic(text) != Topic::Key);
        let mut kinds = BTreeSet::from_iter(armed.iter().map(|text| first_word(text)));
        let mut lapses = lapses(steps, node, end);
        lapses.sort_by_key(|lapse| std::cmp::Reverse(lapse.step));
        let is_listed = |lapse: &Lapse<'a>| match focus.keys.topic(lapse.text) {
            Topic::Key => true,
            Topic::OtherKeys => false,
            Topic::NoKey => {
                kinds.insert(first_word(lapse.text))
                    && focus.keys.topic_of_timer(lapse.text) == Topic::NoKey
            }
        };
        let lapses = Vec::from_iter(lapses.into_iter().filter(is_listed).take(LAPSED_MAX));
        let is_suspect =
            |lapse: &Lapse<'_>| armed.is_empty() || focus.keys.topic(lapse.text) == Topic::Key;
        let suspects = lapses.iter().copied().filter(is_suspect).collect();
        StuckTimers { armed, lapses, suspects }
    }

    /// Returns the steps in which the suspect timers were canceled or last fired.
    pub(super) fn ending_steps(&self) -> impl Iterator<Item = usize> {
        self.suspects.iter().map(|lapse| lapse.step)
    }

    /// Returns the events that have canceled the listed timers.
    pub(super) fn cancellations(&self) -> impl Iterator<Item = u64> {
        self.lapses.iter().filter_map(|lapse| match lapse.end {
            End::Canceled(event) => Some(event),
            End::Fired | End::Lost => None,
        })
    }

    pub(super) fn describe(&self, steps: &Steps<'_>) -> String {
        let armed = first_items(self.armed.iter().map(|text| (*text).to_owned()), ARMED_MAX);
        let mut text = match armed.len() {
            0 => "has no timer".to_owned(),
            1 => format!("waits for the timer {}", armed[0]),
            _ => format!("waits for the timers {}", armed.join(", ")),
        };
        for Lapse { text: timer, step, end } in &self.lapses {
            text += &format!("; timer {timer} {end} at {}", millis(steps.all[*step].at));
        }
        text
    }
}

fn is_crash(step: &Step<'_>) -> bool {
    step.input.is_some_and(|input| matches!(input.kind, Kind::Crash(_)))
}

/// Returns the timers of a node that have been armed, but no longer are at the time `end`.
fn lapses<'a>(steps: &Steps<'a>, node: NodeId, end: SimTime) -> Vec<Lapse<'a>> {
    let mut armed = BTreeSet::new();
    let mut lapsed = BTreeMap::new();
    let earlier = steps.all.iter().enumerate().take_while(|(_, step)| step.at <= end);
    for (index, step) in earlier.filter(|(_, step)| step.node == node) {
        let lapse = |text: &'a str, end: End| (text, Lapse { text, step: index, end });
        if step.is_timer() {
            lapsed.extend(armed.take(steps.input_text(index)).map(|text| lapse(text, End::Fired)));
        } else if is_crash(step) {
            lapsed
                .extend(std::mem::take(&mut armed).into_iter().map(|text| lapse(text, End::Lost)));
        }
        for change in &step.timers {
            if change.duration.is_some() {
                armed.insert(change.text);
                lapsed.remove(change.text);
            } else if armed.remove(change.text) {
                lapsed.extend([lapse(change.text, End::Canceled(change.event))]);
            }
        }
    }
    lapsed.into_values().collect()
}

/// Returns the events that arm the timers on the way to a labeled step, and those that arm or cancel
/// a timer in a step with the key, so that a reader can see where one is missing. A timer that is
/// only postponed, or that arms itself again, is left out.
pub(super) fn decisive_changes(steps: &Steps<'_>, focus: &Focus<'_>) -> BTreeSet<u64> {
    let labeled = focus.labels.keys();
    let firings = labeled.filter_map(|step| steps.latest_timer(*step));
    let mut events =
        BTreeSet::from_iter(firings.filter_map(|step| Some(steps.all[step].input?.cause)));
    let mut armed = BTreeSet::new();
    for (index, step) in steps.all.iter().enumerate() {
        let fired = step.is_timer().then(|| steps.input_text(index));
        armed.remove(&(step.node, fired.unwrap_or_default()));
        if is_crash(step) {
            armed.retain(|(node, _)| *node != step.node);
        }
        let is_relevant =
            !step.timers.is_empty() && focus.keys.topic_of_step(steps, index) == Topic::Key;
        for change in &step.timers {
            let timer = (step.node, change.text);
            let is_news = match change.duration {
                Some(_) => armed.insert(timer) && fired != Some(change.text),
                None => armed.remove(&timer),
            };
            let is_other = || focus.keys.topic(change.text) == Topic::OtherKeys;
            events.extend((is_relevant && is_news && !is_other()).then_some(change.event));
        }
    }
    events
}
