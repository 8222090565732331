//! The differences between the successive states of a node.

use kernel::id::NodeId;
use serde::Serialize;

/// Maximum number of parts, old and new combined, that the diff skips while searching for a match.
const MAX_RESYNC_DISTANCE: usize = 100;
/// Number of consecutive parts that must be equal to count as a match.
const MIN_MATCHING_PARTS: usize = 3;

/// A change in the state of a node. The text of a state consists of parts that are separated by `, `.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StateDiff {
    /// The number of the event that changed the state, or 0 for the initial state.
    pub event: u64,
    /// The node whose state changed.
    pub node: NodeId,
    /// The number of parts to keep, the number to delete and the parts to insert. The remaining parts are kept.
    pub steps: Vec<(usize, usize, Vec<String>)>,
}

impl StateDiff {
    /// Computes the change from the text `old`, which is empty for the initial state, to the text `new`.
    #[must_use]
    pub fn new(event: u64, node: NodeId, old: &str, new: &str) -> StateDiff {
        // Splitting at a character is much faster than splitting at a string.
        fn parts(text: &str) -> Vec<&str> {
            let (mut parts, mut start) = (Vec::new(), 0);
            for (index, _) in
                text.match_indices(',').filter(|(index, _)| text[index + 1..].starts_with(' '))
            {
                parts.push(&text[start..index]);
                start = index + 2;
            }
            parts.extend((!text.is_empty()).then(|| &text[start..]));
            parts
        }
        let (old, new) = (parts(old), parts(new));
        let steps = diff_parts(&old, &new).into_iter();
        let steps = steps.map(|(kept, deleted, inserted)| {
            (kept, deleted, inserted.iter().map(|it| (*it).to_owned()).collect())
        });
        StateDiff { event, node, steps: steps.collect() }
    }
}

/// Computes a diff as steps of (parts kept, parts deleted, parts inserted). Parts after the last step are kept.
fn diff_parts<'a>(mut old: &[&str], mut new: &'a [&'a str]) -> Vec<(usize, usize, &'a [&'a str])> {
    let mut steps = Vec::new();
    loop {
        let is_equal = |(one, other): &(&&str, &&str)| one == other;
        let kept = old.iter().zip(new).take_while(is_equal).count();
        (old, new) = (&old[kept..], &new[kept..]);
        if old.is_empty() && new.is_empty() {
            return steps;
        }
        let (deleted, inserted) = find_resync_point(old, new);
        steps.push((kept, deleted, &new[..inserted]));
        (old, new) = (&old[deleted..], &new[inserted..]);
    }
}

/// Returns how many old parts and how many new parts to skip until the texts match again. If there is no match within
/// [`MAX_RESYNC_DISTANCE`] parts, skips to the common suffix of the texts.
fn find_resync_point(old: &[&str], new: &[&str]) -> (usize, usize) {
    for distance in 1..=MAX_RESYNC_DISTANCE {
        for deleted in distance.saturating_sub(new.len())..=distance.min(old.len()) {
            let (one, other) = (&old[deleted..], &new[distance - deleted..]);
            let next = one.len().min(MIN_MATCHING_PARTS);
            if next > 0 && other.len() >= next && one[..next] == other[..next] {
                return (deleted, distance - deleted);
            }
        }
    }
    let ends = old.iter().rev().zip(new.iter().rev());
    let last = ends.take_while(|(one, other)| one == other).count();
    (old.len() - last, new.len() - last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn diff_contains_only_changed_parts() {
        let old = ["a", "1", "b", "c", "d", "x", "y", "e", "f", "g"];
        let new = ["a", "2", "b", "c", "d", "e", "f", "g", "h"];
        let diff = diff_parts(&old, &new);
        assert_eq!(diff, [(1, 1, &["2"][..]), (3, 2, &[]), (3, 0, &["h"])]);
        assert_eq!(diff_parts(&[], &["a"]), [(0, 0, &["a"][..])]);
        assert_eq!(diff_parts(&old, &old), []);
    }
}
