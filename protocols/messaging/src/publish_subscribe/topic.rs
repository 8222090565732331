//! Hierarchical topics and wildcard topic filters.

use alloc::vec::Vec;
use core::fmt;

use derive_more::Display;
use kernel::text::Text;
use macros::payload;

use crate::HeaderCondition;

/// The topic of an event, together with the event's headers.
#[payload]
#[serde(from = "Text", into = "Text")]
pub struct Topic {
    /// The hierarchical name, such as `house/kitchen/heat`.
    pub name: Text,
    /// Additional attributes of the event, such as `degrees=21`.
    pub headers: Vec<Text>,
}

impl From<&str> for Topic {
    fn from(name: &str) -> Topic {
        let name = name.into();
        Topic { name, headers: Vec::new() }
    }
}

/// The delimiter between the name and the headers in the string encoding. A topic without headers
/// is encoded as just its name.
const SEPARATOR: &str = "\u{1f}";

impl From<Text> for Topic {
    fn from(text: Text) -> Topic {
        let mut parts = text.as_str().split(SEPARATOR).map(Text::from);
        Topic { name: parts.next().unwrap_or_else(|| text.clone()), headers: parts.collect() }
    }
}

impl From<Topic> for Text {
    fn from(Topic { name, headers }: Topic) -> Text {
        if headers.is_empty() {
            return name;
        }
        let parts = [&name].into_iter().chain(&headers).map(Text::as_str);
        Text::from(parts.collect::<Vec<_>>().join(SEPARATOR).as_str())
    }
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)?;
        self.headers.iter().try_for_each(|header| write!(f, " {header}"))
    }
}

/// A filter that selects topics by name and headers.
///
/// In the name, `+` matches exactly one level and `#` matches zero or more levels. Each header is a
/// [condition](HeaderCondition) on the event's headers, such as `degrees>=30`.
#[payload]
#[derive(Display)]
pub struct TopicFilter(pub Topic);

impl TopicFilter {
    /// Returns whether `topic` matches the filter's name and satisfies all of its conditions. A
    /// filter that starts with a wildcard does not match a topic that starts with `$` (MQTT 3.1.1,
    /// section 4.7.2).
    #[must_use]
    pub fn matches(&self, topic: &Topic) -> bool {
        let TopicFilter(Topic { name, headers }) = self;
        let is_satisfied = |header: &Text| {
            let condition = HeaderCondition::parse(header.as_str());
            condition.is_some_and(|condition| condition.matches(&topic.headers))
        };
        let is_reserved =
            topic.name.as_str().starts_with('$') && name.as_str().starts_with(['#', '+']);
        !is_reserved
            && matches(name.as_str(), topic.name.as_str(), '/', "+")
            && headers.iter().all(is_satisfied)
    }
}

/// Returns whether `topic` matches `pattern`. Both are split into levels at `separator`. In the
/// pattern, `single_wildcard` matches exactly one level and `#` matches zero or more levels.
pub fn matches(pattern: &str, topic: &str, separator: char, single_wildcard: &str) -> bool {
    let pattern: Vec<&str> = pattern.split(separator).collect();
    let topic: Vec<&str> = topic.split(separator).collect();
    let mut pattern_index = 0;
    let mut level = 0;
    // The backtracking point: the pattern index after the last `#`, and the first topic level that
    // this `#` has not consumed.
    let mut backtrack = None;
    while level < topic.len() {
        match pattern.get(pattern_index) {
            Some(&"#") => {
                pattern_index += 1;
                backtrack = Some((pattern_index, level));
            }
            Some(segment) if *segment == single_wildcard || *segment == topic[level] => {
                pattern_index += 1;
                level += 1;
            }
            _ => {
                let Some((after_wildcard, resume_level)) = backtrack else {
                    return false;
                };
                pattern_index = after_wildcard;
                level = resume_level + 1;
                backtrack = Some((after_wildcard, level));
            }
        }
    }
    pattern[pattern_index..].iter().all(|segment| *segment == "#")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plus_matches_one_level_and_hash_matches_many() {
        let matches =
            |pattern: &str, topic: &str| TopicFilter(pattern.into()).matches(&topic.into());
        for pattern in ["a/b/c", "a/+/c", "a/#", "#", "+/+/+", "a/b/c/#", "#/c", "a/#/b/#"] {
            assert!(matches(pattern, "a/b/c"), "{pattern}");
        }
        for pattern in ["a/b", "a/+", "+/+", "a/b/c/+", "#/b", "b/#", "", "a/#/a"] {
            assert!(!matches(pattern, "a/b/c"), "{pattern}");
        }
        assert!(matches("#/b/c", "b/b/b/c"), "matching should backtrack");
    }

    #[test]
    fn filter_checks_header_conditions() {
        let topic_with_headers = |name: &str, headers: &[&str]| Topic {
            headers: headers.iter().map(|header| Text::from(*header)).collect(),
            ..name.into()
        };
        let filter = TopicFilter(topic_with_headers("+/heat", &["degrees>=30"]));
        assert!(filter.matches(&topic_with_headers("hall/heat", &["degrees=31", "indoors"])));
        assert!(!filter.matches(&topic_with_headers("hall/heat", &["degrees=29"])));
        assert!(!filter.matches(&"hall/heat".into()));
        for topic in [topic_with_headers("a", &[]), topic_with_headers("a", &["b", "c=d"])] {
            assert_eq!(Topic::from(Text::from(topic.clone())), topic);
        }
    }
}
