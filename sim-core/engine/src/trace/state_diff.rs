//! The differences between the successive states of a node.

use std::ops::RangeInclusive;

use kernel::id::NodeId;
use serde::Serialize;

const SEPARATOR: &str = ", ";
/// Maximum number of parts, old and new combined, that the diff skips while searching for a match.
const MAX_RESYNC_DISTANCE: usize = 100;
/// Most changes end within this distance, so the diff searches it first.
const NEAR_DISTANCE: usize = 8;
/// Number of consecutive parts that must be equal to count as a match.
const MIN_MATCHING_PARTS: usize = 3;

/// A change in the state of a node. The text of a state consists of parts that are separated by
/// `, `.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StateDiff {
    /// The number of the event that changed the state, or 0 for the initial state.
    pub event: u64,
    /// The node whose state changed.
    pub node: NodeId,
    /// The number of parts to keep, the number to delete and the parts to insert. The remaining
    /// parts are kept.
    pub steps: Vec<(usize, usize, Vec<String>)>,
}

impl StateDiff {
    /// Computes the change from the text `old`, which is empty for the initial state, to the text
    /// `new`.
    #[must_use]
    pub fn new(event: u64, node: NodeId, old: &str, new: &str) -> StateDiff {
        // With a final separator, every part ends in the same way.
        let [old, new] = [old, new]
            .map(|it| if it.is_empty() { String::new() } else { [it, SEPARATOR].concat() });
        let (mut old, mut new, mut steps) = (old.as_str(), new.as_str(), Vec::new());
        // Most of a state is unchanged, so only the text around a change is split.
        loop {
            let (length, kept) = common_parts(old.as_bytes(), new.as_bytes());
            old = &old[length..];
            new = &new[length..];
            if old.is_empty() && new.is_empty() {
                return StateDiff { event, node, steps };
            }
            let (deleted, inserted) = changed_parts(old, new);
            let length =
                |parts: &[&str]| parts.iter().map(|it| it.len() + SEPARATOR.len()).sum::<usize>();
            old = &old[length(&deleted)..];
            new = &new[length(&inserted)..];
            steps.push((kept, deleted.len(), inserted.into_iter().map(str::to_owned).collect()));
        }
    }
}

/// Returns the length in bytes and the number of the parts with which both texts start.
fn common_parts(old: &[u8], new: &[u8]) -> (usize, usize) {
    const CHUNK: usize = 256;
    let chunks = old.as_chunks::<CHUNK>().0.iter().zip(new.as_chunks::<CHUNK>().0);
    let start = CHUNK * chunks.take_while(|(one, other)| one == other).count();
    let rest = old[start..].iter().zip(&new[start..]).take_while(|(one, other)| one == other);
    let common = &old[..start + rest.count()];
    let shifted = common.get(1..).unwrap_or_default();
    let is_separator = |(one, next): (&u8, &u8)| (*one == b',') & (*next == b' ');
    let last = common.iter().zip(shifted).rposition(is_separator);
    // The count of a chunk fits in a byte. Without a branch, the compiler vectorizes it.
    let count = |(ones, nexts): (&[u8], &[u8])| {
        let separators = ones.iter().zip(nexts).map(|pair| u8::from(is_separator(pair)));
        usize::from(separators.fold(0, u8::wrapping_add))
    };
    let parts = common.chunks(CHUNK).zip(shifted.chunks(CHUNK)).map(count).sum();
    (last.map_or(0, |index| index + SEPARATOR.len()), parts)
}

/// Returns the old and the new parts until the texts match again. If there is no match within
/// [`MAX_RESYNC_DISTANCE`] parts, returns all parts before the common suffix.
fn changed_parts<'a>(old: &'a str, new: &'a str) -> (Vec<&'a str>, Vec<&'a str>) {
    let split =
        |limit| [old, new].map(|it| Vec::from_iter(it.split_terminator(SEPARATOR).take(limit)));
    for distances in [1..=NEAR_DISTANCE, NEAR_DISTANCE + 1..=MAX_RESYNC_DISTANCE] {
        let [mut old, mut new] = split(distances.end() + MIN_MATCHING_PARTS);
        if let Some((deleted, inserted)) = find_resync_point(&old, &new, distances) {
            old.truncate(deleted);
            new.truncate(inserted);
            return (old, new);
        }
    }
    let [mut old, mut new] = split(usize::MAX);
    while !old.is_empty() && old.last() == new.last() {
        old.pop();
        new.pop();
    }
    (old, new)
}

/// Returns how many old parts and how many new parts to skip until the texts match again. Their sum
/// is in `distances`.
fn find_resync_point(
    old: &[&str],
    new: &[&str],
    distances: RangeInclusive<usize>,
) -> Option<(usize, usize)> {
    for distance in distances {
        for deleted in distance.saturating_sub(new.len())..=distance.min(old.len()) {
            let one = &old[deleted..];
            let other = &new[distance - deleted..];
            let next = one.len().min(MIN_MATCHING_PARTS);
            if next > 0 && other.len() >= next && one[..next] == other[..next] {
                return Some((deleted, distance - deleted));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn steps(old: &str, new: &str) -> Vec<(usize, usize, Vec<String>)> {
        StateDiff::new(0, NodeId(0), old, new).steps
    }

    #[test]
    fn diff_contains_only_changed_parts() {
        let old = "a, 1, b, c, d, x, y, e, f, g";
        let new = "a, 2, b, c, d, e, f, g, h";
        assert_eq!(
            steps(old, new),
            [(1, 1, vec!["2".into()]), (3, 2, vec![]), (3, 0, vec!["h".into()])]
        );
        assert_eq!(steps("", "a"), [(0, 0, vec!["a".into()])]);
        assert_eq!(steps(old, old), []);
    }

    /// Generates a string with many separators. A regular expression would be much slower.
    fn any_text() -> impl Strategy<Value = String> {
        const PIECES: [&str; 6] = ["a", "é", ",", " ", ", ", "b, "];
        let indices = prop::collection::vec(0..PIECES.len(), 0..=200);
        indices.prop_map(|indices| indices.into_iter().map(|index| PIECES[index]).collect())
    }

    proptest! {
        #[test]
        fn applying_a_diff_gives_the_new_text(texts in prop::array::uniform4(any_text())) {
            let [shared, removed, added, end] = texts.each_ref().map(String::as_str);
            let (old, new) = ([shared, removed, end].concat(), [shared, added, end].concat());
            let old_parts = if old.is_empty() { vec![] } else { old.split(SEPARATOR).collect() };
            let mut rest = old_parts.into_iter().map(str::to_owned);
            let mut parts = Vec::new();
            for (kept, deleted, inserted) in steps(&old, &new) {
                parts.extend(rest.by_ref().take(kept).chain(inserted));
                rest.by_ref().take(deleted).for_each(drop);
            }
            parts.extend(rest);
            prop_assert_eq!(parts.join(SEPARATOR), new);
        }
    }
}
