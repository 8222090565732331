//! The spellings of a value in traces and reports.
//!
//! A protocol can act on the text of a value, and snapshots store it, so that text never changes. A
//! driver selects a more readable spelling only while it formats a value for a person. `Display` and
//! `Debug` have no parameter for that, so the selection belongs to the thread.

mod parts;
mod structure;

use std::cell::Cell;

pub use parts::{Part, is_collecting_parts, note_part};
pub use structure::{ATOM, Field, HasDisplay, LacksDisplay, OwnDisplay, RECORD, Structure};

/// The way in which payloads print.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Spelling {
    /// A payload without a `Display` of its own is RON, and its `Debug` is the derived one.
    Stored,
    /// Each nested value has its own `Display`, also in the `Debug` of a state.
    #[default]
    Numbered,
    /// The same, with the names that the scenario gives its nodes.
    Named,
    /// The same, with the structure that an explanation needs: the [parts](Spelling::parts) of a
    /// value, and both the text and the fields of each payload in the output of `{:#?}`.
    Itemized,
}

thread_local! {
    static CURRENT: Cell<Spelling> = const { Cell::new(Spelling::Stored) };
}

/// A guard that restores a spelling, also if a user's `Display` panics.
struct Previous(Spelling);

impl Drop for Previous {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

impl Spelling {
    /// Returns the spelling that this thread uses now.
    #[must_use]
    pub fn current() -> Spelling {
        CURRENT.get()
    }

    /// Calls `format` with this spelling. It must run no handler of a protocol.
    pub fn apply<R>(self, format: impl FnOnce() -> R) -> R {
        let _previous = Previous(CURRENT.replace(self));
        format()
    }

    /// Returns whether nodes have their names.
    pub(crate) const fn has_names(self) -> bool {
        matches!(self, Spelling::Named | Spelling::Itemized)
    }
}
