//! The spellings of a value in traces and reports.
//!
//! A protocol can act on the text of a value, and snapshots store it, so that text never changes. A
//! driver selects a more readable spelling only while it formats a value for a person. `Display` and
//! `Debug` have no parameter for that, so the selection belongs to the thread.

mod collector;

use std::cell::Cell;
use std::thread::LocalKey;

pub use collector::{Part, is_collecting_parts, note_part};
pub(crate) use collector::{collect_parts, replace_nesting};

/// The way in which payloads print.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Spelling {
    /// A payload without a `Display` of its own is RON, and its `Debug` is the derived one.
    Stored,
    /// Each nested value has its own `Display`, also in the `Debug` of a state. A step of an
    /// interleaving can have this text or the stored one, so a newtype keeps its RON if its `Display`
    /// could be the RON of another value.
    #[default]
    Numbered,
    /// The same, with the names that the scenario gives its nodes.
    Named,
    /// The same, with the structure that an explanation needs: the [parts](Part) of a
    /// value, and both the text and the fields of each payload in the output of `{:#?}`.
    Itemized,
}

thread_local! {
    static CURRENT: Cell<Spelling> = const { Cell::new(Spelling::Stored) };
    static OF_RULES: Cell<Spelling> = const { Cell::new(Spelling::Stored) };
}

/// A guard that restores a spelling, also if a user's `Display` panics.
struct Previous(&'static LocalKey<Cell<Spelling>>, Spelling);

impl Drop for Previous {
    fn drop(&mut self) {
        self.0.set(self.1);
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
        let _previous = Previous(&CURRENT, CURRENT.replace(self));
        format()
    }

    /// Calls `run`, in which the rules of a user's properties have this spelling. A rule can depend
    /// on the spelling, so such a run serves only to reword a violation that is already known.
    pub fn apply_to_rules<R>(self, run: impl FnOnce() -> R) -> R {
        let _previous = Previous(&OF_RULES, OF_RULES.replace(self));
        run()
    }

    /// Returns the spelling of the rules of a user's properties.
    pub(crate) fn of_rules() -> Spelling {
        OF_RULES.get()
    }

    /// Returns whether nodes have their names.
    pub(crate) const fn has_names(self) -> bool {
        matches!(self, Spelling::Named | Spelling::Itemized)
    }
}
