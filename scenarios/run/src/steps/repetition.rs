//! Finds the step that a runaway protocol repeats.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Action, Steps};

/// The most frequent kind of step in a part of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepeatedStep {
    /// The input, such as `receives Data`.
    pub input: String,
    /// The kinds of the messages that the step sends.
    pub sends: Vec<String>,
    /// Its percentage of all steps.
    pub percent: usize,
}

impl fmt::Display for RepeatedStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "in {}% of the steps at that point, a node {}", self.percent, self.input)?;
        if !self.sends.is_empty() {
            write!(f, " and sends {}", self.sends.join(", "))?;
        }
        Ok(())
    }
}

impl Steps<'_> {
    /// Returns the most frequent of the steps that can keep a run going: timeouts, and steps that
    /// send a message.
    pub(crate) fn most_repeated(&self) -> Option<RepeatedStep> {
        let mut groups = BTreeMap::<_, Vec<usize>>::new();
        let mut total = 0;
        for (index, step) in self.all.iter().enumerate().filter(|(_, it)| it.is_visible()) {
            total += 1;
            if step.is_timer() || step.has_effect(Action::Send) {
                groups.entry(self.shape(index)).or_default().push(index);
            }
        }
        let (shape, indices) = groups.into_iter().max_by_key(|(_, it)| it.len())?;
        let step = &self.all[indices[0]];
        let text = self.input_text(indices[0]);
        let input = match step.receipts.first() {
            Some(receipt) => format!("receives {}", message_name(receipt.kind)),
            None if step.is_timer() => format!("handles the timer {text}"),
            None => format!("handles {text}"),
        };
        let sends = shape.effects.iter().filter(|(action, _)| *action == Action::Send);
        Some(RepeatedStep {
            input,
            sends: sends.map(|(_, kind)| message_name(kind).to_owned()).collect(),
            percent: (100 * indices.len()).div_ceil(total),
        })
    }
}

const fn message_name(kind: &str) -> &str {
    if kind.is_empty() { "a message" } else { kind }
}
