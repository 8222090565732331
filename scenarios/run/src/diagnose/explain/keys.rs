//! Finds the keys that a violation names, such as the ID of a job, and the steps that carry them.
//!
//! A key is a value inside a request or an output. Another value is the same key only if it has the
//! same type, so job 3 has nothing to do with term 3.

use std::any::type_name;
use std::collections::{BTreeMap, BTreeSet};

use kernel::driver::LinkEvent;
use kernel::id::NodeId;
use kernel::property::Violation;
use kernel::spelling::Part;
use kernel::summary::summary;

use super::change::{Change, Extent};
use super::words::has_word;
use crate::steps::{Action, Steps};

/// The relation of a value or a step to the keys of a violation, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    /// It has no value of their types.
    #[default]
    NoKey,
    /// It has such values, but none of the keys.
    OtherKeys,
    /// It has one of the keys.
    Key,
}

/// The keys of a violation. There are none if it names none, or if the trace has no parts.
#[derive(Default)]
pub(super) struct Keys<'a> {
    named: Vec<&'a Part>,
    /// The parts of each value, by its text.
    parts: BTreeMap<&'a str, &'a [Part]>,
    /// The parts of all requests and outputs.
    public: BTreeSet<&'a Part>,
}

impl<'a> Keys<'a> {
    /// Finds the keys among the values of the `marked` steps.
    pub(super) fn new(steps: &Steps<'a>, violation: &Violation, marked: &[usize]) -> Keys<'a> {
        let trace = steps.trace;
        let values = trace.parts.iter().map(|(id, parts)| (trace.string(*id), parts.as_slice()));
        let messages = trace.link_events.iter().filter_map(|(.., event)| match event {
            LinkEvent::Sent(_, message) | LinkEvent::Received(_, message) => {
                Some((message.text.as_str(), message.parts.as_slice()))
            }
            _ => None,
        });
        let mut keys = Keys { parts: values.chain(messages).collect(), ..Keys::default() };
        let all_public = (0..steps.all.len()).flat_map(|step| public_texts(steps, step));
        keys.public = all_public.flat_map(|text| keys.parts_of(text)).collect();
        let mut texts = Vec::from_iter(marked.iter().flat_map(|step| public_texts(steps, *step)));
        // An invariant can fail in a step that has neither.
        if texts.is_empty() {
            texts.extend(marked.iter().flat_map(|step| all_texts(steps, *step)));
        }
        let candidates = texts.into_iter().flat_map(|text| keys.parts_of(text));
        let message = without_nodes(violation);
        keys.named = named_parts(&candidates.collect(), violation, &message);
        // The message can also name a key that the marked steps lack, such as the one that is missing.
        let is_named_too = |part: &&Part| {
            keys.named.iter().any(|key| key.type_name == part.type_name)
                && !keys.named.contains(part)
                && names(&message, part)
        };
        let others = Vec::from_iter(keys.public.iter().copied().filter(is_named_too));
        keys.named.extend(others);
        keys
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.named.is_empty()
    }

    /// Returns the texts of the keys.
    pub(super) fn texts(&self) -> impl Iterator<Item = &'a str> {
        self.named.iter().map(|key| key.text.as_str())
    }

    fn parts_of(&self, text: &str) -> &'a [Part] {
        self.parts.get(text).copied().unwrap_or_default()
    }

    /// Returns the topic of the value with this text.
    pub(super) fn topic(&self, text: &str) -> Topic {
        let parts = self.parts_of(text);
        // The timer of a Python node has only a text.
        if parts.is_empty() && self.texts().any(|key| has_word(text, key)) {
            return Topic::Key;
        }
        parts.iter().map(|part| self.topic_of_part(part)).max().unwrap_or_default()
    }

    /// Like [`Keys::topic`], but also recognizes other keys in a timer that has only a text. That takes
    /// a search of all keys.
    pub(super) fn topic_of_timer(&self, text: &str) -> Topic {
        let is_other = |part: &&Part| {
            self.topic_of_part(part) == Topic::OtherKeys
                && is_distinctive(part)
                && has_word(text, &part.text)
        };
        match self.topic(text) {
            Topic::NoKey if self.parts_of(text).is_empty() && self.public.iter().any(is_other) => {
                Topic::OtherKeys
            }
            topic => topic,
        }
    }

    pub(super) fn topic_of_step(&self, steps: &Steps<'_>, step: usize) -> Topic {
        all_texts(steps, step).map(|text| self.topic(text)).max().unwrap_or_default()
    }

    /// Returns whether a change of state has one of the keys.
    pub(super) fn occur_in(&self, change: &Change) -> bool {
        self.named.iter().any(|key| {
            // A state has no types, and a number that replaces another could be any value.
            let may_be_key = is_distinctive(key) || change.extent != Extent::Value;
            has_word(&change.field, &key.text) || may_be_key && has_word(&change.text, &key.text)
        })
    }

    /// Returns whether a change of state concerns only the entries of other keys of its step.
    pub(super) fn is_about_others(&self, change: &Change, steps: &Steps<'_>, step: usize) -> bool {
        let mut parts = all_texts(steps, step).flat_map(|text| self.parts_of(text));
        let index = &change.field[change.collection().len()..];
        !self.occur_in(change)
            && parts.any(|part| {
                let is_entry =
                    change.extent == Extent::Entries && has_word(&change.text, &part.text);
                self.topic_of_part(part) == Topic::OtherKeys
                    && (is_entry || has_word(index, &part.text))
            })
    }

    fn topic_of_part(&self, part: &Part) -> Topic {
        let topics = self.named.iter().map(|key| {
            if *key == part || holds(part, key) {
                Topic::Key
            } else if key.type_name == part.type_name
                && (has_own_type(key) || self.public.contains(part))
            {
                Topic::OtherKeys
            } else {
                Topic::NoKey
            }
        });
        topics.max().unwrap_or_default()
    }
}

/// Returns whether the text of a key is more than a number.
fn is_distinctive(key: &Part) -> bool {
    key.text.parse::<i128>().is_err()
}

/// Returns whether the type of a key serves no other purpose, unlike a number or a string. Other
/// values of those are keys only if a request or an output has them.
fn has_own_type(key: &Part) -> bool {
    key.type_name.contains("::") && key.type_name != type_name::<String>()
}

/// Returns whether a part is a container of numbers or strings that has the key. Such items are no
/// parts themselves.
fn holds(container: &Part, key: &Part) -> bool {
    !has_own_type(key)
        && container.type_name != key.type_name
        && has_word(container.type_name, key.type_name)
        && has_word(&container.text, &key.text)
}

/// Returns the message of a violation without the numbers of its nodes.
fn without_nodes(violation: &Violation) -> String {
    let remove = |text: String, node: &NodeId| text.replace(&node.named().to_string(), "");
    violation.nodes.iter().fold(violation.message.clone(), remove)
}

/// Returns whether a message has a part. A string can have either kind of quotes, or none.
fn names(message: &str, part: &Part) -> bool {
    has_word(message, &part.text)
        || has_word(message, &part.text.replace('"', "'"))
        || !message.contains('"') && has_word(message, part.text.trim_matches('"'))
}

/// Returns the candidates that are subjects of a violation, or else those that its message has.
fn named_parts<'a>(
    candidates: &BTreeSet<&'a Part>,
    violation: &Violation,
    message: &str,
) -> Vec<&'a Part> {
    let all = candidates.iter().copied();
    let subjects = all.clone().filter(|part| violation.subjects.contains(&summary(&part.text)));
    let mut named = Vec::from_iter(subjects);
    if named.is_empty() {
        named.extend(all.filter(|part| names(message, part)));
    }
    let is_inside = |inner: &Part, outer: &Part| {
        // An ID can print like the number from which it was made.
        let ranks = [inner, outer].map(|part| (part.text.len(), has_own_type(part)));
        ranks[0] < ranks[1] && outer.text.contains(&inner.text)
    };
    let outermost = named.iter().filter(|part| !named.iter().any(|other| is_inside(part, other)));
    outermost.copied().collect()
}

/// Returns the texts of the request and the outputs of a step.
fn public_texts<'a>(steps: &Steps<'a>, index: usize) -> impl Iterator<Item = &'a str> {
    let step = &steps.all[index];
    let outputs = step.effects.iter().filter(|effect| effect.action == Action::Output);
    let request = step.is_request().then(|| steps.input_text(index));
    request.into_iter().chain(outputs.map(|effect| effect.text))
}

/// Returns the texts of all values in a step.
fn all_texts<'a>(steps: &Steps<'a>, index: usize) -> impl Iterator<Item = &'a str> {
    let step = &steps.all[index];
    let input = step.receipts.is_empty().then(|| steps.input_text(index));
    let received = step.receipts.iter().map(|receipt| receipt.text);
    let effects = step.effects.iter().map(|effect| effect.text);
    let timers = step.timers.iter().map(|change| change.text);
    input.into_iter().chain(received).chain(effects).chain(timers)
}
