//! Output commit: a broker withholds each output until the writes that precede it are durable or
//! replicated.
//!
//! Source: Strom and Yemini 1985 ("Optimistic recovery in distributed systems").

use alloc::collections::VecDeque;

/// A FIFO queue of outputs, each with the number of writes that must commit before it is released.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Withheld<T>(VecDeque<(u64, T)>);

impl<T> Withheld<T> {
    pub(super) const fn new() -> Self {
        Withheld(VecDeque::new())
    }

    /// Withholds `output` until `required` writes have committed and all earlier outputs have been
    /// released.
    pub(super) fn push(&mut self, required: u64, output: T) {
        self.0.push_back((required, output));
    }

    /// Removes and returns the oldest output, unless it requires more than `committed` writes.
    pub(super) fn release(&mut self, committed: u64) -> Option<T> {
        if self.0.front()?.0 > committed {
            return None;
        }
        self.0.pop_front().map(|(_, output)| output)
    }

    /// Discards the outputs for which `keep` returns `false`.
    pub(super) fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        self.0.retain(|(_, output)| keep(output));
    }
}
