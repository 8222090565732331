//! The notes of many runs. Every command that combines runs reports its notes through this module.

use serde::{Deserialize, Serialize};

use super::{Note, NoteCount};

/// The notes of some runs, with the warnings first. They do not depend on the order of the runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteCounts(Vec<NoteCount>);

impl NoteCounts {
    /// Counts the notes of one run.
    #[must_use]
    pub fn of_run(notes: &[Note]) -> NoteCounts {
        let mut counts = Vec::from_iter(notes.iter().map(Note::count));
        counts.sort_by(|a, b| a.key().cmp(&b.key()));
        counts.dedup_by(|a, b| a.key() == b.key());
        NoteCounts(counts)
    }

    /// Adds the notes of other runs.
    pub fn merge(&mut self, other: &NoteCounts) {
        for new in &other.0 {
            match self.position(new) {
                Err(index) => self.0.insert(index, new.clone()),
                Ok(index) => {
                    let known = &mut self.0[index];
                    known.runs = known.runs.saturating_add(new.runs);
                    let amounts = known.amount.zip(new.amount);
                    known.amount = amounts.map(|(a, b)| [a[0].min(b[0]), a[1].max(b[1])]);
                }
            }
        }
    }

    /// Returns whether some run has this note.
    #[must_use]
    pub fn contains(&self, note: &NoteCount) -> bool {
        self.position(note).is_ok()
    }

    /// Returns whether no run has a note.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the distinct notes.
    pub fn iter(&self) -> impl Iterator<Item = &NoteCount> {
        self.0.iter()
    }

    fn position(&self, note: &NoteCount) -> Result<usize, usize> {
        self.0.binary_search_by(|it| it.key().cmp(&note.key()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_runs_in_any_order() {
        let dropped = |dropped| Note::DroppedRequests { dropped, requests: 9 };
        let runs =
            [vec![dropped(4)], vec![], vec![dropped(2), Note::Interrupted, Note::Interrupted]];
        let merged = |order: [usize; 3]| {
            let mut all = NoteCounts::default();
            order.iter().for_each(|index| all.merge(&NoteCounts::of_run(&runs[*index])));
            all
        };
        assert_eq!(merged([0, 1, 2]), merged([2, 0, 1]));
        assert_eq!(
            Vec::from_iter(merged([0, 1, 2]).iter().map(|it| it.describe(3))),
            [
                format!("in 1 of 3 runs, {}", Note::Interrupted),
                "in 2 of 3 runs, nodes that were down dropped requests (2 to 4 per run)".to_owned()
            ]
        );
    }
}
